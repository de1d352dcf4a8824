/* The group as the owner of its replicas: what it does on each event of server_owner.h. */
#include "group_core.h"
#include "group_hosts.h"
#include "group_query.h"
#include "group_slow.h"
#include "group_space.h"
#include "group_split.h"
#include "group_survivor.h"
#include "group_voters.h"
#include "server_core.h"

/* --- state --- */

static void on_changed(struct meta_server *server)
{
    group_update(server->group);
    group_publish_summary(server->group);
}

static void on_failed(struct meta_server *server)
{
    server->group->returning |= server->passing && server->group->reconciler != NULL;
    group_update(server->group);
    if (server->role == RAFT_LEADER && server->group->reconciler != NULL)
        group_hurry(server->group);
    group_publish_summary(server->group);
    group_reconcile_wake(server->group);
}

/* --- the driver --- */

static void on_expire(struct meta_server *server, uint64_t now_ns)
{
    group_expire(server->group, now_ns);
    group_survivor_note_tick(server->group);
    group_query_watch_replica(server, now_ns);
    group_forward_stuck_proposals(server, now_ns);
    group_replace_slow_leader(server, now_ns);
}

/* An idle group never reaches the next multiple of SERVER_HASH_EVERY, so a single host compares its
 * replicas where they have come to rest (I10). Clusters do that in group_compare.c. */
static void compare_at_rest(struct meta_server *leader)
{
    struct meta_group *group = leader->group;
    uint64_t index = leader->applied;
    if (index != leader->tick_index || index == leader->compared_index ||
        index % SERVER_HASH_EVERY == 0)
        return;
    GROUP_REPLICA_EACH (other, group) {
        if (group_replica_runs(other) && other->applied != index)
            return;
    }
    leader->compared_index = index;
    GROUP_REPLICA_EACH (server, group) {
        if (group_replica_runs(server))
            group_note_hash(server, index, server->position.hash);
    }
}

/* On a tick, because a leader without space may never apply the first entry of its term. */
static void on_leader_ticked(struct meta_server *server)
{
    group_assess_quorum_space(server);
    if (server->group->hosts != NULL && group_replica_is_full(server->group, server))
        (void)group_transfer_to_host_with_space(server); /* otherwise it stays the leader */
    group_leave_slow_leader(server);
    if (server->group->hosts == NULL)
        compare_at_rest(server);
}

static void on_step_ended(struct meta_server *server)
{
    group_survivor_note_step(server);
    group_send_answers(server->group);
}

static void answer_reads(struct meta_server *server)
{
    LIST_EACH(struct call, call, &server->reads, node)
    {
        if (read_of(call)->index == 0 || read_of(call)->index > server->applied)
            continue;
        list_remove(&server->reads, &call->node);
        group_answer(server->group, call, OK);
    }
}

static void on_reads_decided(struct meta_server *server, const struct raft_output *output)
{
    LIST_EACH(struct call, call, &server->reads, node)
    {
        struct read_call *read = read_of(call);
        if (read->index == 0 && read->ticket <= output->grant.ticket_last)
            read->index = output->grant.index;
        if (read->index == 0 && read->ticket <= output->reads_failed_last)
            call_move(call, &server->reads, &server->group->inbox);
    }
    answer_reads(server);
    group_wake(server->group);
}

/* --- apply --- */

static void on_applied(struct io *io, struct meta_server *server, const struct applied_batch *batch)
{
    struct meta_group *group = server->group;
    (void)io; /* nothing waits */
    /* Published before anything is acknowledged: a read that begins later sees it. Only the replica
     * that reads go to answers proposals. */
    group_update(group);
    if (group->leader == server) {
        gauge_set(server->applied_index, (int64_t)server->applied);
        gauge_set(server->log_bytes, (int64_t)meta_log_bytes(server->log));
        group_settle_batch(group, batch);
    }
    answer_reads(server);
    group_send_answers(group);
}

/* --- other replicas --- */

static void on_follower_lags(struct meta_server *server)
{
    group_reconcile_wake(server->group);
}

static void on_send(struct meta_server *server, uint64_t to, struct bytes *message)
{
    struct meta_group *group = server->group;
    struct meta_server *local = group_replica(group, to);
    const struct group_host *host = local != NULL ? NULL : group_host_of_replica(group, to);
    if (local != NULL)
        meta_server_take(local, message);
    else if (server->seams.send != NULL)
        server->seams.send(server->seams.context, to, bytes_slice(message));
    else if (host != NULL)
        group->peers.send(group->home, group->peers.context, host->id, bytes_slice(message));
}

static const struct server_owner OWNER = {
    .opened = group_attach,
    .abandoned = group_detach,
    .changed = on_changed,
    .failed = on_failed,
    .expire = on_expire,
    .leader_ticked = on_leader_ticked,
    .take_calls = group_take_calls,
    .propose = group_propose_waiting,
    .step_ended = on_step_ended,
    .reads_decided = on_reads_decided,
    .applied = on_applied,
    .hashed = group_note_hash,
    .follower_lags = on_follower_lags,
    .adopt_child = group_split_adopt,
    .send = on_send,
    .retained = group_retained,
    .slowest = group_slowest,
};

enum err server_start_in(struct io *io, const struct meta_server_options *options,
                         const struct server_seams *seams, struct meta_group *group,
                         struct meta_server **out_server)
{
    return server_start_replica(io, options, seams, &OWNER, group, out_server);
}
