/* The next safe step towards the chosen replicas; see group_plan.h. */
#include "group_plan.h"

#include <assert.h>

/* A change promotes only learners that keep up, and gives up votes only if a majority of the
 * remaining voters is current. */
static void assert_safe(const struct plan_view *view, const struct raft_membership *target)
{
    const struct raft_membership *m = &view->membership;
    uint32_t current = 0;
    for (uint32_t i = 0; i < target->voter_count; i++) {
        uint64_t id = target->voters[i];
        assert(raft_membership_has(m, id));
        assert(raft_membership_is_voter(m, id) || plan_is_current(view, id));
        current += plan_is_current(view, id);
    }
    assert(target->voter_count >= m->voter_count || current > target->voter_count / 2);
    for (uint32_t i = 0; i < target->learner_count; i++)
        assert(!raft_membership_is_voter(target, target->learners[i]));
}

static struct plan_step change(const struct plan_view *view, const struct raft_membership *target,
                               const char *why)
{
    assert_safe(view, target);
    return (struct plan_step){.kind = PLAN_CHANGE, .target = *target, .why = why};
}

static struct plan_step transfer(const struct plan_view *view, uint64_t voter, const char *why)
{
    assert(raft_membership_is_voter(&view->membership, voter));
    assert(voter != view->leader);
    return (struct plan_step){.kind = PLAN_TRANSFER, .replica = voter, .why = why};
}

/* A replica outside the membership joins as a learner or is deleted. */
static struct plan_step settle_outsider(const struct plan_view *view)
{
    for (uint32_t i = 0; i < view->replica_count; i++) {
        const struct plan_replica *replica = &view->replicas[i];
        if (!replica->runs || plan_is_absent(replica) || replica->retiring ||
            raft_membership_has(&view->membership, replica->id))
            continue;
        if (!plan_admits(view, replica))
            return (struct plan_step){.kind = PLAN_DELETE, .replica = replica->id};
        if (view->membership.learner_count == RAFT_LEARNERS_MAX || plan_postpones(view, replica))
            continue;
        struct raft_membership target = view->membership;
        target.learners[target.learner_count++] = replica->id;
        return change(view, &target, "a replica joins");
    }
    return (struct plan_step){0};
}

/* The leader hands over first, so that it never has to remove itself (Raft thesis §4.2.2). */
static struct plan_step replace_leader(const struct plan_view *view)
{
    const struct raft_membership *m = &view->membership;
    for (uint32_t i = 0; i < m->voter_count; i++) {
        if (plan_is_current(view, m->voters[i]))
            return transfer(view, m->voters[i], "this host is giving up its replica");
    }
    for (uint32_t i = 0; m->voter_count < RAFT_VOTERS_MAX && i < m->learner_count; i++) {
        if (!plan_is_current(view, m->learners[i]))
            continue;
        struct raft_membership target = *m;
        target.voters[target.voter_count++] = m->learners[i];
        target.learners[i] = target.learners[--target.learner_count];
        return change(view, &target, "the leader's host is leaving");
    }
    return (struct plan_step){.kind = PLAN_WAIT};
}

static bool can_take_over(const struct plan_view *view, const struct plan_replica *voter)
{
    return voter != NULL && voter->id != view->leader && plan_is_current(view, voter->id) &&
           !voter->full;
}

/* A leader is never exchanged for another host, so one whose vote is to move hands over first. */
static struct plan_step follow_leader_hint(const struct plan_view *view)
{
    const struct raft_membership *m = &view->membership;
    const struct plan_replica *moving = plan_find_hinted_voter(view);
    const struct plan_replica *wanted = plan_find_voter_on(view, view->hints.leader_host);
    if (view->hints.leader_host != 0 && wanted != moving && can_take_over(view, wanted))
        return transfer(view, wanted->id, "another host is to lead this range");
    for (uint32_t i = 0; moving != NULL && moving->id == view->leader && i < m->voter_count; i++) {
        if (can_take_over(view, plan_find(view, m->voters[i])))
            return transfer(view, m->voters[i], "this host's vote is to move");
    }
    return (struct plan_step){0};
}

/* Without one a new replica could not join, and it would take the place of a voter that a drive
 * which has missed a split is about to create (I94). */
static bool has_quorum(const struct plan_view *view)
{
    uint32_t running = 0;
    for (uint32_t i = 0; i < view->membership.voter_count; i++)
        running += plan_find(view, view->membership.voters[i]) != NULL;
    return running > view->membership.voter_count / 2;
}

struct plan_step plan_next(const struct plan_view *view)
{
    const struct plan_replica *leader = plan_find(view, view->leader);
    assert(leader != NULL);
    assert(view->hosts_leaving < view->hosts);
    assert(view->membership.old_voter_count == 0);
    struct plan_step step = settle_outsider(view);
    if (step.kind != PLAN_NOTHING)
        return step;
    struct plan_choice choice = plan_choose_survivors(view);
    if (choice.why != NULL)
        return change(view, &choice.members, choice.why);
    if (leader->leaving)
        return replace_leader(view);
    if (plan_assess(view).makes) /* before any copy is given up */
        return (struct plan_step){.kind = has_quorum(view) ? PLAN_MAKE : PLAN_WAIT};
    choice = plan_choose(view);
    if (choice.why != NULL)
        return change(view, &choice.members, choice.why);
    if (choice.waits)
        return (struct plan_step){.kind = PLAN_WAIT};
    return plan_spans_hosts(view) ? follow_leader_hint(view) : (struct plan_step){0};
}

struct plan_step plan_let_go(const struct plan_view *view)
{
    if (!raft_membership_has_sole_voter(&view->membership))
        return (struct plan_step){0};
    struct plan_choice choice = plan_choose_survivors(view);
    if (choice.why == NULL)
        return (struct plan_step){0};
    return change(view, &choice.members,
                  "the only voter continues without a learner that cannot append");
}

static bool does_without(const struct plan_view *view, uint64_t replica)
{
    const struct raft_membership *m = &view->membership;
    uint32_t healthy = 0;
    for (uint32_t i = 0; i < m->voter_count; i++) {
        const struct plan_replica *voter = plan_find(view, m->voters[i]);
        healthy += voter != NULL && voter->id != replica && voter->backs_commits && !voter->silent;
    }
    return m->voter_count >= 3 && healthy > m->voter_count / 2;
}

bool plan_may_give_up(const struct plan_view *view, uint64_t replica, bool successor_fits)
{
    if (raft_membership_is_voter(&view->membership, replica))
        return successor_fits && does_without(view, replica);
    /* The files of a sole voter's former learner are the only other copy. */
    if (replica != 0 || raft_membership_has_sole_voter(&view->membership))
        return successor_fits;
    return does_without(view, 0);
}
