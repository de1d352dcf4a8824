/* See role.h. */
#include "role.h"

#include "access_edit_private.h"
#include "access_records.h"
#include "base/mem.h"
#include "caller.h"
#include "decision.h"
#include "external_user.h"
#include "s3/json_fields.h"
#include "s3/policy_service.h"
#include "s3/statement.h"

/* What a role's ARN names. */
struct named_role {
    struct account_id account;
    bool is_foreign; /* to the caller; the account need not exist */
    char *name;      /* as it is stored */
    json_t *record;  /* NULL: nobody has the name */
};

static void named_role_deinit(struct named_role *role)
{
    mem_free(role->name);
    json_decref(role->record);
}

static bool is_role(const struct named_role *role)
{
    return json_object_get(role->record, "trust") != NULL;
}

/* A number that no account here can have stands for the caller's, as in policies. */
static enum err find_role(struct io *io, struct context *context, struct slice arn,
                          struct named_role *role)
{
    struct access_editor editor = access_editor_of(io, context->gateway);
    struct slice number = s3_arn_account(arn), name = caller_role_of_arn(arn);
    role->account = *caller_account(context);
    role->is_foreign = !slice_equal_text(number, role->account.number) &&
                       (s3_is_team_number(number) || slice_equal_text(number, S3_ACCOUNT_ID));
    if (role->is_foreign)
        role->account = DEFAULT_ACCOUNT;
    enum err err = role->is_foreign && s3_is_team_number(number)
                       ? account_find_by_number(io, editor.meta, number, &role->account)
                       : OK;
    role->name = account_qualify(&role->account, name);
    if (err == OK && name.bytes > 0 && strlen(role->name) <= META_ACCESS_NAME_BYTES_MAX)
        err = access_record_find(&editor, ACCESS_USER, slice_of_text(role->name), &role->record);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* The ARN that policies must allow has the role's path, whichever the request has. */
static char *arn_of(const struct named_role *role)
{
    return mem_format("arn:aws:iam::%s:role%s%.*s", role->account.number,
                      text_or(role->record, "path", "/"),
                      SLICE_PRINT(account_local_name(&role->account, slice_of_text(role->name))));
}

static enum s3_error refuse(struct context *context, const char *action, struct slice arn)
{
    enum { SHOWN_BYTES_MAX = 256 };
    return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED,
                       "Not authorized to perform %s on %.*s; the role must exist, be enabled and "
                       "trust the caller, whose own policies must allow the action unless the "
                       "trust policy names it.",
                       action, SLICE_PRINT(slice_first(arn, SHOWN_BYTES_MAX)));
}

/* The condition keys aws:ResourceTag/KEY. */
static bool role_value(void *context, struct slice name, uint32_t index, struct slice *out_value)
{
    const struct named_role *role = context;
    struct slice stem = SLICE_LITERAL("aws:ResourceTag/"), key = slice_skip(name, stem.bytes);
    if (index > 0 || !slice_equal_nocase(slice_first(name, stem.bytes), stem))
        return false;
    const json_t *value =
        json_object_getn(json_object_get(role->record, "tags"), (const char *)key.data, key.bytes);
    *out_value = slice_of(json_string_value(value), json_string_length(value));
    return value != NULL;
}

static enum s3_error ask_trust(const struct named_role *role, struct s3_policy_question question,
                               bool *out_admits)
{
    struct policy_values *values = question.context;
    AUTO(s3_policy) trust = NULL;
    AUTO_STRING text = json_dumps(json_object_get(role->record, "trust"), JSON_COMPACT);
    if (s3_trust_policy_new(slice_of_text(text), NULL, &trust) != S3_OK)
        return S3_FAIL(S3_INTERNAL_ERROR, "cannot parse the trust policy role=%s", role->name);
    question.owner = slice_of_text(role->account.number);
    values->is_for_other_account = role->is_foreign;
    *out_admits =
        s3_policy_judge(trust, &question) == S3_VERDICT_ALLOW && !flag_of(role->record, "disabled");
    return values->error;
}

static struct role_grant grant_of(const struct named_role *role)
{
    uint64_t seconds = number_of(role->record, "session_seconds");
    struct role_grant grant = {.role.id = number_of(role->record, "id"),
                               .account = role->account,
                               .seconds_max = seconds != 0 ? seconds : ROLE_SECONDS_DEFAULT};
    copy_word(grant.role.name, sizeof grant.role.name, slice_of_text(role->name));
    return grant;
}

/* --- AssumeRole --- */

static enum s3_error refuse_if_denied(struct s3_policy_question question, struct slice arn)
{
    struct decision decision;
    question.arn = arn;
    TRY(decision_make(&question, &decision));
    return decision.denied_by == NULL ? S3_OK : decision_refuse(&question, &decision);
}

static enum s3_error keep_own_rights(struct context *context, struct s3_policy_question question,
                                     const struct named_role *role, struct slice arn)
{
    AUTO_VALUE(bytes) own = {.max = CALLER_ARN_BYTES_MAX};
    caller_append_role_arn(context, &own);
    TRY(refuse_if_denied(question, bytes_slice(&own)));
    if (arn.bytes > 0)
        TRY(refuse_if_denied(question, arn));
    if (role->record == NULL || strcmp(role->name, context->user) == 0)
        return S3_OK;
    return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED,
                       "%.*s is a user, not a role; create a role, or assume %.*s and limit the "
                       "session with the Policy parameter.",
                       SLICE_PRINT(caller_role_of_arn(arn)), SLICE_PRINT(bytes_slice(&own)));
}

enum s3_error role_admit_caller(struct io *io, struct context *context,
                                const struct role_request *request, struct role_grant *out_grant)
{
    struct bucket none = {0};
    AUTO_VALUE(named_role) role = {0};
    struct request_details details = {.role = request, .value = role_value, .value_context = &role};
    AUTO_VALUE(policy_values)
    values = decision_values(io, context, &none, S3_KEYS_ASSUME_ROLE, &details);
    struct s3_policy_question question = decision_question(&values, STS_ASSUME_ROLE);
    TRY(s3_error_from(find_role(io, context, request->arn, &role), "role"));
    *out_grant = (struct role_grant){.account = role.account, .seconds_max = ROLE_SECONDS_MAX};
    if (!is_role(&role))
        return role.is_foreign ? refuse(context, STS_ASSUME_ROLE, request->arn)
                               : keep_own_rights(context, question, &role, request->arn);

    AUTO_STRING arn = arn_of(&role);
    struct decision own;
    bool is_trusted = false;
    question.arn = slice_of_text(arn);
    TRY(decision_make(&question, &own));
    question.is_delegated = own.allowed;
    TRY(ask_trust(&role, question, &is_trusted));
    if (!is_trusted || own.denied_by != NULL || (role.is_foreign && !own.allowed))
        return refuse(context, STS_ASSUME_ROLE, request->arn);
    *out_grant = grant_of(&role);
    return S3_OK;
}

/* --- web identities --- */

struct token_values {
    struct named_role *role;
    const json_t *claims;
    struct slice provider;
    bool is_uncertain; /* a condition has asked for a claim that was too long to be kept */
};

/* The condition keys PROVIDER:CLAIM. */
static bool token_value(void *context, struct slice name, uint32_t index, struct slice *out_value)
{
    struct token_values *token = context;
    struct slice claim = slice_skip(name, token->provider.bytes);
    if (!slice_equal_nocase(slice_first(name, token->provider.bytes), token->provider) ||
        !slice_starts_with(claim, SLICE_LITERAL(":")))
        return role_value(token->role, name, index, out_value);
    AUTO_STRING member = mem_format("jwt%.*s", SLICE_PRINT(claim));
    const struct s3_policy_key *key = s3_policy_key_find(slice_of_text(member));
    const json_t *values = key != NULL ? json_object_get(token->claims, key->name) : NULL;
    const json_t *audiences = json_object_get(token->claims, "alias:jwt:aud");
    if (audiences != NULL && key != NULL && strcmp(key->name, "jwt:aud") == 0)
        values = audiences;
    const json_t *value = json_array_get(values, index);
    token->is_uncertain |= json_is_null(values);
    *out_value = slice_of(json_string_value(value), json_string_length(value));
    return value != NULL;
}

/* As Amazon names it: the issuer without its scheme and its final slash. */
static struct slice provider_of(const json_t *claims)
{
    struct slice issuer =
        slice_of_text(json_string_value(json_array_get(json_object_get(claims, "jwt:iss"), 0)));
    if (slice_starts_with(issuer, SLICE_LITERAL("https://")) ||
        slice_starts_with(issuer, SLICE_LITERAL("http://")))
        issuer = slice_skip(issuer, slice_find(issuer, ':') + strlen("://"));
    bool has_slash = issuer.bytes > 0 && issuer.data[issuer.bytes - 1] == '/';
    return slice_first(issuer, issuer.bytes - has_slash);
}

enum s3_error role_admit_identity(struct io *io, struct context *context,
                                  const struct external_identity *identity,
                                  const struct role_request *request, struct role_grant *out_grant)
{
    AUTO_VALUE(named_role) role = {0};
    struct token_values token = {&role, identity->claims, provider_of(identity->claims), false};
    struct bucket none = {0};
    struct request_details details = {
        .role = request, .value = token_value, .value_context = &token};
    AUTO_VALUE(policy_values)
    values = decision_values(io, context, &none, S3_KEYS_ASSUME_ROLE, &details);
    struct s3_policy_question question = {.action = STS_ASSUME_ROLE_WITH_WEB_IDENTITY,
                                          .provider = token.provider,
                                          .value = policy_value,
                                          .alias = policy_alias,
                                          .context = &values};
    bool is_trusted = false;
    TRY(s3_error_from(find_role(io, context, request->arn, &role), "role"));
    *out_grant = (struct role_grant){.account = role.account, .seconds_max = ROLE_SECONDS_MAX};
    if (!is_role(&role) && !role.is_foreign)
        return S3_OK;
    if (is_role(&role) && token.provider.bytes > 0)
        TRY(ask_trust(&role, question, &is_trusted));
    enum err err = external_user_check(io, context->gateway->options.meta, identity);
    if (!is_trusted || token.is_uncertain || err == ERR_LOCKED)
        return refuse(context, question.action, request->arn);
    TRY(s3_error_from(err, "external user"));
    *out_grant = grant_of(&role);
    return S3_OK;
}

/* --- changing the trust --- */

/* Appends the statement once for each of its principals, without its Sid. */
static void split_statement(json_t *statement, json_t *parts)
{
    json_auto_t *principals = json_incref(json_object_get(statement, "Principal"));
    const char *type = NULL;
    json_t *names = NULL;
    (void)json_object_del(statement, "Sid"); /* it can be absent */
    (void)statement_list(statement, "Action");
    if (!json_is_object(principals))
        (void)json_array_append(parts, statement); /* only memory can fail, also below */
    json_object_foreach(principals, type, names)
    {
        names = statement_list(principals, type);
        for (size_t i = 0; i < json_array_size(names); i++) {
            const char *name = statement_text(names, i);
            if (slice_starts_with(slice_of_text(name), SLICE_LITERAL(STATEMENT_REMOVED_PREFIX)))
                continue;
            json_t *part = json_copy(statement);
            (void)json_object_set_new(part, "Principal", json_pack("{s:s}", type, name));
            (void)json_array_append_new(parts, part);
        }
    }
}

static json_t *parts_of(const json_t *trust, bool denies)
{
    json_auto_t *copy = json_deep_copy(trust);
    json_t *statements = statement_list(copy, "Statement"), *parts = json_array();
    for (size_t i = 0; i < json_array_size(statements); i++) {
        if (statement_denies(json_array_get(statements, i)) == denies)
            split_statement(json_array_get(statements, i), parts);
    }
    return parts;
}

/* Whether `whole` has each Allow of `some`, or with `denies` each Deny. */
static bool includes(const json_t *whole, const json_t *some, bool denies)
{
    json_auto_t *present = parts_of(whole, denies);
    json_auto_t *wanted = parts_of(some, denies);
    bool is_found = true;
    for (size_t i = 0; is_found && i < json_array_size(wanted); i++) {
        is_found = false;
        for (size_t k = 0; !is_found && k < json_array_size(present); k++)
            is_found = json_equal(json_array_get(wanted, i), json_array_get(present, k));
    }
    return is_found;
}

void role_set_trust(struct access_editor *editor, json_t *record, const json_t *trust)
{
    const json_t *former = json_object_get(record, "trust");
    assert(former != NULL);
    /* The Version decides whether ${...} is a variable. */
    if (strcmp(text_of(former, "Version"), text_of(trust, "Version")) != 0 ||
        !includes(trust, former, false) || !includes(former, trust, true))
        (void)json_object_set_new(record, "id", json_integer((json_int_t)editor_new_id(editor)));
    (void)json_object_set_new(record, "trust", json_deep_copy(trust));
}
