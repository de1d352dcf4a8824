/* See snapshot_scheduler.h. */
#include "snapshot_scheduler.h"

#include "base/log.h"
#include "runtime/deadline.h"
#include "snapshot_status.h"

enum {
    STEP_MS = 1000,
    PAGE_BUCKETS = 32,
    BUCKET_TIMEOUT_S = 20,
    RETRY_S = 15,
    AUDIT_S = 600,
    ABANDONED_MS = 60000, /* longer than any creator waits */
    /* Changes cause passes for at most a twentieth of the time, but are noticed within a minute. */
    QUIET_FACTOR = 20,
    QUIET_S_MAX = 60,
};

enum tally { SNAPSHOTS, DAMAGED, SCHEDULES, FAILING, OVERDUE, TALLY_COUNT };
static const struct {
    const char *name, *help;
} GAUGES[TALLY_COUNT] = {
    [SNAPSHOTS] = {"shale_snapshots", "Snapshots of all buckets; 0 except on the coordinator."},
    [DAMAGED] = {"shale_snapshots_damaged", "Snapshots that a recovery has made unreadable."},
    [SCHEDULES] = {"shale_snapshot_schedules", "Snapshot schedules of all buckets."},
    [FAILING] = {"shale_snapshot_schedules_failing",
                 "Schedules whose last attempt to take or delete a snapshot failed."},
    [OVERDUE] = {"shale_snapshot_schedules_overdue",
                 "Schedules without a snapshot from their last two intervals."},
};

struct pass {
    bool is_running;
    bool audits; /* it asks the ranges for damage */
    uint64_t begun_ns;
    uint64_t mark;   /* meta_snapshot_change_mark when it began */
    uint64_t due_ms; /* when something next becomes due */
    char after[META_BUCKET_NAME_BYTES_MAX + 1];
    uint64_t tallies[TALLY_COUNT];
    enum err err; /* the last failure */
};

struct scheduler {
    struct snapshot_scheduler_options options;
    struct gauge *gauges[TALLY_COUNT];
    struct pass pass; /* the running or the last one */
    uint64_t quiet_until_ns, audit_ns;
};

static void note_due(struct pass *pass, uint64_t ms)
{
    pass->due_ms = ms < pass->due_ms ? ms : pass->due_ms;
}

/* --- one bucket --- */

struct visit {
    struct scheduler *scheduler;
    struct meta_client *meta;
    const struct bucket *bucket;
    struct snapshot_list *list;
};

static void visit_deinit(struct visit *visit)
{
    snapshot_list_free(visit->list);
}

static enum err reload(struct io *io, struct visit *visit)
{
    struct snapshot_list *list = NULL;
    TRY(meta_snapshot_list(io, visit->meta, visit->bucket->id, &list));
    snapshot_list_free(visit->list);
    visit->list = list;
    return OK;
}

/* Withdrawing too early is safe: the creator then fails. */
static enum err withdraw_abandoned(struct io *io, struct visit *visit)
{
    bool has_changed = false;
    for (uint32_t i = 0; i < visit->list->count; i++) {
        const struct bucket_snapshot *snapshot = &visit->list->of[i];
        uint64_t now_ms = io_wall_ms(io);
        if (snapshot->is_complete)
            continue;
        if (now_ms < snapshot->created_ms + ABANDONED_MS &&
            snapshot->created_ms < now_ms + ABANDONED_MS) {
            note_due(&visit->scheduler->pass, snapshot->created_ms + ABANDONED_MS);
            continue;
        }
        TRY(meta_snapshot_withdraw(io, visit->meta, visit->bucket->id, snapshot->generation));
        log_warn("snapshots: withdrew an incomplete snapshot bucket=%s name=%s",
                 visit->bucket->name, snapshot->name);
        has_changed = true;
    }
    return has_changed ? reload(io, visit) : OK;
}

static enum err take_if_due(struct io *io, struct visit *visit,
                            const struct snapshot_schedule *schedule)
{
    uint64_t now_ms = io_wall_ms(io);
    struct schedule_state state = snapshot_schedule_state(schedule, visit->list, now_ms);
    note_due(&visit->scheduler->pass, state.period_end_ms);
    if (!state.is_due)
        return OK;
    struct bucket_snapshot snapshot = {
        .origin = SNAPSHOT_SCHEDULED,
        .locked_until_ms = schedule->lock_s != 0 ? now_ms + schedule->lock_s * 1000 : 0};
    memcpy(snapshot.name, state.name.text, sizeof snapshot.name);
    TRY(meta_snapshot_create(io, visit->meta, visit->bucket, &snapshot));
    log_info("snapshots: took a snapshot bucket=%s name=%s", visit->bucket->name, snapshot.name);
    return reload(io, visit);
}

static enum err delete_surplus(struct io *io, struct visit *visit,
                               const struct snapshot_schedule *schedule)
{
    struct scheduler *scheduler = visit->scheduler;
    bool has_changed = false;
    for (uint32_t i = 0; i < visit->list->count; i++) {
        const struct bucket_snapshot *snapshot = &visit->list->of[i];
        if (!snapshot_schedule_is_surplus(schedule, visit->list, i))
            continue;
        if (snapshot->locked_until_ms > io_wall_ms(io)) {
            note_due(&scheduler->pass, snapshot->locked_until_ms);
            continue;
        }
        if (!scheduler->options.may_delete(scheduler->options.owner))
            break;
        enum err err =
            meta_snapshot_delete(io, visit->meta, visit->bucket->id, snapshot->generation);
        if (err == ERR_NOT_FOUND || err == ERR_LOCKED) /* by an administrator, meanwhile */
            continue;
        TRY(err);
        log_info("snapshots: deleted a snapshot bucket=%s name=%s", visit->bucket->name,
                 snapshot->name);
        has_changed = true;
    }
    return has_changed ? reload(io, visit) : OK;
}

static const char *explain_failure(enum err err)
{
    return err == ERR_LIMIT      ? "the bucket has too many snapshots"
           : err == ERR_EXISTS   ? "its name is taken"
           : err == ERR_MISMATCH ? "a snapshot of another bucket has its alias"
                                 : err_text(err);
}

/* A failure to take one does not stop retention, which may be what makes room for it. */
static void follow_schedule(struct io *io, struct visit *visit,
                            const struct snapshot_schedule *schedule)
{
    struct pass *pass = &visit->scheduler->pass;
    enum err taken = take_if_due(io, visit, schedule);
    enum err deleted = delete_surplus(io, visit, schedule);
    enum err err = taken != OK ? taken : deleted;
    if (err == ERR_NOT_FOUND) /* the bucket is gone */
        return;
    struct schedule_state state = snapshot_schedule_state(schedule, visit->list, io_wall_ms(io));
    pass->tallies[SCHEDULES]++;
    pass->tallies[OVERDUE] += state.is_overdue || state.newest == NULL;
    if (err == OK || err == ERR_CANCELED)
        return;
    pass->tallies[FAILING]++;
    pass->err = err;
    log_warn("snapshots: cannot %s a scheduled snapshot, will retry bucket=%s schedule=%s "
             "cause=\"%s\"",
             taken != OK ? "take" : "delete", visit->bucket->name, schedule->name,
             explain_failure(err));
}

static enum err visit_bucket(struct io *io, struct scheduler *scheduler,
                             const struct bucket *bucket)
{
    struct meta_client *meta = scheduler->options.meta;
    struct pass *pass = &scheduler->pass;
    AUTO_VALUE(visit) visit = {.scheduler = scheduler, .meta = meta, .bucket = bucket};
    struct snapshot_schedules schedules;
    TRY(snapshot_schedules_find(io, meta, bucket->id, &schedules));
    TRY(reload(io, &visit));
    TRY(withdraw_abandoned(io, &visit));
    for (uint32_t i = 0; i < schedules.count; i++)
        follow_schedule(io, &visit, &schedules.of[i]);
    pass->tallies[SNAPSHOTS] += visit.list->count;
    if (!pass->audits || visit.list->count == 0)
        return OK;
    AUTO_VALUE(snapshot_status) status = {0};
    TRY(snapshot_status_read(io, meta, bucket->id, &status));
    pass->tallies[DAMAGED] += snapshot_status_count_damaged(&status);
    return OK;
}

/* --- passes --- */

static bool pass_is_due(struct io *io, const struct scheduler *scheduler, uint64_t mark)
{
    uint64_t now_ns = io_now_ns(io);
    return io_wall_ms(io) >= scheduler->pass.due_ms || now_ns >= scheduler->audit_ns ||
           (mark != scheduler->pass.mark && now_ns >= scheduler->quiet_until_ns);
}

static void begin_pass(struct io *io, struct scheduler *scheduler, uint64_t mark)
{
    uint64_t now_ns = io_now_ns(io);
    bool audits = now_ns >= scheduler->audit_ns || gauge_value(scheduler->gauges[DAMAGED]) > 0;
    scheduler->pass = (struct pass){.is_running = true,
                                    .audits = audits,
                                    .begun_ns = now_ns,
                                    .mark = mark,
                                    .due_ms = UINT64_MAX};
    if (audits)
        scheduler->audit_ns = now_ns + AUDIT_S * IO_NS_PER_S;
}

static void publish(struct scheduler *scheduler)
{
    const uint64_t *tallies = scheduler->pass.tallies;
    for (enum tally i = 0; i < TALLY_COUNT; i++)
        gauge_set(scheduler->gauges[i], (int64_t)tallies[i]);
    *scheduler->options.problems =
        (struct snapshot_problems){.has_damaged = tallies[DAMAGED] > 0,
                                   .has_failing_schedule = tallies[FAILING] + tallies[OVERDUE] > 0};
}

static enum err end_pass(struct io *io, struct scheduler *scheduler)
{
    struct pass *pass = &scheduler->pass;
    uint64_t now_ns = io_now_ns(io);
    uint64_t quiet_ns = QUIET_FACTOR * (now_ns - pass->begun_ns);
    pass->is_running = false;
    if (quiet_ns > QUIET_S_MAX * IO_NS_PER_S)
        quiet_ns = QUIET_S_MAX * IO_NS_PER_S;
    scheduler->quiet_until_ns = now_ns + quiet_ns;
    if (pass->err != OK)
        note_due(pass, io_wall_ms(io) + RETRY_S * UINT64_C(1000));
    return pass->err;
}

/* One page of buckets. */
static enum err continue_pass(struct io *io, struct scheduler *scheduler)
{
    struct pass *pass = &scheduler->pass;
    AUTO(bucket_page) page = NULL;
    TRY(meta_snapshot_buckets(io, scheduler->options.meta, slice_of_text(pass->after), PAGE_BUCKETS,
                              &page));
    for (uint32_t i = 0; i < page->count; i++) {
        enum err err = WITH_DETACHED_TIMEOUT(io, BUCKET_TIMEOUT_S * IO_NS_PER_S,
                                             visit_bucket(io, scheduler, &page->buckets[i]));
        if (io_canceled(io))
            return ERR_CANCELED;
        pass->err = err != OK ? err : pass->err;
        memcpy(pass->after, page->buckets[i].name, sizeof pass->after);
    }
    pass->is_running = page->truncated;
    return OK;
}

static enum err step(struct io *io, struct task *task)
{
    struct scheduler *scheduler = task->state;
    struct pass *pass = &scheduler->pass;
    uint64_t mark = meta_snapshot_change_mark(scheduler->options.root);
    if (mark == 0) {
        *pass = (struct pass){.is_running = false};
        scheduler->audit_ns = 0;
        publish(scheduler);
        return task_idle(task);
    }
    if (!pass->is_running && !pass_is_due(io, scheduler, mark))
        return task_skip(task);
    if (!pass->is_running)
        begin_pass(io, scheduler, mark);
    TRY(continue_pass(io, scheduler));
    if (pass->is_running) {
        task->pause_ms = 1;
        return task_skip(task);
    }
    publish(scheduler);
    return end_pass(io, scheduler);
}

const struct task_type SNAPSHOT_SCHEDULER_TASK =
    TASK("snapshot-schedules", step, STEP_MS, .delay_ms = STEP_MS);

enum err snapshot_scheduler_start(struct io *io, const struct snapshot_scheduler_options *options)
{
    struct scheduler *scheduler = mem_new(struct scheduler);
    scheduler->options = *options;
    for (enum tally i = 0; i < TALLY_COUNT; i++)
        scheduler->gauges[i] =
            metrics_gauge(options->metrics, GAUGES[i].name, NULL, GAUGES[i].help);
    return task_start(io, &SNAPSHOT_SCHEDULER_TASK, options->owner, scheduler);
}
