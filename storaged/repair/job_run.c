/* See job_run.h. */
#include "job_run.h"

#include "job_reporter.h"
#include "jobs.h"
#include "meta/features.h"
#include "repair.h"
#include "volumes.h"
#include <inttypes.h>

enum {
    BUSY_TRIES = 100,
    BUSY_WAIT_MS = 50,
    DEFER_AFTER_FAILURES = 5, /* half a minute, in which a restarted host returns */
};

enum rebalance_job_kind job_run_kind(const struct job_run *run)
{
    if (run->volume.state == VOLUME_FILLING)
        return JOB_REENCODE;
    return run->urgent ? JOB_REBUILD : JOB_MOVE;
}

bool job_run_targets_serve(const struct job_run *run)
{
    for (unsigned slot = 0; slot < META_SHARDS_MAX; slot++) {
        if ((job_slots(&run->volume) >> slot & 1) == 0)
            continue;
        const struct target *target =
            targets_find(run->storage, job_destination(&run->volume, slot));
        if (!target_is_ok(target) || atomic_load(&target->draining))
            return false;
    }
    return true;
}

enum err job_run_check(struct io *io, struct job_run *run)
{
    AUTO(volume_entry) entry = NULL;
    TRY(volumes_refresh(io, run->storage));
    enum err err = volumes_find(io, run->storage, run->volume.id, &entry);
    if (err == ERR_NOT_FOUND || (err == OK && job_id(&entry->volume) != job_id(&run->volume)))
        return FAIL(ERR_STALE, "job has ended volume=%" PRIu64, run->volume.id);
    return err;
}

bool job_run_may_defer(struct io *io, const struct job_run *run)
{
    uint32_t level = 0;
    return run->failures >= DEFER_AFTER_FAILURES &&
           meta_feature_level(io, run->storage->meta, &level) == OK &&
           level_has(level, FEATURE_DEFERRED_SHARDS);
}

void job_run_count(struct job_run *run, uint64_t bytes)
{
    struct repair *repair = run->storage->repair;
    run->bytes += bytes;
    repair->job_bytes += bytes;
    counter_add(repair->written[job_run_kind(run)], bytes);
}

/* --- a pass --- */

struct page_pass {
    struct job_run *run;
    job_block_fn *fn;
    void *context;
    const struct block_page *page;
    uint32_t count; /* of the page's blocks that are in the range */
    uint32_t next;
    enum err err;
};

static enum err copy_block(struct io *io, struct page_pass *pass, const struct block_ref *ref)
{
    for (unsigned tries = 0; pass->err == OK; tries++) {
        struct throttle_ticket ticket;
        uint64_t bytes = 0;
        TRY(throttle_enter(io, pass->run, ref->bytes, &ticket));
        enum err err = pass->fn(io, pass->context, ref, &bytes);
        throttle_leave(io, pass->run, &ticket, bytes);
        job_run_count(pass->run, bytes);
        if (err != ERR_BUSY || tries == BUSY_TRIES)
            return err;
        if (!storage_sleep(io, pass->run->storage, BUSY_WAIT_MS))
            return ERR_CANCELED;
    }
    return pass->err;
}

static void copy_fiber(struct io *io, void *argument)
{
    struct page_pass *pass = argument;
    while (pass->err == OK && pass->next < pass->count) {
        enum err err = copy_block(io, pass, &pass->page->blocks[pass->next++]);
        if (pass->err == OK)
            pass->err = err;
    }
}

static enum err copy_page(struct io *io, struct page_pass *pass)
{
    struct fiber_group group;
    fiber_group_init(&group);
    TRY(fiber_group_spawn(io, &group, copy_fiber, pass));
    for (unsigned i = 1; i < REPAIR_WORKERS; i++)
        (void)fiber_group_spawn(io, &group, copy_fiber, pass); /* one fiber is enough */
    fiber_group_wait(io, &group);
    return pass->err;
}

enum err job_run_blocks(struct io *io, struct job_run *run, struct needed_scan scan, uint64_t to,
                        job_block_fn *fn, void *context)
{
    while (scan.from < to && !job_run_is_stopped(run)) {
        AUTO(block_page) page = NULL;
        TRY(needed_next(io, run->storage, &scan, &page));
        struct page_pass pass = {.run = run, .fn = fn, .context = context, .page = page};
        while (pass.count < page->count && page->blocks[pass.count].id.sequence < to)
            pass.count++;
        TRY(copy_page(io, &pass));
    }
    if (job_run_is_stopped(run))
        return ERR_CANCELED;
    if (scan.has_gaps) /* I102 */
        return FAIL(ERR_NOT_LEADER, "a metadata range is unavailable volume=%" PRIu64, scan.volume);
    return OK;
}

enum err job_run_before_commit(struct io *io, struct job_run *run)
{
    TRY(job_reporter_flush(io, run->storage));
    if (job_run_targets_serve(run))
        return OK;
    run->target_failed = true;
    return ERR_FENCED;
}
