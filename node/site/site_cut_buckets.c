/* See site_cut_buckets.h. */
#include "site_cut_buckets.h"

#include "base/encode.h"
#include "site_removal.h"

static enum err forget(struct site_run *run, uint64_t bucket_id)
{
    return meta_setting_put(run->io, run->meta, SETTING_SITE_DELETED, bucket_id, NULL,
                            slice_of(NULL, 0));
}

static enum err visit_row(struct site_run *run, const struct setting *row, deleted_bucket_fn *visit,
                          void *context)
{
    struct decoder in = decoder_of(bytes_slice(&row->value));
    struct deleted_bucket bucket = {.cut = decode_u64(&in)};
    struct discarded_bucket record;
    TRY(meta_discarded_find(run->io, run->meta, row->id, &record));
    enum err err = meta_bucket_find(run->io, run->meta, in.rest, &bucket.hidden);
    if (err == ERR_NOT_FOUND || (err == OK && bucket.hidden.id != row->id))
        return forget(run, row->id); /* a return to a point has restored it */
    TRY(err);
    bucket.former = bucket.hidden;
    memcpy(bucket.former.name, record.name, sizeof record.name);
    return visit(run, &bucket, context);
}

enum err site_visit_deleted(struct site_run *run, deleted_bucket_fn *visit, void *context)
{
    for (uint64_t from = 0;;) {
        AUTO(setting_page) page = NULL;
        TRY(meta_setting_list(run->io, run->meta, SETTING_SITE_DELETED, from, &page));
        for (uint32_t i = 0; i < page->count; i++) {
            TRY(visit_row(run, &page->settings[i], visit, context));
            from = page->settings[i].id + 1;
        }
        if (!page->truncated)
            return OK;
    }
}

enum err site_cut_has_deleted(struct io *io, struct site_run *run, uint64_t bucket_id,
                              bool *out_has_it)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    enum err err = meta_setting_find(io, run->meta, SETTING_SITE_DELETED, bucket_id, &value);
    TRY(err == ERR_NOT_FOUND ? OK : err);
    *out_has_it = value.bytes >= sizeof(uint64_t) && load_u64(value.data) >= run->cuts.generation;
    return OK;
}

static enum err release(struct site_run *run, const struct deleted_bucket *bucket, void *cut)
{
    AUTO_VALUE(point_list) points = {0};
    if (bucket->cut >= *(uint64_t *)cut)
        return OK;
    TRY(site_link_write(run->io, run, &bucket->hidden, LINK_ABSENT, 0));
    TRY(forget(run, bucket->hidden.id)); /* if the rest fails, it expires later */
    TRY(meta_point_list(run->io, run->meta, &points));
    return site_expire_bucket(run->io, run, &bucket->hidden, &points, UINT64_MAX);
}

enum err site_release_deleted(struct site_run *run, uint64_t cut)
{
    return site_visit_deleted(run, release, &cut);
}
