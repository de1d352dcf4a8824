/* Background tasks (runtime/task.h) that run once for each key range that this host leads.
 *
 * A supervisor starts a job's task when the host becomes the leader of a range, and cancels it
 * when that ends. The tasks of two hosts can overlap for a moment, so the state machine has to
 * check what they propose. All on the home reactor. */
#pragma once
#include "meta/range_work.h"
#include "runtime/task.h"

struct meta_group;
struct range_tasks;

struct range_job {
    enum range_work work;
    const struct task_type *type;
    /* Of the state of a task, which begins with a struct range_task and otherwise starts zeroed. */
    size_t state_bytes;
    void *owner;
    /* Whether this host is fit for the work. Does not wait. May be NULL. */
    bool (*may_run)(void *owner);
};

struct range_task {
    uint64_t group;
    void *owner; /* the job's */

    /* The supervisor's own. */
    const struct range_tasks *tasks;
    const struct range_job *job;
    uint32_t position;
    struct range_version {
        uint64_t term, index;
    } seen, seen_before;
    bool is_watching; /* no change after `seen` goes unnoticed */
    bool was_watching;
    char subject[32];
};

/* Start the supervisor. *out_tasks is also set on failure. ERR_BUSY. */
enum err range_tasks_start(struct io *io, struct meta_group *root, struct range_tasks **out_tasks);
/* At most one job of each kind. Copied. The tasks of events and replication are woken when their
 * range changes; the others look at each step. */
void range_tasks_add(struct range_tasks *tasks, const struct range_job *job);
/* Stop all tasks. Accepts NULL, as does the next. */
void range_tasks_stop(struct io *io, struct range_tasks *tasks);
void range_tasks_free(struct range_tasks *tasks);

/* None of the following waits. */

/* Every step begins with this. Returns the task's state. */
void *range_task_begin(struct task *task);
/* Whether the work is still due on this host. */
bool range_task_is_ours(const struct range_task *task);
/* The same for any task of this group, whatever its job requires. */
bool range_tasks_serve(const struct range_tasks *tasks, uint64_t group);
/* Whether an entry may have given the task new work since its last call. Always true for the first
 * call. */
bool range_task_take_change(struct range_task *task);
/* For replication: whether the last such call has covered work in this bucket, or with 0 a bucket
 * that meta_range_buckets has not listed. It can be true without cause. */
bool range_task_bucket_has_changed(const struct range_task *task, uint64_t bucket_id);
/* The number of hosts that run range tasks, at least 1. They share limits on rates. */
uint32_t range_task_host_count(const struct range_task *task);
