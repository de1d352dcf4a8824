/* See dispatch.h. */
#include "dispatch.h"

#include "base/log.h"
#include "base/mem.h"
#include "drain.h"
#include "jobs.h"
#include "meta/reencode.h"
#include "placement.h"
#include "reencode.h"
#include "repair.h"
#include "runtime/deadline.h"
#include <inttypes.h>
#include <stdio.h>

enum {
    BACKOFF_DOUBLINGS_MAX = 6, /* of one second */
    FORGET_S = 300,
    REPORTED_FAILURES_MIN = 3,
    STALLED_JOBS_MAX = 64, /* more would fill the workers' queues, so they take turns */
    LEASE_WAIT_S = 1,
};

/* --- setbacks --- */

/* NULL: the table is full, and the volume is simply tried again. */
static struct setback *setback_of(struct dispatch *dispatch, const struct volume *row)
{
    for (uint32_t i = 0; i < dispatch->count; i++) {
        if (dispatch->setbacks[i].volume == row->id)
            return &dispatch->setbacks[i];
    }
    if (dispatch->count == SETBACKS_MAX)
        return NULL;
    dispatch->setbacks[dispatch->count] =
        (struct setback){.volume = row->id, .range_from = volume_range(row).from};
    return &dispatch->setbacks[dispatch->count++];
}

/* The first retry is immediate. */
static void note_failure(struct io *io, struct dispatch *dispatch, const struct volume *row,
                         enum err err, uint64_t worker)
{
    struct setback *setback = setback_of(dispatch, row);
    if (setback == NULL)
        return;
    uint32_t doublings =
        setback->failures < BACKOFF_DOUBLINGS_MAX ? setback->failures : BACKOFF_DOUBLINGS_MAX;
    setback->again_ns = io_now_ns(io) + ((UINT64_C(1) << doublings) - 1) * IO_NS_PER_S;
    setback->failures++;
    setback->err = err;
    setback->worker = worker;
}

static void apply_setbacks(struct dispatch *dispatch, struct snapshot *snapshot, uint64_t now_ns)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < dispatch->count; i++) {
        struct setback setback = dispatch->setbacks[i];
        uint32_t index = snapshot_find(snapshot, setback.volume);
        if (index == UINT32_MAX || volume_range(snapshot->rows[index]).from != setback.range_from ||
            now_ns > setback.again_ns + FORGET_S * IO_NS_PER_S)
            continue;
        dispatch->setbacks[kept++] = setback;
        struct plan_volume *volume = &snapshot->volumes[index];
        /* A retry job has read nothing. The next one starts when the setback is forgotten. */
        struct volume_range range = volume_range(snapshot->rows[index]);
        volume->cannot_reencode |= setback.err == ERR_CORRUPT && range.from == range.to;
        volume->postponed |= now_ns < setback.again_ns;
        volume->first_block_bytes = setback.first_block_bytes;
        volume->shunned_host = (uint8_t)snapshot_host(snapshot, setback.worker);
    }
    dispatch->count = kept;
}

bool dispatch_explain(const struct dispatch *dispatch, uint64_t now_ns,
                      char out_text[BACKLOG_TEXT_BYTES])
{
    for (uint32_t i = 0; i < dispatch->count; i++) {
        const struct setback *setback = &dispatch->setbacks[i];
        if (setback->failures < REPORTED_FAILURES_MIN || now_ns >= setback->again_ns)
            continue;
        (void)snprintf(out_text, BACKLOG_TEXT_BYTES, /* it fits */
                       "cannot move placement group %" PRIu64 ": %u attempts have failed, the last "
                       "with \"%s\"; it is retried automatically, and the logs have details",
                       setback->volume, setback->failures, err_text(setback->err));
        return true;
    }
    return false;
}

/* --- cancelling --- */

static enum err cancel_job(struct io *io, struct storage *storage, const struct volume *row,
                           const char *cause)
{
    struct volume now;
    if (row->state == VOLUME_FILLING)
        TRY(meta_reencode_cancel(io, storage->meta, row->id, &now));
    else
        TRY(meta_repair_cancel(io, storage->meta, row->id, row->repair.id, &now));
    log_warn("repair: cancelled a job, choosing new targets volume=%" PRIu64 " cause=\"%s\"",
             row->id, cause);
    jobs_announce(io, storage, row);
    return volumes_take(storage, &now);
}

enum err dispatch_review(struct io *io, struct storage *storage, struct dispatch *dispatch,
                         struct snapshot *snapshot, bool *out_changed)
{
    *out_changed = false;
    uint32_t stalled = 0;
    for (uint32_t i = 0; i < snapshot->cluster.running_count; i++) {
        struct job_progress job = jobs_progress(io, storage, snapshot->job_rows[i]);
        snapshot->running[i].stalled = job.state == JOB_RETRYING;
        snapshot->running[i].written_bytes = job.bytes;
        bool is_surplus = job.state == JOB_RETRYING && ++stalled > STALLED_JOBS_MAX;
        if (job.state != JOB_FAILED && job.state != JOB_SILENT && !is_surplus)
            continue;
        bool is_silent = job.state == JOB_SILENT;
        TRY(cancel_job(io, storage, snapshot->job_rows[i],
                       is_silent                ? "its worker does not report"
                       : is_surplus             ? "too many jobs are retrying"
                       : job.err == ERR_CORRUPT ? "its blocks cannot be read"
                                                : "a target drive failed"));
        note_failure(io, dispatch, snapshot->rows[snapshot->running[i].volume],
                     is_silent ? ERR_TIMEOUT : job.err, job.worker);
        *out_changed = true;
    }
    apply_setbacks(dispatch, snapshot, io_now_ns(io));
    return OK;
}

/* --- starting --- */

/* The start of one job, on a fiber of its own: closing leases may wait for slow clients. */
struct launch {
    struct storage *storage;
    const struct snapshot *snapshot;
    const struct plan_job *job;
    uint64_t oversized_bytes; /* of a first block that does not fit; 0: none */
    enum err err;
};

static void name_drives(const struct launch *launch, struct drive_id out_ids[META_SHARDS_MAX])
{
    for (uint32_t slots = launch->job->slots; slots != 0; slots &= slots - 1) {
        int slot = __builtin_ctz(slots);
        out_ids[slot] = launch->snapshot->records->drives[launch->job->placement.drives[slot]].id;
    }
}

static enum err start_move(struct io *io, struct launch *launch, const struct volume *row)
{
    struct storage *storage = launch->storage;
    struct drive_id drives[META_SHARDS_MAX] = {0};
    struct volume started;
    name_drives(launch, drives);
    TRY(meta_repair_start(io, storage->meta, row->id, launch->job->slots, drives, &started));
    log_info("repair: moving placement group slots volume=%" PRIu64 " slots=%#x reason=%s", row->id,
             launch->job->slots, work_reason_text(launch->job->reason));
    jobs_announce(io, storage, &started);
    return volumes_take(storage, &started);
}

static enum err seal(struct io *io, struct storage *storage, const struct volume *row)
{
    struct volume sealed;
    if (row->sealed)
        return OK;
    TRY(meta_volume_seal(io, storage->meta, row->id, &sealed));
    return volumes_take(storage, &sealed);
}

/* The commit that follows decides whether leases that are still closing stand in its way. */
static enum err close_leases(struct io *io, struct storage *storage, uint64_t volume)
{
    return drain_volume(io, storage, volume, io_now_ns(io) + LEASE_WAIT_S * IO_NS_PER_S,
                        &(bool){false});
}

static enum err commit_reencoding(struct io *io, struct launch *launch, const struct volume *row)
{
    struct storage *storage = launch->storage;
    const struct plan_job *job = launch->job;
    struct reencode_request request = {.source = row->id,
                                       .data_shards = job->placement.profile.data_shards,
                                       .parity_shards = job->placement.profile.parity_shards};
    name_drives(launch, request.slots);
    struct reencode_limits limits = {job->bytes, job->room_bytes, job->placement.profile};
    /* Blocks that were written since the snapshot should not remain as a tiny range. */
    if (job->bytes >= launch->snapshot->volumes[job->volume].bytes)
        limits.bytes *= 2;
    uint64_t bytes = 0;
    TRY(reencode_choose_end(io, storage, row, limits, &request.end, &bytes));
    if (footprint_of_block(bytes, limits.profile).slot_bytes_max > limits.room_bytes) {
        launch->oversized_bytes = bytes;
        return ERR_NO_SPACE;
    }
    struct volume filling;
    TRY(meta_reencode_start(io, storage->meta, &request, &filling));
    log_info("repair: re-encoding a range volume=%" PRIu64 " target=%" PRIu64
             " profile=%u+%u bytes=%" PRIu64 " reason=%s",
             row->id, filling.id, filling.data_shards, filling.parity_shards, bytes,
             work_reason_text(job->reason));
    jobs_announce(io, storage, &filling);
    return volumes_take(storage, &filling);
}

static enum err start_reencoding(struct io *io, struct launch *launch, const struct volume *row)
{
    enum err err = row->sealed ? commit_reencoding(io, launch, row) : ERR_NOT_EMPTY;
    if (err != ERR_NOT_EMPTY)
        return err;
    TRY(seal(io, launch->storage, row));
    TRY(close_leases(io, launch->storage, row->id));
    return commit_reencoding(io, launch, row);
}

/* If a write in progress adds a block after all, the next round re-encodes the volume instead. */
static enum err retire(struct io *io, struct storage *storage, const struct volume *row)
{
    struct volume retired;
    TRY(seal(io, storage, row));
    TRY(close_leases(io, storage, row->id));
    TRY(meta_volume_retire(io, storage->meta, row->id, &retired));
    return volumes_take(storage, &retired);
}

static void launch_fiber(struct io *io, void *argument)
{
    struct launch *launch = argument;
    const struct volume *row = launch->snapshot->rows[launch->job->volume];
    SCOPED_TIMEOUT(io, REPAIR_META_TIMEOUT_S * IO_NS_PER_S);
    switch (launch->job->action) {
    case PLAN_MOVE:
        launch->err = start_move(io, launch, row);
        break;
    case PLAN_REENCODE:
        launch->err = start_reencoding(io, launch, row);
        break;
    case PLAN_RETIRE:
        launch->err = retire(io, launch->storage, row);
        break;
    }
}

static void note_outcome(struct io *io, struct dispatch *dispatch, const struct launch *launch)
{
    const struct volume *row = launch->snapshot->rows[launch->job->volume];
    log_debug("repair: cannot start a job volume=%" PRIu64 " cause=%s", row->id,
              err_text(launch->err));
    note_failure(io, dispatch, row, launch->err, 0);
    struct setback *setback = setback_of(dispatch, row);
    if (setback != NULL && launch->oversized_bytes > 0)
        setback->first_block_bytes = (uint32_t)launch->oversized_bytes;
}

uint32_t dispatch_run(struct io *io, struct storage *storage, struct dispatch *dispatch,
                      const struct snapshot *snapshot, const struct plan *plan, bool *out_changed)
{
    *out_changed = false;
    for (uint32_t i = 0; i < plan->cancel_count; i++)
        *out_changed |= cancel_job(io, storage, snapshot->job_rows[plan->cancels[i]],
                                   "the drives or the target have changed") == OK;

    AUTO_FREE struct launch *launches = mem_alloc_array(plan->job_count + 1, sizeof *launches);
    uint32_t count = 0;
    struct fiber_group group;
    fiber_group_init(&group);
    for (uint32_t i = 0; i < plan->job_count; i++) {
        if (plan->jobs[i].reason != WORK_REBUILD && jobs_are_paused(storage))
            continue;
        launches[count] = (struct launch){storage, snapshot, &plan->jobs[i], 0, OK};
        count += fiber_group_spawn(io, &group, launch_fiber, &launches[count]) == OK;
    }
    fiber_group_wait(io, &group);

    uint32_t started = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (launches[i].err != OK)
            note_outcome(io, dispatch, &launches[i]);
        else if (launches[i].job->action == PLAN_RETIRE)
            *out_changed = true;
        else
            started++;
    }
    return started;
}
