/* See server_parity.h. */
#include "server_parity.h"

#include "identity_file.h"
#include "server_core.h"

/* A new store begins alone and without parity, and has parity or more replicas a moment later. */
enum { GRACE_TICKS = 3 };

void server_parity_read_level(struct lane *lane, struct meta_server *server)
{
    bool is_allowed = false;
    /* After an error, the next entries bring another attempt. */
    if (!server->parity.is_log_allowed &&
        state_has_feature(lane, server->state, FEATURE_LOG_PARITY, &is_allowed) == OK)
        server->parity.is_log_allowed = is_allowed;
}

static void read_level_on_lane(struct lane *lane, void *server)
{
    server_parity_read_level(lane, server);
}

enum err server_parity_begin(struct io *io, struct meta_server *server)
{
    struct server_parity *parity = &server->parity;
    struct metrics *metrics = server->options.host_metrics != NULL ? server->options.host_metrics
                                                                   : server->options.metrics;
    parity->unprotected = kv_unprotected_gauge(metrics, "store=\"replica\"");
    parity->bad_sectors = kv_bad_sectors_counter(metrics);
    parity->store.lacks_space = !server_covers_cycle(server);
    bool was_damaged = false;
    if (!server->seams.reads_only) /* one copy is enough until the next start tries again */
        (void)identity_file_repair(io, server->directory, &was_damaged);
    counter_add(parity->bad_sectors, meta_log_bad_block_count(server->log) + was_damaged);
    return lane_run(io, server->apply_lane, read_level_on_lane, server);
}

/* Other voters have what the log of one loses. */
bool server_wants_log_parity(const struct meta_server *server)
{
    const struct raft_membership *membership = raft_membership_get(server->raft, NULL);
    return server->parity.is_log_allowed && !server->parity.store.lacks_space &&
           membership->voter_count == 1 && membership->voters[0] == server->options.replica_id;
}

/* Batches cannot get parity later, so their segments are cut. */
static void protect_log(struct io *io, struct meta_server *server)
{
    bool is_wanted = server_wants_log_parity(server);
    meta_log_set_parity(server->log, is_wanted);
    if (is_wanted && meta_log_is_exposed(server->log, true))
        meta_log_roll(server->log, server->options.group_id);
    if (is_wanted && meta_log_is_exposed(server->log, false) && server_flush_would_cut_log(server))
        (void)server_await_flush(io, server); /* the next tick tries again */
}

static void set_unprotected(struct server_parity *parity, bool is_unprotected)
{
    gauge_add(parity->unprotected, (int)is_unprotected - (int)parity->is_unprotected);
    parity->is_unprotected = is_unprotected;
}

void server_parity_tick(struct io *io, struct meta_server *server)
{
    struct server_parity *parity = &server->parity;
    if (server->stopping || server->failed)
        return;
    kv_parity_keeper_tick(io, &parity->store, server->kv, meta_log_budget(server->log),
                          parity->bad_sectors);
    if (server->stopping || server->failed)
        return;
    protect_log(io, server);
    const struct raft_membership *membership = raft_membership_get(server->raft, NULL);
    bool is_alone = membership->voter_count == 1 && membership->learner_count == 0;
    bool log_lacks_parity = !server_wants_log_parity(server) ||
                            meta_log_is_exposed(server->log, true) ||
                            meta_log_is_exposed(server->log, false);
    bool is_exposed = is_alone && (log_lacks_parity || parity->store.lacks_parity);
    parity->exposed_ticks = is_exposed ? parity->exposed_ticks + 1 : 0;
    set_unprotected(parity, parity->exposed_ticks > GRACE_TICKS);
}

void server_parity_end(struct meta_server *server)
{
    set_unprotected(&server->parity, false);
    kv_parity_keeper_deinit(&server->parity.store);
}
