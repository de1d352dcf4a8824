/* See gateway/bucket_slashes.h. */
#include "gateway/bucket_slashes.h"

#include "base/log.h"
#include "base/mem.h"
#include "gateway/cluster_dialect.h"
#include "meta/bucket_snapshots.h"
#include "meta/site_fence.h"

/* Among the versions if `snapshot` is 0. */
static enum err find_slash(struct io *io, struct meta_client *meta, uint64_t bucket_id,
                           uint64_t snapshot, bool *out_found)
{
    AUTO(list_page) page = NULL;
    struct list_query query = {
        .bucket_id = bucket_id, .prefix = SLICE_LITERAL("/"), .snapshot = snapshot, .max = 1};
    enum err err = snapshot != 0 ? meta_object_list(io, meta, &query, &page)
                                 : meta_version_list(io, meta, &query, &page);
    TRY(err == ERR_NOT_FOUND || err == ERR_COMPACTED ? OK : err); /* deleted meanwhile */
    *out_found = err == OK && page->count > 0;
    return OK;
}

/* Keys move from uploads to versions to snapshots, so this order misses none on its way. */
enum err bucket_slashes_find_use(struct io *io, struct meta_client *meta, uint64_t bucket_id,
                                 char **out_use)
{
    AUTO(list_page) uploads = NULL;
    AUTO(snapshot_list) snapshots = NULL;
    struct list_query query = {.bucket_id = bucket_id, .prefix = SLICE_LITERAL("/"), .max = 1};
    TRY(meta_upload_list(io, meta, &query, &uploads));
    bool found = false;
    TRY(find_slash(io, meta, bucket_id, 0, &found));
    if (found || uploads->count > 0) {
        *out_use = mem_format("%s", found ? "a version or delete marker" : "an open upload");
        return OK;
    }
    TRY(meta_snapshot_list(io, meta, bucket_id, &snapshots));
    for (uint32_t i = 0; i < snapshots->count; i++) {
        TRY(find_slash(io, meta, bucket_id, snapshots->of[i].generation, &found));
        if (found) {
            *out_use = mem_format("snapshot %s", snapshots->of[i].name);
            return OK;
        }
    }
    *out_use = NULL;
    return OK;
}

/* ERR_NOT_FOUND. */
static enum err read_stored(struct io *io, struct meta_client *meta, uint64_t bucket_id,
                            struct bucket_slashes *out_slashes)
{
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    TRY(meta_bucket_config_find(io, meta, bucket_id, BUCKET_CONFIG_SLASHES, &value));
    if (value.bytes != 1 || value.data[0] < SLASHES_KEEP || value.data[0] > SLASHES_MIXED)
        return FAIL(ERR_CORRUPT, "invalid setting for leading slashes");
    *out_slashes = (struct bucket_slashes){(enum slash_rule)value.data[0], SLASHES_STORED};
    return OK;
}

/* ERR_FENCED: this is a standby. ERR_PRECONDITION: another request was faster. */
static enum err store_first(struct io *io, struct meta_client *meta, const struct bucket *bucket)
{
    AUTO_STRING cause = NULL;
    AUTO_STRING use = NULL;
    TRY(meta_site_check_open(io, meta, &cause));
    TRY(bucket_slashes_find_use(io, meta, bucket->id, &use));
    uint8_t rule = use != NULL ? SLASHES_MIXED : SLASHES_STRIP;
    TRY(meta_bucket_config_replace(io, meta, bucket->id, BUCKET_CONFIG_SLASHES, slice_of(NULL, 0),
                                   slice_of(&rule, 1)));
    if (use != NULL)
        log_warn("gateway: new keys keep their leading slash, because the bucket has such keys; "
                 "see `shale admin buckets slashes` bucket=%s",
                 bucket->name);
    return OK;
}

enum err bucket_slashes_find(struct io *io, struct meta_client *meta, const struct bucket *bucket,
                             struct bucket_slashes *out_slashes)
{
    enum err err = read_stored(io, meta, bucket->id, out_slashes);
    if (err != ERR_NOT_FOUND)
        return err;
    enum cluster_dialect dialect = DIALECT_UNSET;
    TRY(cluster_dialect_find(io, meta, &dialect));
    if (!dialect_is_minio(dialect)) {
        *out_slashes = (struct bucket_slashes){SLASHES_KEEP, SLASHES_BY_DEFAULT};
        return OK;
    }
    (void)store_first(io, meta, bucket); /* a site that cannot write must still serve reads */
    err = read_stored(io, meta, bucket->id, out_slashes);
    if (err != ERR_NOT_FOUND)
        return err;
    bool found = false;
    TRY(find_slash(io, meta, bucket->id, bucket->snapshot, &found));
    *out_slashes =
        (struct bucket_slashes){found ? SLASHES_MIXED : SLASHES_STRIP, SLASHES_PROVISIONAL};
    return OK;
}
