/* Which hosts have a replica when not all of them do; see "the cap" in group_plan.h. */
#include "group_plan.h"

static bool is_member(const struct plan_view *view, const struct plan_replica *replica)
{
    return raft_membership_has(&view->membership, replica->id);
}

/* It is a member or about to become one, and nobody is looking for its successor. */
static bool stays(const struct plan_view *view, const struct plan_replica *replica)
{
    return replica->runs && !replica->overdue && !replica->leaving &&
           (is_member(view, replica) || (!replica->silent && !replica->retiring));
}

/* One replica for each host on which one stays. */
struct holders {
    uint32_t count;
    struct plan_replica of[PLAN_REPLICAS_MAX + PLAN_REPLICA_HOSTS_MAX];
};

static bool holds(const struct holders *holders, uint64_t host)
{
    for (uint32_t i = 0; i < holders->count; i++) {
        if (holders->of[i].host == host)
            return true;
    }
    return false;
}

static void list_holders(const struct plan_view *view, bool members_only, struct holders *out)
{
    out->count = 0;
    for (uint32_t i = 0; i < view->replica_count; i++) {
        const struct plan_replica *replica = &view->replicas[i];
        if (stays(view, replica) && (!members_only || is_member(view, replica)) &&
            !holds(out, replica->host))
            out->of[out->count++] = *replica;
    }
}

/* --- which replicas are needed --- */

static bool has_voter_beside(const struct plan_view *view, const struct plan_replica *replica)
{
    for (uint32_t i = 0; i < view->replica_count; i++) {
        const struct plan_replica *other = &view->replicas[i];
        if (other != replica && other->host == replica->host && other->runs &&
            raft_membership_is_voter(&view->membership, other->id))
            return true;
    }
    return false;
}

bool plan_needs(const struct plan_view *view, const struct plan_replica *replica)
{
    struct holders members;
    if (!view->capped)
        return true;
    /* Its host ignores this leader, so it would neither serve nor delete the replica. As a learner
     * it rejects the leader's entries, which starts an election for a later term. */
    if (replica->ahead)
        return true;
    if (replica->leaving)
        return false;
    if (plan_hosts_remaining(view) <= PLAN_REPLICA_HOSTS_MAX || has_voter_beside(view, replica))
        return true; /* the latter: a voter moves to another drive of its host */
    if (replica->overdue)
        return false;
    list_holders(view, true, &members);
    uint32_t others = members.count - holds(&members, replica->host);
    return others < PLAN_REPLICA_HOSTS_MAX || plan_exchange_gain(view, replica, NULL) > 0;
}

bool plan_moves_within_host(const struct plan_view *view, uint64_t host)
{
    uint32_t running = 0;
    uint32_t full_members = 0;
    for (uint32_t i = 0; i < view->replica_count; i++) {
        const struct plan_replica *replica = &view->replicas[i];
        if (replica->host != host || !replica->runs)
            continue;
        running++;
        full_members += replica->full && is_member(view, replica) &&
                        (raft_membership_is_voter(&view->membership, replica->id) ||
                         !view->capped || plan_hosts_remaining(view) <= PLAN_REPLICA_HOSTS_MAX);
    }
    return running == 1 && full_members == 1 && plan_hosts_remaining(view) >= 3;
}

/* --- invitations --- */

static struct plan_replica replica_on(const struct plan_spare *spare)
{
    return (struct plan_replica){.host = spare->host,
                                 .runs = true,
                                 .full = spare->full,
                                 .domains = {spare->domains[0], spare->domains[1]}};
}

/* Lower is better. A copy that has begun is finished, and an invitation stands among equals. */
static uint64_t rank(const struct plan_spare *spare, uint32_t cost)
{
    return (uint64_t)!spare->copying << 33 | (uint64_t)cost << 1 | !spare->invited;
}

/* The spare host that shares the fewest domains with the holders; NULL if there is none. */
static const struct plan_spare *choose_addition(const struct plan_view *view,
                                                const struct holders *holders)
{
    const struct plan_replica *replicas[PLAN_REPLICA_HOSTS_MAX];
    const struct plan_spare *best = NULL;
    uint64_t best_rank = UINT64_MAX;
    for (uint32_t i = 0; i < holders->count; i++)
        replicas[i] = &holders->of[i];
    for (uint32_t i = 0; i < view->spare_count; i++) {
        const struct plan_spare *spare = &view->spares[i];
        struct plan_replica added = replica_on(spare);
        replicas[holders->count] = &added;
        uint64_t spare_rank = rank(spare, plan_voter_cost(replicas, holders->count + 1));
        if (spare_rank < best_rank && !holds(holders, spare->host)) {
            best = spare;
            best_rank = spare_rank;
        }
    }
    return best;
}

/* The spare host that is the best exchange for a voter; NULL if none is better than the voters. */
static const struct plan_spare *choose_exchange(const struct plan_view *view)
{
    const struct plan_spare *best = NULL;
    uint64_t best_rank = UINT64_MAX;
    for (uint32_t i = 0; i < view->spare_count; i++) {
        const struct plan_spare *spare = &view->spares[i];
        struct plan_replica candidate = replica_on(spare);
        uint32_t gain = plan_exchange_gain(view, &candidate, NULL);
        if (gain > 0 && rank(spare, UINT32_MAX - gain) < best_rank) {
            best = spare;
            best_rank = rank(spare, UINT32_MAX - gain);
        }
    }
    return best;
}

/* They need not keep up: one on a full drive cannot. */
static bool are_online_voters(const struct plan_view *view, const struct holders *holders)
{
    for (uint32_t i = 0; i < holders->count; i++) {
        if (holders->of[i].silent ||
            !raft_membership_is_voter(&view->membership, holders->of[i].id))
            return false;
    }
    return view->membership.learner_count == 0;
}

struct plan_invitations plan_invite(const struct plan_view *view)
{
    struct plan_invitations chosen = {0};
    struct holders holders;
    if (!view->capped || plan_hosts_remaining(view) <= PLAN_REPLICA_HOSTS_MAX)
        return chosen;
    list_holders(view, false, &holders);
    bool may_improve = holders.count == PLAN_REPLICA_HOSTS_MAX && are_online_voters(view, &holders);
    const struct plan_spare *spare = may_improve ? choose_exchange(view) : NULL;
    if (spare != NULL)
        chosen.hosts[chosen.count++] = spare->host;
    while (holders.count < PLAN_REPLICA_HOSTS_MAX &&
           (spare = choose_addition(view, &holders)) != NULL) {
        holders.of[holders.count++] = replica_on(spare);
        chosen.hosts[chosen.count++] = spare->host;
    }
    return chosen;
}
