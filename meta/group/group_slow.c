/* See group_slow.h. */
#include "group_slow.h"

#include "base/log.h"
#include "group_hosts.h"
#include "group_leaving.h"
#include "group_ranges.h"
#include "group_reactor.h"
#include "group_reconcile.h"
#include "group_space.h"
#include "server_core.h"

/* A transfer blocks proposals for up to an election timeout, so failed ones are not chained. */
#define TRANSFER_INTERVAL_NS (5 * IO_NS_PER_S)
/* A leader has time for two transfers. Then the voters try in turn, an election apart. */
#define TAKEOVER_NS (TRANSFER_INTERVAL_NS + 2 * IO_NS_PER_S)
#define TAKEOVER_TURN_NS IO_NS_PER_S
/* Doubles with each attempt, in case the leadership keeps returning. */
#define TAKEOVER_PAUSE_NS (10 * IO_NS_PER_S)
enum { TAKEOVER_DOUBLINGS_MAX = 6 };
#define LATE_TICK_NS (300 * IO_NS_PER_MS)
#define STALLED_NS (1500 * IO_NS_PER_MS)
/* If all hosts are overloaded, the leadership must not keep circling. */
#define STALLS_IGNORED_NS (600 * IO_NS_PER_S)

struct slow_replica group_find_slow_replica(const struct meta_group *group)
{
    struct slow_replica slow = {""};
    GROUP_REPLICA_EACH (server, group) {
        if (server->failed || !server->log_speed.slowness.holds || group_drive_hangs(server))
            continue;
        size_t bytes = strlen(server->directory) + 1;
        size_t kept = bytes < sizeof slow.directory ? bytes : sizeof slow.directory;
        memcpy(slow.directory, server->directory + bytes - kept, kept);
    }
    return slow;
}

struct slow_replica meta_group_find_slow_replica(struct meta_group *root)
{
    struct slow_replica slow = group_find_slow_replica(root);
    for (uint32_t i = 0; slow.directory[0] == '\0' && i < group_range_count(root); i++)
        slow = group_summary(root->ranges->of[i]->group).slow_replica;
    return slow;
}

void meta_group_avoid_hosts(struct meta_group *root, const uint64_t hosts[META_AVOIDED_HOSTS_MAX])
{
    assert(root->range == NULL);
    for (uint32_t i = 0; i < META_AVOIDED_HOSTS_MAX; i++)
        atomic_store(&root->avoided_hosts[i], hosts[i]);
}

void meta_group_set_warnings(struct meta_group *root, uint32_t warnings)
{
    assert(root->range == NULL);
    atomic_store(&root->host_warnings, warnings);
}

/* --- who should not lead ---
 *
 * Every request waits for the leader, so it acts on its own early evidence as well as on the
 * diagnosis. Commit latency alone would not do: a majority commits without the leader's slow log,
 * small entries pass a wrong MTU, and slow followers would look like a slow leader. */

enum handicap {
    HANDICAP_NONE,
    HANDICAP_DIAGNOSED,
    HANDICAP_NETWORK,
    HANDICAP_NO_LEASE,
    HANDICAP_LOG,
    HANDICAP_STALLS,
};

static const char *const HANDICAP_TEXTS[] = {
    [HANDICAP_DIAGNOSED] = "the leader's host is slow or has a bad link",
    [HANDICAP_NETWORK] = "several links of the leader have become slow or drop large packets",
    [HANDICAP_NO_LEASE] = "the leader cannot reach the leader of the root",
    [HANDICAP_LOG] = "the leader writes its log slowly",
    [HANDICAP_STALLS] = "the leader's process stalls",
};

static const struct meta_group *root_of(const struct meta_group *group)
{
    return group->range != NULL ? group->range->ranges->root : group;
}

static bool stalls_alone(const struct meta_server *server, uint64_t now_ns)
{
    const struct meta_group *group = server->group;
    if (now_ns < group->stalls.ignored_until_ns ||
        (atomic_load(&root_of(group)->host_warnings) & HOST_WARNING_ALL_SLOW) != 0)
        return false;
    return group->stalls.late_ticks > 1 && group->stalls.term == server->term &&
           group->stalls.ticked_ns - group->stalls.punctual_ns >= STALLED_NS;
}

static bool has_only_hanging_replicas(const struct group_host *host)
{
    bool all_hang = host->word.replica_count > 0;
    for (uint32_t i = 0; i < host->word.replica_count; i++)
        all_hang &= host->word.replicas[i].hangs;
    return all_hang;
}

static enum handicap handicap_of_host(const struct meta_group *group, uint64_t host)
{
    const struct meta_group *root = root_of(group);
    for (uint32_t i = 0; host != 0 && i < META_AVOIDED_HOSTS_MAX; i++) {
        if (atomic_load(&root->avoided_hosts[i]) == host)
            return HANDICAP_DIAGNOSED;
    }
    const struct group_host *other = host != 0 ? group_host_find(group, host) : NULL;
    if (other != NULL && has_only_hanging_replicas(other))
        return HANDICAP_LOG;
    uint32_t warnings = host == group->peers.own_host ? atomic_load(&root->host_warnings) : 0;
    if ((warnings & HOST_WARNING_NETWORK) != 0)
        return HANDICAP_NETWORK;
    return group != root && (warnings & HOST_WARNING_NO_LEASE) != 0 ? HANDICAP_NO_LEASE
                                                                    : HANDICAP_NONE;
}

static enum handicap handicap_of_voter(const struct meta_group *group, uint64_t voter)
{
    const struct meta_server *server = group_replica(group, voter);
    if (server == NULL) {
        const struct group_host *host = group_host_of_replica(group, voter);
        return host != NULL ? handicap_of_host(group, host->id) : HANDICAP_NONE;
    }
    uint64_t now_ns = io_now_ns(group->home);
    if (stalls_alone(server, now_ns))
        return HANDICAP_STALLS;
    if (log_speed_is_suspect(&server->log_speed, now_ns))
        return HANDICAP_LOG;
    return handicap_of_host(group, group->peers.own_host);
}

bool group_avoids_host(const struct meta_group *group, uint64_t host)
{
    return handicap_of_host(group, host) != HANDICAP_NONE;
}

bool group_voter_is_slow(const struct meta_group *group, uint64_t voter)
{
    return handicap_of_voter(group, voter) != HANDICAP_NONE;
}

/* --- moving the leadership --- */

/* Behind a link that is cut one way, a voter's host is heard and an idle log seems current. */
static bool responds(const struct meta_server *leader, uint64_t voter)
{
    struct raft_progress_status progress;
    return raft_progress_get(leader->raft, voter, &progress) == OK && progress.active;
}

/* One that is full or leaving would hand the leadership back. */
static bool is_successor(const struct meta_server *leader, uint64_t voter)
{
    const struct meta_group *group = leader->group;
    const struct meta_server *local = group_replica(group, voter);
    if (group_voter_is_slow(group, voter) || !group_keeps_up(leader, voter))
        return false;
    if (local != NULL)
        return group_replica_runs(local) && !group_replica_is_full(group, local);
    return responds(leader, voter) && group_is_remote_with_space(leader, voter) &&
           !group_host_is_excluded(group, group_host_of_replica(group, voter));
}

static void track_stalls(struct meta_group *group, uint64_t term, uint64_t now_ns)
{
    assert(now_ns >= group->stalls.ticked_ns);
    group->stalls.late_ticks++;
    if (term != group->stalls.term || now_ns - group->stalls.ticked_ns < LATE_TICK_NS) {
        group->stalls.late_ticks = 0;
        group->stalls.punctual_ns = now_ns;
    }
    group->stalls.term = term;
    group->stalls.ticked_ns = now_ns;
}

bool meta_group_keeps_stalling(const struct meta_group *root)
{
    enum { LATE_TICKS = 8 };
    assert(root->range == NULL);
    return group_leads(root) && root->stalls.late_ticks >= LATE_TICKS;
}

void group_leave_slow_leader(struct meta_server *leader)
{
    assert(leader->role == RAFT_LEADER);
    struct meta_group *group = leader->group;
    uint64_t now_ns = io_now_ns(leader->home);
    track_stalls(group, leader->term, now_ns);
    enum handicap handicap = handicap_of_voter(group, leader->options.replica_id);
    if (group->reconciler == NULL || now_ns < leader->transfer_next_ns || handicap == HANDICAP_NONE)
        return;
    const struct raft_membership *membership = raft_membership_get(leader->raft, NULL);
    for (uint32_t i = 0; i < membership->voter_count; i++) {
        uint64_t voter = membership->voters[(leader->successor + i) % membership->voter_count];
        if (!is_successor(leader, voter) || raft_transfer_leader(leader->raft, voter) != OK)
            continue;
        raft_urge_transfer(leader->raft);
        if (handicap == HANDICAP_STALLS)
            group->stalls.ignored_until_ns = now_ns + STALLS_IGNORED_NS;
        leader->successor += i + 1;
        leader->transfer_next_ns = now_ns + TRANSFER_INTERVAL_NS;
        log_warn("meta: %s; transferring leadership%s", HANDICAP_TEXTS[handicap], group->label);
        return;
    }
}

/* False: this replica would be no better as the leader. */
static bool find_turn(const struct meta_server *server, uint32_t *out_turn)
{
    const struct meta_group *group = server->group;
    const struct raft_membership *membership = raft_membership_get(server->raft, NULL);
    if (group_voter_is_slow(group, server->options.replica_id) || !group_replica_runs(server) ||
        group_replica_is_full(group, server) || group_host_is_excluded(group, NULL))
        return false;
    for (uint32_t i = 0; i < membership->voter_count; i++) {
        if (membership->voters[i] == server->options.replica_id) {
            *out_turn = i;
            return true;
        }
    }
    return false;
}

void group_replace_slow_leader(struct meta_server *server, uint64_t now_ns)
{
    struct meta_group *group = server->group;
    const struct group_host *leader = group_leading_host(group);
    if (group->reconciler == NULL || leader == NULL ||
        handicap_of_host(group, leader->id) != HANDICAP_DIAGNOSED) {
        group->takeover.since_ns = 0;
        return;
    }
    uint32_t turn = 0;
    if (!find_turn(server, &turn))
        return;
    if (group->takeover.since_ns == 0 || group->takeover.term != server->term)
        group->takeover.since_ns = now_ns;
    group->takeover.term = server->term;
    if (now_ns - group->takeover.since_ns < TAKEOVER_NS + turn * TAKEOVER_TURN_NS ||
        now_ns < group->takeover.next_ns || !raft_take_over(server->raft))
        return;
    if (now_ns - group->takeover.next_ns > TAKEOVER_PAUSE_NS << TAKEOVER_DOUBLINGS_MAX)
        group->takeover.attempts = 0;
    assert(group->takeover.attempts <= TAKEOVER_DOUBLINGS_MAX);
    group->takeover.next_ns = now_ns + (TAKEOVER_PAUSE_NS << group->takeover.attempts);
    group->takeover.attempts += group->takeover.attempts < TAKEOVER_DOUBLINGS_MAX;
    log_warn("meta: %s; taking over the leadership%s", HANDICAP_TEXTS[HANDICAP_DIAGNOSED],
             group->label);
}

void group_forward_stuck_proposals(struct meta_server *server, uint64_t now_ns)
{
    struct meta_group *group = server->group;
    if (server != group->leader || group_replica_leads(server) ||
        group_leading_host(group) == NULL ||
        !(server_log_hangs(server, now_ns) || log_speed_is_suspect(&server->log_speed, now_ns)))
        return;
    group_repeat_own_proposals(group);
}
