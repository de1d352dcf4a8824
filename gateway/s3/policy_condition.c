/* Condition operators (IAM User Guide, "IAM JSON policy elements: Condition operators"). */
#include "base/mem.h"
#include "policy_private.h"
#include "s3/date.h"
#include "s3/minio_request.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    NUMBER_CHARS_MAX = 40,
};

/* --- comparisons: of a value of the request and one of the policy --- */

static bool text_equal(struct slice value, struct slice wanted)
{
    return policy_matches(wanted, value, true);
}

static bool text_equal_nocase(struct slice value, struct slice wanted)
{
    return policy_matches(wanted, value, false);
}

static bool parse_number(struct slice text, double *out)
{
    char copy[NUMBER_CHARS_MAX + 1];
    char *end = copy;
    if (text.bytes == 0 || text.bytes > NUMBER_CHARS_MAX || isspace(text.data[0]))
        return false;
    memcpy(copy, text.data, text.bytes);
    copy[text.bytes] = '\0';
    *out = strtod(copy, &end);
    return end == copy + text.bytes;
}

/* Also with a space for the T, without seconds, or with an offset such as +0100. */
static bool parse_date_variant(struct slice text, uint64_t *out_ms)
{
    enum { DATE = sizeof "2020-01-02" - 1, MINUTES = sizeof "2020-01-02T03:04" - 1, OFFSET = 5 };
    AUTO_VALUE(bytes) usual = {.max = 2 * NUMBER_CHARS_MAX};
    if (text.bytes <= MINUTES || text.bytes > NUMBER_CHARS_MAX)
        return false;
    bytes_append(&usual, slice_first(text, MINUTES));
    if (usual.data[DATE] == ' ')
        usual.data[DATE] = 'T';
    struct slice rest = slice_skip(text, MINUTES);
    if (rest.data[0] != ':')
        bytes_append_text(&usual, ":00");
    uint8_t sign = rest.bytes >= OFFSET ? rest.data[rest.bytes - OFFSET] : 0;
    size_t colon = sign == '+' || sign == '-' ? rest.bytes - 2 : rest.bytes;
    bytes_append(&usual, slice_first(rest, colon));
    if (colon < rest.bytes)
        bytes_append_format(&usual, ":%.*s", SLICE_PRINT(slice_skip(rest, colon)));
    return s3_date_parse_extended(bytes_slice(&usual), out_ms);
}

/* ISO 8601, or seconds since 1970. */
static bool parse_time(struct slice text, double *out)
{
    uint64_t ms;
    if (s3_date_parse_extended(text, &ms) || parse_date_variant(text, &ms)) {
        uint64_t seconds = ms / 1000;
        *out = (double)seconds;
        return true;
    }
    return parse_number(text, out);
}

enum order { LESS = 1, EQUAL = 2, GREATER = 4 };

static enum order order_of(double a, double b)
{
    return a < b ? LESS : a > b ? GREATER : EQUAL;
}

static bool numbers_are(struct slice value, struct slice wanted, unsigned orders)
{
    double a;
    double b;
    return parse_number(value, &a) && parse_number(wanted, &b) && (order_of(a, b) & orders) != 0;
}

static bool times_are(struct slice value, struct slice wanted, unsigned orders)
{
    double a;
    double b;
    return parse_time(value, &a) && parse_time(wanted, &b) && (order_of(a, b) & orders) != 0;
}

struct address {
    uint8_t bytes[16]; /* IPv4 as ::ffff:a.b.c.d */
    unsigned bits;     /* that count */
};

static bool parse_address(struct slice text, struct address *out)
{
    char copy[INET6_ADDRSTRLEN + 1];
    size_t slash = slice_find(text, '/');
    double bits = -1;
    if (slash == 0 || slash >= sizeof copy ||
        (slash < text.bytes && !parse_number(slice_skip(text, slash + 1), &bits)))
        return false;
    memcpy(copy, text.data, slash);
    copy[slash] = '\0';
    *out = (struct address){0};
    bool is_v4 = inet_pton(AF_INET, copy, out->bytes + 12) == 1;
    if (is_v4)
        out->bytes[10] = out->bytes[11] = 0xff;
    else if (inet_pton(AF_INET6, copy, out->bytes) != 1)
        return false;
    double bits_max = is_v4 ? 32 : 128;
    if (slash == text.bytes)
        bits = bits_max;
    if (bits < 0 || bits > bits_max || bits != (unsigned)bits)
        return false;
    out->bits = (unsigned)bits + (is_v4 ? 96 : 0);
    return true;
}

static bool address_is_in(struct slice value, struct slice wanted)
{
    struct address address;
    struct address range;
    if (!parse_address(value, &address) || !parse_address(wanted, &range))
        return false;
    unsigned whole = range.bits / 8;
    unsigned rest = range.bits % 8;
    return memcmp(address.bytes, range.bytes, whole) == 0 &&
           (rest == 0 || (address.bytes[whole] ^ range.bytes[whole]) >> (8 - rest) == 0);
}

/* --- operators --- */

enum value_kind { TEXT, PATTERN, NUMBER, TIME, BOOLEAN, ADDRESS, ABSENCE };

static const struct comparison {
    const char *name;
    enum value_kind kind;
    bool negated; /* holds when no value of the policy fits */
    bool any_case;
    unsigned orders;
} comparisons[] = {
    {"StringEquals", TEXT, false, false, 0},
    {"StringNotEquals", TEXT, true, false, 0},
    {"StringEqualsIgnoreCase", TEXT, false, true, 0},
    {"StringNotEqualsIgnoreCase", TEXT, true, true, 0},
    {"StringLike", PATTERN, false, false, 0},
    {"StringNotLike", PATTERN, true, false, 0},
    {"NumericEquals", NUMBER, false, false, EQUAL},
    {"NumericNotEquals", NUMBER, true, false, EQUAL},
    {"NumericLessThan", NUMBER, false, false, LESS},
    {"NumericLessThanEquals", NUMBER, false, false, LESS | EQUAL},
    {"NumericGreaterThan", NUMBER, false, false, GREATER},
    {"NumericGreaterThanEquals", NUMBER, false, false, GREATER | EQUAL},
    {"DateEquals", TIME, false, false, EQUAL},
    {"DateNotEquals", TIME, true, false, EQUAL},
    {"DateLessThan", TIME, false, false, LESS},
    {"DateLessThanEquals", TIME, false, false, LESS | EQUAL},
    {"DateGreaterThan", TIME, false, false, GREATER},
    {"DateGreaterThanEquals", TIME, false, false, GREATER | EQUAL},
    {"Bool", BOOLEAN, false, true, 0},
    {"BinaryEquals", TEXT, false, false, 0},
    {"IpAddress", ADDRESS, false, false, 0},
    {"NotIpAddress", ADDRESS, true, false, 0},
    {"ArnEquals", PATTERN, false, false, 0},
    {"ArnLike", PATTERN, false, false, 0},
    {"ArnNotEquals", PATTERN, true, false, 0},
    {"ArnNotLike", PATTERN, true, false, 0},
    {"Null", ABSENCE, false, true, 0},
};

enum quantifier { SINGLE, ANY_VALUE, ALL_VALUES };

struct condition {
    const struct comparison *comparison;
    enum quantifier quantifier;
    bool if_exists;
};

static bool drop_prefix(struct slice *name, const char *prefix)
{
    if (!slice_starts_with(*name, slice_of_text(prefix)))
        return false;
    *name = slice_skip(*name, strlen(prefix));
    return true;
}

static bool parse_operator(struct slice name, struct condition *out)
{
    static const char suffix[] = "IfExists";
    size_t tail = sizeof suffix - 1;
    *out = (struct condition){0};
    if (drop_prefix(&name, "ForAnyValue:"))
        out->quantifier = ANY_VALUE;
    else if (drop_prefix(&name, "ForAllValues:"))
        out->quantifier = ALL_VALUES;
    if (name.bytes > tail && slice_equal_text(slice_skip(name, name.bytes - tail), suffix)) {
        out->if_exists = true;
        name = slice_first(name, name.bytes - tail);
    }
    for (size_t i = 0; i < sizeof comparisons / sizeof comparisons[0]; i++)
        if (slice_equal_text(name, comparisons[i].name))
            out->comparison = &comparisons[i];
    return out->comparison != NULL && !(out->comparison->kind == ABSENCE && out->if_exists);
}

/* --- check --- */

/* A string, or a number or truth value that was written without quotes; else data NULL. */
static struct slice text_of(json_t *value, char out[NUMBER_CHARS_MAX])
{
    if (json_is_string(value))
        return json_text_string(value);
    if (json_is_boolean(value))
        return slice_of_text(json_is_true(value) ? "true" : "false");
    if (json_is_real(value))
        return slice_of(out,
                        (size_t)snprintf(out, NUMBER_CHARS_MAX, "%.15g", json_real_value(value)));
    if (!json_is_integer(value))
        return slice_of(NULL, 0);
    int chars = snprintf(out, NUMBER_CHARS_MAX, "%lld", (long long)json_integer_value(value));
    return slice_of(out, (size_t)chars);
}

static enum s3_error check_value(struct policy_parser *parser, enum value_kind kind,
                                 struct slice key, json_t *value)
{
    char number[NUMBER_CHARS_MAX];
    struct slice text = text_of(value, number);
    double parsed;
    struct address address;
    if (text.data == NULL)
        return policy_reject(parser,
                             "This policy contains invalid Json: expected a string, number or "
                             "boolean for condition key",
                             key);
    bool has_variable = slice_find(text, '$') < text.bytes;
    if (kind == ADDRESS && !parse_address(text, &address))
        return policy_reject(parser, "Invalid IP address in Conditions", text);
    if ((kind == NUMBER && !has_variable && !parse_number(text, &parsed)) ||
        (kind == TIME && !has_variable && !parse_time(text, &parsed)) ||
        ((kind == BOOLEAN || kind == ABSENCE) && !slice_equal_nocase(text, SLICE_LITERAL("true")) &&
         !slice_equal_nocase(text, SLICE_LITERAL("false"))))
        return policy_reject(parser, "Invalid value in Conditions", text);
    return S3_OK;
}

/* The keys that a bucket policy can combine only with actions that have them, and the actions that
 * format version 4 accepts with each. */
enum { BOUND_ACTIONS_MAX = 6 };
static const struct bound_key {
    const char *key;
    const char *actions_v4[BOUND_ACTIONS_MAX];
} bound_keys[] = {
    {"s3:prefix", {"s3:ListBucket", "s3:ListBucketVersions"}},
    {"s3:delimiter", {"s3:ListBucket", "s3:ListBucketVersions"}},
    {"s3:max-keys", {"s3:ListBucket", "s3:ListBucketVersions"}},
    {"s3:x-amz-acl", {"s3:PutObject", "s3:PutObjectAcl", "s3:PutBucketAcl"}},
    {"s3:VersionId",
     {"s3:GetObjectVersion", "s3:DeleteObjectVersion", "s3:GetObjectVersionAttributes",
      "s3:GetObjectVersionTagging", "s3:PutObjectVersionTagging", "s3:DeleteObjectVersionTagging"}},
};

static bool is_accepted_by_v4(const struct bound_key *bound, struct slice action)
{
    for (unsigned i = 0; i < BOUND_ACTIONS_MAX && bound->actions_v4[i] != NULL; i++)
        if (slice_equal_nocase(action, slice_of_text(bound->actions_v4[i])))
            return true;
    return false;
}

static bool has_wildcard(struct slice text)
{
    return slice_find(text, '*') < text.bytes || slice_find(text, '?') < text.bytes;
}

/* Patterns pass: some of the actions that they mean may have the key. */
static enum s3_error check_key_applies(struct policy_parser *parser,
                                       const struct s3_policy_key *key, json_t *actions)
{
    const struct bound_key *bound = NULL;
    for (size_t i = 0; i < sizeof bound_keys / sizeof bound_keys[0]; i++)
        if (strcmp(key->name, bound_keys[i].key) == 0)
            bound = &bound_keys[i];
    for (size_t i = 0; bound != NULL && i < policy_list_count(actions); i++) {
        struct slice action = json_text_string(policy_list_at(actions, i));
        char problem[160];
        if (has_wildcard(action) || is_accepted_by_v4(bound, action))
            continue;
        (void)snprintf(problem, sizeof problem,
                       "Conditions do not apply to combination of actions and resources in "
                       "statement: %s is not a key of action",
                       key->name); /* it fits */
        if (!policy_action_has_keys(action, key->group))
            return policy_reject(parser, problem, action);
    }
    return S3_OK;
}

/* In a statement that mixes services, a key such as kms:ViaService is absent from S3 requests. STS
 * is implemented here, so a Deny must not depend on one of its keys that is not evaluated. */
static bool is_key_of_named_service(const struct policy_statement *statement, struct slice key)
{
    struct slice service = slice_first(key, slice_find(key, ':') + 1);
    if (statement->not_actions || service.bytes == key.bytes ||
        slice_equal_nocase(service, SLICE_LITERAL("s3:")) ||
        slice_equal_nocase(service, SLICE_LITERAL("aws:")) ||
        (statement->denies && slice_equal_nocase(service, SLICE_LITERAL("sts:"))))
        return false;
    for (size_t i = 0; i < policy_list_count(statement->actions); i++) {
        struct slice action = json_text_string(policy_list_at(statement->actions, i));
        if (slice_equal_nocase(slice_first(action, service.bytes), service))
            return true;
    }
    return false;
}

/* PROVIDER:CLAIM, for a claim that Shale records. */
static bool is_key_of_provider(const struct policy_statement *statement, struct slice key)
{
    const uint8_t *colon = memrchr(key.data, ':', key.bytes);
    if (colon == NULL || json_object_get(statement->principals, "Federated") == NULL)
        return false;
    AUTO_STRING claim =
        mem_format("jwt%.*s", SLICE_PRINT(slice_skip(key, (size_t)(colon - key.data))));
    return s3_policy_key_find(slice_of_text(claim)) != NULL;
}

static enum s3_error check_key(struct policy_parser *parser,
                               const struct policy_statement *statement, bool is_evaluated,
                               struct slice name)
{
    const struct s3_policy_key *key =
        name.bytes > POLICY_KEY_BYTES_MAX ? NULL : s3_policy_key_find(name);
    /* The caller of a trust policy has no claims under these names, so a Deny would lapse. */
    if (parser->is_trust
            ? (key == NULL ? !is_key_of_provider(statement, name) : key->source == S3_KEY_CLAIM)
            : key == NULL && is_evaluated && !is_key_of_named_service(statement, name))
        return policy_reject(parser, "Policy has an invalid condition key", name);
    /* Such a policy may have been stored before admin actions were evaluated. */
    if (key == NULL && policy_names_admin_action(statement))
        policy_note_ineffective(parser, "Policy has an invalid condition key", name);
    parser->policy->needs_claims |= key != NULL && key->source == S3_KEY_CLAIM;
    if (key == NULL || parser->bucket.data == NULL || statement->not_actions)
        return S3_OK;
    return check_key_applies(parser, key, statement->actions);
}

static enum s3_error check_operator(struct policy_parser *parser,
                                    const struct policy_statement *statement, bool is_evaluated,
                                    struct slice name, json_t *wanted)
{
    struct condition condition;
    const char *key;
    json_t *values;
    if (!parse_operator(name, &condition))
        return policy_reject_word(parser, "Invalid Condition type",
                                  "Invalid Condition type : ", name);
    if (!json_is_object(wanted) || json_object_size(wanted) == 0)
        return policy_reject(
            parser, "This policy contains invalid Json: expected condition keys for operator",
            name);
    json_object_foreach(wanted, key, values)
    {
        TRY(check_key(parser, statement, is_evaluated, slice_of_text(key)));
        if (policy_list_count(values) == 0)
            return policy_reject(parser,
                                 "This policy contains invalid Json: no value for condition key",
                                 slice_of_text(key));
        for (size_t i = 0; i < policy_list_count(values); i++) {
            json_t *value = policy_list_at(values, i);
            TRY(check_value(parser, condition.comparison->kind, slice_of_text(key), value));
            if ((is_evaluated || policy_names_admin_action(statement)) && json_is_string(value))
                policy_variables_check(parser, json_text_string(value));
            struct slice text = slice_of_text(json_string_value(value));
            parser->policy->needs_iam |=
                parser->policy->of_bucket &&
                (s3_is_team_number(text) || s3_is_team_number(s3_arn_account(text)));
        }
    }
    return S3_OK;
}

enum s3_error policy_conditions_check(struct policy_parser *parser,
                                      const struct policy_statement *statement, bool is_evaluated)
{
    const char *name;
    json_t *wanted;
    if (statement->conditions == NULL)
        return S3_OK;
    if (!json_is_object(statement->conditions))
        return policy_reject(parser, "This policy contains invalid Json: expected an object for",
                             SLICE_LITERAL("Condition"));
    json_object_foreach(statement->conditions, name, wanted)
        TRY(check_operator(parser, statement, is_evaluated, slice_of_text(name), wanted));
    return S3_OK;
}

/* --- judge --- */

static bool fits(const struct comparison *comparison, struct slice value, struct slice wanted)
{
    switch (comparison->kind) {
    case TEXT:
    case PATTERN:
    case BOOLEAN:
        return comparison->any_case ? text_equal_nocase(value, wanted) : text_equal(value, wanted);
    case NUMBER:
        return numbers_are(value, wanted, comparison->orders);
    case TIME:
        return times_are(value, wanted, comparison->orders);
    case ADDRESS:
        return address_is_in(value, wanted);
    case ABSENCE:
        break;
    }
    return false;
}

static bool fits_one(const struct condition *condition, json_t *values, bool variables,
                     struct slice value, const struct s3_policy_question *question)
{
    char number[NUMBER_CHARS_MAX];
    AUTO_VALUE(bytes) wanted = {.max = POLICY_PATTERN_BYTES_MAX};
    struct policy_reading reading = {
        .variables = variables,
        .wildcards = condition->comparison->kind == PATTERN,
    };
    for (size_t i = 0; i < policy_list_count(values); i++) {
        bytes_clear(&wanted);
        struct slice text = text_of(policy_list_at(values, i), number);
        if (policy_expand(text, reading, question, &wanted) &&
            fits(condition->comparison, value, bytes_slice(&wanted)))
            return true;
    }
    return false;
}

static bool is_claim(struct slice name)
{
    const struct s3_policy_key *key = s3_policy_key_find(name);
    return key != NULL && key->source == S3_KEY_CLAIM;
}

static bool is_uncertain(struct slice key, json_t *values, bool variables,
                         const struct s3_policy_question *question)
{
    if (question->is_unknown == NULL)
        return false;
    for (size_t i = 0; variables && i < policy_list_count(values); i++) {
        json_t *value = policy_list_at(values, i);
        if (json_is_string(value) && policy_is_uncertain(json_text_string(value), question))
            return true;
    }
    return is_claim(key) && question->is_unknown(question->caller, key);
}

static bool holds_without_value(const struct condition *condition)
{
    return condition->if_exists || condition->quantifier == ALL_VALUES ||
           (condition->comparison->negated && condition->quantifier == SINGLE);
}

static bool holds_as_sent(const struct condition *condition, struct slice key, json_t *values,
                          bool variables, const struct s3_policy_question *question)
{
    char number[NUMBER_CHARS_MAX];
    struct slice value;
    bool exists = question->value(question->context, key, 0, &value);
    if (condition->comparison->kind == ABSENCE) {
        for (size_t i = 0; i < policy_list_count(values); i++)
            if (exists != slice_equal_nocase(text_of(policy_list_at(values, i), number),
                                             SLICE_LITERAL("true")))
                return true;
        return false;
    }
    if (!exists)
        return holds_without_value(condition);
    bool one = false;
    bool all = true;
    for (uint32_t i = 0; question->value(question->context, key, i, &value); i++) {
        bool fit = fits_one(condition, values, variables, value, question) !=
                   condition->comparison->negated;
        one = one || fit;
        all = all && fit;
    }
    /* StringNotEquals of a group must not hold for a member who has a second group. */
    if (one != all && condition->quantifier == SINGLE && condition->comparison->negated &&
        is_claim(key))
        return false;
    return condition->quantifier == ALL_VALUES ? all : one;
}

/* Whether a prefix or copy source fits once the key in `wanted` has lost its leading slashes. */
static bool fits_without_slashes(const struct comparison *comparison, bool is_source,
                                 struct slice wanted, const struct s3_policy_question *question)
{
    struct slice name = slice_of_text(is_source ? S3_POLICY_SOURCE_ALIAS : "s3:prefix");
    struct slice alias;
    /* A source is BUCKET/KEY or /BUCKET/KEY. */
    size_t key_offset = is_source ? slice_find(slice_skip(wanted, 1), '/') + 2 : 0;
    if (key_offset >= wanted.bytes || wanted.data[key_offset] != '/')
        return false;
    for (unsigned form = 0; form < 2; form++) {
        AUTO_VALUE(bytes) other = {.max = wanted.bytes};
        if (!s3_respell_pattern(wanted, key_offset, form == 0, &other))
            return false;
        for (uint32_t i = 0; question->alias(question->context, name, i, &alias); i++)
            if (fits(comparison, alias, bytes_slice(&other)))
                return true;
    }
    return false;
}

/* I409. */
static bool other_spelling_fits(const struct comparison *comparison, struct slice key,
                                json_t *values, bool variables,
                                const struct s3_policy_question *question)
{
    char number[NUMBER_CHARS_MAX];
    struct policy_reading reading = {.variables = variables,
                                     .wildcards = comparison->kind == PATTERN};
    bool is_source = slice_equal_text(key, "s3:x-amz-copy-source");
    if (!is_source && !slice_equal_text(key, "s3:prefix"))
        return false;
    for (size_t i = 0; i < policy_list_count(values); i++) {
        AUTO_VALUE(bytes) wanted = {.max = POLICY_PATTERN_BYTES_MAX};
        if (policy_expand(text_of(policy_list_at(values, i), number), reading, question, &wanted) &&
            fits_without_slashes(comparison, is_source, bytes_slice(&wanted), question))
            return true;
    }
    return false;
}

static bool alias_fits(const struct condition *condition, struct slice key, json_t *values,
                       bool variables, const struct s3_policy_question *question)
{
    struct slice alias;
    if (question->alias == NULL || condition->comparison->kind == ABSENCE)
        return false;
    for (uint32_t i = 0; question->alias(question->context, key, i, &alias); i++)
        if (fits_one(condition, values, variables, alias, question))
            return true;
    return other_spelling_fits(condition->comparison, key, values, variables, question);
}

/* The aliases of aws:SourceIp are further addresses: an Allow needs all, and a Deny any. One that
 * cannot be compared always restricts. */
static bool other_address_restricts(const struct condition *condition, struct slice key,
                                    json_t *values, bool denies, bool variables,
                                    const struct s3_policy_question *question)
{
    struct slice alias;
    struct address address;
    if (question->alias == NULL || condition->comparison->kind == ABSENCE ||
        !slice_equal_text(key, "aws:sourceip"))
        return false;
    for (uint32_t i = 0; question->alias(question->context, key, i, &alias); i++) {
        bool is_met = fits_one(condition, values, variables, alias, question) !=
                      condition->comparison->negated;
        if (is_met == denies || !parse_address(alias, &address))
            return true;
    }
    return false;
}

static bool has_open_variable(json_t *values, const struct s3_policy_question *question)
{
    for (size_t i = 0; i < policy_list_count(values); i++) {
        json_t *value = policy_list_at(values, i);
        if (json_is_string(value) && policy_has_open_variable(json_text_string(value), question))
            return true;
    }
    return false;
}

/* Whether a value that begins with `start` could fit. */
static bool extension_fits(const struct comparison *comparison, json_t *values, struct slice start)
{
    char number[NUMBER_CHARS_MAX];
    if (start.bytes == 0 || comparison->any_case ||
        (comparison->kind != TEXT && comparison->kind != PATTERN))
        return true;
    for (size_t i = 0; i < policy_list_count(values); i++) {
        struct slice text = text_of(policy_list_at(values, i), number);
        if (slice_find(text, '$') < text.bytes || policy_matches_extension(text, start))
            return true;
    }
    return false;
}

static bool holds(const struct condition *condition, const char *name, json_t *values, bool denies,
                  bool variables, const struct s3_policy_question *question)
{
    char lower[POLICY_KEY_BYTES_MAX];
    struct slice key = policy_key_normalize(slice_of_text(name), lower);
    const struct s3_policy_key *known = question->any_request ? s3_policy_key_find(key) : NULL;
    if (known != NULL && known->group != S3_KEYS_GLOBAL)
        return !denies; /* the caller chooses the value */
    enum policy_reach reach = policy_reach(question, denies);
    struct slice start;
    if (reach != POLICY_THIS_REQUEST && policy_value_is_open(key, question, &start))
        return extension_fits(condition->comparison, values, start)
                   ? reach == POLICY_SOME_REQUEST
                   : condition->comparison->negated;
    if (reach != POLICY_THIS_REQUEST && variables && has_open_variable(values, question))
        return reach == POLICY_SOME_REQUEST;
    if (is_uncertain(key, values, variables, question))
        return denies;
    /* A statement about keys can have any condition key. One that has no meaning here must not make
     * its Deny lapse. */
    struct slice value;
    if (question->kms_key.bytes > 0 && s3_policy_key_find(key) == NULL &&
        !question->value(question->context, key, 0, &value))
        return denies;
    bool as_sent = holds_as_sent(condition, key, values, variables, question);
    if (other_address_restricts(condition, key, values, denies, variables, question))
        return denies;
    /* Aliases only restrict: they extend a Deny of certain values, and an Allow's exceptions. */
    if (denies)
        return as_sent || (!condition->comparison->negated &&
                           alias_fits(condition, key, values, variables, question));
    return as_sent && !(condition->comparison->negated &&
                        alias_fits(condition, key, values, variables, question));
}

bool policy_conditions_hold(const struct policy_statement *statement, bool variables,
                            const struct s3_policy_question *question)
{
    json_t *conditions = statement->conditions;
    const char *name;
    const char *key;
    json_t *wanted;
    json_t *values;
    if (conditions == NULL)
        return true;
    json_object_foreach(conditions, name, wanted)
    {
        struct condition condition;
        if (!parse_operator(slice_of_text(name), &condition))
            return false;
        json_object_foreach(wanted, key, values)
        {
            if (!holds(&condition, key, values, statement->denies, variables, question))
                return false;
        }
    }
    return true;
}

static bool is_never_sent(const struct policy_statement *statement, struct slice name)
{
    const struct s3_policy_key *key = s3_policy_key_find(name);
    if (key == NULL || key->source == S3_KEY_ABSENT)
        return key != NULL;
    if (key->group != S3_KEYS_LISTING || statement->not_actions)
        return false;
    for (size_t i = 0; i < policy_list_count(statement->actions); i++) {
        if (policy_action_scope(json_text_string(policy_list_at(statement->actions, i))) !=
            POLICY_ON_OBJECT)
            return false;
    }
    return true;
}

const char *policy_conditions_find_futile(const struct policy_statement *statement)
{
    const char *name;
    const char *key;
    json_t *wanted;
    json_t *values;
    json_object_foreach(statement->conditions, name, wanted)
    {
        struct condition condition;
        if (!parse_operator(slice_of_text(name), &condition) || holds_without_value(&condition) ||
            condition.comparison->kind == ABSENCE)
            continue;
        json_object_foreach(wanted, key, values)
        {
            if (is_never_sent(statement, slice_of_text(key)))
                return key;
        }
    }
    return NULL;
}

/* Amazon S3 User Guide, "The meaning of public": ranges wider than these are. */
enum { NARROW_BITS_V4 = 8, NARROW_BITS_V6 = 32 };

static bool is_narrow(const struct comparison *comparison, json_t *values)
{
    struct address range;
    char number[NUMBER_CHARS_MAX];
    for (size_t i = 0; i < policy_list_count(values); i++) {
        struct slice text = text_of(policy_list_at(values, i), number);
        if (slice_find(text, '$') < text.bytes ||
            (comparison->kind == PATTERN && has_wildcard(text)))
            return false; /* only fixed values count */
        if (comparison->kind != ADDRESS)
            continue;
        if (!parse_address(text, &range))
            return false;
        bool is_v4 = range.bytes[10] == 0xff && range.bytes[11] == 0xff;
        if (range.bits < (is_v4 ? 96 + NARROW_BITS_V4 : NARROW_BITS_V6))
            return false;
    }
    return true;
}

bool policy_conditions_narrow(json_t *conditions)
{
    const char *name;
    const char *key;
    json_t *wanted;
    json_t *values;
    json_object_foreach(conditions, name, wanted)
    {
        struct condition condition;
        if (!parse_operator(slice_of_text(name), &condition) || condition.comparison->negated ||
            condition.if_exists || condition.quantifier == ALL_VALUES ||
            condition.comparison->kind == ABSENCE)
            continue;
        json_object_foreach(wanted, key, values)
        {
            const struct s3_policy_key *known = s3_policy_key_find(slice_of_text(key));
            if (known != NULL && known->identifies_caller &&
                is_narrow(condition.comparison, values))
                return true;
        }
    }
    return false;
}
