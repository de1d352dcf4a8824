/* See group_leaving.h and meta/voters.h. */
#include "group_leaving.h"

#include "base/compare.h"
#include "base/log.h"
#include "base/mem.h"
#include "group_core.h"
#include "group_hosts.h"
#include "group_ranges.h"
#include "group_reactor.h"
#include "group_reconcile.h"
#include "meta/voters.h"
#include "server_core.h"

#include <assert.h>

/* A transfer blocks proposals for up to an election timeout, so failed ones are not chained. */
#define TRANSFER_INTERVAL_NS (3 * IO_NS_PER_S)

bool group_host_is_leaving(const struct meta_group *group, uint64_t host)
{
    const struct reconciler *r = group->reconciler;
    for (uint32_t i = 0; i < r->leaving_count; i++) {
        if (r->leaving[i] == host)
            return true;
    }
    return false;
}

struct leaving_order {
    struct meta_group *group;
    uint32_t count, hosts_min;
    uint64_t hosts[];
};

static void take_leaving(struct io *io, void *argument)
{
    struct leaving_order *order = argument;
    (void)io; /* it is the range's home */
    meta_group_set_leaving(order->group, order->hosts, order->count, order->hosts_min);
    mem_free(order);
}

static void send_leaving(const struct range_group *range, const struct reconciler *root)
{
    size_t bytes = root->leaving_count * sizeof root->leaving[0];
    struct leaving_order *order = mem_alloc(sizeof *order + bytes);
    *order = (struct leaving_order){range->group, root->leaving_count, root->options.hosts_min};
    memcpy(order->hosts, root->leaving, bytes);
    group_post(range, take_leaving, order);
}

void meta_group_set_leaving(struct meta_group *group, const uint64_t *hosts, uint32_t count,
                            uint32_t hosts_min)
{
    struct reconciler *r = group->reconciler;
    assert(count <= META_HOSTS_MAX);
    bool changed = count != r->leaving_count || hosts_min != r->options.hosts_min;
    for (uint32_t i = 0; i < count; i++) {
        changed = changed || r->leaving[i] != hosts[i];
        r->leaving[i] = hosts[i];
    }
    r->leaving_count = count;
    r->options.hosts_min = hosts_min;
    if (changed)
        group_reconcile_wake(group);
    for (uint32_t i = 0; changed && i < group_range_count(group); i++)
        send_leaving(group->ranges->of[i], r);
}

bool group_host_is_excluded(const struct meta_group *group, const struct group_host *host)
{
    if (host == NULL)
        return group_host_is_leaving(group, group->peers.own_host) ||
               group->reconciler->options.replicaless;
    return group_host_is_leaving(group, host->id) || group_host_is_replicaless(group, host);
}

uint32_t meta_group_eligible_hosts(const struct meta_group *group)
{
    uint32_t eligible = !group_host_is_excluded(group, NULL);
    GROUP_HOST_EACH (host, group)
        eligible += !group_host_is_excluded(group, host);
    return MAX(eligible, 1u); /* the only remaining host may have joined too recently to be known */
}

/* With two hosts only one has voters. Unless that is the same host for all groups, the loss of
 * either host makes keys unavailable, so a range's votes follow the root's leader. */
static bool yields_to_root(const struct meta_group *group, const struct plan_view *view)
{
    if (group->range == NULL || plan_hosts_remaining(view) != 2)
        return false;
    uint64_t root_host = meta_group_leading_host(group->range->ranges->root);
    for (uint32_t i = 0; root_host != view->own_host && i < view->replica_count; i++) {
        const struct plan_replica *replica = &view->replicas[i];
        if (replica->host == root_host && replica->ready && !replica->silent && !replica->leaving &&
            !replica->full && raft_membership_has(&view->membership, replica->id))
            return true;
    }
    return false;
}

void group_mark_leaving(const struct meta_group *group, struct plan_view *view)
{
    /* The only host has nobody to leave its replicas to. */
    for (uint32_t i = 0; view->hosts > 1 && i < view->replica_count; i++) {
        struct plan_replica *replica = &view->replicas[i];
        replica->leaving = group_host_is_excluded(group, group_host_find(group, replica->host));
    }
    if (!yields_to_root(group, view))
        return;
    for (uint32_t i = 0; i < view->replica_count; i++) {
        struct plan_replica *replica = &view->replicas[i];
        replica->leaving |= replica->host == view->own_host &&
                            raft_membership_is_voter(&view->membership, replica->id);
    }
}

bool group_hears_all_hosts(const struct meta_group *group)
{
    uint32_t hosts = 1;
    GROUP_HOST_EACH (host, group) {
        if (!group_host_is_here(group, host) && !group_host_is_leaving(group, host->id))
            return false;
        hosts++;
    }
    return hosts >= group->reconciler->options.hosts_min;
}

void group_transfer_leadership(struct meta_group *group, uint64_t voter, const char *why)
{
    struct meta_server *leader = group->leader;
    uint64_t now_ns = io_now_ns(group->home);
    if (now_ns < leader->transfer_next_ns || raft_transfer_leader(leader->raft, voter) != OK)
        return;
    leader->transfer_next_ns = now_ns + TRANSFER_INTERVAL_NS;
    log_info("meta: %s; transferring leadership to another host%s", why, group->label);
    server_wake(leader);
}

void meta_group_yield_leadership(struct meta_group *group, const char *why)
{
    const struct raft_membership *membership = group_settled_membership(group);
    for (uint32_t i = 0; membership != NULL && i < membership->voter_count; i++) {
        uint64_t voter = membership->voters[group->leader->successor++ % membership->voter_count];
        if (group_online_host_of(group, voter) != NULL && group_keeps_up(group->leader, voter)) {
            group_transfer_leadership(group, voter, why);
            return;
        }
    }
}

bool meta_group_has_moved_votes(const struct meta_group *group, uint64_t *out_term)
{
    const struct raft_membership *membership = group_settled_membership(group);
    if (membership == NULL || group_host_is_leaving(group, group->peers.own_host))
        return false;
    for (uint32_t i = 0; i < membership->voter_count; i++) {
        if (group_replica(group, membership->voters[i]) != NULL)
            continue;
        const struct group_host *host = group_host_of_replica(group, membership->voters[i]);
        if (host == NULL || group_host_is_leaving(group, host->id))
            return false;
    }
    *out_term = group->leader->term;
    return true;
}
