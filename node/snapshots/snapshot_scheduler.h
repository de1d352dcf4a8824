/* The coordinator's task that follows the schedules of snapshots, withdraws the snapshots that a
 * failed creator has left incomplete, and counts damaged ones. On the home reactor.
 *
 * It keeps nothing that a successor needs. A pass over the buckets that use snapshots runs when a
 * period or a lock ends, after a change to any bucket, and every ten minutes. A cluster that has
 * never had a snapshot or a schedule makes none. */
#pragma once
#include "meta/client.h"
#include "runtime/metrics.h"
#include "runtime/task.h"

/* What the last pass has found; nothing except on the coordinator. */
struct snapshot_problems {
    bool has_damaged;
    bool has_failing_schedule; /* or an overdue one */
};

struct snapshot_scheduler_options {
    struct meta_client *meta;
    const struct meta_group *root;
    struct metrics *metrics;
    struct snapshot_problems *problems; /* is kept up to date, and outlives the task */
    /* Whether retention may delete snapshots now. Does not wait. */
    bool (*may_delete)(void *owner);
    void *owner; /* of the task */
};

extern const struct task_type SNAPSHOT_SCHEDULER_TASK;
/* ERR_BUSY. */
enum err snapshot_scheduler_start(struct io *io, const struct snapshot_scheduler_options *options);
