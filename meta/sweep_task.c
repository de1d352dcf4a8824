/* See meta_snapshot_sweeps_start. */
#include "calls.h"
#include "meta/bucket_snapshots.h"
#include "meta/range_tasks.h"

enum { INTERVAL_MS = 1000, ENTRIES_PER_STEP = 64 };

struct sweeper {
    struct range_task range;
    bool is_due;
};

/* *out_is_done: the bucket has nothing more to sweep. */
static enum err sweep_bucket(struct io *io, const struct range_task *range, uint64_t bucket_id,
                             bool *out_is_done)
{
    struct command command = {.type = COMMAND_SNAPSHOT_SWEEP, .bucket_id = bucket_id};
    enum err err = OK;
    for (unsigned i = 0; i < ENTRIES_PER_STEP && err == OK; i++) {
        struct result result;
        err = client_propose_to(io, range->owner, range->group, &command, &result);
    }
    *out_is_done = err == ERR_NOT_FOUND;
    return *out_is_done ? OK : err;
}

static enum err step(struct io *io, struct task *task)
{
    struct sweeper *sweeper = range_task_begin(task);
    sweeper->is_due |= range_task_take_change(&sweeper->range);
    if (!sweeper->is_due)
        return OK;
    AUTO_VALUE(range_buckets) buckets = {0};
    TRY(meta_range_buckets(io, sweeper->range.owner, sweeper->range.group, RANGE_WORK_SNAPSHOTS,
                           &buckets));
    bool are_done = true;
    for (uint32_t i = 0; i < buckets.count; i++) {
        bool is_done = false;
        TRY(sweep_bucket(io, &sweeper->range, buckets.of[i].id, &is_done));
        are_done &= is_done;
    }
    sweeper->is_due = !are_done;
    return OK;
}

static const struct task_type SWEEP_TASK =
    TASK("snapshot-sweep", step, INTERVAL_MS, .delay_ms = INTERVAL_MS);

void meta_snapshot_sweeps_start(struct range_tasks *tasks, struct meta_client *client)
{
    range_tasks_add(tasks, &(struct range_job){.work = RANGE_WORK_SNAPSHOTS,
                                               .type = &SWEEP_TASK,
                                               .state_bytes = sizeof(struct sweeper),
                                               .owner = client});
}
