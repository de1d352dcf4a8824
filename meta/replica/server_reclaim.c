/* Space that a replica holds and no longer needs: deleted objects in the state store, and old
 * segments of the log. Regular flushes and compactions free it, but only writes cause those, and a
 * full drive accepts none. A drive that is nearly full therefore does not wait for them. */
#include "base/log.h"
#include "runtime/idle.h"
#include "server_core.h"

enum {
    TICK_MS = 500,
    FLUSH_WAIT_MS = 100,
    FLUSH_WAITS_MAX = 50,
    DELETES_MIN = 256, /* else once in a while */
    PATIENT_TICKS = 20,
    STEP_WAIT_MS = 20,
    STEP_WAITS_MAX = 500,
    SPARE_PERCENT = 40, /* of the free space, for copies; flushes and the log need some as well */
};
#define SPARE_BYTES_MAX (UINT64_C(512) << 20) /* a stop waits for the copies */

/* Of the rows that can hold the data of an object. */
static uint64_t count_deletes(const struct meta_server *server)
{
    return kv_delete_count(server->kv, TABLE_CURRENT) + kv_delete_count(server->kv, TABLE_HISTORY) +
           kv_delete_count(server->kv, TABLE_PRESERVED) + kv_delete_count(server->kv, TABLE_INLINE);
}

/* The store compacts only what is in its files, and the log is cut only behind that. */
bool server_await_flush(struct io *io, struct meta_server *server)
{
    uint64_t index = server->applied;
    server->pressed = true;
    /* At least once: a cut may be due although the store is flushed. */
    for (unsigned i = 0; (i == 0 || server->flushed < index) && i < FLUSH_WAITS_MAX; i++) {
        signal_wake_all(io, &server->to_flush);
        (void)signal_wait(io, &server->stops, io_now_ns(io) + FLUSH_WAIT_MS * IO_NS_PER_MS);
        if (server->stopping || server->failed)
            return false;
    }
    server->pressed = false;
    return server->flushed >= index;
}

static void release_log_segment(struct io *io, struct meta_server *server)
{
    if (server_flush_would_cut_log(server) && budget_is_scarce(meta_log_budget(server->log)))
        (void)server_await_flush(io, server); /* the next tick tries again */
}

struct reclaim_job {
    struct kv *kv;
    uint64_t spare_bytes, step_bytes;
    bool more;
    enum err err;
};

static void reclaim_on_lane(struct lane *lane, void *argument)
{
    struct reclaim_job *job = argument;
    struct row_key from = row_key_table(TABLE_INLINE);
    struct row_key to = row_key_table(TABLE_INLINE + 1);
    job->err = kv_reclaim(lane, job->kv, row_key_slice(&from), row_key_slice(&to), job->spare_bytes,
                          &job->more);
}

/* Step by step, each with the space that the ones before gave back. */
static enum err reclaim(struct io *io, struct meta_server *server, struct lane *lane)
{
    struct budget *budget = meta_log_budget(server->log);
    struct reclaim_job job = {.kv = server->kv, .more = true};
    while (job.more && !server->stopping && !server->failed) {
        TRY(budget_poll(io, budget));
        if (!budget_is_scarce(budget))
            return OK;
        uint64_t bytes = budget_available_bytes(budget, BUDGET_RECLAMATION) / 100 * SPARE_PERCENT;
        job.spare_bytes = bytes < SPARE_BYTES_MAX ? bytes : SPARE_BYTES_MAX;
        TRY(budget_take(io, budget, BUDGET_RECLAMATION, job.spare_bytes));
        TRY(lane_run(io, lane, reclaim_on_lane, &job));
        TRY(job.err);
        release_log_segment(io, server); /* writes go on, and the steps may take minutes */
    }
    return OK;
}

/* --- compaction in steps --- */

static bool needs_steps(const struct meta_server *server)
{
    return !server_covers_cycle(server) || kv_compaction_failed(server->kv);
}

static void step_on_lane(struct lane *lane, void *argument)
{
    struct reclaim_job *job = argument;
    bool has_more_space = job->spare_bytes > job->step_bytes;
    job->err = kv_compact_step(lane, job->kv, has_more_space ? job->step_bytes : job->spare_bytes,
                               &job->more);
    /* A table may date from when the drive had space, or from an earlier release. */
    if (job->err == ERR_NO_SPACE && has_more_space)
        job->err = kv_compact_step(lane, job->kv, job->spare_bytes, &job->more);
}

static void resume_on_lane(struct lane *lane, void *kv)
{
    kv_resume_compactions(lane, kv);
}

/* ERR_NO_SPACE, ERR_BUSY: as for kv_compact_step. */
static enum err take_step(struct io *io, struct meta_server *server, bool *out_more)
{
    struct budget *budget = meta_log_budget(server->log);
    struct reclaim_job job = {.kv = server->kv};
    if (budget_poll(io, budget) != OK)
        return FAIL(ERR_NO_SPACE, "the free space is unknown");
    if (!budget_begin_compaction(budget, &job.spare_bytes))
        return FAIL(ERR_BUSY, "another store is compacting");
    /* A log that is down to one segment is about to take another. */
    uint64_t segment_bytes = meta_log_segment_bytes(server->log);
    if (meta_log_unallocated_bytes(server->log) > segment_bytes && job.spare_bytes > segment_bytes)
        job.spare_bytes -= segment_bytes;
    job.step_bytes = budget_sizes(budget).step_bytes;
    enum err err = lane_run(io, server->flush_lane, step_on_lane, &job);
    budget_end_compaction(budget);
    TRY(err);
    TRY(job.err);
    if (job.more) {
        server->freed_ns = io_now_ns(io);
        server->store_bytes = kv_disk_bytes(server->kv);
    }
    *out_more = job.more;
    return OK;
}

/* A flush takes space that only these steps return, so it must leave a step for them. */
static bool yields_to_flush(const struct meta_server *server)
{
    const struct budget *budget = meta_log_budget(server->log);
    return (server->pressed || server_is_flush_due(server)) && !server->is_stuck &&
           budget->free_bytes >= 2 * budget_sizes(budget).step_bytes;
}

static enum err take_steps(struct io *io, struct meta_server *server)
{
    struct budget *budget = meta_log_budget(server->log);
    bool has_asked = false;
    server->has_steps_left = true;
    for (unsigned waits = 0; !server->stopping && !server->failed;) {
        enum err err = take_step(io, server, &server->has_steps_left);
        if (err == ERR_BUSY && waits++ < STEP_WAITS_MAX) {
            TRY(io_sleep_ms(io, STEP_WAIT_MS));
        } else if (err == ERR_NO_SPACE) {
            /* Asking for more than is free releases the reserve file. */
            if (has_asked ||
                budget_acquire(io, budget, BUDGET_RECLAMATION, budget->free_bytes + 1) != OK)
                return OK;
            has_asked = true;
        } else if (err != OK) {
            return err == ERR_BUSY ? OK : err;
        }
        if (!server->has_steps_left || yields_to_flush(server))
            break;
    }
    return OK;
}

enum err server_compact(struct io *io, struct meta_server *server)
{
    if (needs_steps(server) || server->has_steps_left) {
        server->compacts_in_steps = server->is_compacting = true;
        enum err err = take_steps(io, server);
        server->is_compacting = false;
        TRY(err);
        /* The store would take all that is left in one compaction, which would not fit. */
        bool is_short =
            kv_compaction_failed(server->kv) || budget_is_tight(meta_log_budget(server->log));
        if (!server_covers_cycle(server) || (server->has_steps_left && is_short))
            return OK;
    }
    server->has_steps_left = false;
    if (!server->compacts_in_steps)
        return OK;
    server->compacts_in_steps = false;
    return lane_run(io, server->flush_lane, resume_on_lane, server->kv);
}

/* --- deleted objects --- */

struct reclaimer {
    struct meta_server *server;
    struct lane *lane; /* made on first use */
    /* Only deleted objects count. Every write deletes rows of other tables, and a compaction for
     * those would copy all objects and free nothing. */
    uint64_t deletes_seen;
    uint64_t inline_deletes; /* when the blob files, which hold only that table, were last done */
    unsigned ticks;          /* since the last attempt */
    unsigned retry_ticks;    /* until an unfinished attempt is repeated; 0: there is none */
};

static bool is_due(const struct reclaimer *reclaimer, uint64_t deletes)
{
    return deletes - reclaimer->deletes_seen >= DELETES_MIN ||
           (deletes > reclaimer->deletes_seen && reclaimer->ticks >= PATIENT_TICKS) ||
           (reclaimer->retry_ticks > 0 && reclaimer->ticks >= reclaimer->retry_ticks);
}

static void release_deleted_objects(struct io *io, struct reclaimer *reclaimer)
{
    struct meta_server *server = reclaimer->server;
    uint64_t deletes = count_deletes(server);
    uint64_t inline_deletes = kv_delete_count(server->kv, TABLE_INLINE);
    reclaimer->ticks++;
    bool due = is_due(reclaimer, deletes);
    bool is_short = budget_is_scarce(meta_log_budget(server->log));
    kv_set_short_of_space(server->kv, is_short);
    if (!due || !is_short)
        return;
    server->reclaiming = true;
    if (!server_await_flush(io, server))
        return;
    /* New deletes start the back-off again: space for copies is often short for a moment only. */
    unsigned retry_ticks = deletes > reclaimer->deletes_seen ? 1 : 2 * reclaimer->retry_ticks;
    reclaimer->deletes_seen = deletes;
    reclaimer->ticks = 0;
    reclaimer->retry_ticks = 0;
    if (inline_deletes == reclaimer->inline_deletes)
        return;
    enum err err = reclaimer->lane == NULL ? lane_new(io, "meta-reclaim", 1, &reclaimer->lane) : OK;
    if (err == OK)
        err = reclaim(io, server, reclaimer->lane);
    if (err == OK) {
        reclaimer->inline_deletes = inline_deletes;
    } else {
        reclaimer->retry_ticks = retry_ticks < PATIENT_TICKS ? retry_ticks : PATIENT_TICKS;
        log_debug("meta: space reclamation postponed cause=%s", err_text(err));
    }
}

struct garbage_job {
    struct kv *kv;
    bool has_garbage;
};

static void find_garbage_on_lane(struct lane *lane, void *argument)
{
    struct garbage_job *job = argument;
    job->has_garbage = kv_has_garbage(lane, job->kv);
}

void server_reclaim_fiber(struct io *io, void *argument)
{
    struct meta_server *server = argument;
    /* Objects may have been deleted before the start. */
    struct garbage_job job = {.kv = server->kv};
    if (server->flushed > 0)
        (void)lane_run(io, server->flush_lane, find_garbage_on_lane, &job); /* it is stopping */
    struct reclaimer reclaimer = {
        .server = server,
        .deletes_seen = count_deletes(server),
        .inline_deletes = job.has_garbage ? UINT64_MAX : 0,
        .retry_ticks = job.has_garbage ? PATIENT_TICKS : 0,
    };
    for (;;) {
        server_parity_tick(io, server);
        uint64_t until_ns = io_lazy_ns(io, io_now_ns(io) + TICK_MS * IO_NS_PER_MS);
        enum err err = server->stopping ? OK : signal_wait(io, &server->stops, until_ns);
        if (server->stopping || server->failed || err == ERR_CANCELED)
            break;
        release_log_segment(io, server);
        if (server->stopping || server->failed)
            break;
        release_deleted_objects(io, &reclaimer);
        server->reclaiming = false;
        server_purge_tick(io, server);
        if (!server->has_steps_left && needs_steps(server) != server->compacts_in_steps)
            signal_wake_all(io, &server->to_flush);
    }
    lane_free(reclaimer.lane);
    server_parity_end(server);
}
