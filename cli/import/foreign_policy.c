/* See foreign_policy.h. */
#include "foreign_policy.h"

#include "base/mem.h"
#include "s3/policy.h"
#include "s3/policy_key.h"
#include "s3/statement.h"

/* Whether the key has other values here than at the source, or none. */
static bool is_bound(struct slice name)
{
    static const enum s3_key_source sources[] = {
        S3_KEY_ABSENT,         S3_KEY_MFA_PRESENT, S3_KEY_PRINCIPAL_ACCOUNT, S3_KEY_PRINCIPAL_ARN,
        S3_KEY_PRINCIPAL_TYPE, S3_KEY_REGION,      S3_KEY_RESOURCE_ACCOUNT,  S3_KEY_USER_ID,
        S3_KEY_USER_NAME,      S3_KEY_VERSION_ID};
    const struct s3_policy_key *key = s3_policy_key_find(name);
    /* KMS keys get other ARNs, and the grantees of ACLs other ids. */
    if (key == NULL || strstr(key->name, "kms-key-id") != NULL || key->source == S3_KEY_GRANT)
        return true;
    for (size_t i = 0; i < sizeof sources / sizeof sources[0]; i++) {
        if (key->source == sources[i])
            return true;
    }
    return false;
}

static bool has_bound_variable(const json_t *value)
{
    AUTO_STRING text = json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY);
    for (const char *at = text; at != NULL && (at = strstr(at, "${")) != NULL;) {
        at += strlen("${");
        struct slice name = slice_trim(slice_of(at, strcspn(at, ",}")));
        if (name.bytes != 1 && is_bound(name)) /* one character is an escape, such as ${*} */
            return true;
    }
    return false;
}

/* Each of the next three removes what is bound to the source, and adds its name to `causes`. */

static void unbind_conditions(json_t *statement, json_t *causes)
{
    json_t *conditions = json_object_get(statement, "Condition");
    const char *comparison = NULL, *name = NULL;
    json_t *keys = NULL, *values = NULL;
    void *next = NULL, *next_key = NULL;
    json_object_foreach_safe(conditions, next, comparison, keys)
    {
        json_object_foreach_safe(keys, next_key, name, values)
        {
            if (!is_bound(slice_of_text(name)) && !has_bound_variable(values))
                continue;
            statement_add(causes, name);
            (void)json_object_del(keys, name);
        }
        if (json_object_size(keys) == 0)
            (void)json_object_del(conditions, comparison);
    }
}

static void unbind_resources(json_t *statement, const char *bucket, json_t *causes)
{
    if (!has_bound_variable(json_object_get(statement, "Resource")) &&
        !has_bound_variable(json_object_get(statement, "NotResource")))
        return;
    statement_add(causes, "a variable in its resources");
    (void)json_object_del(statement, "NotResource");
    (void)json_object_set_new(
        statement, "Resource",
        json_pack("[s+, s++]", STATEMENT_ARN_PREFIX, bucket, STATEMENT_ARN_PREFIX, bucket, "/*"));
}

/* A Deny can keep a named principal: a local user of that name only loses rights. */
static void unbind_principals(json_t *statement, json_t *causes)
{
    if (statement_is_for_everyone(statement))
        return;
    statement_add(causes, "its principal");
    if (json_object_del(statement, "NotPrincipal") == 0)
        (void)json_object_set_new(statement, "Principal", json_string("*"));
}

static void note_open(json_t *open, size_t index, const json_t *statement)
{
    json_auto_t *grant = json_deep_copy(statement);
    (void)json_object_del(grant, "Sid");
    (void)json_object_del(grant, "Effect");
    (void)json_object_del(grant, "Principal");
    AUTO_STRING text = json_dumps(grant, JSON_ENCODE_ANY);
    statement_note(open, index, "allows everyone %s", text);
}

json_t *foreign_policy_translate(const json_t *policy, const char *bucket, json_t *notes,
                                 json_t *open)
{
    json_t *copy = json_deep_copy(policy);
    const json_t *statements = statement_list(copy, "Statement");
    json_t *out = json_array();
    for (size_t i = 0; i < json_array_size(statements); i++) {
        json_t *statement = json_array_get(statements, i);
        json_auto_t *causes = json_array();
        unbind_conditions(statement, causes);
        unbind_resources(statement, bucket, causes);
        unbind_principals(statement, causes);
        bool denies = statement_denies(statement);
        bool is_changed = json_array_size(causes) > 0;
        for (size_t k = 0; k < json_array_size(causes); k++)
            statement_note(notes, i, "depends on %s, which has another meaning here, so it %s",
                           statement_text(causes, k),
                           denies ? "can deny more than at the source, but not to root; rewrite it "
                                    "for Shale's users"
                                  : "is left out; grant the right in a user's policy");
        if (denies && is_changed)
            statement_require(statement, "ArnNotEquals", "aws:PrincipalArn",
                              "arn:aws:iam::" S3_ACCOUNT_ID ":root");
        if (!denies && !is_changed)
            note_open(open, i, statement);
        if (denies || !is_changed)
            (void)json_array_append(out, statement);
    }
    (void)json_object_set_new(copy, "Statement", out);
    return copy;
}
