/* Validation of policy documents; see s3/policy.h. Messages begin with Amazon's wording. */
#include "base/mem.h"
#include "base/secret_file.h"
#include "base/utf16.h"
#include "policy_private.h"
#include "s3/minio_policy.h"
#include "s3/policy_dialect.h"
#include "s3/policy_service.h"
#include "s3/statement.h"

enum { ITEM_BYTES_MAX = 100, SID_BYTES_MAX = 48 }; /* shown in a message */
#define NO_ITEM slice_of(NULL, 0)

/* --- messages --- */

/* In quotes, shortened at a character boundary, and safe to print on a terminal. */
static void append_quoted(struct bytes *out, struct slice text, size_t bytes_max)
{
    size_t end = text.bytes < bytes_max ? text.bytes : bytes_max;
    while (end > 0 && end < text.bytes && (text.data[end] & 0xc0) == 0x80)
        end--;
    bytes_append_byte(out, '"');
    for (size_t i = 0; i < end; i++)
        bytes_append_byte(out, text.data[i] < ' ' || text.data[i] == 0x7f ? '?' : text.data[i]);
    bytes_append_text(out, end < text.bytes ? "...\"" : "\"");
}

static void make_printable(char *text)
{
    for (char *c = text; *c != '\0'; c++)
        if ((uint8_t)*c < ' ' || (uint8_t)*c > '~')
            *c = '?';
}

/* PROBLEM "ITEM" in statement N (Sid "SID"). The caller frees it. */
static char *describe(const struct policy_parser *parser, const char *problem, struct slice item)
{
    AUTO_VALUE(bytes) text = {.max = S3_FAILURE_MESSAGE_BYTES_MAX};
    bytes_append_text(&text, problem);
    if (item.data != NULL) {
        bytes_append_byte(&text, ' ');
        append_quoted(&text, item, ITEM_BYTES_MAX);
    }
    if (parser->statement_number > 0)
        bytes_append_format(&text, " in statement %u", parser->statement_number);
    if (parser->sid.bytes > 0) {
        bytes_append_text(&text, " (Sid ");
        append_quoted(&text, parser->sid, SID_BYTES_MAX);
        bytes_append_byte(&text, ')');
    }
    return slice_to_text(bytes_slice(&text));
}

/* Amazon's wording is the part of `problem` before a colon. */
static enum s3_error refuse(struct s3_failure *failure, const char *problem, const char *message)
{
    enum s3_error error = S3_FAIL_SAY(failure, S3_MALFORMED_POLICY, "%s", message);
    struct slice text = slice_of_text(problem);
    s3_failure_summarize(failure, slice_first(text, slice_find(text, ':')));
    return error;
}

enum s3_error policy_reject(struct policy_parser *parser, const char *problem, struct slice item)
{
    AUTO_STRING message = describe(parser, problem, item);
    return refuse(parser->failure, problem, message);
}

enum s3_error policy_reject_word(struct policy_parser *parser, const char *problem,
                                 const char *label, struct slice word)
{
    enum s3_error error = policy_reject(parser, problem, word);
    AUTO_VALUE(bytes) summary = {.max = S3_FAILURE_MESSAGE_BYTES_MAX};
    bytes_append_text(&summary, label);
    if (word.data != NULL)
        bytes_append(&summary, slice_first(word, 64));
    s3_failure_summarize(parser->failure, bytes_slice(&summary));
    return error;
}

enum s3_error policy_reject_translation(const json_t *notes, struct s3_failure *failure)
{
    static const char problem[] = "Policy is not valid in MinIO's dialect";
    AUTO_STRING message =
        mem_format("%s: %.200s", problem, statement_text(notes, json_array_size(notes) - 1));
    make_printable(message);
    return refuse(failure, problem, message);
}

void policy_note_ineffective(struct policy_parser *parser, const char *problem, struct slice item)
{
    if (parser->policy->ineffective == NULL)
        parser->policy->ineffective = describe(parser, problem, item);
}

enum s3_error policy_check_strings(struct policy_parser *parser, json_t *list, const char *element,
                                   const char *problem_if_empty)
{
    if (policy_list_count(list) == 0) {
        AUTO_STRING problem = mem_format("%s: empty list for", problem_if_empty);
        return policy_reject(parser, problem, slice_of_text(element));
    }
    for (size_t i = 0; i < policy_list_count(list); i++)
        if (!json_is_string(policy_list_at(list, i)))
            return policy_reject(parser, "This policy contains invalid Json: expected strings for",
                                 slice_of_text(element));
    return S3_OK;
}

/* --- actions --- */

/* What the actions of a statement cover. */
struct action_kinds {
    bool is_evaluated;    /* some request to this server can match the statement */
    bool names_s3_action; /* by its service prefix, not only by a wildcard */
};

static enum s3_error reject_action(struct policy_parser *parser, struct slice action)
{
    /* Operation names, such as s3:HeadObject, are the usual mistake. */
    const char *meant = policy_action_of_operation(slice_skip(action, strlen("s3:")));
    AUTO_STRING message = describe(parser, "Policy has invalid action", action);
    AUTO_STRING hinted =
        mem_format("%s%s%s", message, meant == NULL ? "" : "; that operation is authorized by ",
                   meant == NULL ? "" : meant);
    return refuse(parser->failure, "Policy has invalid action", hinted);
}

static enum s3_error check_actions(struct policy_parser *parser,
                                   const struct policy_statement *statement,
                                   struct action_kinds *out_kinds)
{
    struct action_kinds kinds = {.is_evaluated = statement->not_actions};
    TRY(policy_check_strings(parser, statement->actions, "Action", "Policy has invalid action"));
    for (size_t i = 0; i < policy_list_count(statement->actions); i++) {
        struct slice action = json_text_string(policy_list_at(statement->actions, i));
        bool has_prefix = slice_starts_with(action, SLICE_LITERAL("s3:"));
        bool needs_iam = policy_action_needs_iam(action);
        parser->policy->needs_iam |= needs_iam && !statement->denies && !statement->not_actions;
        kinds.is_evaluated |= needs_iam && parser->policy->knows_iam;
        /* A translation has long lists of actions, which it has checked itself. */
        if (has_prefix && (parser->is_stored || parser->policy->translation != NULL)) {
            kinds = (struct action_kinds){true, !statement->not_actions};
            continue;
        }
        bool is_of_s3 = has_prefix || slice_equal_text(action, "*");
        unsigned scope = policy_action_scope(action);
        /* Identity-based policies can have actions of other services. */
        if (is_of_s3 ? scope == 0
                     : parser->bucket.data != NULL || slice_find(action, ':') == action.bytes)
            return reject_action(parser, action);
        if (policy_action_is_unknown(action))
            policy_note_ineffective(parser, "Policy has invalid action", action);
        kinds.is_evaluated = kinds.is_evaluated || scope != 0 ||
                             policy_matches(action, SLICE_LITERAL(STS_ASSUME_ROLE), false);
        kinds.names_s3_action = kinds.names_s3_action || (has_prefix && !statement->not_actions);
    }
    *out_kinds = kinds;
    return S3_OK;
}

/* In a bucket policy, each action must apply to one of the statement's resources. */
static enum s3_error check_action_scopes(struct policy_parser *parser,
                                         const struct policy_statement *statement,
                                         unsigned resource_scope)
{
    if (parser->is_stored || parser->bucket.data == NULL || statement->not_actions ||
        statement->not_resources)
        return S3_OK;
    for (size_t i = 0; i < policy_list_count(statement->actions); i++) {
        struct slice action = json_text_string(policy_list_at(statement->actions, i));
        if (parser->policy->translation != NULL && i > 0)
            break; /* it has grouped the actions by their resources */
        if ((policy_action_scope(action) & resource_scope) == 0)
            return policy_reject(
                parser, "Action does not apply to any resource(s) in statement: action", action);
    }
    return S3_OK;
}

/* --- statements --- */

static enum s3_error check_names(struct policy_parser *parser, json_t *object,
                                 const char *const *names)
{
    const char *name;
    json_t *value;
    json_object_foreach(object, name, value)
    {
        bool known = false;
        for (size_t i = 0; names[i] != NULL; i++)
            known = known || strcmp(name, names[i]) == 0;
        if (!known)
            return policy_reject_word(parser, "Unknown field", "Unknown field ",
                                      slice_of_text(name));
    }
    return S3_OK;
}

/* An element or its negation, such as Action or NotAction; *out is NULL if there is neither. */
static enum s3_error take_one(struct policy_parser *parser, json_t *object, const char *not_name,
                              json_t **out, bool *out_negated)
{
    const char *name = not_name + strlen("Not");
    json_t *plain = json_object_get(object, name);
    json_t *negated = json_object_get(object, not_name);
    if (plain != NULL && negated != NULL) {
        AUTO_STRING problem = mem_format("Field %s cannot be combined with", name);
        return policy_reject(parser, problem, slice_of_text(not_name));
    }
    *out = plain != NULL ? plain : negated;
    *out_negated = negated != NULL;
    return S3_OK;
}

static enum s3_error read_effect(struct policy_parser *parser, json_t *effect, bool *out_denies)
{
    if (effect == NULL)
        return policy_reject(parser, "Missing required field Effect", NO_ITEM);
    struct slice word = json_is_string(effect) ? json_text_string(effect) : slice_of("", 0);
    *out_denies = slice_equal_text(word, "Deny");
    return *out_denies || slice_equal_text(word, "Allow")
               ? S3_OK
               : policy_reject_word(parser, "Invalid effect: expected Allow or Deny, found",
                                    "Invalid effect: ", word);
}

static enum s3_error check_principals(struct policy_parser *parser, json_t *principals)
{
    if (!parser->policy->of_bucket)
        return principals == NULL
                   ? S3_OK
                   : policy_reject_word(parser,
                                        "Policy document should not specify a principal: found "
                                        "Principal or NotPrincipal",
                                        "Policy document should not specify a principal.", NO_ITEM);
    return principals == NULL ? policy_reject(parser, "Missing required field Principal", NO_ITEM)
                              : policy_principals_check(parser, principals);
}

/* Keys that only a federated principal has are checked by their claim. */
static enum s3_error check_trust(struct policy_parser *parser,
                                 const struct policy_statement *statement)
{
    if (statement->resources != NULL || statement->not_principals)
        return policy_reject(
            parser, "Has prohibited field",
            slice_of_text(statement->not_principals ? "NotPrincipal" : "Resource"));
    for (size_t i = 0; i < policy_list_count(statement->actions); i++) {
        struct slice action = json_text_string(policy_list_at(statement->actions, i));
        if (!slice_equal_nocase(slice_first(action, strlen("sts:")), SLICE_LITERAL("sts:")))
            return policy_reject(parser, "A trust policy can name only actions of STS: found",
                                 action);
    }
    return policy_conditions_check(parser, statement, true);
}

static enum s3_error read_statement(struct policy_parser *parser, json_t *object,
                                    struct policy_statement *out)
{
    static const char *const names[] = {"Sid",       "Effect",    "Principal", "NotPrincipal",
                                        "Action",    "NotAction", "Resource",  "NotResource",
                                        "Condition", NULL};
    struct action_kinds kinds = {0};
    unsigned scope = 0;
    json_t *sid = json_object_get(object, "Sid");
    parser->sid = json_is_string(sid) ? json_text_string(sid) : NO_ITEM;
    if (!json_is_object(object))
        return policy_reject(parser, "This policy contains invalid Json: expected an object",
                             NO_ITEM);
    *out = (struct policy_statement){.index = parser->statement_number - 1,
                                     .conditions = json_object_get(object, "Condition")};
    TRY(check_names(parser, object, names));
    TRY(read_effect(parser, json_object_get(object, "Effect"), &out->denies));
    TRY(take_one(parser, object, "NotPrincipal", &out->principals, &out->not_principals));
    TRY(take_one(parser, object, "NotAction", &out->actions, &out->not_actions));
    TRY(take_one(parser, object, "NotResource", &out->resources, &out->not_resources));
    TRY(check_principals(parser, out->principals));
    if (out->actions == NULL)
        return policy_reject(parser, "Missing required field Action", NO_ITEM);
    TRY(check_actions(parser, out, &kinds));
    if (parser->is_trust)
        return check_trust(parser, out);
    if (out->resources != NULL)
        TRY(policy_resources_check(parser, out->resources, kinds.names_s3_action, &scope));
    else if (kinds.is_evaluated) /* MinIO's admin: and kms: statements have none */
        return policy_reject(parser, "Missing required field Resource", NO_ITEM);
    TRY(policy_conditions_check(parser, out, kinds.is_evaluated));
    return check_action_scopes(parser, out, scope);
}

/* --- documents --- */

static enum s3_error read_version(struct policy_parser *parser, json_t *document)
{
    struct s3_policy *policy = parser->policy;
    json_t *version = json_object_get(document, "Version");
    if (version == NULL)
        return S3_OK;
    struct slice text = json_is_string(version) ? json_text_string(version) : slice_of("", 0);
    policy->has_variables = slice_equal_text(text, "2012-10-17");
    if (!policy->has_variables && !slice_equal_text(text, "2008-10-17"))
        return policy_reject(
            parser, "The policy must contain a valid version string: expected 2012-10-17, found",
            text);
    return S3_OK;
}

/* `origins`: of the statements of a translation, else NULL. */
static enum s3_error read_document(struct policy_parser *parser, json_t *document,
                                   const json_t *origins)
{
    /* MinIO exports "ID". */
    static const char *const names[] = {"Version",         "Id", "ID", "Statement",
                                        S3_POLICY_DIALECT, NULL};
    struct s3_policy *policy = parser->policy;
    TRY(check_names(parser, document, names));
    TRY(read_version(parser, document));
    json_t *statements = json_object_get(document, "Statement");
    size_t count = policy_list_count(statements);
    if (statements == NULL)
        return policy_reject(parser, "Missing required field Statement", NO_ITEM);
    if (count == 0 && origins != NULL)
        return S3_OK;
    if (count == 0)
        return S3_FAIL_SAY(parser->failure, S3_MALFORMED_POLICY,
                           "Could not parse the policy: Statement is empty!");
    policy->statements = mem_alloc_array(count, sizeof *policy->statements);
    for (uint32_t i = 0; i < count; i++) {
        parser->statement_number =
            1 + (origins != NULL ? (uint32_t)json_integer_value(json_array_get(origins, i)) : i);
        TRY(read_statement(parser, policy_list_at(statements, i), &policy->statements[i]));
    }
    policy->statement_count = (uint32_t)count;
    return S3_OK;
}

static enum s3_error read_in_dialect(struct policy_parser *parser)
{
    struct s3_policy *policy = parser->policy;
    const json_t *dialect = json_object_get(policy->document, S3_POLICY_DIALECT);
    if (!s3_policy_is_of_minio(policy->text)) {
        if (dialect != NULL && !policy_is_marked(policy->text) &&
            !slice_equal_text(slice_of_text(json_string_value(dialect)), "aws"))
            return policy_reject(parser, "Invalid dialect: expected", SLICE_LITERAL("aws"));
        TRY(read_document(parser, policy->document, NULL));
        policy->predates_claims = policy->needs_claims && dialect == NULL;
        return S3_OK;
    }
    json_auto_t *notes = json_array();
    json_auto_t *origins = json_array();
    minio_policy_respell(policy->document); /* explanations quote its statements */
    policy->translation = minio_policy_translate(
        policy->document, policy->of_bucket ? MINIO_POLICY_OF_BUCKET : MINIO_POLICY_OF_IDENTITY,
        notes, origins);
    return policy->translation != NULL ? read_document(parser, policy->translation, origins)
                                       : policy_reject_translation(notes, parser->failure);
}

/* Without a summary, because SDKs show only the Message. */
static enum s3_error parse_json(struct slice text, struct s3_failure *failure, json_t **out_json)
{
    struct json_problem problem;
    *out_json = json_text_parse_object(text, &problem);
    return *out_json != NULL ? S3_OK
                             : S3_FAIL_SAY(failure, S3_MALFORMED_POLICY,
                                           "This policy contains invalid Json: %s", problem.quoted);
}

static bool is_json_space(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

enum s3_error policy_read_json(struct slice *given, struct s3_failure *failure, json_t **out_json)
{
    struct slice text = *given;
    if (text.bytes > S3_POLICY_BYTES_MAX + (policy_is_marked(text) ? S3_POLICY_MARK_BYTES : 0))
        return S3_FAIL_SAY(failure, S3_MALFORMED_POLICY,
                           "Policy exceeds the maximum allowed document size.");
    if (text_is_utf16(text))
        return S3_FAIL_SAY(failure, S3_MALFORMED_POLICY, "cannot read the policy: it " UTF16_CAUSE);
    if (slice_starts_with(text, SLICE_LITERAL("\xef\xbb\xbf")))
        text = slice_skip(text, 3);
    size_t start = 0;
    unsigned line = 1;
    while (start < text.bytes && is_json_space(text.data[start]))
        line += text.data[start++] == '\n';
    if (start == text.bytes || text.data[start] != '{')
        return S3_FAIL_SAY(failure, S3_MALFORMED_POLICY,
                           "Policies must be valid JSON and the first byte must be '{' (line %u)",
                           line);
    size_t end = start + secret_trim(text).bytes; /* what is stored must be plain JSON */
    while (end < text.bytes && is_json_space(text.data[end]))
        end++;
    *given = slice_skip(slice_first(text, end), start);
    return parse_json(text, failure, out_json); /* from the first line, for positions */
}

static enum s3_error parse(struct policy_parser *parser, struct slice text,
                           struct s3_policy **out_policy)
{
    json_t *document = NULL;
    TRY(policy_read_json(&text, parser->failure, &document));
    AUTO(s3_policy) policy = mem_alloc(sizeof *policy + text.bytes);
    *policy = (struct s3_policy){.reference_count = 1,
                                 .document = document,
                                 .of_bucket = parser->bucket.data != NULL || parser->is_trust,
                                 .is_trust = parser->is_trust,
                                 .knows_iam = parser->is_trust || policy_knows_iam(text)};
    memcpy(policy + 1, text.data, text.bytes);
    policy->text = slice_of(policy + 1, text.bytes);
    parser->policy = policy;
    TRY(read_in_dialect(parser));
    *out_policy = TAKE(policy);
    return S3_OK;
}

enum s3_error s3_policy_new(struct slice text, struct slice bucket, struct s3_failure *failure,
                            struct s3_policy **out_policy)
{
    return parse(&(struct policy_parser){.bucket = bucket, .failure = failure}, text, out_policy);
}

enum s3_error s3_policy_load(struct slice text, struct slice bucket, struct s3_policy **out_policy)
{
    return parse(&(struct policy_parser){.bucket = bucket, .is_stored = true}, text, out_policy);
}

enum s3_error s3_trust_policy_new(struct slice text, struct s3_failure *failure,
                                  struct s3_policy **out_policy)
{
    AUTO(s3_policy) policy = NULL;
    struct policy_parser parser = {.is_trust = true, .failure = failure};
    TRY(parse(&parser, text, &policy));
    if (json_object_get(policy->document, S3_POLICY_DIALECT) != NULL)
        return policy_reject(&(struct policy_parser){.failure = failure}, "Unknown field",
                             SLICE_LITERAL(S3_POLICY_DIALECT));
    *out_policy = TAKE(policy);
    return S3_OK;
}

enum s3_error s3_policy_check_storable(const struct s3_policy *policy, struct s3_failure *failure)
{
    if (policy->ineffective != NULL) {
        enum s3_error error = S3_FAIL_SAY(failure, S3_MALFORMED_POLICY, "%s", policy->ineffective);
        s3_failure_add(failure, "Detail", slice_of_text(policy->ineffective));
        return error;
    }
    return S3_OK;
}
