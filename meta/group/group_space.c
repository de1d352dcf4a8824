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
    const struct group_host *host = group_online_host_of(group, replica);
    for (uint32_t i = 0; host != NULL && i < host->word.replica_count; i++) {
        if (host->word.replicas[i].id == replica)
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
    if (raft_membership_has_sole_voter(m)) /* it waits for all its learners */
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
enum effect {
    EFFECT_GROWS,
    EFFECT_MAY_GROW,  /* a deletion with RESIDUE_POSSIBLE */
    EFFECT_SHRINKS,   /* once its tombstones are compacted */
    EFFECT_RECLAIMS,  /* the work of freeing space, a revocation, or what a start records */
    EFFECT_CONFIGURES /* it concerns the cluster */
};

/* The worst state in which the leader and the followers that it needs accept a command (I113,
 * I590). In a worse one it waits while space is on its way, and is refused otherwise. */
static const enum replica_space ACCEPTED_UP_TO[] = {
    [EFFECT_GROWS] = SPACE_FOR_ALL,          [EFFECT_MAY_GROW] = SPACE_FOR_DELETIONS,
    [EFFECT_SHRINKS] = SPACE_FOR_DELETIONS,  [EFFECT_RECLAIMS] = SPACE_FOR_DELETIONS,
    [EFFECT_CONFIGURES] = SPACE_IN_LOG_ONLY,
};

static bool frees_space(struct slice command)
{
    return command_peek_space_class(command) <= COMMAND_SPACE_DELETE;
}

static enum effect effect_of(const struct meta_server *server, struct slice bytes)
{
    struct command command;
    if (command_decode(bytes, &command) != OK)
        return EFFECT_GROWS;
    enum command_space space = command_space_class(&command);
    bool is_of_key = command_scope(command.type) == SCOPE_KEY;
    enum deletion_residue residue = state_deletion_residue(server->state, &command);
    command_deinit(&command);
    if (space == COMMAND_SPACE_DATA || (space == COMMAND_SPACE_METADATA && is_of_key) ||
        residue == RESIDUE_MARKER)
        return EFFECT_GROWS;
    if (!frees_space(bytes))
        return EFFECT_CONFIGURES;
    if (residue == RESIDUE_POSSIBLE)
        return EFFECT_MAY_GROW;
    return space == COMMAND_SPACE_DELETE && is_of_key ? EFFECT_SHRINKS : EFFECT_RECLAIMS;
}

/* Unlike group_replica_space, this knows the size of the command. */
static enum replica_space space_for(const struct meta_server *server, struct slice command)
{
    if (!server_has_space(server, command.bytes, frees_space(command)))
        return SPACE_FOR_NOTHING;
    return server_covers_cycle(server) ? SPACE_FOR_ALL : SPACE_IN_LOG_ONLY;
}

static bool accepts(const struct meta_server *server, enum replica_space space, enum effect effect)
{
    return space <= ACCEPTED_UP_TO[effect] &&
           (space == SPACE_FOR_ALL || effect != EFFECT_MAY_GROW || server_may_grow(server));
}

bool group_has_room(const struct meta_server *server, struct slice command)
{
    return accepts(server, space_for(server, command), effect_of(server, command));
}

/* Other deletions may keep a full drive busy for as long as they like. */
static bool awaits_own_space(const struct meta_server *leader, enum effect effect)
{
    return server_frees_space(leader) &&
           (ACCEPTED_UP_TO[effect] == SPACE_FOR_DELETIONS ||
            io_now_ns(leader->home) < leader->covered_ns + LOAN_PATIENCE_NS);
}

static bool awaits_followers(const struct meta_server *leader, struct slice command)
{
    uint64_t now_ns = io_now_ns(leader->home);
    if (leader->group->quorum_space == SPACE_IN_LOG_ONLY)
        return now_ns < leader->quorum_covered_ns + LOAN_PATIENCE_NS;
    return leader->group->quorum_space == SPACE_FOR_NOTHING && frees_space(command) &&
           raft_membership_get(leader->raft, NULL)->voter_count == 1 &&
           now_ns < leader->quorum_logged_ns + LEARNER_PATIENCE_NS;
}

enum admission group_admit(const struct meta_server *leader, struct slice command)
{
    enum replica_space own = space_for(leader, command);
    enum replica_space quorum = leader->group->quorum_space;
    if (own == SPACE_FOR_ALL && quorum == SPACE_FOR_ALL && !server_awaits_flush(leader))
        return ADMISSION_ACCEPT; /* without decoding the command */
    enum effect effect = effect_of(leader, command);
    if (!accepts(leader, own, effect))
        return awaits_own_space(leader, effect) ? ADMISSION_WAIT : ADMISSION_ELSEWHERE;
    if (quorum > ACCEPTED_UP_TO[effect])
        return awaits_followers(leader, command) ? ADMISSION_WAIT : ADMISSION_REFUSE;
    bool is_paced = effect != EFFECT_RECLAIMS && effect != EFFECT_CONFIGURES;
    return is_paced && server_awaits_flush(leader) ? ADMISSION_WAIT : ADMISSION_ACCEPT;
}

enum err group_refuse_for_space(struct meta_group *group, struct slice command)
{
    group->full_log_refusals += frees_space(command);
    return FAIL(ERR_NO_SPACE, "too few voters have space bytes=%zu", command.bytes);
}

/* --- leaving full drives --- */

bool group_replica_is_full(const struct meta_group *group, const struct meta_server *server)
{
    const struct group_drive *drive = group_drive_of(group->reconciler, server->options.replica_id);
    return (drive != NULL && group_drive_sheds(drive)) || !group_replica_has_space(server);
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
    const struct host_replica *reported = find_reported(group, replica);
    return reported != NULL && reported->full;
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
