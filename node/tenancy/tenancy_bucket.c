/* Who owns a bucket, and with whom it is shared. See tenancy.h. */
#include "tenancy_record.h"

#include "base/mem.h"
#include "gateway/account.h"
#include "gateway/bucket.h"
#include "gateway/permissions.h"
#include "meta/lost_found_bucket.h"
#include "meta/quota.h"
#include "provision_step.h"

#define ASSIGN_COMMAND "`shale admin tenants assign %s %s %s`"

enum { BUCKET_PAGE_MAX = 1000 };

/* --- ownership --- */

/* A record that is left from a deleted bucket of the same name does not count. */
static void discard_if_stale(json_t *owner, const struct bucket *bucket)
{
    if (tenancy_number(owner, "bucket_id") != bucket->id)
        (void)json_object_clear(owner); /* fails for NULL */
}

/* ERR_NOT_FOUND: no such bucket. */
static enum err load_owner(struct tenancy *tenancy, const char *name, struct bucket *out_bucket,
                           struct tenancy_record *owner)
{
    TRY(meta_bucket_find(tenancy->io, tenancy->meta, slice_of_text(name), out_bucket));
    TRY(tenancy_record_load(tenancy, "bucket", name, owner));
    discard_if_stale(owner->value, out_bucket);
    return OK;
}

/* The bucket's row names the tenant as its creator, so the entry that takes the name also decides
 * the owner. No client can be this creator, because access keys contain no slash. */
static char *creator_of(const struct tenancy_request *request)
{
    return mem_format(TENANT_OWNER_PREFIX "%s", request->tenant_id);
}

/* Whether the owner or share `holder` is for this id. A void share is for none. */
static bool admits_id(const json_t *holder, const char *tenant_id)
{
    assert(tenant_id[0] != '\0');
    return strcmp(tenancy_text(holder, "tenant_id"), tenant_id) == 0;
}

static enum err refuse_successor(struct tenancy *tenancy, const char *bucket, const char *tenant,
                                 const char *tenant_id)
{
    return tenancy_refuse(tenancy, "NamespaceRecreated",
                          "bucket %s belongs to a namespace of this name with another UID; an "
                          "administrator can hand it over with " ASSIGN_COMMAND,
                          bucket, bucket, tenant, tenant_id);
}

/* Whoever holds a bucket decides who can use it, which for a team's is the team (I740). */
static enum err check_not_of_team(struct tenancy *tenancy, const struct bucket *bucket)
{
    if (account_owns(&DEFAULT_ACCOUNT, bucket))
        return OK;
    return tenancy_refuse(tenancy, "BucketTaken",
                          "bucket %s belongs to a team's account, and cannot belong to a namespace",
                          bucket->name);
}

static enum err check_owner(struct tenancy *tenancy, const struct tenancy_request *request,
                            const struct bucket *bucket, const json_t *owner)
{
    AUTO_STRING creator = creator_of(request);
    TRY(check_not_of_team(tenancy, bucket));
    if (json_object_size(owner) == 0 && strcmp(bucket->owner, creator) == 0)
        return OK;
    if (strcmp(tenancy_text(owner, "tenant"), request->tenant) != 0)
        return tenancy_refuse(
            tenancy, "BucketTaken",
            "bucket %s exists and does not belong to this namespace; choose "
            "another name, or have an administrator hand it over with " ASSIGN_COMMAND,
            bucket->name, bucket->name, request->tenant, request->tenant_id);
    if (!admits_id(owner, request->tenant_id))
        return refuse_successor(tenancy, bucket->name, request->tenant, request->tenant_id);
    if (strcmp(tenancy_text(owner, "resource"), request->resource) == 0 &&
        tenancy_number(owner, "generation") > request->generation)
        return tenancy_refuse(tenancy, "Outdated", "a later generation has been applied");
    return OK;
}

enum err tenancy_authorize(struct tenancy *tenancy, const json_t *grant)
{
    const char *name = tenancy_text(grant, "bucket");
    const char *tenant = tenancy_text(grant, "tenant");
    const char *tenant_id = tenancy_text(grant, "tenant_id");
    struct bucket bucket;
    AUTO_VALUE(tenancy_record) owner = {0};
    enum err err = load_owner(tenancy, name, &bucket, &owner);
    TRY(err == ERR_NOT_FOUND ? OK : err);
    if (json_object_get(owner.value, "resource") == NULL)
        return tenancy_refuse(tenancy, "BucketNotReady", "no namespace has declared bucket %s",
                              name);
    if (strcmp(tenancy_text(owner.value, "tenant"), tenant) == 0)
        return admits_id(owner.value, tenant_id)
                   ? OK
                   : refuse_successor(tenancy, name, tenant, tenant_id);

    const json_t *share = json_object_get(json_object_get(owner.value, "shares"), tenant);
    if (share == NULL)
        return tenancy_refuse(tenancy, "NotShared",
                              "bucket %s belongs to another namespace; its owner can add this one "
                              "to sharedWith",
                              name);
    if (!admits_id(share, tenant_id))
        return tenancy_refuse(tenancy, "ShareVoid",
                              "the share of bucket %s was made before this namespace existed, or "
                              "for another UID; its owner can add `uid: %s` to the share",
                              name, tenant_id);
    if (strcmp(tenancy_text(grant, "access"), "read") != 0 &&
        strcmp(tenancy_text(share, "access"), "write") != 0)
        return tenancy_refuse(tenancy, "NotShared",
                              "bucket %s is shared with this namespace for reading only", name);
    return OK;
}

static json_t *describe(const struct bucket *bucket, json_t *owner)
{
    json_t *entry = json_pack("{s:s}", "bucket", bucket->name);
    (void)json_object_update(entry, owner); /* NULL adds nothing */
    return entry;
}

/* The record is stored first, and tenancy_grant checks it last, so one of the two sees the other.
 * Its mark makes a retry repeat an interrupted sweep, and keeps the bucket until then (I241). */
static enum err save_owner(struct tenancy *tenancy, const struct bucket *bucket,
                           struct tenancy_record *owner)
{
    (void)json_object_set_new(owner->value, "revoking", json_true()); /* only memory can fail */
    TRY(tenancy_record_save(tenancy, owner));
    TRY(tenancy_sweep(tenancy, bucket->name));
    (void)json_object_del(owner->value, "revoking"); /* it is there */
    return tenancy_record_save(tenancy, owner);
}

/* --- declarations --- */

static bool share_is_valid(json_t *share)
{
    const char *access = NULL, *id = "";
    return json_unpack(share, "{s:s, s?s !}", "access", &access, "tenant_id", &id) == 0 &&
           (strcmp(access, "read") == 0 || strcmp(access, "write") == 0) &&
           strlen(id) <= TENANCY_ID_BYTES_MAX;
}

static enum err check_shares(struct tenancy *tenancy, json_t *shares)
{
    bool valid = json_is_object(shares) && json_object_size(shares) <= TENANCY_SHARES_MAX;
    const char *tenant;
    json_t *share;
    json_object_foreach(shares, tenant, share)
    {
        valid = valid && permissions_name_is_valid(slice_of_text(tenant)) && share_is_valid(share);
    }
    return valid ? OK
                 : tenancy_refuse(tenancy, "InvalidSpec",
                                  "shares must map at most %d tenants to an access, which is read "
                                  "or write, and a tenant_id of at most %d bytes",
                                  TENANCY_SHARES_MAX, TENANCY_ID_BYTES_MAX);
}

/* The other settings are the administrator's: they limit the tenant, or reach beyond its bucket. */
static enum err read_settings(struct tenancy *tenancy, const struct tenancy_request *request,
                              struct provision_plan *plan)
{
    json_auto_t *settings =
        json_pack("{s:b, s:s, s:s}", "versioning", false, "lifecycle", "none", "cors", "none");
    size_t count = json_object_size(settings);
    if (json_object_update(settings, request->settings) != 0 || json_object_size(settings) > count)
        return tenancy_refuse(tenancy, "InvalidSpec",
                              "a tenant can set only versioning, lifecycle and cors");
    json_auto_t *file = json_pack("{s:{s:O}}", "buckets", request->bucket, settings);
    return tenancy_plan_read(tenancy, file, plan);
}

static enum err create_bucket(struct tenancy *tenancy, const struct tenancy_request *request,
                              const struct provision_plan *plan)
{
    struct bucket bucket;
    AUTO_STRING creator = creator_of(request);
    const char *region = gateway_region(node_gateway(tenancy->node));
    TRY(tenancy_sweep(tenancy, request->bucket)); /* keys of a deleted bucket of this name */
    struct new_bucket wanted = {.name = slice_of_text(request->bucket),
                                .owner = slice_of_text(creator),
                                .region = slice_of_text(region)};
    (void)provision_initial_settings(&plan->steps[0], &wanted); /* nothing reports them */
    enum err err = bucket_create(tenancy->io, tenancy->meta, &wanted, &bucket);
    return err == ERR_EXISTS ? OK : err;
}

static enum err record_declaration(struct tenancy *tenancy, const struct tenancy_request *request,
                                   const struct bucket *bucket, struct tenancy_record *owner)
{
    if (json_object_size(owner->value) == 0 && request->quota_bytes != 0) {
        struct quota_change change = {
            .bucket_id = bucket->id, .sets_bytes = true, .quota.bytes = request->quota_bytes};
        TRY(meta_quota_put(tenancy->io, tenancy->meta, &change));
    }
    json_decref(owner->value);
    owner->value =
        json_pack("{s:I, s:s, s:s, s:s, s:I, s:O}", "bucket_id", (json_int_t)bucket->id, "tenant",
                  request->tenant, "tenant_id", request->tenant_id, "resource", request->resource,
                  "generation", (json_int_t)request->generation, "shares", request->shares);
    return tenancy_record_is_edited(owner) ? save_owner(tenancy, bucket, owner) : OK;
}

enum err tenancy_declare(struct tenancy *tenancy, const struct tenancy_request *request,
                         json_t **out_result)
{
    AUTO(provision_plan) plan = provision_plan_new();
    AUTO_VALUE(tenancy_record) owner = {0};
    struct bucket bucket;
    TRY(check_shares(tenancy, request->shares));
    TRY(read_settings(tenancy, request, plan));
    enum err err = load_owner(tenancy, request->bucket, &bucket, &owner);
    if (err == ERR_NOT_FOUND) {
        TRY(tenancy_plan_run(tenancy, plan, false));
        TRY(create_bucket(tenancy, request, plan));
        err = load_owner(tenancy, request->bucket, &bucket, &owner);
    }
    TRY(err == ERR_NOT_FOUND ? ERR_PRECONDITION : err);
    TRY(check_owner(tenancy, request, &bucket, owner.value));
    TRY(tenancy_plan_run(tenancy, plan, false));
    TRY(record_declaration(tenancy, request, &bucket, &owner));
    TRY(tenancy_plan_run(tenancy, plan, true));
    *out_result = describe(&bucket, owner.value);
    return OK;
}

/* --- for administrators --- */

enum err tenancy_assign(struct tenancy *tenancy, const struct tenancy_request *request,
                        json_t **out_result)
{
    struct bucket bucket;
    AUTO_VALUE(tenancy_record) owner = {0};
    enum err err = load_owner(tenancy, request->bucket, &bucket, &owner);
    if (err == ERR_NOT_FOUND || (err == OK && bucket_is_lost_found(&bucket)))
        return tenancy_refuse(tenancy, "BucketNotFound", "no such bucket");
    TRY(err);
    TRY(check_not_of_team(tenancy, &bucket));
    /* Without a tenant the record remains, or the bucket would return to its creator. */
    json_decref(owner.value);
    owner.value = json_pack("{s:I, s:s*, s:s*}", "bucket_id", (json_int_t)bucket.id, "tenant",
                            request->tenant, "tenant_id", request->tenant_id);
    TRY(save_owner(tenancy, &bucket, &owner));
    *out_result = describe(&bucket, owner.value);
    return OK;
}

enum err tenancy_list_buckets(struct tenancy *tenancy, json_t *list)
{
    json_auto_t *owners = json_object();
    char after[META_BUCKET_NAME_BYTES_MAX + 1] = "";
    TRY(tenancy_record_list(tenancy, "bucket", owners));
    while (json_array_size(list) < TENANCY_RECORDS_MAX) {
        AUTO(bucket_page) page = NULL;
        TRY(meta_bucket_list(tenancy->io, tenancy->meta, slice_of(NULL, 0), slice_of_text(after),
                             BUCKET_PAGE_MAX, &page));
        for (uint32_t i = 0; i < page->count; i++) {
            const struct bucket *bucket = &page->buckets[i];
            json_t *owner = json_object_get(owners, bucket->name);
            discard_if_stale(owner, bucket);
            if (!bucket_is_lost_found(bucket))
                (void)json_array_append_new(list, describe(bucket, owner)); /* only memory */
            memcpy(after, bucket->name, sizeof after);
        }
        if (!page->truncated)
            return OK;
    }
    return FAIL(ERR_LIMIT, "too many buckets to list");
}
