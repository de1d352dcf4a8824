/* See group_holds.h. */
#include "group_holds.h"

#include "group_hosts.h"
#include "group_ranges.h"
#include "group_reactor.h"
#include "group_reconcile.h"
#include "server_core.h"

static void limit(struct group_holds *holds, uint64_t index, uint64_t host)
{
    if (index >= holds->replicated_through)
        return;
    holds->replicated_through = index;
    holds->lagging_host = host;
}

/* A member that may have a replica and does not respond; 0 if there is none. */
static uint64_t find_absent_host(const struct meta_group *group)
{
    uint64_t absent = 0;
    GROUP_HOST_EACH (host, group) {
        if (host->listed && !group_host_is_here(group, host) &&
            !group_host_is_replicaless(group, host) &&
            (absent == 0 || host->word.replica_count > 0))
            absent = host->id;
    }
    return absent;
}

static uint64_t host_of(const struct meta_group *group, uint64_t replica)
{
    if (group_replica(group, replica) != NULL)
        return group->peers.own_host;
    const struct group_host *host = group_host_of_replica(group, replica);
    return host != NULL ? host->id : find_absent_host(group);
}

/* A follower acknowledges only durable entries. In a child, that includes the inherited members
 * whose hosts have yet to apply the split. */
static void limit_to_members(const struct meta_group *group,
                             const struct raft_membership *membership, struct group_holds *holds)
{
    uint64_t ids[RAFT_PEERS_MAX];
    for (uint32_t i = 0, count = raft_membership_ids(membership, ids); i < count; i++) {
        struct raft_progress_status progress;
        if (raft_progress_get(group->leader->raft, ids[i], &progress) == OK)
            limit(holds, progress.match, host_of(group, ids[i]));
    }
}

/* Replicas that are about to join or to be deleted receive no entries. */
static void limit_to_outsiders(const struct meta_group *group,
                               const struct raft_membership *membership, struct group_holds *holds)
{
    if (group->reconciler->copying)
        limit(holds, 0, group->peers.own_host);
    GROUP_REPLICA_EACH (server, group) {
        if (!raft_membership_has(membership, server->options.replica_id))
            limit(holds, 0, group->peers.own_host);
    }
    GROUP_HOST_EACH (host, group) {
        bool has_outsider = (host->flags & HEARTBEAT_COPYING) != 0;
        for (uint32_t j = 0; j < host->word.replica_count; j++)
            has_outsider |= !raft_membership_has(membership, host->word.replicas[j].id);
        if (has_outsider && group_host_is_here(group, host))
            limit(holds, 0, host->id);
    }
}

static bool is_catching_up(const struct meta_group *group)
{
    const struct group_host *leader = group_leading_host(group);
    if (group_leads(group))
        return !group->reconciler->complete;
    return leader != NULL && group_host_is_here(group, leader) &&
           (leader->flags & HEARTBEAT_COMPLETE) == 0;
}

static enum err check_ancestor(struct io *io, struct meta_group *group, void *context)
{
    const struct range_group *range = context;
    const struct range_group *other = group->range;
    (void)io; /* nothing waits */
    bool is_earlier = other == NULL || (other->id < range->id && other->is_listed);
    return is_earlier && is_catching_up(group) ? ERR_BUSY : OK;
}

/* A host that has missed the split has these keys in a replica of an earlier group. */
static bool has_lagging_ancestor(struct io *io, struct range_group *range)
{
    return range != NULL && group_visit_all(io, range->ranges->root, check_ancestor, range) != OK;
}

/* A replica can fail before its drive is known to be gone. */
bool group_lacks_drive(const struct meta_group *group)
{
    const struct reconciler *r = group->reconciler;
    for (uint32_t i = 0; !r->options.replicaless && i < r->drive_count; i++) {
        const struct group_drive *drive = r->drives[i];
        if (drive->listed && (!drive->usable || drive->unknown || drive->broken))
            return true;
    }
    /* A removed replica is a source for a recovery until it is deleted. */
    const struct group_ranges *ranges = group_ranges_of(group);
    return ranges != NULL && ranges->asides.sweeper != NULL;
}

static void limit_to_former_members(const struct meta_group *group, bool ancestor_lags,
                                    struct group_holds *holds)
{
    uint64_t absent = find_absent_host(group);
    if (absent != 0 || ancestor_lags)
        limit(holds, 0, absent);
    if (group_lacks_drive(group))
        limit(holds, 0, group->peers.own_host);
    GROUP_HOST_EACH (host, group) {
        if (host->listed && (host->flags & HEARTBEAT_LACKS_DRIVE) != 0)
            limit(holds, 0, host->id);
    }
}

static enum err read_summary(struct lane *lane, struct state *state, void *summary)
{
    return state_replaced_find(lane, state, summary);
}

static enum err find_at_home(struct io *io, struct meta_group *group, void *context)
{
    struct group_holds *out_holds = context;
    struct range_group *range = group->range;
    if (!group_leads(group) || (range != NULL && atomic_load(&range->is_retired)))
        return ERR_NOT_LEADER;
    /* The index comes first, so the summary shows every removal up to it. */
    struct group_holds holds = {.group = range != NULL ? range->id : META_ROOT_GROUP,
                                .replicated_through = group->leader->applied};
    struct fiber_group *readers = &group->leader->readers[io_reactor_index(io)];
    fiber_group_enter(readers);
    enum err err = group_read_state(io, group->leader, read_summary, &holds.replaced, true);
    fiber_group_leave(io, readers);
    TRY(err);
    bool ancestor_lags = holds.replaced.holds.removal_index != 0 && has_lagging_ancestor(io, range);
    const struct raft_membership *membership = group_settled_membership(group);
    if (membership == NULL)
        return ERR_NOT_LEADER;
    if (holds.replaced.holds.removal_index != 0)
        limit_to_former_members(group, ancestor_lags, &holds);
    if (holds.replaced.holds.removal_index != 0 || holds.replaced.holds.count > 0) {
        limit_to_members(group, membership, &holds);
        limit_to_outsiders(group, membership, &holds);
    }
    *out_holds = holds;
    return OK;
}

enum err group_holds_find(struct io *io, struct meta_group *root, uint32_t position,
                          struct group_holds *out_holds)
{
    if (position > group_range_count(root))
        return ERR_NOT_FOUND;
    struct meta_group *group = group_at(root, position);
    if (atomic_load(&group->leading) == NULL)
        return ERR_NOT_LEADER;
    return group_visit(io, group, find_at_home, out_holds);
}
