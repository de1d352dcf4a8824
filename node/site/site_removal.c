/* Removing the buckets that the primary has deleted; see site_links.h. */
#include "site_links.h"

#include "base/log.h"
#include "meta/bucket_snapshots.h"
#include "meta/replication_receive.h"
#include "runtime/fan_out.h"

enum { DELETIONS_PER_STEP = 2000, DELETIONS_AT_ONCE = 32 };

enum err site_discard_bucket(struct site_run *run, const struct bucket *bucket, uint64_t link_id)
{
    TRY(site_restrict_bucket(run->io, run, bucket));
    /* Its schedules would replace the snapshots that have its objects by empty ones. */
    TRY(meta_bucket_config_put(run->io, run->meta, bucket->id, BUCKET_CONFIG_SNAPSHOT_SCHEDULE,
                               slice_of(NULL, 0)));
    TRY(site_link_write(run->io, run, bucket, LINK_DISCARDED, link_id));
    log_info("site: removing a bucket that the primary does not have bucket=%s", bucket->name);
    return OK;
}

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

/* A read-only bucket only accepts deletions as replicas. This one lifts a legal hold and GOVERNANCE
 * retention, as the primary must have done, since nobody could lift them here. */
static enum err delete_version(struct io *io, struct emptying *emptying,
                               const struct list_entry *entry)
{
    const struct site_options *options = &emptying->run->site->options;
    struct version_ref ref = {entry->has_id ? VERSION_STAMPED : VERSION_NULL,
                              entry->has_id ? entry->stamp : 0};
    AUTO(object) object = NULL;
    TRY(meta_version_find(io, options->meta, emptying->bucket_id, entry->key, &ref, false,
                          &object));
    if (object->stamp != entry->stamp)
        return OK;
    if (is_retained(&object->lock, io_wall_ms(io) - REPLICATION_TOLERANCE_MS))
        return ERR_LOCKED;
    struct received_change change = {.bucket_id = emptying->bucket_id,
                                     .key = entry->key,
                                     .version = replicated_version_of(object),
                                     .is_deletion = true,
                                     .read_ms = emptying->read_ms,
                                     .sender = emptying->run->record.pair_id,
                                     .site = replication_site(options->gateway),
                                     .may_unlock = true,
                                     .is_from_site = true};
    change.version.lock = (struct object_lock){.mode = LOCK_NONE};
    change.version.clocks.hold++;
    change.version.clocks.retention++;
    bool is_stored = false;
    return meta_replication_receive(io, options->meta, &change, NULL, &is_stored);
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
enum err site_remove_bucket(struct io *io, struct site_run *run, const struct bucket *bucket)
{
    AUTO(snapshot_list) snapshots = NULL;
    TRY(empty_bucket(io, bucket, &(struct emptying){.run = run, .bucket_id = bucket->id}));
    TRY(meta_snapshot_list(io, run->meta, bucket->id, &snapshots));
    return snapshots->count > 0 ? ERR_LOCKED
                                : meta_bucket_delete(io, run->meta, slice_of_text(bucket->name));
}

static enum err remove_if_discarded(struct io *io, struct site_run *run,
                                    const struct bucket *bucket, void *context)
{
    uint32_t *remaining = context;
    struct site_link link;
    TRY(site_link_read(io, run, bucket, &link, NULL));
    if (link.state != LINK_DISCARDED)
        return OK;
    enum err err = site_remove_bucket(io, run, bucket);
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
