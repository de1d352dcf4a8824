/* See plan_hosts_next in group_plan.h. */
#include "group_plan.h"
#include <string.h>

static const struct plan_replica *find(const struct plan_view *view, uint64_t id)
{
    for (uint32_t i = 0; i < view->replica_count; i++)
        if (view->replicas[i].id == id && view->replicas[i].runs)
            return &view->replicas[i];
    return NULL;
}

static struct plan_step change(const struct raft_membership *target, const char *why)
{
    return (struct plan_step){.kind = PLAN_CHANGE, .target = *target, .why = why};
}

static struct plan_step transfer(uint64_t voter, const char *why)
{
    return (struct plan_step){.kind = PLAN_TRANSFER, .replica = voter, .why = why};
}

static uint32_t voters_wanted(uint32_t hosts)
{
    return hosts >= 5 ? 5 : hosts >= 3 ? 3 : 1;
}

/* --- outsiders and learners --- */

/* The outsider's host has a member that answers, and that the outsider is not there to relieve of a
 * full drive. */
static bool has_member(const struct plan_view *view, const struct plan_replica *outsider)
{
    for (uint32_t i = 0; i < view->replica_count; i++) {
        const struct plan_replica *replica = &view->replicas[i];
        bool is_relieved = view->hosts >= 3 && replica->full && !outsider->full;
        if (replica->host == outsider->host && replica->runs && !replica->silent && !is_relieved &&
            raft_membership_has(&view->membership, replica->id))
            return true;
    }
    return false;
}

/* `others_only`: this host's are left to plan_next. */
static struct plan_step settle_outsiders(const struct plan_view *view, bool others_only)
{
    for (uint32_t i = 0; i < view->replica_count; i++) {
        const struct plan_replica *replica = &view->replicas[i];
        if (!replica->runs || replica->silent || replica->retiring ||
            raft_membership_has(&view->membership, replica->id) ||
            (others_only && replica->host == view->own_host))
            continue;
        if (has_member(view, replica) || !plan_needs(view, replica))
            return (struct plan_step){.kind = PLAN_DELETE, .replica = replica->id};
        if (view->membership.learner_count == RAFT_LEARNERS_MAX)
            continue;
        struct raft_membership target = view->membership;
        target.learners[target.learner_count++] = replica->id;
        return change(&target, "a host has a new replica");
    }
    return (struct plan_step){0};
}

static struct plan_step leave_out_gone(const struct plan_view *view)
{
    struct raft_membership target = view->membership;
    target.learner_count = 0;
    memset(target.learners, 0, sizeof target.learners);
    for (uint32_t i = 0; i < view->membership.learner_count; i++)
        if (find(view, view->membership.learners[i]) != NULL)
            target.learners[target.learner_count++] = view->membership.learners[i];
    if (target.learner_count == view->membership.learner_count)
        return (struct plan_step){0};
    return change(&target, "a learner is missing");
}

/* --- voters, one a host --- */

static bool has_voter_on(const struct plan_view *view, const struct raft_membership *target,
                         uint64_t host)
{
    for (uint32_t i = 0; i < target->voter_count; i++)
        if (find(view, target->voters[i])->host == host)
            return true;
    return false;
}

static void choose(const struct plan_view *view, struct raft_membership *target, uint64_t id,
                   uint32_t wanted)
{
    const struct plan_replica *replica = find(view, id);
    if (replica != NULL && !replica->leaving && target->voter_count < wanted &&
        !has_voter_on(view, target, replica->host))
        target->voters[target->voter_count++] = id;
}

/* Of the present voters those that answer first, then learners that have caught up. */
static uint32_t choose_voters(const struct plan_view *view, uint32_t wanted,
                              struct raft_membership *target)
{
    const struct raft_membership *m = &view->membership;
    choose(view, target, view->leader, wanted);
    for (unsigned silent = 0; silent < 2; silent++)
        for (uint32_t i = 0; i < m->voter_count; i++) {
            const struct plan_replica *replica = find(view, m->voters[i]);
            if (replica != NULL && replica->silent == (silent != 0))
                choose(view, target, m->voters[i], wanted);
        }
    uint32_t kept = target->voter_count;
    for (uint32_t i = 0; i < m->learner_count; i++) {
        const struct plan_replica *replica = find(view, m->learners[i]);
        if (replica != NULL && replica->ready && !replica->silent)
            choose(view, target, m->learners[i], wanted);
    }
    return kept;
}

/* Who was a member and is no voter now stays a learner, one a host. */
static void keep_others(const struct plan_view *view, struct raft_membership *target)
{
    const struct raft_membership *m = &view->membership;
    const uint64_t *const parts[] = {m->learners, m->voters};
    const uint32_t counts[] = {m->learner_count, m->voter_count};
    for (unsigned part = 0; part < 2; part++)
        for (uint32_t i = 0; i < counts[part]; i++) {
            const struct plan_replica *replica = find(view, parts[part][i]);
            bool taken = replica == NULL || has_voter_on(view, target, replica->host);
            for (uint32_t j = 0; !taken && j < target->learner_count; j++)
                taken = find(view, target->learners[j])->host == replica->host;
            if (!taken && target->learner_count < RAFT_LEARNERS_MAX)
                target->learners[target->learner_count++] = parts[part][i];
        }
}

/* An even number of voters bears no more losses than one less. */
static struct plan_step choose_members(const struct plan_view *view)
{
    uint32_t wanted = voters_wanted(plan_hosts_remaining(view));
    struct raft_membership target = {0};
    uint32_t kept = choose_voters(view, wanted, &target);
    if (target.voter_count % 2 == 0) {
        if (target.voter_count == kept)
            return (struct plan_step){0}; /* one of them is missed, and has no successor yet */
        target.voters[--target.voter_count] = 0;
    }
    bool same = kept == view->membership.voter_count && target.voter_count == kept;
    if (same || target.voter_count < kept ||
        (target.voter_count < wanted && target.voter_count < view->membership.voter_count))
        return (struct plan_step){0};
    keep_others(view, &target);
    return change(&target, "the voters are being adjusted to the hosts");
}

/* --- voters, spread over failure domains --- */

/* An unknown domain (0) counts as shared. Otherwise a host that was just replaced, and so has left
 * the layout, would look like the best location for a voter until its heartbeat expires. */
static bool may_share_domain(uint8_t a, uint8_t b)
{
    return a == 0 || b == 0 || a == b;
}

/* Lower is better. In order of importance: voters that are gone, pairs of voters that share a
 * domain, and voters on full drives. The fewest pairs also means the fewest voters in any one
 * domain. */
uint32_t plan_voter_cost(const struct plan_replica *const *voters, uint32_t count)
{
    uint32_t gone = 0;
    uint32_t pairs[2] = {0};
    uint32_t full = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct plan_replica *voter = voters[i];
        gone += voter == NULL || voter->overdue;
        full += voter != NULL && voter->full;
        for (uint32_t j = 0; voter != NULL && j < i; j++) {
            const struct plan_replica *other = voters[j];
            for (unsigned level = 0; other != NULL && level < 2; level++)
                pairs[level] += may_share_domain(voter->domains[level], other->domains[level]);
        }
    }
    return gone << 24 | pairs[0] << 16 | pairs[1] << 8 | full;
}

/* The voter on `host`; NULL. */
static const struct plan_replica *find_voter_on(const struct plan_view *view, uint64_t host)
{
    for (uint32_t i = 0; host != 0 && i < view->membership.voter_count; i++) {
        const struct plan_replica *voter = find(view, view->membership.voters[i]);
        if (voter != NULL && voter->host == host)
            return voter;
    }
    return NULL;
}

/* The voter that the hints want to move, until it has moved; NULL. */
static const struct plan_replica *find_hinted_voter(const struct plan_view *view)
{
    bool is_open = view->hints.to_host != 0 && find_voter_on(view, view->hints.to_host) == NULL;
    return is_open ? find_voter_on(view, view->hints.from_host) : NULL;
}

uint32_t plan_exchange_gain(const struct plan_view *view, const struct plan_replica *candidate,
                            uint32_t *out_at)
{
    const struct raft_membership *m = &view->membership;
    const struct plan_replica *voters[RAFT_VOTERS_MAX] = {0};
    for (uint32_t i = 0; i < m->voter_count; i++)
        voters[i] = find(view, m->voters[i]);
    uint32_t before = plan_voter_cost(voters, m->voter_count);
    const struct plan_replica *hinted =
        candidate->host == view->hints.to_host ? find_hinted_voter(view) : NULL;
    uint32_t best = 0;
    for (uint32_t i = 0; i < m->voter_count; i++) {
        const struct plan_replica *voter = voters[i];
        voters[i] = candidate;
        uint32_t cost = plan_voter_cost(voters, m->voter_count);
        voters[i] = voter;
        if (m->voters[i] == view->leader || cost > before)
            continue;
        uint32_t gain = 2 * (before - cost) + (hinted != NULL && voter == hinted);
        if (gain <= best)
            continue;
        best = gain;
        if (out_at != NULL)
            *out_at = i;
    }
    return best;
}

static bool can_vote(const struct plan_view *view, uint64_t learner)
{
    const struct raft_membership *m = &view->membership;
    const struct plan_replica *replica = find(view, learner);
    if (replica == NULL || !replica->ready || replica->silent || replica->leaving)
        return false;
    for (uint32_t i = 0; i < m->voter_count; i++) {
        const struct plan_replica *voter = find(view, m->voters[i]);
        if (voter != NULL && voter->host == replica->host)
            return false;
    }
    return true;
}

/* Exchange one voter for a learner that has caught up. No fewer voters are online afterwards, and
 * every exchange lowers the cost or fulfils the hint, so they end. The leader stays: a domain that
 * has too many voters has another one to give up. */
static struct plan_step exchange_voter(const struct plan_view *view)
{
    const struct raft_membership *m = &view->membership;
    struct plan_step step = {0};
    uint32_t best = 0;
    for (uint32_t l = 0; l < m->learner_count; l++) {
        uint32_t v = 0;
        if (!can_vote(view, m->learners[l]))
            continue;
        uint32_t gain = plan_exchange_gain(view, find(view, m->learners[l]), &v);
        if (gain <= best)
            continue;
        struct raft_membership target = *m;
        target.voters[v] = m->learners[l];
        target.learners[l] = m->voters[v]; /* if it is gone, leave_out_gone follows */
        best = gain;
        step = change(&target, "another host is a better location for a voter");
    }
    return step;
}

/* --- replicas on full drives --- */

/* Another member on the learner's host; NULL. */
static const struct plan_replica *find_sibling(const struct plan_view *view,
                                               const struct plan_replica *learner)
{
    for (uint32_t i = 0; i < view->replica_count; i++) {
        const struct plan_replica *other = &view->replicas[i];
        if (other != learner && other->host == learner->host && other->runs &&
            raft_membership_has(&view->membership, other->id))
            return other;
    }
    return NULL;
}

static void remove_learner(struct raft_membership *target, uint32_t at)
{
    target->learners[at] = target->learners[--target->learner_count];
    target->learners[target->learner_count] = 0;
}

static void replace_id(uint64_t *ids, uint32_t count, uint64_t from, uint64_t to)
{
    for (uint32_t i = 0; i < count; i++)
        ids[i] = ids[i] == from ? to : ids[i];
}

/* A host whose replica is on a full drive makes a second one, which joins as a learner and, once it
 * has caught up, takes the place of the first. The one that leaves the membership is then deleted
 * as an outsider. A full leader passes the leadership on first (group_space.h). */
static struct plan_step leave_full_drive(const struct plan_view *view)
{
    const struct raft_membership *m = &view->membership;
    for (uint32_t i = 0;
         m->voter_count == voters_wanted(plan_hosts_remaining(view)) && i < m->learner_count; i++) {
        const struct plan_replica *learner = find(view, m->learners[i]);
        const struct plan_replica *old = learner == NULL ? NULL : find_sibling(view, learner);
        if (old == NULL || learner->silent)
            continue;
        struct raft_membership target = *m;
        remove_learner(&target, i);
        if (!old->full && (old->ready || raft_membership_is_voter(m, old->id)))
            return change(&target, "a host needs only one replica");
        if (learner->full || !learner->ready || old->id == view->leader)
            continue;
        replace_id(target.voters, target.voter_count, old->id, learner->id);
        replace_id(target.learners, target.learner_count, old->id, learner->id);
        return change(&target, "a replica is moving off a full drive");
    }
    return (struct plan_step){0};
}

/* --- two hosts --- */

static bool is_elsewhere(const struct plan_view *view, uint64_t id)
{
    const struct plan_replica *replica = find(view, id);
    return replica != NULL && replica->host != view->own_host;
}

/* As if this host were alone; the copy on the other one stays. */
static struct plan_step plan_own_drives(const struct plan_view *view)
{
    struct plan_view own = *view;
    own.replica_count = own.membership.learner_count = 0;
    for (uint32_t i = 0; i < view->replica_count; i++)
        if (view->replicas[i].host == view->own_host)
            own.replicas[own.replica_count++] = view->replicas[i];
    for (uint32_t i = 0; i < view->membership.learner_count; i++)
        if (!is_elsewhere(view, view->membership.learners[i]))
            own.membership.learners[own.membership.learner_count++] = view->membership.learners[i];
    struct plan_step step = plan_next(&own);
    for (uint32_t i = 0; step.kind == PLAN_CHANGE && i < view->membership.learner_count; i++)
        if (is_elsewhere(view, view->membership.learners[i]) &&
            step.target.learner_count < RAFT_LEARNERS_MAX)
            step.target.learners[step.target.learner_count++] = view->membership.learners[i];
    return step;
}

/* --- hosts that leave --- */

/* A voter is on a leaving host or, if only one host is to have voters, not on the leader's. */
static bool has_misplaced_voter(const struct plan_view *view, bool few)
{
    for (uint32_t i = 0; i < view->replica_count; i++) {
        const struct plan_replica *replica = &view->replicas[i];
        if (raft_membership_is_voter(&view->membership, replica->id) &&
            (replica->leaving || (few && replica->host != view->own_host)))
            return true;
    }
    return false;
}

static bool is_current(const struct plan_view *view, uint64_t id)
{
    const struct plan_replica *replica = find(view, id);
    return replica != NULL && replica->ready && !replica->silent && !replica->leaving;
}

/* The leader hands over first, so that it never has to remove itself (Raft thesis §4.2.2). */
static struct plan_step replace_leader(const struct plan_view *view)
{
    const struct raft_membership *m = &view->membership;
    for (uint32_t i = 0; i < m->voter_count; i++) {
        if (is_current(view, m->voters[i]))
            return transfer(m->voters[i], "this host is giving up its replica");
    }
    for (uint32_t i = 0; m->voter_count < RAFT_VOTERS_MAX && i < m->learner_count; i++) {
        if (!is_current(view, m->learners[i]))
            continue;
        struct raft_membership target = *m;
        target.voters[target.voter_count++] = m->learners[i];
        remove_learner(&target, i);
        return change(&target, "the leader's host is leaving");
    }
    return (struct plan_step){.kind = PLAN_WAIT};
}

/* The leader, then current voters and learners. Voters that lag or are silent only fill up, and
 * never form the majority. False: the remaining hosts do not have that many. */
static bool choose_remaining(const struct plan_view *view, uint32_t wanted,
                             struct raft_membership *target)
{
    const struct raft_membership *m = &view->membership;
    choose(view, target, view->leader, wanted);
    for (uint32_t i = 0; i < m->voter_count + m->learner_count; i++) {
        uint64_t id = i < m->voter_count ? m->voters[i] : m->learners[i - m->voter_count];
        if (is_current(view, id))
            choose(view, target, id, wanted);
    }
    bool has_majority = target->voter_count > wanted / 2;
    for (uint32_t i = 0; i < m->voter_count; i++)
        choose(view, target, m->voters[i], wanted);
    return has_majority && target->voter_count == wanted;
}

/* All votes leave in one joint change, so the group goes straight to its final size. */
static struct plan_step move_votes(const struct plan_view *view)
{
    if (find(view, view->leader)->leaving)
        return replace_leader(view);
    struct raft_membership target = {0};
    if (!choose_remaining(view, voters_wanted(plan_hosts_remaining(view)), &target))
        return (struct plan_step){.kind = PLAN_WAIT};
    keep_others(view, &target);
    /* A sole voter commits nothing without its learners. */
    for (uint32_t i = target.learner_count; target.voter_count == 1 && i > 0; i--) {
        if (find(view, target.learners[i - 1])->silent)
            remove_learner(&target, i - 1);
    }
    return change(&target, "hosts are leaving");
}

/* --- learners beyond the cap --- */

static bool voters_are_current(const struct plan_view *view)
{
    const struct raft_membership *m = &view->membership;
    for (uint32_t i = 0; i < m->voter_count; i++) {
        if (!is_current(view, m->voters[i]))
            return false;
    }
    return m->voter_count >= voters_wanted(plan_hosts_remaining(view));
}

/* While a voter is in doubt, a learner that works is kept: it may be the successor. */
static struct plan_step drop_surplus(const struct plan_view *view)
{
    struct raft_membership target = view->membership;
    bool are_current = voters_are_current(view);
    for (uint32_t i = target.learner_count; i > 0; i--) {
        const struct plan_replica *learner = find(view, target.learners[i - 1]);
        if (learner != NULL && (are_current || learner->overdue) && !plan_needs(view, learner))
            remove_learner(&target, i - 1);
    }
    if (target.learner_count == view->membership.learner_count)
        return (struct plan_step){0};
    return change(&target, "a learner is no longer needed");
}

/* --- hints --- */

static bool can_lead(const struct plan_view *view, const struct plan_replica *voter)
{
    return voter != NULL && is_current(view, voter->id) && !voter->full;
}

/* A leader is never exchanged, so one whose vote is to move hands over first. */
static struct plan_step follow_leader_hint(const struct plan_view *view)
{
    const struct raft_membership *m = &view->membership;
    const struct plan_replica *moving = find_hinted_voter(view);
    const struct plan_replica *wanted = find_voter_on(view, view->hints.leader_host);
    if (wanted != moving && can_lead(view, wanted) && wanted->id != view->leader)
        return transfer(wanted->id, "another host is to lead this range");
    for (uint32_t i = 0; moving != NULL && moving->id == view->leader && i < m->voter_count; i++) {
        if (m->voters[i] != view->leader && can_lead(view, find(view, m->voters[i])))
            return transfer(m->voters[i], "this host's vote is to move");
    }
    return (struct plan_step){0};
}

/* --- the whole --- */

struct plan_step plan_hosts_next(const struct plan_view *view)
{
    bool few = plan_hosts_remaining(view) < 3;
    struct plan_step step = settle_outsiders(view, few);
    if (step.kind == PLAN_NOTHING)
        step = leave_out_gone(view);
    if (step.kind == PLAN_NOTHING && view->lagging != 0 && find(view, view->lagging) != NULL)
        step = (struct plan_step){.kind = PLAN_REMAKE, .replica = view->lagging};
    if (step.kind == PLAN_NOTHING && has_misplaced_voter(view, few))
        step = move_votes(view);
    if (step.kind == PLAN_NOTHING)
        step = few ? plan_own_drives(view) : choose_members(view);
    if (step.kind == PLAN_NOTHING && !few)
        step = exchange_voter(view);
    if (step.kind == PLAN_NOTHING && !few)
        step = leave_full_drive(view);
    if (step.kind == PLAN_NOTHING)
        step = drop_surplus(view);
    if (step.kind == PLAN_NOTHING && !few)
        step = follow_leader_hint(view);
    return step;
}

bool plan_hosts_are_settled(const struct plan_view *view)
{
    const struct raft_membership *m = &view->membership;
    uint32_t voters = 0;
    uint32_t members = 0;
    for (uint32_t i = 0; i < view->replica_count; i++) {
        const struct plan_replica *replica = &view->replicas[i];
        if (!is_current(view, replica->id))
            continue;
        voters += raft_membership_is_voter(m, replica->id);
        members += raft_membership_has(m, replica->id);
    }
    uint32_t hosts = plan_hosts_remaining(view);
    bool is_capped = view->capped && hosts > PLAN_REPLICA_HOSTS_MAX;
    return voters >= voters_wanted(hosts) && voters == m->voter_count &&
           members >= (is_capped ? PLAN_REPLICA_HOSTS_MAX : hosts);
}
