/* Background tasks. A task is a step function that the runner calls again and again on a fiber of
 * its own. The runner sleeps, wakes, backs off, sets deadlines and stops, and records the results
 * for `shale admin tasks` and the metrics.
 *
 * A task is identified by its type and its owner, and belongs to the reactor that started it. The
 * steps of a task never overlap, and none begins after task_cancel or task_stop. */
#pragma once
#include "base/cause.h"
#include "base/mem.h"
#include "runtime/sync.h"

/* A task is failing after so many failures in a row, once they span more time than an election
 * takes. A step that then runs for TASK_PROGRESS_S has got past the cause, since waits time out. */
enum { TASK_FAILING_COUNT = 3, TASK_FAILING_S = 30, TASK_PROGRESS_S = 120 };

struct task;

struct task_type {
    const char *name; /* a metric label */
    /* An error counts as a failure, except ERR_UNSUPPORTED: a task that waits for an upgrade is
     * idle. */
    enum err (*step)(struct io *io, struct task *task);
    void (*finish)(struct io *io, struct task *task); /* optional; runs once when the task ends */
    uint32_t delay_ms;     /* before the first step; 0: it begins inside task_start */
    uint32_t interval_ms;  /* from the end of a step to the next */
    uint32_t retry_ms;     /* if set, replaces any other pause after an error, */
    uint32_t retry_ms_max; /* and doubles up to this, if set */
    uint32_t timeout_ms;   /* of a step; 0: each wait has the default timeout */
    bool completes_step;   /* stopping does not cancel the waits of a step */
};

/* An initializer; the optional fields follow by name. */
#define TASK(label, function, interval, ...)                                                       \
    {.name = (label), .step = (function), .interval_ms = (interval), __VA_ARGS__}

struct task {
    const struct task_type *type;
    void *owner, *state;
    uint64_t steps; /* begun so far */
    bool is_woken;  /* since this step began */
    bool is_stopping;

    /* A step may set these. The first four are reset before each step. */
    uint64_t pause_ms;   /* before the next step; initially the interval */
    uint64_t next_ns;    /* if set, the time of the next step instead */
    bool is_idle;        /* the work is not due on this host, so an error is no failure */
    bool is_skipped;     /* the step only waited for the next attempt, so the record stands */
    bool is_done;        /* no step follows */
    const char *subject; /* distinguishes tasks of one type, such as a drive's directory */

    /* The record. Times are on the io_now_ns clock, and 0 means never. */
    uint64_t run_ns, success_ns, error_ns;
    struct cause error; /* of the last failure */
    uint64_t failures;  /* in a row */
    bool was_idle, is_running;

    /* The runner's own. */
    uint64_t first_failure_ns, backoff_ms;
    bool keeps_failing;
    struct signal wake;
    struct fiber *fiber;
    struct fiber_group *stopper;
    struct list_node node;
};

/* Takes `state`, which is NULL or from mem_new, also on failure. ERR_BUSY: no fiber is free. */
enum err task_start(struct io *io, const struct task_type *type, void *owner, void *state);

/* For a step: `return task_idle(task);` */
static inline enum err task_idle(struct task *task)
{
    task->is_idle = true;
    return OK;
}

static inline enum err task_skip(struct task *task)
{
    task->is_skipped = true;
    return OK;
}

static inline enum err task_done(struct task *task)
{
    task->is_done = true;
    return OK;
}

/* The next three apply to the owner's tasks of that type, or to all of them if `type` is NULL.
 * There need not be any. */

/* Begin a step now, or as soon as the running one ends. Does not wait. */
void task_wake(struct io *io, const struct task_type *type, const void *owner);
/* Ask them to end. Does not wait. */
void task_cancel(struct io *io, const struct task_type *type, const void *owner);
/* Ask them to end, and wait until they have, even if the caller is canceled. */
void task_stop(struct io *io, const struct task_type *type, const void *owner);

/* This reactor's tasks, oldest first and linked by `node`. Valid until the caller waits. */
const struct list *task_all(struct io *io);
/* For alerts; see TASK_FAILING_COUNT. */
bool task_is_failing(struct io *io, const struct task *task);
