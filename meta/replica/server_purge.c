/* See server_purge.h. */
#include "server_purge.h"

#include "base/compare.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/text_list.h"
#include "kv/purge.h"
#include "server_core.h"

#include <inttypes.h>

enum {
    SLICE_MS = 500,
    STEP_PAUSE_MS = 5,
    PATIENCE_S = 10,  /* without progress */
    WRITE_S_MAX = 60, /* more for a step or a flush, unless the drive hangs */
    BACKOFF_S_MAX = 3600,
    DEADLINE_S = 24 * 3600,
    NAMES_BYTES_MAX = 1 << 20,
};
#define MARK_PREFIX "purge-"

static const struct log_group *own_log(const struct meta_server *server)
{
    return meta_log_group(server->log, server->options.group_id);
}

static bool has_passed(struct io *io, uint64_t since_ms, uint64_t seconds)
{
    return io_wall_ms(io) >= since_ms + seconds * 1000;
}

static bool is_stalled(struct io *io, const struct meta_server *server)
{
    uint64_t patience_s = PATIENCE_S + (server->is_flushing ? WRITE_S_MAX : 0);
    return io_now_ns(io) > server->purge.progress_ns + patience_s * IO_NS_PER_S;
}

/* --- the mark; without it, only a restart delays the purge, so errors are ignored --- */

static char *mark_path(const char *directory, uint64_t owed_ms)
{
    return mem_format("%s/" MARK_PREFIX "%" PRIu64, directory, owed_ms);
}

static void create_mark(struct io *io, const char *directory, uint64_t owed_ms)
{
    AUTO_STRING path = mark_path(directory, owed_ms);
    AUTO(file) file = NULL;
    (void)io_open(io, path, FILE_WRITE | FILE_CREATE, &file);
}

/* 0: there is none. */
static uint64_t read_mark(struct io *io, const char *directory)
{
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    if (io_list_directory(io, directory, &names) != OK)
        return 0;
    TEXT_LIST_EACH (name, &names) {
        struct slice text = slice_of_text(name);
        uint64_t owed_ms = 0;
        if (slice_starts_with(text, SLICE_LITERAL(MARK_PREFIX)) &&
            text_parse_u64(slice_skip(text, sizeof MARK_PREFIX - 1), INT64_MAX, &owed_ms) == OK)
            return owed_ms;
    }
    return 0;
}

static void set_owed(struct io *io, struct meta_server *server, uint64_t owed_ms)
{
    uint64_t former_ms = server->purge.owed_ms;
    server->purge.owed_ms = owed_ms;
    if (owed_ms == former_ms)
        return;
    if (owed_ms != 0)
        create_mark(io, server->directory, owed_ms);
    AUTO_STRING former = mark_path(server->directory, former_ms);
    if (former_ms != 0)
        (void)io_unlink(io, former);
}

static void note_changes(struct io *io, struct meta_server *server)
{
    struct server_purge *purge = &server->purge;
    if (own_log(server)->last_index <= purge->purged_index)
        return;
    if (purge->owed_ms == 0)
        purge->owed_ms = read_mark(io, server->directory);
    uint64_t now_ms = io_wall_ms(io);
    if (purge->owed_ms == 0 || purge->owed_ms > now_ms) /* the clock can be set back */
        set_owed(io, server, now_ms);
}

void server_purge_bequeath(struct io *io, const struct meta_server *server, const char *directory)
{
    if (server->purge.owed_ms != 0)
        create_mark(io, directory, server->purge.owed_ms);
}

/* --- the store --- */

struct purge_job {
    struct kv *kv;
    uint64_t spare_bytes, step_bytes;
    bool more;
    enum err err;
};

static void begin_on_lane(struct lane *lane, void *kv)
{
    kv_purge_begin(lane, kv);
}

static void end_on_lane(struct lane *lane, void *kv)
{
    kv_purge_end(lane, kv);
}

static void step_on_lane(struct lane *lane, void *argument)
{
    struct purge_job *job = argument;
    job->err = kv_purge_step(lane, job->kv, MIN(job->step_bytes, job->spare_bytes), &job->more);
    if (job->err == ERR_NO_SPACE && job->spare_bytes > job->step_bytes)
        job->err = kv_purge_step(lane, job->kv, job->spare_bytes, &job->more);
}

/* The cycle is for deletions, whose compactions a purge would also hinder (I590). */
static bool has_space(const struct meta_server *server)
{
    return server_covers_cycle(server) && !server->lacks_space && !kv_is_starved(server->kv) &&
           !kv_compaction_failed(server->kv);
}

/* Errors as for kv_purge_step. */
static enum err take_step(struct io *io, struct meta_server *server, bool *out_more)
{
    struct budget *budget = meta_log_budget(server->log);
    struct purge_job job = {
        .kv = server->kv, .step_bytes = budget_sizes(budget).step_bytes, .more = true};
    if (budget_poll(io, budget) != OK || !has_space(server))
        return FAIL(ERR_NO_SPACE, "less than a cycle is free");
    uint64_t progress_ns = server->purge.progress_ns;
    /* Behind a flush that waits for space, the step would keep other stores from freeing it. */
    if (!server->is_flushing && budget_begin_compaction(budget, &job.spare_bytes)) {
        server->purge.progress_ns = io_now_ns(io) + WRITE_S_MAX * IO_NS_PER_S;
        enum err err = lane_run(io, server->flush_lane, step_on_lane, &job);
        budget_end_compaction(budget);
        server->purge.progress_ns = progress_ns;
        TRY(err);
        TRY(job.err);
    }
    server->purge.progress_ns = io_now_ns(io);
    *out_more = job.more;
    return OK;
}

static enum err take_steps(struct io *io, struct meta_server *server, bool *out_more)
{
    struct server_purge *purge = &server->purge;
    if (!has_space(server))
        return FAIL(ERR_NO_SPACE, "less than a cycle is free");
    if (server->flushed < purge->flush_index &&
        (server->applied < purge->flush_index || !server_await_flush(io, server)))
        return FAIL(ERR_BUSY, "the store is not flushed yet");
    uint64_t until_ns = io_now_ns(io) + SLICE_MS * IO_NS_PER_MS;
    for (;;) {
        TRY(take_step(io, server, out_more));
        if (!*out_more || server->stopping || server->failed || io_now_ns(io) >= until_ns)
            return OK;
        TRY(io_sleep_ms(io, STEP_PAUSE_MS));
    }
}

/* A purge that cannot go on is ended and later repeated, because it holds space. */
static enum err purge_store(struct io *io, struct meta_server *server)
{
    struct server_purge *purge = &server->purge;
    if (purge->store == STORE_PURGE_WANTED && server->applied >= purge->index &&
        io_now_ns(io) >= purge->retry_ns && has_space(server)) {
        TRY(lane_run(io, server->flush_lane, begin_on_lane, server->kv));
        purge->store = STORE_PURGE_BEGUN;
        purge->flush_index = server->committed; /* the store can be ahead of `applied` */
        purge->progress_ns = io_now_ns(io);
    }
    if (purge->store != STORE_PURGE_BEGUN)
        return OK;
    bool more = true;
    enum err err = take_steps(io, server, &more);
    if (err == OK ? more : err == ERR_BUSY && !is_stalled(io, server))
        return OK;
    TRY(lane_run(io, server->flush_lane, end_on_lane, server->kv));
    purge->store = err == OK ? STORE_PURGE_NONE : STORE_PURGE_WANTED;
    purge->retry_ns = io_now_ns(io) + purge->backoff_ns;
    purge->backoff_ns = MIN(2 * purge->backoff_ns, BACKOFF_S_MAX * IO_NS_PER_S);
    server->store_bytes = kv_disk_bytes(server->kv);
    return err;
}

/* --- the log --- */

static bool is_log_purged(const struct meta_server *server)
{
    return own_log(server)->compacted_index >= server->purge.index;
}

/* Only whole segments are cut, and never the last. A new one is begun only if the cut can follow:
 * a log that grows or runs out of space gives up on lagging members. */
static void purge_log(struct io *io, struct meta_server *server)
{
    struct server_purge *purge = &server->purge;
    if (is_log_purged(server) || !has_space(server) ||
        server_cut_index(server, server->applied) < purge->index)
        return;
    if (meta_log_segment_count(server->log) == 1)
        meta_log_roll(server->log, server->options.group_id);
    else if (server_flush_would_cut_log(server) && server_await_flush(io, server))
        purge->progress_ns = io_now_ns(io);
}

/* --- both --- */

/* The store does not wait for a log that an earlier purge could not cut. */
static bool is_due(struct io *io, const struct server_purge *purge)
{
    uint64_t since_ms = purge->index != 0 ? purge->begun_ms : purge->owed_ms;
    return purge->is_requested || (since_ms != 0 && purge->store == STORE_PURGE_NONE &&
                                   has_passed(io, since_ms, PURGE_INTERVAL_S));
}

static enum err begin(struct io *io, struct meta_server *server)
{
    struct server_purge *purge = &server->purge;
    if (purge->store == STORE_PURGE_BEGUN)
        TRY(lane_run(io, server->flush_lane, end_on_lane, server->kv));
    *purge = (struct server_purge){
        .owed_ms = purge->owed_ms,
        .purged_index = purge->purged_index,
        .index = own_log(server)->last_index,
        .begun_ms = io_wall_ms(io),
        .progress_ns = io_now_ns(io),
        .store = STORE_PURGE_WANTED,
        .backoff_ns = PATIENCE_S * IO_NS_PER_S,
        .serves_request = purge->is_requested || purge->serves_request,
    };
    return OK;
}

static void finish(struct io *io, struct meta_server *server)
{
    struct server_purge *purge = &server->purge;
    log_debug("meta: purged deleted rows directory=%s index=%" PRIu64, server->directory,
              purge->index);
    purge->purged_index = purge->index;
    set_owed(io, server, own_log(server)->last_index > purge->index ? purge->begun_ms : 0);
    purge->index = 0;
    purge->serves_request = false;
}

static void warn_if_overdue(struct io *io, struct meta_server *server)
{
    struct server_purge *purge = &server->purge;
    if (purge->has_warned || !is_stalled(io, server) || !has_passed(io, purge->owed_ms, DEADLINE_S))
        return;
    purge->has_warned = true;
    log_warn("meta: deleted objects are still in the replica's files, and are purged as soon as "
             "possible directory=%s cause=%s",
             server->directory,
             !has_space(server) || !meta_log_has_space(server->log, 0, false) ? "the drive is full"
             : purge->store != STORE_PURGE_NONE ? "the store is being read or lacks a quorum"
                                                : "another replica lacks entries of the log");
}

static enum err advance(struct io *io, struct meta_server *server)
{
    struct server_purge *purge = &server->purge;
    note_changes(io, server);
    if (purge->owed_ms == 0)
        purge->is_requested = false;
    else if (is_due(io, purge))
        TRY(begin(io, server));
    if (purge->index == 0)
        return OK;
    purge->index = MIN(purge->index, MAX(own_log(server)->last_index, 1)); /* after a truncation */
    enum err err = purge_store(io, server);
    purge_log(io, server);
    if (purge->store == STORE_PURGE_NONE && is_log_purged(server) &&
        !meta_log_has_cut_files(server->log))
        finish(io, server);
    else
        warn_if_overdue(io, server);
    return err;
}

void server_purge_tick(struct io *io, struct meta_server *server)
{
    if (server->stopping || server->failed)
        return;
    enum err err = advance(io, server);
    if (err == ERR_IO || err == ERR_CORRUPT)
        server_fail(server, err, "purge");
    else if (err != OK)
        log_debug("meta: purge postponed directory=%s cause=%s", server->directory, err_text(err));
}

void server_purge_request(struct meta_server *server)
{
    server->purge.is_requested = true;
    server->purge.progress_ns = io_now_ns(server->home);
}

enum purge_state server_purge_state(struct io *io, const struct meta_server *server)
{
    const struct server_purge *purge = &server->purge;
    if (!purge->is_requested && !purge->serves_request)
        return PURGE_DONE;
    if (server->failed || server->reads_only || kv_is_starved(server->kv))
        return PURGE_POSTPONED;
    return is_stalled(io, server) ? PURGE_POSTPONED : PURGE_RUNNING;
}
