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
    AFTER_FAILURE_TICKS = 10,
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
static bool await_flush(struct io *io, struct meta_server *server)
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
        (void)await_flush(io, server); /* the next tick tries again */
}

struct reclaim_job {
    struct kv *kv;
    uint64_t spare_bytes;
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

struct reclaimer {
    struct meta_server *server;
    struct lane *lane; /* made on first use */
    /* Only deleted objects count. Every write deletes rows of other tables, and a compaction for
     * those would copy all objects and free nothing. */
    uint64_t deletes_seen;
    uint64_t inline_deletes; /* when the blob files, which hold only that table, were last done */
    uint64_t batch_deletes;  /* that were new at the last attempt */
    uint64_t tick_deletes;   /* the count at the last tick */
    unsigned ticks;          /* since the last attempt */
    unsigned retry_ticks;    /* until an unfinished attempt is repeated; 0: there is none */
    bool is_short;
};

/* An attempt that fails fills the drive for a moment, and its flush leaves one more table in level
 * 0. So each waits for twice as many deletes, or for their end. */
static bool is_due_after_failure(const struct reclaimer *reclaimer, uint64_t deletes)
{
    uint64_t new_deletes = deletes - reclaimer->deletes_seen;
    return (new_deletes >= DELETES_MIN && new_deletes >= 2 * reclaimer->batch_deletes) ||
           (new_deletes > 0 && deletes == reclaimer->tick_deletes &&
            reclaimer->ticks >= AFTER_FAILURE_TICKS);
}

static bool is_due(const struct reclaimer *reclaimer, uint64_t deletes)
{
    if (kv_compaction_failed(reclaimer->server->kv))
        return is_due_after_failure(reclaimer, deletes);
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
    reclaimer->tick_deletes = deletes;
    reclaimer->is_short = budget_is_scarce(meta_log_budget(server->log));
    kv_set_short_of_space(server->kv, reclaimer->is_short);
    if (!due || !reclaimer->is_short)
        return;
    server->reclaiming = true;
    if (!await_flush(io, server))
        return;
    if (deletes > reclaimer->deletes_seen)
        kv_retry_compactions(server->kv);
    /* New deletes start the back-off again: space for copies is often short for a moment only. */
    unsigned retry_ticks = deletes > reclaimer->deletes_seen ? 1 : 2 * reclaimer->retry_ticks;
    reclaimer->batch_deletes = deletes - reclaimer->deletes_seen;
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

static bool awaits_retry(const struct reclaimer *reclaimer)
{
    return reclaimer->is_short && reclaimer->tick_deletes > reclaimer->deletes_seen &&
           kv_compaction_failed(reclaimer->server->kv);
}

void server_reclaim_fiber(struct io *io, void *argument)
{
    struct meta_server *server = argument;
    /* Objects may have been deleted before the start, unless the store began empty. */
    bool is_new = server->flushed == 0;
    struct reclaimer reclaimer = {
        .server = server,
        .deletes_seen = count_deletes(server),
        .inline_deletes = is_new ? 0 : UINT64_MAX,
        .retry_ticks = is_new ? 0 : PATIENT_TICKS,
    };
    for (;;) {
        uint64_t until_ns = io_lazy_ns(io, io_now_ns(io) + TICK_MS * IO_NS_PER_MS);
        enum err err = signal_wait(io, &server->stops, until_ns);
        if (server->stopping || server->failed || err == ERR_CANCELED)
            break;
        release_log_segment(io, server);
        if (server->stopping || server->failed)
            break;
        release_deleted_objects(io, &reclaimer);
        server->reclaiming = awaits_retry(&reclaimer);
    }
    lane_free(reclaimer.lane);
}
