/* See site_removal.h. */
#include "site_removal.h"

#include "base/log.h"
#include "base/mem.h"
#include "meta/bucket_snapshots.h"
#include "meta/replication_receive.h"
#include "meta/retained.h"
#include "meta/settings.h"
#include "runtime/fan_out.h"
#include "site_cut_buckets.h"
#include "site_generations.h"
#include "site_return.h"

#include <assert.h>

enum { DELETIONS_PER_STEP = 2000, DELETIONS_AT_ONCE = 32, SHORT_LIVED_MS = 5 * 60000 };

/* --- the record --- */

/* A standby has the buckets of its open cut, so that cut lacks this one unless it is complete. */
static enum err record_discard(struct io *io, struct site_run *run, const struct bucket *bucket,
                               struct discarded_bucket *out_discarded)
{
    struct discarded_bucket record;
    TRY(meta_discarded_find(io, run->meta, bucket->id, &record));
    record.time_ms = io_wall_ms(io);
    record.is_from_drill = site_has_cancelled_settings(&run->record);
    memcpy(record.name, bucket->name, sizeof bucket->name);
    if (site_uses_cuts(run)) {
        enum err err =
            run->cuts.cut.time_ms != 0
                ? meta_point_find(io, run->meta, run->cuts.generation, &(struct recovery_point){0})
                : OK;
        TRY(err == ERR_NOT_FOUND ? OK : err);
        discarded_begin_gap(&record, run->cuts.generation + (err == OK));
    }
    *out_discarded = record;
    return meta_discarded_put(io, run->meta, bucket->id, record);
}

/* The link decides. The record is missing after an upgrade or a recovery. */
enum err site_discarded_find(struct io *io, struct site_run *run, const struct bucket *bucket,
                             struct discarded_bucket *out_discarded)
{
    struct site_link link;
    TRY(site_link_read(io, run, bucket, &link, NULL));
    TRY(meta_discarded_find(io, run->meta, bucket->id, out_discarded));
    if (link.state == LINK_DISCARDED)
        return out_discarded->time_ms == 0 ? record_discard(io, run, bucket, out_discarded) : OK;
    uint32_t count = out_discarded->gap_count;
    out_discarded->time_ms = 0;
    out_discarded->gap_count -=
        count > 0 && out_discarded->gaps[count - 1].last == SITE_GENERATION_MAX;
    return OK;
}

enum err site_undo_unfinished_discard(struct io *io, struct site_run *run,
                                      const struct bucket *bucket)
{
    struct discarded_bucket record;
    TRY(meta_discarded_find(io, run->meta, bucket->id, &record));
    if (record.time_ms == 0)
        return OK;
    TRY(site_discarded_find(io, run, bucket, &record));
    if (record.time_ms != 0)
        return OK;
    record.is_from_drill = false;
    return meta_discarded_put(io, run->meta, bucket->id, record);
}

/* --- discarding --- */

static enum err find_snapshots(struct io *io, struct site_run *run, const struct bucket *bucket,
                               bool *out_has_any)
{
    AUTO(snapshot_list) snapshots = NULL;
    TRY(meta_snapshot_list(io, run->meta, bucket->id, &snapshots));
    *out_has_any = snapshots->count > 0;
    return OK;
}

enum err site_discard_bucket(struct site_run *run, const struct bucket *bucket, uint64_t link_id)
{
    bool has_snapshots = false;
    TRY(find_snapshots(run->io, run, bucket, &has_snapshots));
    if (bucket_is_hidden(bucket))
        return OK;
    /* One with snapshots is emptied, which must not be part of the open cut. */
    if (has_snapshots && !site_is_returning(run))
        TRY(site_end_cut(run, run->cuts));
    TRY(record_discard(run->io, run, bucket, &(struct discarded_bucket){0}));
    if (has_snapshots) /* a hidden one keeps its policy */
        TRY(site_restrict_bucket(run->io, run, bucket));
    /* Its schedules would replace the snapshots that have its objects by empty ones. */
    TRY(meta_bucket_config_put(run->io, run->meta, bucket->id, BUCKET_CONFIG_SNAPSHOT_SCHEDULE,
                               slice_of(NULL, 0)));
    TRY(site_link_write(run->io, run, bucket, LINK_DISCARDED, link_id));
    log_info("site: removing a bucket that the primary does not have bucket=%s", bucket->name);
    return OK;
}

/* --- deleting --- */

struct emptying {
    struct site_run *run;
    uint64_t bucket_id, read_ms;
    const struct list_page *page;
    uint32_t deleted, locked;
    enum err err;
};

static bool is_retained(const struct object_lock *lock, uint64_t now_ms)
{
    return lock->mode == LOCK_COMPLIANCE && lock->until_ms > now_ms;
}

/* As if `sender` had deleted it, despite a legal hold or GOVERNANCE retention, which nobody could
 * lift here. ERR_LOCKED: it is under COMPLIANCE retention. */
static enum err erase_version(struct io *io, const struct site_run *run,
                              const struct object *object, uint64_t sender, uint64_t read_ms)
{
    const struct site_options *options = &run->site->options;
    if (is_retained(&object->lock, io_wall_ms(io) - REPLICATION_TOLERANCE_MS))
        return ERR_LOCKED;
    struct received_change change = {.bucket_id = object->bucket_id,
                                     .key = object->key,
                                     .version = replicated_version_of(object),
                                     .is_deletion = true,
                                     .read_ms = read_ms,
                                     .sender = sender,
                                     .site = replication_site(options->gateway),
                                     .may_unlock = true,
                                     .cut = site_uses_cuts(run) ? CUT_ERASE : CUT_NONE,
                                     .is_from_site = true};
    change.version.lock = (struct object_lock){.mode = LOCK_NONE};
    change.version.clocks.hold++;
    change.version.clocks.retention++;
    bool is_stored = false;
    return meta_replication_receive(io, options->meta, &change, NULL, &is_stored);
}

static enum err delete_version(struct io *io, struct emptying *emptying,
                               const struct list_entry *entry)
{
    const struct site_options *options = &emptying->run->site->options;
    struct version_ref ref = {entry->has_id ? VERSION_STAMPED : VERSION_NULL,
                              entry->has_id ? entry->stamp : 0};
    uint64_t sender = emptying->run->record.pair_id | 1; /* the pair may have ended */
    AUTO(object) object = NULL;
    TRY(meta_version_find(io, options->meta, emptying->bucket_id, entry->key, &ref, false,
                          &object));
    return object->stamp == entry->stamp
               ? erase_version(io, emptying->run, object, sender, emptying->read_ms)
               : OK;
}

static void delete_entry(struct io *io, uint32_t index, void *context)
{
    struct emptying *emptying = context;
    const struct list_entry *entry = &emptying->page->entries[index];
    if (emptying->err != OK)
        return;
    enum err err = is_retained(&entry->lock, io_wall_ms(io)) ? ERR_LOCKED
                                                             : delete_version(io, emptying, entry);
    if (err == OK || err == ERR_NOT_FOUND)
        emptying->deleted++;
    else if (err == ERR_LOCKED)
        emptying->locked++;
    else
        emptying->err = err;
}

/* The mark is read after each listing, and only listed versions are deleted. So nothing is deleted
 * that was written after `site remove` has made the bucket an ordinary one. */
static enum err empty_bucket(struct io *io, const struct bucket *bucket, struct emptying *emptying)
{
    AUTO_VALUE(bytes) after = {.max = META_KEY_BYTES_MAX};
    struct list_query query = {.bucket_id = bucket->id, .max = META_LIST_MAX};
    while (emptying->deleted < DELETIONS_PER_STEP) {
        AUTO(list_page) page = NULL;
        struct site_link link;
        emptying->read_ms = io_wall_ms(io);
        TRY(meta_version_list(io, emptying->run->meta, &query, &page));
        TRY(site_link_read(io, emptying->run, bucket, &link, NULL));
        if (link.state != LINK_DISCARDED)
            return FAIL(ERR_FENCED, "the bucket is no longer discarded");
        emptying->page = page;
        TRY(fan_out(io, page->count, DELETIONS_AT_ONCE, delete_entry, emptying));
        TRY(emptying->err);
        if (!page->truncated || page->count == 0)
            return emptying->locked > 0 ? ERR_LOCKED : OK;
        bytes_clear(&after);
        bytes_append(&after, page->entries[page->count - 1].key);
        query.after = bytes_slice(&after);
        query.after_stamp = page->entries[page->count - 1].stamp;
    }
    return ERR_NOT_EMPTY;
}

/* The token keeps a replaced worker from deleting a later bucket of that name. */
static enum err delete_bucket(struct io *io, struct site_run *run, const struct bucket *bucket)
{
    AUTO(snapshot_list) snapshots = NULL;
    TRY(empty_bucket(io, bucket, &(struct emptying){.run = run, .bucket_id = bucket->id}));
    TRY(meta_snapshot_list(io, run->meta, bucket->id, &snapshots));
    bool is_primary = site_uses_cuts(run) && !run->cuts.is_standby;
    if (snapshots->count > 0 && !(is_primary && snapshot_list_ends_with_bucket(snapshots)))
        return ERR_LOCKED;
    TRY(meta_bucket_delete(io, run->meta, slice_of_text(bucket->name), 0));
    return meta_discarded_put(io, run->meta, bucket->id, (struct discarded_bucket){0});
}

/* Its whole life lies between two points, so it is thinned like any other short-lived data. */
static bool is_thinned(const struct site_run *run, const struct bucket *bucket,
                       const struct discarded_bucket *discarded, const struct point_list *points)
{
    const struct recovery_point *newest = point_list_at(points, UINT64_MAX);
    return newest != NULL && newest->is_exact && bucket->id > points->of[0].last_bucket_id &&
           bucket->id > run->cuts.former.last_bucket_id &&
           points->of[0].incarnation == run->own.incarnation &&
           discarded->time_ms + SHORT_LIVED_MS < newest->completed_ms;
}

enum err site_expire_bucket(struct io *io, struct site_run *run, const struct bucket *bucket,
                            const struct point_list *points, uint64_t before_ms)
{
    struct discarded_bucket discarded;
    assert(bucket_is_hidden(bucket));
    TRY(site_discarded_find(io, run, bucket, &discarded));
    /* The open cut may have become a point that the list lacks. */
    if (discarded.gap_count > 0 &&
        discarded.gaps[discarded.gap_count - 1].first > run->cuts.generation &&
        run->cuts.cut.time_ms != 0)
        return OK;
    for (uint32_t i = 0; i < points->count; i++) {
        if (point_has_bucket(&points->of[i], bucket->id, &discarded))
            return OK;
    }
    bool is_in_cut = false;
    if (discarded.time_ms >= before_ms && !is_thinned(run, bucket, &discarded, points))
        return OK;
    TRY(site_cut_has_deleted(io, run, bucket->id, &is_in_cut));
    return is_in_cut ? OK : delete_bucket(io, run, bucket);
}

enum err site_remove_bucket(struct io *io, struct site_run *run, const struct bucket *bucket,
                            bool needs_name)
{
    bool has_snapshots = false;
    if (bucket_is_hidden(bucket))
        return ERR_LOCKED;
    TRY(find_snapshots(io, run, bucket, &has_snapshots));
    if (has_snapshots && !needs_name) {
        TRY(empty_bucket(io, bucket, &(struct emptying){.run = run, .bucket_id = bucket->id}));
        return ERR_LOCKED;
    }
    struct hidden_name name = bucket_hidden_name(bucket);
    TRY(site_discarded_find(io, run, bucket, &(struct discarded_bucket){0})); /* saves its name */
    log_info("site: keeping a removed bucket for the recovery points bucket=%s name=%s",
             bucket->name, name.text);
    return meta_bucket_rename(io, run->meta, bucket, slice_of_text(name.text));
}

static enum err remove_if_discarded(struct io *io, struct site_run *run,
                                    const struct bucket *bucket, void *context)
{
    uint32_t *remaining = context;
    struct site_link link;
    TRY(site_link_read(io, run, bucket, &link, NULL));
    if (link.state != LINK_DISCARDED || bucket_is_hidden(bucket))
        return OK;
    enum err err = site_remove_bucket(io, run, bucket, false);
    *remaining += err != OK;
    if (err == ERR_LOCKED)
        site_problem(run,
                     "cannot remove the discarded bucket %s: it has snapshots or versions under "
                     "COMPLIANCE retention; delete the snapshots, or wait for the retention to end",
                     bucket->name);
    return err == ERR_LOCKED || err == ERR_NOT_EMPTY ? OK : err;
}

enum err site_remove_discarded(struct site_run *run, uint32_t *out_remaining)
{
    uint32_t remaining = 0;
    TRY(site_visit_all(run, remove_if_discarded, &remaining));
    *out_remaining = remaining;
    return OK;
}

/* --- returning --- */

/* It counts as discarded until the last change, so every step can be repeated. Its policy names
 * the bucket, and would deny nothing under another name. */
enum err site_return_bucket(struct io *io, struct site_run *run, const struct bucket *bucket,
                            const char *name)
{
    AUTO_STRING other = mem_format("restored%s", strchr(bucket_hidden_name(bucket).text, '-'));
    struct discarded_bucket record;
    TRY(meta_discarded_find(io, run->meta, bucket->id, &record));
    if (record.gap_count > 0) {
        record.gaps[record.gap_count - 1].last = run->cuts.former.generation;
        TRY(meta_discarded_put(io, run->meta, bucket->id, record));
    }
    TRY(meta_bucket_read_only_put(io, run->meta, bucket->id, false));
    TRY(site_link_write(io, run, bucket, LINK_ABSENT, 0));
    enum err err = bucket_is_hidden(bucket)
                       ? meta_bucket_rename(io, run->meta, bucket, slice_of_text(name))
                       : OK;
    if (err == ERR_EXISTS) {
        TRY(site_restrict_bucket(io, run, bucket));
        err = meta_bucket_rename(io, run->meta, bucket, slice_of_text(name = other));
    }
    TRY(err);
    log_warn("site: restored a removed bucket bucket=%s", name);
    record.time_ms = 0;
    record.is_from_drill = false;
    return meta_discarded_put(io, run->meta, bucket->id, record);
}
