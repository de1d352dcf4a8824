/* Space of deleted objects whose bytes are in the state store. The store gives it back when it
 * tidies up, which may be much later; a drive that is nearly full does not wait for that. */
#include "base/log.h"
#include "server_core.h"

enum {
    TICK_MS = 500,
    FLUSH_WAIT_MS = 100,
    FLUSH_WAITS_MAX = 50,
    DELETES_MIN = 256, /* else once in a while */
    PATIENT_TICKS = 20,
    USED_PERCENT_MIN = 90,
    SPARE_PERCENT = 40, /* of the free space, for copies; flushes and the log need some as well */
};
#define FREE_BYTES_MAX (UINT64_C(512) << 20)  /* with less a drive is nearly full at any size */
#define SPARE_BYTES_MAX (UINT64_C(512) << 20) /* a stop waits for the copies */

/* What may be taken for copies; 0: the drive has space enough. */
static uint64_t spare_bytes(struct io *io, const struct meta_server *server)
{
    struct space_info space;
    if (io_space(io, server->directory, &space) != OK)
        return 0;
    bool full = space.free_bytes < space.total_bytes / 100 * (100 - USED_PERCENT_MIN) ||
                space.free_bytes < FREE_BYTES_MAX;
    uint64_t spare = space.free_bytes / 100 * SPARE_PERCENT;
    return !full ? 0 : spare < SPARE_BYTES_MAX ? spare : SPARE_BYTES_MAX;
}

/* The store compacts only what is in its files. */
static bool await_flush(struct io *io, struct meta_server *server)
{
    uint64_t index = server->applied;
    server->pressed = true;
    for (unsigned i = 0; server->flushed < index && i < FLUSH_WAITS_MAX; i++) {
        signal_wake_all(io, &server->to_flush);
        (void)signal_wait(io, &server->stops, io_now_ns(io) + FLUSH_WAIT_MS * IO_NS_PER_MS);
        if (server->stopping || server->failed)
            return false;
    }
    server->pressed = false;
    return server->flushed >= index;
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
    struct reclaim_job job = {.kv = server->kv, .more = true};
    while (job.more && !server->stopping && !server->failed) {
        job.spare_bytes = spare_bytes(io, server);
        if (job.spare_bytes == 0)
            return OK;
        TRY(lane_run(io, lane, reclaim_on_lane, &job));
        TRY(job.err);
    }
    return OK;
}

void server_reclaim_fiber(struct io *io, void *argument)
{
    struct meta_server *server = argument;
    AUTO(lane) lane = NULL;
    /* Only deleted objects count. Every write deletes rows of other tables, and a compaction for
     * those would copy all objects and free nothing. */
    uint64_t seen = kv_delete_count(server->kv, TABLE_INLINE);
    bool unfinished = true; /* objects may have been deleted before the start */
    for (unsigned ticks = 1;; ticks++) {
        enum err err = signal_wait(io, &server->stops, io_now_ns(io) + TICK_MS * IO_NS_PER_MS);
        if (server->stopping || server->failed || err == ERR_CANCELED)
            return;
        uint64_t deletes = kv_delete_count(server->kv, TABLE_INLINE);
        bool due = deletes - seen >= DELETES_MIN ||
                   (ticks >= PATIENT_TICKS && (deletes > seen || unfinished));
        if (!due || spare_bytes(io, server) == 0 || !await_flush(io, server))
            continue;
        seen = deletes;
        ticks = 0;
        err = lane == NULL ? lane_new(io, "meta-reclaim", 1, &lane) : OK;
        if (err == OK)
            err = reclaim(io, server, lane);
        unfinished = err != OK;
        if (unfinished)
            log_debug("meta: space reclamation postponed cause=%s", err_text(err));
    }
}
