/* See policy_claims.h. */
#include "policy_claims.h"

#include "base/mem.h"
#include "gateway/delegation.h"
#include "gateway/external_identity.h"
#include "gateway/permissions.h"
#include "gateway/sign_in_options.h"
#include "s3/policy_key.h"

bool policy_claims_are_external(const struct context *context)
{
    return context->permissions != NULL && (context->session.kind == SESSION_WEB_IDENTITY ||
                                            is_external_user_name(slice_of_text(context->user)));
}

/* An array; NULL if the claim is absent, and JSON null if it is unknown. */
static const json_t *find_claim(const struct context *context, const char *prefix,
                                struct slice name)
{
    static const struct {
        const char *key, *of_ldap, *of_openid;
    } sources[] = {
        {S3_MINIO_USER_NAME, "ldap:username", "aws:username"},
        {S3_MINIO_USER_ID, "ldap:user", "aws:userid"},
        {S3_MINIO_GROUPS, "ldap:groups", "jwt:groups"},
    };
    struct slice user = slice_of_text(context->user);
    if (!is_external_user_name(user) || permissions_claims(context->permissions) == NULL)
        return json_null();
    bool is_ldap = slice_starts_with(user, SLICE_LITERAL(PROVIDER_LDAP ":"));
    for (size_t i = 0; i < sizeof sources / sizeof sources[0]; i++)
        if (slice_equal_text(name, sources[i].key))
            name = slice_of_text(is_ldap ? sources[i].of_ldap : sources[i].of_openid);
    AUTO_STRING member = mem_format("%s%.*s", prefix, SLICE_PRINT(name));
    return json_object_get(permissions_claims(context->permissions), member);
}

static bool is_local_name(const struct context *context, struct slice name)
{
    return !is_external_user_name(slice_of_text(context->user)) &&
           (slice_equal_text(name, S3_MINIO_USER_NAME) || slice_equal_text(name, S3_MINIO_USER_ID));
}

bool policy_claim_is_unknown(const void *caller, struct slice name)
{
    const json_t *claim = is_local_name(caller, name) ? NULL : find_claim(caller, "", name);
    return json_is_null(claim);
}

static struct slice element(const json_t *values, uint32_t index)
{
    const json_t *value = json_array_get(values, index);
    return slice_of(json_string_value(value), json_string_length(value));
}

struct slice policy_claim_value(const struct context *context, struct slice name, uint32_t index)
{
    if (!is_local_name(context, name))
        return element(find_claim(context, "", name), index);
    if (index > 0 || (!context->is_root && context->permissions == NULL))
        return slice_of(NULL, 0);
    /* In MinIO, root's name is its access key, also for its service accounts. */
    if (strcmp(context->user, ROOT_SERVICE_ACCOUNTS_USER) == 0)
        return slice_of_text(permissions_root_key(context->permissions));
    return slice_of_text(context->is_root ? context->long_term_key : context->user);
}

struct slice policy_claim_alias(const struct context *context, struct slice name, uint32_t index)
{
    return element(find_claim(context, "alias:", name), index);
}
