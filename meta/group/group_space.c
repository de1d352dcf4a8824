/* See group_space.h. */
#include "group_space.h"

#include "base/log.h"
#include "group_core.h"
#include "group_hosts.h"
#include "group_preference.h"
#include "group_ranges.h"
#include "group_reconcile.h"
#include "server_core.h"
#include "state_split.h"

#include <assert.h>
#include <inttypes.h>

/* A transfer blocks proposals for up to an election timeout, so failed ones are not chained. */
#define TRANSFER_INTERVAL_NS (2 * IO_NS_PER_S)
/* For which a command that takes space waits for what a compaction has borrowed. */
#define LOAN_PATIENCE_NS (5 * IO_NS_PER_S)
/* For which a deletion waits for a sole voter to continue without a learner that is full. */
#define LEARNER_PATIENCE_NS (10 * IO_NS_PER_S)

bool group_replica_has_space(const struct meta_server *server)
{
    return server_has_space(server, 0, false);
}

/* What an online host has reported about its replica; NULL. */
static const struct host_replica *find_reported(const struct meta_group *group, uint64_t replica)
{
    const struct group_host *host = group_host_of_replica(group, replica);
    for (uint32_t i = 0; host != NULL && i < host->word.replica_count; i++) {
        if (host->word.replicas[i].id == replica && group_host_is_here(group, host))
            return &host->word.replicas[i];
    }
    return NULL;
}

static const struct meta_server *find_running(const struct meta_group *group, uint64_t replica)
{
    const struct meta_server *server = group_replica(group, replica);
    return server != NULL && !server->failed && !server->stopping ? server : NULL;
}

enum replica_space group_replica_space(const struct meta_group *group, uint64_t replica)
{
    const struct meta_server *server = find_running(group, replica);
    if (server == NULL) {
        const struct host_replica *reported = find_reported(group, replica);
        return reported != NULL ? reported->space : SPACE_FOR_ALL;
    }
    if (group_replica_has_space(server))
        return server->lacks_space || !server_covers_cycle(server) ? SPACE_IN_LOG_ONLY
                                                                   : SPACE_FOR_ALL;
    return server_has_space(server, 0, true) || server_frees_space(server) ? SPACE_FOR_DELETIONS
                                                                           : SPACE_FOR_NOTHING;
}

static bool is_online(const struct meta_server *leader, uint64_t replica)
{
    const struct meta_group *group = leader->group;
    if (find_running(group, replica) != NULL || find_reported(group, replica) != NULL)
        return true;
    /* A new replica responds to the leader before its host reports it. */
    return group_host_of_replica(group, replica) == NULL && group_keeps_up(leader, replica);
}

/* Whether full followers leave fewer than `needed` of these members. */
static bool are_too_full(const struct meta_server *leader, const uint64_t *ids, uint32_t count,
                         uint32_t needed, enum replica_space wanted)
{
    const struct meta_group *group = leader->group;
    uint32_t online = 0;
    uint32_t full = 0;
    for (uint32_t i = 0; i < count; i++) {
        online += is_online(leader, ids[i]);
        full += ids[i] != leader->options.replica_id && group_replica_space(group, ids[i]) > wanted;
    }
    return full > 0 && online - full < needed;
}

static bool quorum_lacks(const struct meta_server *leader, enum replica_space wanted)
{
    const struct raft_membership *m = raft_membership_get(leader->raft, NULL);
    if (m->voter_count == 1 && m->old_voter_count == 0) /* it waits for all its learners */
        return are_too_full(leader, m->learners, m->learner_count, m->learner_count, wanted);
    return are_too_full(leader, m->voters, m->voter_count, m->voter_count / 2 + 1, wanted) ||
           are_too_full(leader, m->old_voters, m->old_voter_count, m->old_voter_count / 2 + 1,
                        wanted);
}

void group_assess_quorum_space(const struct meta_server *leader)
{
    struct meta_group *group = leader->group;
    enum replica_space space = SPACE_FOR_ALL;
    if (leader != group->leader)
        return;
    if (quorum_lacks(leader, SPACE_IN_LOG_ONLY))
        space = quorum_lacks(leader, SPACE_FOR_DELETIONS) ? SPACE_FOR_NOTHING : SPACE_FOR_DELETIONS;
    else if (quorum_lacks(leader, SPACE_FOR_ALL))
        space = SPACE_IN_LOG_ONLY;
    if (space > group->quorum_space)
        log_warn("meta: too many followers have full drives; accepting %s%s",
                 space == SPACE_IN_LOG_ONLY     ? "no new objects"
                 : space == SPACE_FOR_DELETIONS ? "only deletions"
                                                : "no changes",
                 group->label);
    group->quorum_space = space;
    if (space == SPACE_FOR_ALL)
        group->leader->quorum_covered_ns = io_now_ns(group->home);
    if (space != SPACE_FOR_NOTHING)
        group->leader->quorum_logged_ns = io_now_ns(group->home);
}

/* --- admission --- */

/* What a command does to the size of the store, as far as clients can repeat it at will. */
enum growth {
    GROWTH_NONE,     /* it concerns the cluster, or is the work of freeing space */
    GROWTH_RETURNED, /* tombstones, until they are compacted */
    GROWTH_POSSIBLE, /* as RESIDUE_POSSIBLE */
    GROWTH_CERTAIN,
};

static enum growth growth_of(const struct meta_server *server, struct slice bytes)
{
    struct command command;
    if (command_decode(bytes, &command) != OK)
        return GROWTH_CERTAIN;
    enum command_space space = command_space_class(&command);
    bool is_of_key = command_scope(command.type) == SCOPE_KEY;
    enum deletion_residue residue = state_deletion_residue(server->state, &command);
    command_deinit(&command);
    if (space == COMMAND_SPACE_DATA || (space == COMMAND_SPACE_METADATA && is_of_key) ||
        residue == RESIDUE_MARKER)
        return GROWTH_CERTAIN;
    if (residue == RESIDUE_POSSIBLE)
        return GROWTH_POSSIBLE;
    return space == COMMAND_SPACE_DELETE && is_of_key ? GROWTH_RETURNED : GROWTH_NONE;
}

static bool admits(const struct meta_server *server, enum growth growth)
{
    return growth < GROWTH_POSSIBLE || server_covers_cycle(server) ||
           (growth == GROWTH_POSSIBLE && server_may_grow(server));
}

bool group_leaves_cycle(const struct meta_server *server, struct slice command)
{
    return server_covers_cycle(server) || admits(server, growth_of(server, command));
}

bool group_quorum_leaves_cycle(const struct meta_group *group, struct slice command)
{
    return group->quorum_space == SPACE_FOR_ALL ||
           growth_of(group->leader, command) != GROWTH_CERTAIN;
}

static bool is_leaving_learner(const struct meta_server *leader)
{
    return leader->group->quorum_space == SPACE_FOR_NOTHING &&
           raft_membership_get(leader->raft, NULL)->voter_count == 1 &&
           io_now_ns(leader->home) < leader->quorum_logged_ns + LEARNER_PATIENCE_NS;
}

bool group_awaits_space(const struct meta_server *leader, struct slice command)
{
    bool is_deletion = command_peek_space_class(command) <= COMMAND_SPACE_DELETE;
    if (is_deletion && is_leaving_learner(leader))
        return true;
    bool fits = server_has_space(leader, command.bytes, is_deletion);
    bool quorum_is_full = leader->group->quorum_space == SPACE_IN_LOG_ONLY;
    if (fits && !quorum_is_full && server_covers_cycle(leader) && !server_awaits_flush(leader))
        return false;
    enum growth growth = growth_of(leader, command);
    uint64_t now_ns = io_now_ns(leader->home);
    if (fits && admits(leader, growth)) {
        if (growth == GROWTH_CERTAIN && quorum_is_full)
            return now_ns < leader->quorum_covered_ns + LOAN_PATIENCE_NS;
        return growth != GROWTH_NONE && server_awaits_flush(leader);
    }
    /* Other deletions may keep a full drive busy for as long as they like. */
    bool is_patient =
        (is_deletion && growth != GROWTH_CERTAIN) || now_ns < leader->covered_ns + LOAN_PATIENCE_NS;
    return is_patient && server_frees_space(leader);
}

bool group_replica_is_full(const struct meta_group *group, const struct meta_server *server)
{
    const struct reconciler *r = group->reconciler;
    for (uint32_t i = 0; i < r->drive_count; i++) {
        if (r->drives[i]->server == server && group_drive_sheds(r->drives[i]))
            return true;
    }
    return !group_replica_has_space(server);
}

bool group_is_remote_with_space(const struct meta_server *leader, uint64_t voter)
{
    const struct host_replica *reported = find_reported(leader->group, voter);
    return reported != NULL && !reported->full && group_keeps_up(leader, voter);
}

bool group_transfer_to_host_with_space(struct meta_server *leader)
{
    assert(leader->role == RAFT_LEADER);
    const struct raft_membership *membership = raft_membership_get(leader->raft, NULL);
    uint64_t now_ns = io_now_ns(leader->home);
    for (uint32_t i = 0; i < membership->voter_count; i++) {
        uint64_t voter = membership->voters[(leader->successor + i) % membership->voter_count];
        if (!group_is_remote_with_space(leader, voter))
            continue;
        /* It would refuse the same commands, and pass the leadership back. */
        if (group_replica_space(leader->group, voter) != SPACE_FOR_ALL &&
            group_replica_has_space(leader))
            continue;
        if (now_ns >= leader->transfer_next_ns && !server_stalls_for_space(leader) &&
            raft_transfer_leader(leader->raft, voter) == OK) {
            leader->transfer_next_ns = now_ns + TRANSFER_INTERVAL_NS;
            leader->successor += i + 1; /* the next attempt tries another one */
            log_warn("meta: the leader's disk is full or its replica is to move; transferring "
                     "leadership to another host directory=%s",
                     leader->directory);
            server_wake(leader);
        }
        return true;
    }
    return false;
}

static bool is_full(const struct meta_group *group, uint64_t replica)
{
    const struct meta_server *server = group_replica(group, replica);
    if (server != NULL)
        return !server->failed && (server->lacks_space || !group_replica_has_space(server));
    const struct group_host *host = group_host_of_replica(group, replica);
    if (host == NULL || !group_host_is_here(group, host))
        return false;
    for (uint32_t i = 0; i < host->word.replica_count; i++) {
        if (host->word.replicas[i].id == replica)
            return host->word.replicas[i].full;
    }
    return false;
}

/* A replica cannot pass a Split without space for the child, and so could apply no deletions. */
enum err group_split_admit(const struct meta_server *leader, struct slice command)
{
    if (command_peek_type(command) != COMMAND_SPLIT || state_bounds(leader->state)->splitting != 0)
        return OK; /* the latter: it is repeated for its result */
    if (group_ranges_of(leader->group) == NULL)
        return FAIL(ERR_UNSUPPORTED, "a replica without drives cannot split");
    const struct raft_membership *membership = raft_membership_get(leader->raft, NULL);
    for (uint32_t i = 0; i < membership->voter_count; i++) {
        if (is_full(leader->group, membership->voters[i]))
            return FAIL(ERR_NO_SPACE, "a voter has no space for a split replica=%016" PRIx64,
                        membership->voters[i]);
    }
    return OK;
}
