/* See job_run.h. */
#include "job_run.h"

#include "job_reporter.h"
#include "jobs.h"
#include "repair.h"
#include "volumes.h"
#include <inttypes.h>

enum {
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

bool job_run_may_defer(const struct job_run *run)
{
    return run->failures >= DEFER_AFTER_FAILURES;
}

void job_run_count(struct job_run *run, uint64_t bytes)
{
    struct repair *repair = run->storage->repair;
    run->bytes += bytes;
    repair->job_bytes += bytes;
    counter_add(repair->written[job_run_kind(run)], bytes);
}

enum err job_run_before_commit(struct io *io, struct job_run *run)
{
    TRY(job_reporter_flush(io, run->storage));
    if (job_run_targets_serve(run))
        return OK;
    run->target_failed = true;
    return ERR_FENCED;
}
