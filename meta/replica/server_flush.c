/* Flushes of the state store, and the cut of the log behind them.
 *
 * The store never flushes by itself before it holds much more than is due (kv/rocks_open.c), and
 * without space it is not flushed: the log has what it would write. A flush whose space is taken
 * after it began waits. The log takes only deletes meanwhile, and nothing more once the store holds
 * SERVER_UNFLUSHED_BYTES_MAX in memory.
 *
 * On a nearly full drive, changes are paced so that each flush fits (I590). */
#include "base/log.h"
#include "base/mem.h"
#include "server_core.h"
#include <inttypes.h>

enum {
    SEGMENTS_FEW = 3,
    STORE_DUE_BYTES = 32 << 20,
    ROW_BYTES_PER_ENTRY_BYTE = 8, /* a deletion writes its key to several tables */
    DELETION_BYTES = 16 << 10,    /* an entry that a log with space for deletions takes */
    DELETION_ROW_BYTES = 4 * ROW_KEY_BYTES_MAX, /* that it writes to the store */
    GROWTH_SHARE = 4,                           /* of the free space; see note_cover */
    LAG_LOG_SHARE = 4,                          /* of the drive, at most */
    THROTTLE_SHARES = 3, /* of the write buffers, including what is being flushed */
    THROTTLE_POLL_MS = 10,
    THROTTLE_MS_MAX = 1000, /* reads wait as well */
    SPACE_RETRY_S = 1,
    SPACE_POLL_S = 5,
    SPACE_PATIENCE_S = 3, /* of an urgent flush; applying, and so reading, may wait as long */
};

struct flush_job {
    struct kv *kv;
    enum err err;
};

static void flush_on_lane(struct lane *lane, void *argument)
{
    struct flush_job *job = argument;
    job->err = kv_flush(lane, job->kv);
}

/* Entries stay for a copy that is made, and within a bound for members that lack them: whoever
 * falls behind the cut needs a copy of the whole state. Deletions do not wait for such a member. */
uint64_t server_cut_index(const struct meta_server *server, uint64_t flushed)
{
    uint64_t index = flushed, log_bytes = meta_log_bytes(server->log);
    uint64_t retained = server->owner->retained(server);
    if (retained < index)
        index = retained;
    if (log_bytes < server->seams.lag_log_bytes_max &&
        log_bytes < meta_log_budget(server->log)->total_bytes / LAG_LOG_SHARE &&
        meta_log_has_space(server->log, DELETION_BYTES, true)) {
        uint64_t slowest = server->owner->slowest(server);
        index = slowest < index ? slowest : index;
    }
    return index;
}

/* Whether the log can free a segment once the store is flushed up to `flushed`. */
static bool can_cut_log(const struct meta_server *server, uint64_t flushed)
{
    return meta_log_can_cut(server->log, server->options.group_id,
                            server_cut_index(server, flushed), server->seams.retain_log_bytes);
}

/* --- space --- */

/* Numbers do not tell of quotas, or of file systems without inodes left. */
static enum err ask_for_space(struct io *io, const struct meta_server *server, uint64_t bytes)
{
    AUTO_STRING path = mem_format("%s/room", server->directory);
    AUTO(file) file = NULL;
    TRY(io_open(io, path, FILE_WRITE | FILE_CREATE, &file));
    enum err err = io_allocate(io, file, 0, bytes);
    /* An unlink returns the space only once it is durable. Far above a quota, this fails too. */
    (void)io_truncate(io, file, 0);
    TRY(io_unlink(io, path));
    return err;
}

/* An ordinary flush asks for twice what it writes, since the store grows meanwhile. */
static uint64_t ordinary_flush_bytes(const struct meta_server *server)
{
    return LOG_BLOCK_BYTES + 2 * kv_unflushed_bytes(server->kv);
}

static bool has_flush_space(struct io *io, struct meta_server *server, bool is_urgent)
{
    uint64_t bytes = LOG_BLOCK_BYTES + kv_unflushed_bytes(server->kv);
    /* A flush that leads to a cut needs no margin: the log itself may have taken it. */
    enum budget_class class = !is_urgent                                ? BUDGET_METADATA
                              : meta_log_segment_count(server->log) > 1 ? BUDGET_RECLAMATION
                                                                        : BUDGET_DELETION;
    bool is_granted = budget_acquire(io, meta_log_budget(server->log), class,
                                     is_urgent ? bytes : ordinary_flush_bytes(server)) == OK;
    server->flush_granted_bytes = is_granted ? bytes : 0;
    /* Asking writes to the file system's journal, which an idle replica must not do. */
    bool asks = is_granted && (server->applied > server->flushed || server->lacks_space);
    server->flush_denied = asks && ask_for_space(io, server, bytes) == ERR_NO_SPACE;
    /* Entries were applied meanwhile, so the store may have outgrown the grant. */
    uint64_t present_bytes = LOG_BLOCK_BYTES + kv_unflushed_bytes(server->kv);
    return is_granted && !server->flush_denied &&
           (present_bytes <= bytes ||
            budget_take(io, meta_log_budget(server->log), class, present_bytes - bytes) == OK);
}

static bool find_flush_space(struct io *io, struct meta_server *server)
{
    bool is_urgent = server->pressed || server_is_flush_due(server);
    bool lacks = !has_flush_space(io, server, is_urgent);
    /* A compaction returns what it has taken, whether or not it fits, and a file system takes a
     * moment to count freed blocks. */
    if (!lacks || !is_urgent || kv_is_compacting(server->kv))
        server->stuck_at_ns = 0;
    else if (server->stuck_at_ns == 0)
        server->stuck_at_ns = io_now_ns(io) + SPACE_PATIENCE_S * IO_NS_PER_S;
    bool gives_up = server->stuck_at_ns != 0 && io_now_ns(io) >= server->stuck_at_ns;
    server->is_stuck = lacks && (gives_up || server->is_stuck);
    if (lacks && !server->lacks_space)
        log_warn("meta: not enough space to flush the state store; deletes are accepted for a "
                 "limited time directory=%s unflushed_bytes=%" PRIu64,
                 server->directory, kv_unflushed_bytes(server->kv));
    else if (!lacks && server->lacks_space)
        log_info("meta: enough space to flush the state store again directory=%s",
                 server->directory);
    server->lacks_space = lacks;
    return !lacks;
}

bool server_is_crammed(const struct meta_server *server, uint64_t bytes_max)
{
    return kv_unflushed_bytes(server->kv) >= bytes_max &&
           (server->lacks_space || kv_is_starved(server->kv));
}

bool server_has_space(const struct meta_server *server, size_t bytes, bool frees_space)
{
    return meta_log_has_space(server->log, bytes, frees_space) &&
           (frees_space || !(server->flush_denied || kv_is_starved(server->kv))) &&
           !server_is_crammed(server, SERVER_UNFLUSHED_BYTES_MAX);
}

static uint64_t claimed_bytes(const struct meta_server *server)
{
    return kv_unflushed_bytes(server->kv) + meta_log_unallocated_bytes(server->log);
}

bool server_covers_cycle(const struct meta_server *server)
{
    return budget_covers_cycle(meta_log_budget(server->log), claimed_bytes(server));
}

bool server_may_grow(const struct meta_server *server)
{
    return server->store_bytes + kv_unflushed_bytes(server->kv) <= server->held_bytes_max;
}

/* The limit is fixed when the drive loses its cycle, or at a start without one. Each start then
 * allows a share of what is left, so restarts never use it all. Another program can take the whole
 * cycle at once, and the log and the reserve files must then still take such deletions. */
static void note_cover(struct meta_server *server)
{
    if (server_covers_cycle(server)) {
        server->covered_ns = io_now_ns(server->home);
        server->held_bytes_max = UINT64_MAX;
    } else if (server->held_bytes_max == UINT64_MAX) {
        const struct budget *budget = meta_log_budget(server->log);
        uint64_t free_bytes = budget->free_bytes, cycle_bytes = budget_sizes(budget).cycle_bytes;
        if (server->covered_ns != 0 && free_bytes < cycle_bytes)
            free_bytes = cycle_bytes;
        server->held_bytes_max =
            server->store_bytes + kv_unflushed_bytes(server->kv) + free_bytes / GROWTH_SHARE;
    }
}

static bool can_flush(const struct meta_server *server)
{
    return !server->is_stuck && !kv_is_starved(server->kv) && !server->reads_only &&
           !server->failed && !server->stopping;
}

bool server_frees_space(const struct meta_server *server)
{
    /* The log needs a moment to make a segment of that space. */
    bool has_freed = server->freed_ns != 0 &&
                     io_now_ns(server->home) < server->freed_ns + SPACE_RETRY_S * IO_NS_PER_S;
    return can_flush(server) && !meta_log_is_starved(server->log) &&
           (has_freed || server->is_flushing || server->is_compacting || server->reclaiming ||
            server->applied < server->committed || server_is_flush_due(server) ||
            kv_is_compacting(server->kv));
}

static struct budget_claim current_claim(const struct meta_server *server)
{
    if (server->failed || server->stopping)
        return (struct budget_claim){0};
    bool cuts_log =
        budget_is_scarce(meta_log_budget(server->log)) && server_flush_would_cut_log(server);
    return (struct budget_claim){
        .bytes = claimed_bytes(server),
        .held_bytes = server->store_bytes + kv_unflushed_bytes(server->kv) +
                      meta_log_segment_bytes(server->log),
        .is_store = true,
        .is_denied = !server_has_space(server, 0, false),
        /* One that cannot flush frees nothing, however long it tries. */
        .returns_space = (server->reclaiming || server->is_compacting || cuts_log ||
                          kv_is_compacting(server->kv)) &&
                         !server->lacks_space && !kv_is_starved(server->kv),
    };
}

static bool shares_reactor_with_budget(const struct meta_server *server)
{
    return server->home == budget_reactor(meta_log_budget(server->log));
}

void server_publish_claim(struct meta_server *server)
{
    note_cover(server);
    if (shares_reactor_with_budget(server))
        return;
    struct budget_claim claim = current_claim(server);
    server->claim.bytes = claim.bytes;
    server->claim.held_bytes = claim.held_bytes;
    server->claim.is_denied = claim.is_denied;
    server->claim.returns_space = claim.returns_space;
}

static struct budget_claim claim(struct budget_holder *holder)
{
    const struct meta_server *server = CONTAINER_OF(holder, struct meta_server, holder);
    if (shares_reactor_with_budget(server))
        return current_claim(server);
    return (struct budget_claim){.bytes = server->claim.bytes,
                                 .held_bytes = server->claim.held_bytes,
                                 .is_store = true,
                                 .is_denied = server->claim.is_denied,
                                 .returns_space = server->claim.returns_space};
}

bool server_flush_would_cut_log(const struct meta_server *server)
{
    return can_cut_log(server, server->applied);
}

/* --- flushing --- */

/* Whether the store holds this share of what it may flush to a nearly full drive. */
static bool holds_share(const struct meta_server *server, unsigned divisor)
{
    const struct budget *budget = meta_log_budget(server->log);
    return budget_is_scarce(budget) && server->applied > server->flushed &&
           kv_unflushed_bytes(server->kv) >= budget_unflushed_bytes_max(budget) / divisor;
}

bool server_is_flush_due(const struct meta_server *server)
{
    uint64_t step_bytes = budget_sizes(meta_log_budget(server->log)).step_bytes;
    uint64_t store_bytes = kv_unflushed_bytes(server->kv);
    bool is_large = server->unflushed_bytes >= server->options.flush_log_bytes ||
                    server->unflushed_bytes >= step_bytes || store_bytes >= step_bytes ||
                    store_bytes >= kv_write_buffer_share(server->kv, STORE_DUE_BYTES);
    return (is_large && server->applied > server->flushed) || holds_share(server, 2) ||
           (!meta_log_has_space(server->log, 0, false) && server_flush_would_cut_log(server));
}

/* Half of the limit is for the entries in flight, so that they can be applied, and reads need not
 * wait. */
bool server_awaits_flush(const struct meta_server *server)
{
    const struct budget *budget = meta_log_budget(server->log);
    if (!budget_is_scarce(budget) || !can_flush(server))
        return false;
    struct raft_status status;
    raft_status_get(server->raft, &status);
    uint64_t in_flight_bytes = (status.last_index - server->applied) * DELETION_ROW_BYTES;
    return holds_share(server, 2) || in_flight_bytes >= budget_unflushed_bytes_max(budget) / 2;
}

size_t server_apply_bytes_max(const struct meta_server *server)
{
    const struct budget *budget = meta_log_budget(server->log);
    uint64_t bytes = budget_unflushed_bytes_max(budget) / ROW_BYTES_PER_ENTRY_BYTE;
    return budget_is_scarce(budget) && can_flush(server) && bytes < SERVER_APPLY_BYTES_MAX
               ? bytes
               : SERVER_APPLY_BYTES_MAX;
}

enum err server_throttle_apply(struct io *io, struct meta_server *server)
{
    while (holds_share(server, 1) && can_flush(server)) {
        signal_wake_all(io, &server->to_flush);
        TRY(io_sleep_ms(io, THROTTLE_POLL_MS));
    }
    uint64_t bytes_max = THROTTLE_SHARES * kv_write_buffer_share(server->kv, STORE_DUE_BYTES);
    for (unsigned waited_ms = 0; waited_ms < THROTTLE_MS_MAX; waited_ms += THROTTLE_POLL_MS) {
        /* A flush that waits for space needs the deletions that are still to be applied. */
        if (!server->is_flushing || kv_unflushed_bytes(server->kv) < bytes_max ||
            kv_is_starved(server->kv))
            break;
        TRY(io_sleep_ms(io, THROTTLE_POLL_MS));
    }
    return OK;
}

static enum err cut_log(struct io *io, struct meta_server *server)
{
    uint32_t segments = meta_log_segment_count(server->log);
    TRY(meta_log_cut(io, server->log, server->options.group_id,
                     server_cut_index(server, server->flushed), server->seams.retain_log_bytes));
    if (meta_log_segment_count(server->log) < segments)
        server->freed_ns = io_now_ns(io);
    server->compact_to = meta_log_group(server->log, server->options.group_id)->compacted_index;
    server_wake(server);
    return OK;
}

enum err server_flush(struct io *io, struct meta_server *server)
{
    uint64_t index = server->applied;
    uint64_t bytes = server->unflushed_bytes;
    if (index > server->flushed) {
        struct flush_job job = {.kv = server->kv};
        server->is_flushing = true;
        enum err err = lane_run(io, server->flush_lane, flush_on_lane, &job);
        struct budget *budget = meta_log_budget(server->log);
        if (budget_is_scarce(budget))
            (void)budget_poll(io, budget); /* its claim has become a file; the next poll will do */
        server->is_flushing = false;
        TRY(err);
        TRY(job.err);
        counter_add(server->flushes_total, 1);
        server->flushed = index;
        server->store_bytes = kv_disk_bytes(server->kv);
        server->unflushed_bytes -= bytes;
    }
    return cut_log(io, server);
}

/* Every start takes a segment. Lives that end before their first regular flush must not pile them
 * up. */
static bool has_many_segments(const struct meta_server *server)
{
    bool has_space = meta_log_has_space(server->log, 0, false);
    return meta_log_segment_count(server->log) > (has_space ? SEGMENTS_FEW : 1u);
}

/* Runs before a flush, which may need the space of these segments or fail before it cuts them. */
static enum err cut_flushed_segments(struct io *io, struct meta_server *server)
{
    return can_cut_log(server, server->flushed) ? cut_log(io, server) : OK;
}

/* Ends early when the drive fills up, because only an attempt to flush reports that. A signal
 * during the poll is lost, so its causes are checked too. */
static enum err await_flush(struct io *io, struct meta_server *server, uint64_t wait_s)
{
    struct budget *budget = meta_log_budget(server->log);
    if (server_is_flush_due(server) && !server->lacks_space)
        return OK;
    for (;; wait_s -= SPACE_POLL_S) {
        uint64_t step_s = wait_s < SPACE_POLL_S ? wait_s : SPACE_POLL_S;
        enum err err = signal_wait(io, &server->to_flush, io_now_ns(io) + step_s * IO_NS_PER_S);
        if (err != ERR_TIMEOUT || step_s == wait_s)
            return err;
        bool is_short =
            budget_poll(io, budget) == OK &&
            budget_available_bytes(budget, BUDGET_METADATA) < ordinary_flush_bytes(server);
        if (is_short || server->stopping || server->failed || server->pressed ||
            server_is_flush_due(server))
            return OK;
    }
}

/* While it was stuck, the store has taken more than fits into the space that has since returned.
 * Only a replay of the log can divide that into steps. */
static bool has_outgrown_drive(const struct meta_server *server)
{
    const struct budget *budget = meta_log_budget(server->log);
    uint64_t free_bytes = budget->free_bytes;
    return server->is_stuck && !server->flush_denied && !server->reads_only &&
           free_bytes >= budget_sizes(budget).step_bytes &&
           free_bytes < ordinary_flush_bytes(server);
}

static void flush_until_stopped(struct io *io, struct meta_server *server)
{
    uint64_t recovered = meta_log_group(server->log, server->options.group_id)->last_index;
    unsigned early = 0; /* seconds in which the log was long and what it held not applied yet */
    kv_wait_for_space(server->kv, !server->stopping);
    server->compacts_in_steps = true; /* it may have been opened so */
    enum err first = server_compact(io, server);
    if (first != OK)
        server_fail(server, first, "compact");
    while (!server->stopping && !server->failed) {
        bool soon = early < SERVER_FLUSH_S && has_many_segments(server);
        uint64_t wait_s =
            soon || server->lacks_space || server->has_steps_left ? SPACE_RETRY_S : SERVER_FLUSH_S;
        enum err err = await_flush(io, server, wait_s);
        bool timed_out = err == ERR_TIMEOUT;
        if (server->stopping || server->failed || err == ERR_CANCELED)
            return;
        if (soon && timed_out && ++early < SERVER_FLUSH_S && server->applied < recovered)
            continue;
        err = cut_flushed_segments(io, server);
        bool flushes = err == OK && find_flush_space(io, server);
        if (flushes)
            err = server_flush(io, server);
        else if (err == OK && has_outgrown_drive(server))
            err = FAIL(ERR_NO_SPACE, "the unflushed changes exceed the free space");
        server->flush_granted_bytes = 0;
        if (err == OK)
            err = server_compact(io, server);
        if (err != OK) {
            server_fail(server, err, "flush");
            return;
        }
        if (timed_out && flushes)
            early = SERVER_FLUSH_S;
    }
}

static void add_holder(struct io *io, void *argument)
{
    struct meta_server *server = argument;
    (void)io; /* it is the budget's */
    server->holder.claim = claim;
    budget_add_holder(meta_log_budget(server->log), &server->holder);
}

static void remove_holder(struct io *io, void *holder)
{
    (void)io; /* it is the budget's */
    budget_remove_holder(holder);
}

void server_flush_fiber(struct io *io, void *argument)
{
    struct meta_server *server = argument;
    struct io *budget_home = budget_reactor(meta_log_budget(server->log));
    server->store_bytes = kv_disk_bytes(server->kv);
    server->held_bytes_max = UINT64_MAX;
    io_call(io, budget_home, add_holder, server);
    flush_until_stopped(io, server);
    io_call(io, budget_home, remove_holder, &server->holder);
}
