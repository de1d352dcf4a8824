/* What an operator can do with a point that is set aside; see site.h.
 *
 * Its keys are those with an undo record in the generation after it. */
#include "site_cuts.h"

#include "meta/retained.h"
#include "s3/date.h"
#include "site_control.h"
#include "site_generations.h"

enum { MERGE_PAGE = 200, LATER_RECORDS_MAX = 16 };

struct merge {
    struct site_run *run;
    uint64_t bucket_id;
    const struct recovery_point *point;
    bool is_dry_run;
    json_t *changes;
};

static bool is_same_object(const struct object *a, const struct object *b)
{
    return a->bytes == b->bytes && object_etag_equal(&a->etag, &b->etag) &&
           slice_equal(a->attributes, b->attributes) && slice_equal(a->tags, b->tags);
}

/* Like a client's CopyObject, it has neither the ACL nor the lock of its source. */
static enum err copy_back(const struct merge *merge, const struct object *aside,
                          const struct object *live)
{
    struct object_copy copy = {
        .source_bucket_id = merge->bucket_id,
        .source_key = aside->key,
        .source_stamp = aside->stamp,
        .bucket_id = merge->bucket_id,
        .key = aside->key,
        .conditions = {.kind = live != NULL ? CONDITION_STAMP : CONDITION_ABSENT,
                       .stamp = live != NULL ? live->stamp : 0},
        .checksum = aside->checksum,
        .attributes = aside->attributes,
        .storage_class = aside->storage_class};
    return meta_object_copy(merge->run->io, merge->run->site->options.meta, &copy,
                            &(struct object_written){0});
}

/* Whether the key has a record after that of the point, other than those of later returns. */
static enum err find_edit(const struct merge *merge, struct slice key, bool *out_has_any)
{
    struct site_run *run = merge->run;
    struct retained_stamp stamp = {.time_ms = merge->point->generation + 2};
    struct list_query list = {.bucket_id = merge->bucket_id,
                              .after = key,
                              .after_stamp = retained_stamp_encode(stamp) + 1,
                              .max = LATER_RECORDS_MAX};
    AUTO(list_page) page = NULL;
    TRY(meta_preserved_list(run->io, run->site->options.meta, &list, &page));
    *out_has_any = false;
    for (uint32_t i = 0; i < page->count && !*out_has_any; i++) {
        struct recovery_point before = {0};
        if (!slice_equal(page->entries[i].key, key) ||
            !retained_stamp_decode(page->entries[i].stamp, &stamp))
            return OK;
        enum err err = meta_point_find(run->io, run->meta, stamp.time_ms - 1, &before);
        TRY(err == ERR_NOT_FOUND ? OK : err);
        *out_has_any = !before.is_pinned;
    }
    *out_has_any |= page->truncated;
    return OK;
}

/* Whether clients have changed the key since the promotion (I473). `latest` may be NULL. */
static enum err find_conflict(const struct merge *merge, const struct object *aside,
                              const struct object *latest, bool *out_has_any)
{
    TRY(find_edit(merge, aside->key, out_has_any));
    if (latest == NULL || latest->replication.clocks.revivals > 0)
        return OK;
    /* A delete marker above nothing leaves no such record, and a restored site can have set aside
     * an outdated object. */
    *out_has_any |= latest->stamp > object_source_stamp(aside) ||
                    (latest->is_marker && latest->modified_ms >= merge->point->promoted_ms);
    return OK;
}

/* *out_result stays NULL if nothing differs. */
static enum err merge_key(const struct merge *merge, const struct list_entry *entry,
                          const char **out_result)
{
    struct io *io = merge->run->io;
    struct meta_client *meta = merge->run->site->options.meta;
    struct version_ref ref = version_ref_of_stored(entry->stamp);
    AUTO(object) aside = NULL;
    AUTO(object) latest = NULL;
    TRY(meta_version_find(io, meta, merge->bucket_id, entry->key, &ref, false, &aside));
    ref = (struct version_ref){.choice = VERSION_LATEST};
    enum err err = meta_version_find(io, meta, merge->bucket_id, entry->key, &ref, false, &latest);
    TRY(err == ERR_NOT_FOUND ? OK : err);
    const struct object *live = latest != NULL && !latest->is_marker ? latest : NULL;
    if (aside->is_marker) {
        *out_result = live != NULL ? "deletion" : NULL;
        return OK;
    }
    if (live != NULL && is_same_object(aside, live)) {
        /* ACLs are not merged, so list a grant that may have been withdrawn. */
        if (live->acl.bytes > 0 && !slice_equal(live->acl, aside->acl))
            *out_result = "conflict";
        return OK;
    }
    bool has_conflict = false;
    TRY(find_conflict(merge, aside, latest, &has_conflict));
    if (has_conflict)
        err = ERR_PRECONDITION;
    else
        err = merge->is_dry_run ? OK : copy_back(merge, aside, live);
    *out_result = err == OK ? "merged" : "conflict";
    return err == ERR_PRECONDITION || err == ERR_NOT_FOUND ? OK : err;
}

static enum err merge_entries(const struct merge *merge, const struct list_page *page,
                              uint64_t generation)
{
    struct slice done = {0}; /* a key has two records if versioning was enabled meanwhile */
    for (uint32_t i = 0; i < page->count; i++) {
        const struct list_entry *entry = &page->entries[i];
        struct retained_stamp stamp;
        const char *result = NULL;
        if (retained_stamp_decode(entry->stamp, &stamp) && !stamp.is_removed &&
            stamp.time_ms == generation && !slice_equal(entry->key, done)) {
            done = entry->key;
            TRY(merge_key(merge, entry, &result));
        }
        if (result == NULL)
            continue;
        json_t *item = json_pack("{s:o?, s:s}", "key",
                                 json_stringn((const char *)entry->key.data, entry->key.bytes),
                                 "result", result);
        (void)json_array_append_new(merge->changes, item); /* only memory can fail */
    }
    return OK;
}

/* A page can end within the records of a key, so that key's own is looked up. */
static enum err merge_page(const struct merge *merge, const struct site_query *query,
                           uint64_t generation)
{
    struct meta_client *meta = merge->run->site->options.meta;
    struct list_query list = {
        .bucket_id = merge->bucket_id, .after = query->after, .max = MERGE_PAGE};
    AUTO(list_page) page = NULL;
    AUTO(list_page) rest = NULL;
    TRY(meta_preserved_list(merge->run->io, meta, &list, &page));
    TRY(merge_entries(merge, page, generation));
    if (!page->truncated)
        return OK;
    const struct list_entry *last = &page->entries[page->count - 1];
    site_set(query->response, "next", json_stringn((const char *)last->key.data, last->key.bytes));
    list.after = last->key;
    list.after_stamp = retained_stamp_encode((struct retained_stamp){.time_ms = generation}) + 1;
    list.max = 1;
    if (last->stamp < list.after_stamp)
        return OK;
    TRY(meta_preserved_list(merge->run->io, meta, &list, &rest));
    return rest->count > 0 && slice_equal(rest->entries[0].key, last->key)
               ? merge_entries(merge, rest, generation)
               : OK;
}

/* A former primary knows which of its keys differ only once it has caught up. */
static enum err check_caught_up(struct site_run *run)
{
    bool is_catching_up = false;
    TRY(site_find_catching_up(run, &is_catching_up));
    if (!is_catching_up)
        return OK;
    return site_refuse(run, "this site has not caught up with the primary, so it does not know yet "
                            "which objects differ; see `shale admin site status`");
}

static enum err merge_bucket(struct site_run *run, const void *argument)
{
    const struct site_query *query = argument;
    struct recovery_point point;
    struct bucket bucket;
    TRY(site_find_set_aside(run, query->point, &point));
    enum err err = meta_bucket_find(run->io, run->meta, query->bucket, &bucket);
    TRY(err == ERR_NOT_FOUND
            ? site_refuse(run, "no such bucket; `shale admin site points` lists the removed ones")
            : err);
    if (bucket_is_hidden(&bucket))
        return site_refuse(
            run, "the whole bucket is set aside; copy its objects with the root credentials");
    if (!query->is_dry_run && (bucket.is_read_only || site_must_enter(run)))
        return site_refuse(run, "this site is read-only; make it the primary with `shale admin "
                                "site switch`, or copy the objects from the alias of the point");
    TRY(check_caught_up(run));
    struct merge merge = {run, bucket.id, &point, query->is_dry_run, json_array()};
    site_set(query->response, "changes", merge.changes);
    site_set(query->response, "dry_run", json_boolean(query->is_dry_run));
    return merge_page(&merge, query, point.generation + 1);
}

enum err site_merge(struct io *io, struct site *site, const struct site_query *query,
                    char **out_cause)
{
    return site_command(io, site, merge_bucket, query, out_cause);
}

/* A cancellation has moved the locked versions of its promotion into the records that follow its
 * point, so that point must last as long as their retention (I469). */
static enum err check_retention(struct io *io, struct site_run *run, const struct bucket *bucket,
                                void *point)
{
    uint64_t generation = ((const struct recovery_point *)point)->generation;
    struct undo_request request = {
        .bucket_id = bucket->id, .from = generation, .to = generation + 1, .cancels = true};
    struct undo_count count;
    char until[S3_DATE_EXTENDED_CHARS + 1];
    TRY(meta_undo_count(io, run->site->options.meta, &request, UINT32_MAX, &count));
    if (count.retained_ms <= io_wall_ms(io))
        return OK;
    s3_date_format_extended(count.retained_ms, until);
    return site_refuse(run,
                       "bucket %s has COMPLIANCE retention until %s in that state, but not in its "
                       "live versions; wait for it to end, or for this site to catch up",
                       bucket->name, until);
}

/* It then expires like any other, so nobody but root can erase it at once (I278). Only the state
 * of a cancelled promotion, which is no recovery point, ends now. */
static enum err unpin(struct site_run *run, const void *argument)
{
    struct recovery_point before;
    TRY(site_find_set_aside(run, *(const struct slice *)argument, &before));
    if (before.is_cancelled && site_must_enter(run))
        return site_refuse(run, "this site is changing its role; wait for that to end");
    if (before.is_cancelled)
        TRY(site_visit_all(run, check_retention, &before));
    struct recovery_point after = before;
    after.is_pinned = false;
    return meta_point_replace(run->io, run->meta, &before, &after);
}

enum err site_discard_point(struct io *io, struct site *site, struct slice name, char **out_cause)
{
    return site_command(io, site, unpin, &name, out_cause);
}
