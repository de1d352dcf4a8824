/* The driver of one replica, and its start and stop. */
#include "base/array.h"
#include "base/log.h"
#include "base/mem.h"
#include "runtime/idle.h"
#include "runtime/spin_up.h"
#include "runtime/visit.h"
#include "server_core.h"
#include "server_split.h"
#include <assert.h>
#include <inttypes.h>

enum { TICKS_LATE_MAX = 4 }; /* more are forgotten: the process stood still */
/* Ticks after the last other entry. The second is written a whole interval later, and so records
 * in each log that the entry was durable: damage to it is then never taken for a torn write. */
enum { QUIET_TICKS_MAX = 2 };
#define FOREVER_NS UINT64_MAX
#define RESTS_AFTER_NS (2 * IO_NS_PER_S)
/* A write of the leader's log that takes longer than this. */
#define LOG_HANGS_NS (2 * IO_NS_PER_S)
#define NEEDED_LEADER_STAYS_NS (600 * IO_NS_PER_S)

void server_wake(struct meta_server *server)
{
    if (server->driver != NULL)
        io_wake(server->home, server->driver);
}

void server_fail(struct meta_server *server, enum err err, const char *what)
{
    if (server->failed)
        return;
    server->failed = true;
    server->passing = err == ERR_BUSY || err == ERR_NO_SPACE;
    if (server->passing)
        log_warn("meta: replica stopped and will be reopened replica=%016" PRIx64 " in=%s cause=%s",
                 server->options.replica_id, what, err_text(err));
    else if (err == ERR_COMPACTED)
        log_warn("meta: replica stopped and will be copied anew replica=%016" PRIx64 " cause=%s",
                 server->options.replica_id, what);
    else if (err != ERR_CANCELED)
        log_error("meta: replica stopped and will acknowledge no more changes replica=%016" PRIx64
                  " in=%s cause=%s",
                  server->options.replica_id, what, err_text(err));
    server->owner->failed(server);
    signal_wake_all(server->home, &server->to_apply);
    signal_wake_all(server->home, &server->to_flush);
    signal_wake_all(server->home, &server->stops);
    server_wake(server);
}

/* --- entries --- */

enum err server_propose_entry(struct meta_server *server, const struct entry_header *header,
                              struct slice command, uint64_t *out_index, uint64_t *out_term)
{
    AUTO_VALUE(bytes) encoded = {.max = LOG_BLOCK_BYTES};
    entry_header_encode(&encoded, header);
    struct slice slices[2] = {bytes_slice(&encoded), command};
    TRY(raft_propose(server->raft, slices, 2, out_index, out_term));
    if (command_peek_type(command) == COMMAND_SPLIT)
        server->split_proposed = *out_index;
    return OK;
}

struct raft_membership server_membership_at(const struct meta_server *server, uint64_t index)
{
    const struct log_group *group = meta_log_group(server->log, server->options.group_id);
    uint32_t at = 0;
    assert(group->memberships[0].index <= index);
    while (at + 1 < group->membership_count && group->memberships[at + 1].index <= index)
        at++;
    return group->memberships[at].membership;
}

/* An idle group writes nothing. A new leader's no-op counts as activity. */
static bool is_idle(struct meta_server *server)
{
    struct raft_status status;
    raft_status_get(server->raft, &status);
    if (status.last_index != server->tick_index)
        server->quiet_ticks = 0;
    return server->quiet_ticks >= QUIET_TICKS_MAX && !server->position.needs_ticks;
}

static void propose_tick(struct meta_server *server, uint64_t now_ns)
{
    if (server->role != RAFT_LEADER || server->applied_term != server->term ||
        now_ns < server->tick_entry_ns)
        return;
    /* On a full disk what is left of the log is for deletes. */
    uint64_t wait_ms = meta_log_has_space(server->log, 0, false) ? SERVER_TICK_ENTRY_MS
                                                                 : SERVER_TICK_ENTRY_FULL_MS;
    /* A replica that has only just become the leader does not know when the last Tick was. */
    bool is_in_step = now_ns - server->tick_entry_ns < IO_NS_PER_S && server->tick_entry_ns != 0;
    uint64_t elapsed_ms = is_in_step ? SERVER_TICK_ENTRY_MS : 0;
    server->tick_entry_ns = now_ns + wait_ms * IO_NS_PER_MS;
    if (is_idle(server))
        return;
    uint64_t wall_ms = io_wall_ms(server->home);
    uint64_t last_ms = server->position.tick_ms;
    /* After a Tick from a clock that was ahead, time must still pass for sessions and intents. */
    uint64_t tick_ms = wall_ms > last_ms ? wall_ms : last_ms + elapsed_ms;
    struct command command = {.type = COMMAND_TICK, .tick = {.tick_ms = tick_ms}};
    uint64_t term = 0;
    AUTO_VALUE(bytes) encoded = {.max = LOG_BLOCK_BYTES};
    struct entry_header header = {.wall_ms = wall_ms};
    /* After a failure, the next interval tries again. */
    if (command_encode(&encoded, &command) == OK &&
        server_propose_entry(server, &header, bytes_slice(&encoded), &server->tick_index, &term) ==
            OK)
        server->quiet_ticks++;
}

/* --- inputs --- */

static const struct server_write *oldest_write(const struct meta_server *server)
{
    return CONTAINER_OF(list_first(&server->writes), struct server_write, node);
}

static bool awaits_spin_up(const struct meta_server *server, uint64_t now_ns)
{
    if (!server->options.drive_may_sleep || list_empty(&server->writes))
        return false;
    uint64_t begun_ns = oldest_write(server)->begun_ns;
    return begun_ns >= server->durable_ns + SPIN_DOWN_NS_MIN && now_ns < begun_ns + SPIN_UP_NS_MAX;
}

static void take_durable(struct meta_server *server)
{
    if (meta_log_health(server->log) != OK) {
        server_fail(server, ERR_FENCED, "log");
        return;
    }
    uint64_t durable = meta_log_durable(server->log);
    uint64_t former_sequence = server->sequence_durable;
    while (!list_empty(&server->writes)) {
        struct server_write *write =
            CONTAINER_OF(list_first(&server->writes), struct server_write, node);
        if (write->ticket > durable)
            break;
        if (awaits_spin_up(server, io_now_ns(server->home)))
            server->woken_ns = io_now_ns(server->home);
        list_remove(&server->writes, &write->node);
        server->sequence_durable = write->token.sequence;
        server->durable_term = write->token.term;
        server->durable_ns = io_now_ns(server->home);
        raft_persisted(server->raft, &write->token);
        mem_free(write);
    }
    /* Thousands of messages are held while the drive is full or hangs. */
    if (server->sequence_durable != former_sequence)
        server_release_messages(server);
}

bool server_stalls_for_space(const struct meta_server *server)
{
    if (!meta_log_is_starved(server->log))
        return false;
    struct raft_status status;
    raft_status_get(server->raft, &status);
    return status.commit_index < status.last_index;
}

uint64_t server_leader_term_min(const struct meta_server *server)
{
    return raft_leader(server->raft) != 0 ? server->term : server->durable_term;
}

uint64_t server_log_delay_ns(const struct meta_server *server, uint64_t now_ns)
{
    if (list_empty(&server->writes) || awaits_spin_up(server, now_ns))
        return 0;
    uint64_t begun_ns = oldest_write(server)->begun_ns;
    uint64_t since_ns = begun_ns > server->woken_ns ? begun_ns : server->woken_ns;
    return now_ns > since_ns ? now_ns - since_ns : 0;
}

bool server_log_hangs(const struct meta_server *server, uint64_t now_ns)
{
    return server_log_delay_ns(server, now_ns) >= LOG_HANGS_NS;
}

/* A leader answers only what is on its own drive. While that one hangs, a voter that has everything
 * does better. */
static void leave_hanging_log(struct meta_server *server, uint64_t now_ns)
{
    if (server->role != RAFT_LEADER || !server_log_hangs(server, now_ns) ||
        server_stalls_for_space(server))
        return;
    const struct server_write *oldest = oldest_write(server);
    struct raft_status status;
    const struct raft_membership *membership = raft_membership_get(server->raft, NULL);
    raft_status_get(server->raft, &status);
    /* If the others cannot commit without this log, an election needs it too and takes long. A
     * replica that won again after handing over therefore stays for a while. */
    if (status.commit_index < oldest->token.last_index && now_ns < server->stay_until_ns)
        return;
    for (uint32_t i = 0; i < membership->voter_count; i++) {
        struct raft_progress_status progress;
        uint64_t voter = membership->voters[(server->successor + i) % membership->voter_count];
        if (voter == server->options.replica_id ||
            raft_progress_get(server->raft, voter, &progress) != OK ||
            progress.match < status.last_index)
            continue;
        if (raft_transfer_leader(server->raft, voter) != OK)
            return;                 /* one is going on */
        server->successor += i + 1; /* should the log of this one hang too */
        server->stay_until_ns = now_ns + NEEDED_LEADER_STAYS_NS;
        log_warn("meta: the leader's log writes are stalled, transferring leadership directory=%s",
                 server->directory);
        return;
    }
}

static void measure_log(struct meta_server *server, uint64_t now_ns)
{
    struct log_speed *speed = &server->log_speed;
    bool was_slow = speed->slowness.holds;
    struct raft_status status;
    raft_status_get(server->raft, &status);
    /* A full or waking drive is not a slow one. */
    if (meta_log_is_starved(server->log) || awaits_spin_up(server, now_ns))
        speed->sequence = 0;
    log_speed_update(speed, server->sequence_durable, status.commit_index, now_ns);
    if (speed->slowness.holds && !was_slow)
        log_warn("meta: a replica writes its log much more slowly than the others directory=%s",
                 server->directory);
    else if (was_slow && !speed->slowness.holds)
        log_info("meta: a replica's log is no longer slow directory=%s", server->directory);
}

static void take_ticks(struct meta_server *server)
{
    uint64_t now_ns = io_now_ns(server->home);
    if (now_ns < server->tick_next_ns)
        return;
    for (unsigned i = 0; i < TICKS_LATE_MAX && server->tick_next_ns <= now_ns; i++) {
        raft_tick(server->raft);
        server->tick_next_ns += SERVER_TICK_MS * IO_NS_PER_MS;
    }
    if (server->tick_next_ns <= now_ns)
        server->tick_next_ns = now_ns + SERVER_TICK_MS * IO_NS_PER_MS;
    server->owner->expire(server, now_ns);
    server_publish_claim(server);
    propose_tick(server, now_ns);
    measure_log(server, now_ns);
    leave_hanging_log(server, now_ns);
    if (server->role == RAFT_LEADER)
        server->owner->leader_ticked(server);
}

static void take_compacted(struct meta_server *server)
{
    if (server->compact_to == 0)
        return;
    uint64_t index = server->compact_to < server->applied ? server->compact_to : server->applied;
    raft_compacted(server->raft, index);
    server->compact_to = 0;
}

/* --- outputs --- */

static struct raft_entry *scratch_entries(struct meta_server *server, uint64_t count)
{
    if (count > server->scratch_capacity) {
        server->scratch_capacity = count;
        ARRAY_RESIZE(server->scratch, server->scratch_capacity);
    }
    return server->scratch;
}

static enum err act_write(struct meta_server *server, const struct raft_output *output)
{
    if (output->token.sequence == 0)
        return OK;
    struct meta_log_write write = {
        .group = server->options.group_id,
        .hard_state = &output->hard_state, /* its commit index exposes rolled-back logs (I423) */
        .truncate_from = output->truncate_from,
        .first_index = output->append_first,
        .entries = scratch_entries(server, output->append_count),
        .entry_count = output->append_count,
    };
    if (output->truncate_from != 0)
        TRY(raft_term_get(server->raft, output->truncate_from - 1, &write.truncate_term));
    for (uint64_t i = 0; i < output->append_count; i++)
        TRY(raft_entry_get(server->raft, output->append_first + i, &server->scratch[i]));
    struct server_write *pending = mem_new(struct server_write);
    pending->token = output->token;
    pending->begun_ns = io_now_ns(server->home);
    if (output->append_count > 0)
        log_speed_note_write(&server->log_speed, output->token.sequence, output->token.last_index,
                             pending->begun_ns);
    list_push_back(&server->writes, &pending->node);
    meta_log_set_parity(server->log, server_wants_log_parity(server));
    return meta_log_append(server->log, &write, &pending->ticket);
}

static void act_role(struct meta_server *server, const struct raft_output *output)
{
    if (output->role_changed) {
        server->role = output->role;
        server->term = output->term;
        /* A new leader applies all earlier terms before it changes the membership. */
        server->split_proposed = 0;
        log_info("meta: replica=%016" PRIx64 " term=%" PRIu64 " leader=%016" PRIx64 "%s%s",
                 server->options.replica_id, output->term, output->leader,
                 output->role == RAFT_LEADER ? " (this replica)" : "",
                 server->seams.label != NULL ? server->seams.label : "");
    }
    if (output->role_changed || output->membership_changed)
        server->owner->changed(server);
}

/* The role comes first: what other reactors may rely on is withdrawn before a vote can leave. */
static enum err act(struct meta_server *server)
{
    while (raft_has_output(server->raft)) {
        struct raft_output output;
        raft_take_output(server->raft, &output);
        TRY(act_write(server, &output));
        act_role(server, &output);
        server_send_messages(server, &output);
        server_load(server, &output);
        if (output.committed_last >= output.committed_first &&
            output.committed_last > server->committed) {
            server->committed = output.committed_last;
            signal_wake_all(server->home, &server->to_apply);
        }
        if (output.grant.ticket_last != 0 || output.reads_failed_last != 0)
            server->owner->reads_decided(server, &output);
    }
    return OK;
}

/* --- the driver --- */

static void step(struct meta_server *server)
{
    if (server->failed) {
        server->owner->expire(server, io_now_ns(server->home));
        return;
    }
    take_durable(server);
    take_compacted(server);
    server_receive_messages(server);
    take_ticks(server);
    if (server->failed)
        return;
    server->owner->take_calls(server);
    enum err err = act(server); /* so that a change of role is known */
    if (err == OK) {
        server->owner->propose(server);
        err = act(server);
    }
    if (err != OK)
        server_fail(server, err, "log");
    server->owner->step_ended(server);
    if (io_is_simulated(server->home))
        raft_assert_valid(server->raft);
}

/* A replica that only reads: everything in its log, committed or not. */
static void step_reading(struct io *io, struct meta_server *server)
{
    server->owner->changed(server);
    server->owner->expire(server, io_now_ns(io));
    server->tick_next_ns = io_now_ns(io) + SERVER_TICK_MS * IO_NS_PER_MS;
}

/* A replica at rest may take several ticks at once; any input still wakes it at once. After a late
 * wakeup it returns to single ticks, by which a very slow host is recognized. */
static uint64_t next_wake_ns(struct meta_server *server, uint64_t former_ns)
{
    uint64_t now_ns = io_now_ns(server->home);
    if (!list_empty(&server->writes) || now_ns > former_ns + SERVER_TICK_MS * IO_NS_PER_MS)
        server->busy_ns = now_ns;
    return now_ns - server->busy_ns < RESTS_AFTER_NS
               ? server->tick_next_ns
               : io_lazy_ns(server->home, server->tick_next_ns);
}

static void driver_fiber(struct io *io, void *argument)
{
    struct meta_server *server = argument;
    server->driver = io_self(io);
    server->tick_next_ns = server->busy_ns = io_now_ns(io);
    for (uint64_t next_ns = server->tick_next_ns; !server->stopping;) {
        if (server->reads_only && !server->failed)
            step_reading(io, server);
        else
            step(server);
        next_ns = server->failed ? FOREVER_NS : next_wake_ns(server, next_ns);
        if (io_park(io, next_ns) == ERR_CANCELED)
            break;
    }
    if (!server->stopping)
        server_fail(server, ERR_CANCELED, "driver");
    server->driver = NULL;
    server->owner->changed(server);
}

/* --- start --- */

static enum err make_raft(struct meta_server *server)
{
    const struct log_group *group = meta_log_group(server->log, server->options.group_id);
    if (group == NULL) {
        log_error("meta: log segments are missing directory=%s/log; restore them",
                  server->directory);
        return FAIL(ERR_CORRUPT, "the log has no record of group=%" PRIu64,
                    server->options.group_id);
    }
    uint64_t applied = server->applied;
    uint64_t committed = group->hard_state.commit > applied ? group->hard_state.commit : applied;
    uint32_t settled = log_group_settled(group, committed);
    struct raft_config config = {
        .replica = server->options.replica_id,
        .group = server->options.group_id,
        .hard_state = group->hard_state,
        .log = {.compacted_index = group->compacted_index,
                .last_index = group->last_index,
                .compacted_term = group->compacted_term,
                .runs = group->runs,
                .run_count = group->run_count},
        .applied_index = server->applied,
        .memberships = group->memberships + settled,
        .membership_count = group->membership_count - settled,
        .seed = server->boot,
        .cache_bytes_max = server->seams.cache_bytes_max,
    };
    config.hard_state.commit = committed;
    server->durable_term = group->hard_state.term;
    enum err err = raft_new(&config, &server->raft);
    if (err != OK)
        log_error("meta: the log and the state store are inconsistent directory=%s applied=%" PRIu64
                  " log=%" PRIu64 "..%" PRIu64,
                  server->directory, server->applied, group->compacted_index + 1,
                  group->last_index);
    return err;
}

static enum err start(struct io *io, struct meta_server *server)
{
    TRY(server_open(io, server));
    server->position = state_position(server->state);
    server->applied = server->committed = server->flushed = server->position.index;
    server->applied_term = 0; /* of this life: nothing yet */
    TRY(make_raft(server));
    TRY(server_parity_begin(io, server));
    TRY(server_split_recover(io, server));
    if (server->seams.reads_only) {
        server->reads_only = true;
        server->committed = meta_log_group(server->log, server->options.group_id)->last_index;
    }
    server->owner->opened(server);
    TRY(fiber_group_spawn(io, &server->fibers, driver_fiber, server));
    TRY(fiber_group_spawn(io, &server->fibers, server_apply_fiber, server));
    if (server->reads_only)
        return OK;
    TRY(fiber_group_spawn(io, &server->fibers, server_flush_fiber, server));
    TRY(fiber_group_spawn(io, &server->fibers, server_reclaim_fiber, server));
    return server_split_hand_over(io, server);
}

static void init_parts(struct io *io, struct meta_server *server)
{
    list_init(&server->reads);
    list_init(&server->writes);
    list_init(&server->held);
    list_init(&server->received);
    signal_init(&server->to_apply);
    signal_init(&server->to_flush);
    signal_init(&server->stops);
    fiber_group_init(&server->fibers);
    unsigned reactors = io_reactor_count(io);
    server->readers = mem_alloc_array(reactors, sizeof *server->readers);
    for (unsigned i = 0; i < reactors; i++)
        fiber_group_init(&server->readers[i]);
}

static void register_metrics(struct meta_server *server)
{
    struct metrics *metrics = server->options.metrics;
    server->applied_total =
        metrics_counter(metrics, "shale_meta_applied_total", NULL,
                        "Log entries applied, summed over all replicas in this process.");
    server->flushes_total =
        metrics_counter(metrics, "shale_meta_flushes_total", NULL, "State store flushes.");
    server->applied_index =
        metrics_gauge(metrics, "shale_meta_applied_index", NULL,
                      "Index of the last entry applied to the leader's state store.");
    server->log_bytes = metrics_gauge(metrics, "shale_meta_log_held_bytes", NULL,
                                      "Size of the leader's Raft log in bytes.");
}

static struct meta_server *server_new(struct io *io, const struct meta_server_options *options,
                                      const struct server_seams *seams)
{
    assert(options->replica_id != 0);
    struct meta_server *server = mem_new(struct meta_server);
    server->options = *options;
    server->seams = *seams;
    server->home = io;
    server->durable_ns = io_now_ns(io);
    server->directory = mem_format("%s", options->directory);
    if (server->options.flush_log_bytes == 0)
        server->options.flush_log_bytes = META_LOG_SEGMENT_BYTES;
    io_random(io, &server->boot, sizeof server->boot);
    init_parts(io, server);
    register_metrics(server);
    return server;
}

enum err server_build_replica(struct io *io, const struct meta_server_options *options,
                              const struct server_seams *seams)
{
    assert(options->create);
    struct meta_server *server = server_new(io, options, seams);
    enum err err = server_open(io, server);
    server_close(io, server);
    return err;
}

enum err server_start_replica(struct io *io, const struct meta_server_options *options,
                              const struct server_seams *seams, const struct server_owner *owner,
                              struct meta_group *group, struct meta_server **out_server)
{
    struct meta_server *server = server_new(io, options, seams);
    server->owner = owner;
    server->group = group;
    enum err err = start(io, server);
    if (err != OK) {
        if (err != ERR_CANCELED)
            log_error("meta: cannot start the replica directory=%s cause=%s", server->directory,
                      err_text(err));
        if (err == ERR_NO_SPACE)
            log_error("meta: free some space in the file system of %s, without deleting any of "
                      "Shale's files",
                      server->directory);
        server->owner->abandoned(server);
        server_stop_replica(io, server);
        return err;
    }
    *out_server = server;
    return OK;
}

/* --- stop --- */

static void flush_finally(struct io *io, void *argument)
{
    struct meta_server *server = argument;
    if (server_flush(io, server) != OK)
        log_warn(
            "meta: the final flush failed; the next start replays more of the log directory=%s",
            server->directory);
}

void server_stop_replica(struct io *io, struct meta_server *server)
{
    server->stopping = true;
    server_wake(server);
    signal_wake_all(io, &server->to_apply);
    signal_wake_all(io, &server->to_flush);
    signal_wake_all(io, &server->stops);
    if (server->kv != NULL)
        kv_wait_for_space(server->kv, false);
    fiber_group_wait(io, &server->fibers);
    /* On its own fiber, because a recovery cancels the start of its source, and then expects the
     * store to have what the replica had applied. */
    if (!server->failed && !server->reads_only && server->raft != NULL && !server->lacks_space &&
        fiber_group_spawn(io, &server->fibers, flush_finally, server) != OK)
        flush_finally(io, server);
    fiber_group_wait(io, &server->fibers);
    server_close(io, server);
}

struct status_query {
    struct meta_server *server;
    struct meta_server_status *out;
};

static void read_status(struct io *io, void *argument)
{
    struct status_query *query = argument;
    struct meta_server *server = query->server;
    struct raft_status status;
    (void)io; /* it is the home */
    raft_status_get(server->raft, &status);
    *query->out = (struct meta_server_status){
        .term = status.term,
        .commit = status.commit_index,
        .applied = server->applied,
        .log_bytes = meta_log_bytes(server->log),
        .state_hash = server->position.hash,
        .leader = status.role == RAFT_LEADER,
        .fenced = server->failed,
    };
}

void meta_server_status(struct io *io, struct meta_server *server,
                        struct meta_server_status *out_status)
{
    struct status_query query = {.server = server, .out = out_status};
    io_call(io, server->home, read_status, &query);
}
