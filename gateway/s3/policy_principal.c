/* Principal and NotPrincipal (IAM User Guide, "AWS JSON policy elements: Principal").
 *
 * In a policy of the default account, any account number but a team's means that account, so that
 * policies written for AWS name its users. A name without a number is of the policy's account. */
#include "base/mem.h"
#include "policy_private.h"
#include "s3/statement.h"

/* The two types that can name a caller. No request comes from a Service or Federated principal. */
static bool is_local_type(const char *type)
{
    return strcmp(type, "AWS") == 0 || strcmp(type, "CanonicalUser") == 0;
}

/* What follows arn:PARTITION:SERVICE::ACCOUNT:, or nothing if `text` is no ARN. */
static struct slice arn_resource(struct slice text)
{
    if (!slice_starts_with(text, SLICE_LITERAL("arn:")))
        return slice_of(NULL, 0);
    for (unsigned i = 0; i < 5 && slice_find(text, ':') < slice_find(text, '/'); i++)
        text = slice_skip(text, slice_find(text, ':') + 1);
    return text;
}

/* arn:aws:iam::ACCOUNT:user/PATH/NAME is called NAME. */
static struct slice principal_name(struct slice text)
{
    if (!slice_starts_with(text, SLICE_LITERAL("arn:")))
        return text;
    for (size_t i = text.bytes; i > 0; i--)
        if (text.data[i - 1] == '/')
            return slice_skip(text, i);
    return text;
}

static bool is_number(struct slice text)
{
    size_t digits = 0;
    while (digits < text.bytes && text.data[digits] >= '0' && text.data[digits] <= '9')
        digits++;
    return digits == text.bytes && digits == strlen(S3_ACCOUNT_ID);
}

bool s3_is_team_number(struct slice text)
{
    return slice_starts_with(text, SLICE_LITERAL(S3_TEAM_NUMBER_PREFIX)) && is_number(text);
}

struct slice s3_arn_account(struct slice text)
{
    if (!slice_starts_with(text, SLICE_LITERAL("arn:")))
        return slice_of("", 0);
    for (unsigned i = 0; i < 4; i++)
        (void)slice_take_field(&text, ':');
    return slice_take_field(&text, ':');
}

static bool is_account(struct slice text)
{
    return is_number(text) || slice_equal_text(arn_resource(text), "root");
}

static struct slice number_in(struct slice text)
{
    return is_number(text) ? text : s3_arn_account(text);
}

static struct slice or_default(struct slice number)
{
    return number.bytes > 0 ? number : SLICE_LITERAL(S3_ACCOUNT_ID);
}

/* Whether a principal in a policy of the account `owner` is one of `account` (I740). A team's
 * bucket has no old policy; its only unmarked one is that of a recovery, which admits only root. */
static bool is_of_account(struct slice text, bool knows_iam, struct slice owner,
                          struct slice account)
{
    struct slice number = number_in(text);
    bool counts =
        number.bytes > 0 && (s3_is_team_number(owner) || (knows_iam && s3_is_team_number(number)));
    return slice_equal(or_default(counts ? number : owner), or_default(account));
}

static bool has_resource_type(struct slice text, const char *type)
{
    return slice_starts_with(arn_resource(text), slice_of_text(type));
}

/* --- validation --- */

static bool can_name_caller(struct slice text)
{
    struct slice resource = arn_resource(text);
    if (has_resource_type(text, "assumed-role/")) {
        struct slice rest = slice_skip(resource, strlen("assumed-role/"));
        return slice_find(rest, '/') < rest.bytes;
    }
    return resource.data == NULL || is_account(text) ||
           (slice_find(resource, '/') < resource.bytes && !has_resource_type(text, "group/"));
}

/* With several accounts, a Deny of `shop/ann` or of a mistyped number would silently miss. */
static bool has_valid_account(struct slice text)
{
    if (arn_resource(text).data != NULL)
        return is_number(s3_arn_account(text));
    return slice_find(text, '/') == text.bytes || slice_find(text, ':') < text.bytes ||
           slice_starts_with(text, SLICE_LITERAL(STATEMENT_REMOVED_PREFIX));
}

static enum s3_error check_list(struct policy_parser *parser, json_t *list, bool is_local)
{
    static const char problem[] = "Invalid principal in policy";
    size_t count = policy_list_count(list);
    if (count == 0)
        return policy_reject(parser, "Invalid principal in policy: empty list", slice_of(NULL, 0));
    for (size_t i = 0; i < count; i++) {
        json_t *one = policy_list_at(list, i);
        if (!json_is_string(one))
            return policy_reject(parser, "Invalid principal in policy: expected a string",
                                 slice_of(NULL, 0));
        struct slice text = json_text_string(one);
        bool valid = slice_equal_text(text, "*")
                         ? count == 1 && is_local
                         : principal_name(text).bytes > 0 && slice_find(text, '*') == text.bytes;
        if (!valid)
            return policy_reject(parser, problem, text);
        if (is_local &&
            (!can_name_caller(text) || (parser->policy->knows_iam && !has_valid_account(text))))
            policy_note_ineffective(parser, problem, text);
        parser->policy->needs_iam |= is_local && s3_is_team_number(number_in(text));
    }
    return S3_OK;
}

enum s3_error policy_principals_check(struct policy_parser *parser, json_t *principals)
{
    const char *type;
    json_t *list;
    if (!json_is_object(principals))
        return check_list(parser, principals, true);
    if (json_object_size(principals) == 0)
        return check_list(parser, NULL, true);
    json_object_foreach(principals, type, list)
    {
        if (!is_local_type(type) && strcmp(type, "Service") != 0 && strcmp(type, "Federated") != 0)
            return policy_reject(parser, "Invalid principal in policy: unknown type",
                                 slice_of_text(type));
        TRY(check_list(parser, list, is_local_type(type)));
    }
    return S3_OK;
}

/* --- evaluation --- */

enum { LIST_COUNT = 2 };

/* The lists that can name a caller; either can be NULL. */
static void local_lists(json_t *principals, json_t *out_lists[LIST_COUNT])
{
    out_lists[0] = json_is_object(principals) ? json_object_get(principals, "AWS") : principals;
    out_lists[1] = json_object_get(principals, "CanonicalUser");
}

bool policy_principals_are_everybody(json_t *principals)
{
    json_t *lists[LIST_COUNT];
    local_lists(principals, lists);
    for (unsigned i = 0; i < LIST_COUNT; i++) {
        json_t *first = policy_list_at(lists[i], 0);
        if (json_is_string(first) && slice_equal_text(json_text_string(first), "*"))
            return true;
    }
    return false;
}

bool policy_principals_are_local(json_t *principals)
{
    json_t *lists[LIST_COUNT];
    local_lists(principals, lists);
    return lists[0] != NULL || lists[1] != NULL;
}

/* `may_match`: `own` is a pattern of a survey, and any caller that it stands for will do. */
static bool is_named(struct slice own, struct slice name, bool may_match)
{
    return slice_equal(name, own) ||
           (may_match && policy_matches(own, name, true) &&
            !slice_starts_with(name, SLICE_LITERAL(STATEMENT_REMOVED_PREFIX)));
}

static bool is_session(struct slice role_and_name, const struct s3_policy_question *question,
                       bool restricts, bool may_match)
{
    size_t slash = slice_find(role_and_name, '/');
    if (question->role.bytes == 0 ||
        !is_named(question->role, slice_first(role_and_name, slash), may_match))
        return false;
    if (question->session_name.bytes == 0)
        return restricts;
    return is_named(question->session_name, slice_skip(role_and_name, slash + 1), may_match);
}

/* `restricts`: a match takes access away. A Deny of the account covers all its identities, but an
 * Allow only delegates to it: users still need a policy of their own. */
static bool names_caller(struct slice text, const struct s3_policy_question *question,
                         bool restricts, bool may_match)
{
    if (has_resource_type(text, "assumed-role/"))
        return is_session(slice_skip(arn_resource(text), strlen("assumed-role/")), question,
                          restricts, may_match);
    bool is_delegated = question->is_delegated || slice_equal_text(question->user, S3_ANY_MEMBER);
    if (is_account(text) &&
        (question->is_root || ((restricts || is_delegated) && question->user.bytes > 0)))
        return true;
    struct slice name = principal_name(text);
    return is_named(question->user, name, may_match && !is_account(text)) ||
           ((restricts || !question->key_only_restricts) &&
            slice_equal(name, question->access_key)) ||
           (has_resource_type(text, "role/") && slice_equal(name, question->role));
}

static bool names_provider(json_t *principals, struct slice provider)
{
    json_t *list = json_object_get(principals, "Federated");
    struct slice type = SLICE_LITERAL("oidc-provider/");
    for (size_t i = 0; i < policy_list_count(list); i++) {
        struct slice text = json_text_string(policy_list_at(list, i));
        if (slice_starts_with(arn_resource(text), type))
            text = slice_skip(arn_resource(text), type.bytes);
        if (slice_equal(text, provider))
            return true;
    }
    return false;
}

bool policy_principals_apply(const struct s3_policy *policy,
                             const struct policy_statement *statement,
                             const struct s3_policy_question *question)
{
    if (question->provider.bytes > 0) /* "*" stands for the callers of all accounts */
        return names_provider(statement->principals, question->provider) ||
               (statement->denies && policy_principals_are_everybody(statement->principals));
    bool restricts = statement->denies != statement->not_principals;
    enum policy_reach reach = policy_reach(question, statement->denies);
    bool may_match =
        reach == (statement->not_principals ? POLICY_EVERY_REQUEST : POLICY_SOME_REQUEST);
    bool named = policy_principals_are_everybody(statement->principals);
    json_t *lists[LIST_COUNT];
    local_lists(statement->principals, lists);
    for (unsigned i = 0; i < LIST_COUNT; i++)
        for (size_t k = 0; !named && k < policy_list_count(lists[i]); k++) {
            struct slice text = json_text_string(policy_list_at(lists[i], k));
            named = names_caller(text, question, restricts, may_match) &&
                    is_of_account(text, policy->knows_iam, question->owner, question->account);
        }
    return named != statement->not_principals;
}

/* --- the users that principals name --- */

static struct slice user_of(struct slice text)
{
    if (!has_resource_type(text, "assumed-role/"))
        return principal_name(text);
    struct slice session = slice_skip(arn_resource(text), strlen("assumed-role/"));
    return slice_first(session, slice_find(session, '/'));
}

void s3_policy_name_principals(const struct s3_policy *policy,
                               void (*found)(void *context, struct slice name), void *context)
{
    for (uint32_t s = 0; s < policy->statement_count; s++) {
        json_t *lists[LIST_COUNT];
        local_lists(policy->statements[s].principals, lists);
        for (unsigned i = 0; i < LIST_COUNT; i++) {
            for (size_t k = 0; k < policy_list_count(lists[i]); k++) {
                struct slice text = json_text_string(policy_list_at(lists[i], k));
                if (!slice_equal_text(text, "*"))
                    found(context, user_of(text));
            }
        }
    }
}

void statement_remove_user(json_t *statement, const struct removed_user *user)
{
    const char *element = statement_denies(statement) ? "NotPrincipal" : "Principal";
    json_t *lists[LIST_COUNT];
    local_lists(json_object_get(statement, element), lists);
    for (unsigned i = 0; i < LIST_COUNT; i++) {
        for (size_t k = 0; k < policy_list_count(lists[i]); k++) {
            json_t *principal = policy_list_at(lists[i], k);
            struct slice old = slice_of_text(json_string_value(principal));
            if (!json_is_string(principal) || !slice_equal(user_of(old), user->name) ||
                !is_of_account(old, user->knows_iam, user->owner, user->account))
                continue;
            /* Another account's policy must not become too long, which would stop the removal. */
            bool is_foreign = !slice_equal(or_default(user->owner), or_default(user->account));
            AUTO_STRING text = mem_format(STATEMENT_REMOVED_PREFIX "%.*s",
                                          SLICE_PRINT(is_foreign ? user->name : old));
            (void)json_string_set(principal, text); /* only memory can fail */
        }
    }
}
