/* See gateway/bucket.h. */
#include "gateway/bucket.h"

#include "base/mem.h"
#include "gateway/budget.h"
#include "gateway/cluster_dialect.h"
#include "meta/bucket_snapshots.h"
#include "meta/retained.h"
#include "owner.h"
#include "ownership.h"
#include "s3/minio_request.h"

#include <jansson.h>

void bucket_draft_init(struct bucket_draft *draft, const struct gateway *gateway, struct slice name,
                       struct slice key)
{
    struct owner owner = owner_of_key(gateway, key);
    enum ownership ownership = OWNERSHIP_ENFORCED;
    (void)ownership_parse(slice_of_text(gateway->options.s3.default_ownership),
                          &ownership); /* it can be unset */
    memcpy(draft->owner, owner.id, sizeof draft->owner);
    draft->ownership = (uint8_t)ownership;
    draft->bucket = (struct new_bucket){
        .name = name,
        .owner = slice_of_text(draft->owner),
        .region = slice_of_text(gateway->options.s3.region),
        .configs[BUCKET_CONFIG_OWNERSHIP] =
            slice_of(&draft->ownership, ownership != OWNERSHIP_ENFORCED),
    };
}

static enum err give_share(struct io *io, struct meta_client *meta, const struct bucket *bucket,
                           uint64_t bytes)
{
    struct quota_change change = {bucket->id, .sets_bytes = true, .quota.bytes = bytes};
    enum err err = bytes != 0 ? meta_quota_put(io, meta, &change) : OK;
    return err == ERR_NOT_FOUND ? OK : err; /* it has been deleted again */
}

/* A repetition completes a creation that was interrupted before the bucket got its quota. */
static enum err create_in_budget(struct io *io, struct meta_client *meta,
                                 const struct new_bucket *bucket, struct bucket *out_bucket)
{
    AUTO_STRING name = slice_to_text(bucket->name);
    AUTO_STRING owner = slice_to_text(bucket->owner);
    struct budget_claim claim = {BUDGET_NEW_BUCKET, account_of_owner(owner), .bucket = name};
    enum err err = account_is_team(&claim.account)
                       ? meta_bucket_find(io, meta, bucket->name, out_bucket)
                       : ERR_NOT_FOUND;
    if (err == OK && account_owns(&claim.account, out_bucket) && !out_bucket->has_quota)
        TRY(budget_provide(io, meta, &claim.account));
    if (err != ERR_NOT_FOUND)
        return err == OK ? ERR_EXISTS : err;
    TRY(budget_claim(io, meta, &claim));
    err = meta_bucket_create_with(io, meta, bucket, out_bucket);
    if (err == OK)
        err = give_share(io, meta, out_bucket, claim.quota_bytes);
    budget_release(io, meta, &claim, err);
    return err;
}

enum err bucket_create(struct io *io, struct meta_client *meta, const struct new_bucket *bucket,
                       struct bucket *out_bucket)
{
    const struct slice *configs = bucket->configs;
    assert(configs[BUCKET_CONFIG_OBJECT_LOCK].bytes == 0 ||
           configs[BUCKET_CONFIG_VERSIONING].bytes > 0);
    assert(configs[BUCKET_CONFIG_ACL].bytes == 0 || configs[BUCKET_CONFIG_OWNERSHIP].bytes > 0);
    struct new_bucket complete = *bucket;
    enum cluster_dialect dialect = DIALECT_UNSET;
    TRY(cluster_dialect_find(io, meta, &dialect));
    complete.slash_rule = dialect_is_minio(dialect) ? SLASHES_STRIP : 0;
    TRY(create_in_budget(io, meta, &complete, out_bucket));
    if (!bucket_is_hidden(out_bucket))
        return OK;
    /* The name of a hidden bucket follows from its id and time, which a client can guess. */
    TRY(meta_bucket_delete(io, meta, bucket->name, out_bucket->id));
    return FAIL(ERR_BUSY, "the new bucket would pass for a removed one");
}

enum err bucket_configure(struct io *io, struct meta_client *meta, const struct bucket *bucket,
                          enum bucket_config_kind kind, struct slice value,
                          const struct setting_conflict **out_conflict)
{
    assert(bucket->id != 0);
    struct setting_change change = {.bucket = bucket, .kind = kind, .value = value};
    TRY(bucket_setting_check(io, meta, &change, out_conflict));
    if (*out_conflict != NULL)
        return ERR_INVALID;
    enum err err = meta_bucket_config_put(io, meta, bucket->id, kind, value);
    if (err != ERR_INVALID && err != ERR_LOCKED)
        return err;
    /* The state machine has found a conflict with a concurrent change. */
    TRY(bucket_setting_check(io, meta, &change, out_conflict));
    return *out_conflict != NULL ? ERR_INVALID : FAIL(ERR_BUSY, "the bucket keeps changing");
}

enum err bucket_has_tenant(struct io *io, struct meta_client *meta, const struct bucket *bucket,
                           bool *out_has)
{
    AUTO_STRING name = mem_format("bucket/%s", bucket->name);
    AUTO_VALUE(bytes) value = {.max = META_ACCESS_VALUE_BYTES_MAX};
    enum err err = meta_access_find(io, meta, ACCESS_TENANCY, slice_of_text(name), &value);
    TRY(err == ERR_NOT_FOUND ? OK : err);
    json_auto_t *record =
        err == OK ? json_loadb((const char *)value.data, value.bytes, 0, NULL) : NULL;
    /* Until the bucket has a record of its own, it belongs to its creator (I240). */
    if ((uint64_t)json_integer_value(json_object_get(record, "bucket_id")) == bucket->id)
        *out_has = json_object_get(record, "tenant") != NULL ||
                   json_object_get(record, "revoking") != NULL;
    else
        *out_has =
            slice_starts_with(slice_of_text(bucket->owner), SLICE_LITERAL(TENANT_OWNER_PREFIX));
    return OK;
}

/* The keys of a tenant name the bucket, so they would also open the next bucket of that name.
 * Releasing it revokes them. */
enum err bucket_check_deletion(struct io *io, struct meta_client *meta, const struct bucket *bucket,
                               char **out_cause)
{
    AUTO(snapshot_list) snapshots = NULL;
    bool has_tenant = false;
    TRY(bucket_has_tenant(io, meta, bucket, &has_tenant));
    TRY(meta_snapshot_list(io, meta, bucket->id, &snapshots));
    if (has_tenant)
        *out_cause = mem_format(
            "it belongs to a Kubernetes namespace; run `shale admin tenants release %s` first",
            bucket->name);
    else if (bucket_is_hidden(bucket))
        *out_cause = mem_format(
            "%s",
            "it is kept for recovery points, and ends with them; see `shale admin site points`");
    else if (snapshots->count > 0 && !snapshot_list_ends_with_bucket(snapshots))
        *out_cause = mem_format("it has snapshots; an administrator must delete them first, see "
                                "`shale admin snapshot list %s`",
                                bucket->name);
    else
        return OK;
    return ERR_LOCKED;
}

enum err bucket_delete(struct io *io, struct meta_client *meta, const struct bucket *bucket,
                       char **out_cause)
{
    TRY(bucket_check_deletion(io, meta, bucket, out_cause));
    return meta_bucket_delete(io, meta, slice_of_text(bucket->name), bucket->id);
}
