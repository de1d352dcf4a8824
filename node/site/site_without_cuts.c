/* See site_without_cuts.h. */
#include "site_without_cuts.h"

#include "meta/bucket_snapshots.h"

#include <inttypes.h>
#include <stdio.h>

enum { SWEEP_MS = 500 };

/* The new primary's writes replace null versions, so they wait for this (I273). */
enum err site_save_bucket(struct io *io, struct site_run *run, const struct bucket *bucket)
{
    struct meta_client *meta = run->site->options.meta;
    AUTO(list_page) page = NULL;
    TRY(meta_object_list(io, meta, &(struct list_query){.bucket_id = bucket->id, .max = 1}, &page));
    if (page->count == 0)
        return OK;
    AUTO(snapshot_list) list = NULL;
    struct bucket_snapshot snapshot = {.origin = SNAPSHOT_MANUAL};
    (void)snprintf(snapshot.name, sizeof snapshot.name, SNAPSHOT_REJOIN_PREFIX "%" PRIu64,
                   run->record.epoch); /* it fits */
    TRY(meta_snapshot_list(io, meta, bucket->id, &list));
    const struct bucket_snapshot *taken = snapshot_list_find(list, slice_of_text(snapshot.name));
    if (taken != NULL && taken->is_complete)
        return OK;
    if (taken != NULL)
        TRY(meta_snapshot_withdraw(io, meta, bucket->id, taken->generation));
    enum err err = meta_snapshot_create(io, meta, bucket, &snapshot);
    if (err == ERR_LIMIT || err == ERR_MISMATCH)
        site_problem(run,
                     "cannot take the snapshot %s of bucket %s: it has too many, or the alias is "
                     "taken; delete a snapshot",
                     snapshot.name, bucket->name);
    return err;
}

/* The standby asks about one bucket after another, so they share sweeps. These must not overlap. */
static enum err advance_barrier(struct site_run *run)
{
    struct site *site = run->site;
    struct pending_writes writes = {0};
    enum err err = OK;
    if (io_now_ns(run->io) < site->next_sweep_ns)
        return OK;
    site->next_sweep_ns = UINT64_MAX;
    barrier_prepare(&site->barrier, run->own.version);
    do
        err = pending_writes_of_site(run->io, run->meta, &writes);
    while (writes.after[0] != '\0');
    site->next_sweep_ns = io_now_ns(run->io) + SWEEP_MS * IO_NS_PER_MS;
    TRY(err);
    site->writes = writes;
    (void)barrier_advance(&site->barrier, &writes, io_wall_ms(run->io)); /* see `released` */
    return OK;
}

/* A later bucket of the same name gets no link until this one is gone, so the barrier would wait
 * for itself. */
static void disregard_later_buckets(struct site_run *run, const struct site_removal *removal)
{
    struct deletion_barrier *barrier = &run->site->barrier;
    if (barrier->phase == BARRIER_WAITING && barrier->last_bucket_id > removal->last_bucket_id)
        barrier->last_bucket_id = removal->last_bucket_id;
}

/* The bucket's objects may have moved to others, and their deletions went with it (I267). */
enum err site_removal_is_due(struct site_run *run, const struct site_removal *removal,
                             bool is_replaced, bool *out_is_due)
{
    if (is_replaced)
        disregard_later_buckets(run, removal);
    TRY(advance_barrier(run));
    /* The barrier may have disregarded buckets that are earlier than this removal. */
    *out_is_due =
        run->site->barrier.released >= removal->version &&
        writes_have_arrived(&run->site->writes, removal->last_bucket_id, removal->removed_ms);
    return OK;
}

struct site_moment site_advance_rounds(struct site_run *run, struct site_rounds *rounds,
                                       uint64_t greeted_ns, const struct site_view *peer,
                                       const struct site_progress *progress)
{
    /* The buckets are read one by one, so data can move to one that was found drained. */
    if (progress->is_drained && progress->unsent_deleted == rounds->unsent_deleted)
        site_rounds_release(rounds);
    site_rounds_extend(rounds, progress->up_to_ms, progress->unsent_deleted,
                       peer->now_ms + (io_now_ns(run->io) - greeted_ns) / IO_NS_PER_MS);
    struct site_round round = site_rounds_complete(rounds, progress->up_to_ms);
    return (struct site_moment){round.begun_ns, round.peer_ms};
}
