/* See identity_mapping.h. */
#include "identity_mapping.h"

#include "access_cache.h"
#include "base/mem.h"
#include "caller.h"
#include "external_user.h"
#include "gateway/delegation.h"
#include "gateway/permissions.h"
#include "gateway/sign_in_options.h"
#include "meta/iterators.h"

/* Bounds the lookups of one sign-in. */
enum { CLAIMED_POLICIES_MAX = 1024 };

#define REFUSE(context, ...) S3_FAIL_SAY(&(context)->failure, S3_ACCESS_DENIED, __VA_ARGS__)

struct mapping {
    struct context *context;
    struct meta_client *meta;
    const struct external_identity *identity;
    json_t *grant;
    struct mapped_users *users;
};

static void mapping_deinit(struct mapping *mapping)
{
    json_decref(mapping->grant);
}

static struct mapping mapping_of(struct context *context, const struct external_identity *identity,
                                 struct mapped_users *users)
{
    users->count = 0;
    return (struct mapping){
        .context = context,
        .meta = context->gateway->options.meta,
        .identity = identity,
        .grant = json_pack("{s:[], s:[], s:[]}", "policies", "groups", "matched"),
        .users = users,
    };
}

typedef void record_fn(struct mapping *mapping, struct slice name, const json_t *record);
static record_fn consider_user;

static void visit(struct mapping *mapping, struct slice name, struct slice value, record_fn *fn)
{
    if (fn == consider_user && is_external_user_name(name)) /* it admits nobody */
        return;
    json_auto_t *record = json_loadb((const char *)value.data, value.bytes, 0, NULL);
    fn(mapping, name, record);
}

static enum err visit_all(struct io *io, struct mapping *mapping, enum access_kind kind,
                          record_fn *fn)
{
    AUTO_VALUE(access_iterator) records = {.client = mapping->meta, .kind = kind};
    while (access_iterator_next(io, &records))
        visit(mapping, records.name, records.value, fn);
    return records.err;
}

static void add_user(struct mapped_users *users, struct slice name, uint64_t id)
{
    if (users->count == FEDERATION_USERS_MAX)
        return;
    struct mapped_user *user = &users->of[users->count++];
    *user = (struct mapped_user){.id = id};
    assert(name.bytes < sizeof user->name);
    memcpy(user->name, name.data, name.bytes);
}

/* --- local users --- */

static bool user_admits(const json_t *user, const struct external_identity *identity)
{
    return strcmp(identity->provider, PROVIDER_DEFAULT) == 0 && /* subjects name no provider */
           subjects_admit(json_object_get(user, "subjects"), identity->subject);
}

static void consider_user(struct mapping *mapping, struct slice name, const json_t *user)
{
    if (!json_is_true(json_object_get(user, "disabled")) && user_admits(user, mapping->identity))
        add_user(mapping->users, name, (uint64_t)json_integer_value(json_object_get(user, "id")));
}

static enum err consider_named_user(struct io *io, struct mapping *mapping, struct slice name)
{
    AUTO_VALUE(bytes) value = {.max = META_ACCESS_VALUE_BYTES_MAX};
    if (name.bytes == 0 || name.bytes > META_ACCESS_NAME_BYTES_MAX)
        return OK;
    enum err err = meta_access_find(io, mapping->meta, ACCESS_USER, name, &value);
    if (err == OK)
        visit(mapping, name, bytes_slice(&value), consider_user);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* --- the identity's own user --- */

static void grant_add(json_t *grant, const char *field, const char *text)
{
    json_t *names = json_object_get(grant, field);
    if (!names_include(names, text))
        (void)json_array_append_new(names, json_string(text));
}

static size_t grant_count(const json_t *grant, const char *field)
{
    return json_array_size(json_object_get(grant, field));
}

static void consider_group(struct mapping *mapping, struct slice name, const json_t *group)
{
    const json_t *patterns = json_object_get(group, "identities");
    for (size_t i = 0; i < json_array_size(patterns); i++) {
        const char *pattern = json_string_value(json_array_get(patterns, i));
        if (!identity_pattern_admits(pattern, mapping->identity))
            continue;
        AUTO_STRING text = slice_to_text(name);
        grant_add(mapping->grant, "groups", text);
        grant_add(mapping->grant, "matched", pattern);
    }
}

enum err identity_map_groups(struct io *io, struct meta_client *meta,
                             const struct external_identity *identity, json_t **out_grant)
{
    AUTO_VALUE(mapping)
    mapping = {.meta = meta,
               .identity = identity,
               .grant = json_pack("{s:[], s:[]}", "groups", "matched")};
    TRY(visit_all(io, &mapping, ACCESS_GROUP, consider_group));
    *out_grant = TAKE(mapping.grant);
    return OK;
}

/* Claims also list roles that mean nothing here, so a name without a policy is skipped. */
static enum err add_claimed_policies(struct io *io, struct mapping *mapping)
{
    const json_t *names = mapping->identity->policies;
    if (json_array_size(names) > CLAIMED_POLICIES_MAX)
        return FAIL(ERR_LIMIT, "too many policies are claimed");
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        /* Shale creates this policy itself, so no operator has meant it for a claim. */
        if (strcmp(name, ROOT_SERVICE_ACCOUNTS_USER) == 0)
            continue;
        enum err err =
            permissions_provide_policy(io, mapping->meta, &DEFAULT_ACCOUNT, slice_of_text(name));
        if (err == OK)
            grant_add(mapping->grant, "policies", name);
        else if (err != ERR_NOT_FOUND)
            return err;
    }
    return OK;
}

static enum err add_own_user(struct io *io, struct mapping *mapping)
{
    struct stored_grant stored;
    TRY(add_claimed_policies(io, mapping));
    TRY(visit_all(io, mapping, ACCESS_GROUP, consider_group));
    size_t policy_count = grant_count(mapping->grant, "policies");
    size_t group_count = grant_count(mapping->grant, "groups");
    bool is_empty = policy_count + group_count == 0;
    if (is_empty && !external_identity_is_ldap(mapping->identity))
        return external_user_check(io, mapping->meta, mapping->identity);
    if (policy_count > PERMISSIONS_NAMES_MAX || group_count > PERMISSIONS_NAMES_MAX)
        return FAIL(ERR_LIMIT, "the identity has too many policies or groups");
    if (!is_empty)
        (void)json_object_set(mapping->grant, "claims", mapping->identity->claims);
    TRY(external_user_store(io, mapping->meta, mapping->identity, mapping->grant, &stored));
    if (stored.revokes)
        access_cache_forget(mapping->context->gateway->access);
    AUTO_STRING name = external_user_name(mapping->identity);
    if (!is_empty)
        add_user(mapping->users, slice_of_text(name), stored.user_id);
    return OK;
}

/* --- the result --- */

static enum s3_error explain(const struct mapping *mapping, enum err err)
{
    struct context *context = mapping->context;
    AUTO_STRING name = external_user_name(mapping->identity);
    if (err == ERR_LOCKED)
        return REFUSE(context, "The user %s is disabled.", name);
    if (err == ERR_EXISTS)
        return REFUSE(context,
                      "The user %s belongs to another subject; an administrator can remove it.",
                      name);
    if (err == ERR_LIMIT)
        return REFUSE(context, "The user %s would have more than %d policies or groups.", name,
                      PERMISSIONS_NAMES_MAX);
    TRY(s3_error_from(err, "identity mapping"));
    if (mapping->users->count > 0)
        return S3_OK;
    return REFUSE(context,
                  "No policy is mapped to \"%s\" of the provider %s or to its groups; an "
                  "administrator can map one with `shale admin group admit`.",
                  name + strlen(mapping->identity->provider) + 1, mapping->identity->provider);
}

enum s3_error identity_map_all(struct io *io, struct context *context,
                               const struct external_identity *identity,
                               struct mapped_users *out_users)
{
    AUTO_VALUE(mapping) mapping = mapping_of(context, identity, out_users);
    enum err err = add_own_user(io, &mapping);
    if (err == OK)
        err = visit_all(io, &mapping, ACCESS_USER, consider_user);
    return explain(&mapping, err);
}

/* AWS's SDKs insist on a role, and MinIO's roles stand for providers. */
static bool is_placeholder(struct slice role_arn, const struct external_identity *identity)
{
    return role_arn.bytes == 0 || slice_starts_with(role_arn, SLICE_LITERAL("arn:minio:iam:")) ||
           slice_equal_text(caller_role_of_arn(role_arn), identity->provider);
}

static enum err add_default_users(struct io *io, struct mapping *mapping)
{
    TRY(add_own_user(io, mapping));
    return mapping->users->count > 0 ? OK : visit_all(io, mapping, ACCESS_USER, consider_user);
}

enum s3_error identity_map_role(struct io *io, struct context *context,
                                const struct external_identity *identity, struct slice role_arn,
                                struct mapped_user *out_user)
{
    struct mapped_users users;
    AUTO_VALUE(mapping) mapping = mapping_of(context, identity, &users);
    TRY(s3_error_from(consider_named_user(io, &mapping, caller_role_of_arn(role_arn)), "role"));
    if (users.count == 0 && !is_placeholder(role_arn, identity))
        return REFUSE(context,
                      "Not authorized to perform sts:AssumeRoleWith%sIdentity: no user "
                      "matches the role name, or the user does not allow this subject.",
                      external_identity_is_ldap(identity) ? "LDAP" : "Web");
    TRY(explain(&mapping, users.count > 0 ? external_user_check(io, mapping.meta, identity)
                                          : add_default_users(io, &mapping)));
    if (users.count > 1)
        return REFUSE(context, "Several users admit this identity; choose one with RoleArn.");
    *out_user = users.of[0];
    return S3_OK;
}
