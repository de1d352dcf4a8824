/* The replica planner: scenarios for 2 to 14 hosts, and its promises on a model of the hosts and
 * drives that carries out every step. */
#include "group_plan.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

enum { STEPS_MAX = 64, OUT = 100 };

static uint64_t host_of(const struct plan_view *view, uint64_t replica)
{
    for (uint32_t i = 0; i < view->replica_count; i++)
        if (view->replicas[i].id == replica)
            return view->replicas[i].host;
    return OUT + replica; /* it is gone */
}

/* Host i has replica 10 + i; the first one founded the group. */
static struct plan_view begin(uint32_t hosts)
{
    struct plan_view view = {.membership = {.voters = {10}, .voter_count = 1},
                             .leader = 10,
                             .hosts = hosts,
                             .drives = 1,
                             .drives_able = 1};
    for (uint32_t i = 0; i < hosts; i++)
        view.replicas[view.replica_count++] =
            (struct plan_replica){.id = 10 + i, .host = i, .runs = true, .ready = true};
    return view;
}

static void check_voters(const struct plan_view *view)
{
    const struct raft_membership *m = &view->membership;
    for (uint32_t i = 0; i < m->voter_count; i++)
        for (uint32_t j = 0; j < i; j++)
            assert_int_not_equal(host_of(view, m->voters[i]), host_of(view, m->voters[j]));
}

/* As the reconciler does, with each change committed before the next look. */
static void carry_out(struct plan_view *view)
{
    for (unsigned steps = 0; steps < STEPS_MAX; steps++) {
        struct plan_step step = plan_next(view);
        if (step.kind == PLAN_NOTHING)
            return;
        assert_int_equal(step.kind, PLAN_CHANGE);
        assert_true(raft_membership_is_voter(&step.target, view->leader));
        view->membership = step.target;
        check_voters(view);
    }
    fail_msg("the plan does not end");
}

static uint32_t voters_that_run(const struct plan_view *view)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < view->replica_count; i++)
        count += view->replicas[i].runs &&
                 raft_membership_is_voter(&view->membership, view->replicas[i].id);
    return count;
}

static void each_host_has_a_member_and_some_have_voters(void **state)
{
    static const uint32_t voters[] = {0, 0, 1, 3, 3, 5};
    (void)state;
    for (uint32_t hosts = 2; hosts <= PLAN_REPLICA_HOSTS_MAX; hosts++) {
        struct plan_view view = begin(hosts);
        carry_out(&view);
        assert_int_equal(view.membership.voter_count, voters[hosts]);
        assert_int_equal(view.membership.voter_count + view.membership.learner_count, hosts);
        if (hosts > 2)
            assert_true(plan_assess(&view).complete);
    }
}

/* Its place is taken where there is somebody for it, and it can be replaced. */
static void lose_host(uint32_t hosts, uint32_t lost)
{
    struct plan_view view = begin(hosts);
    carry_out(&view);
    view.replicas[lost].runs = view.replicas[lost].ready = false;
    for (uint32_t i = 0; view.leader == 10 + lost; i++) { /* elects another one */
        if (i != lost && raft_membership_is_voter(&view.membership, 10 + i))
            view.leader = 10 + i;
    }
    view.own_host = view.leader - 10;
    carry_out(&view);
    uint32_t wanted = hosts >= 5 ? 5 : 3;
    assert_int_equal(voters_that_run(&view), hosts > wanted ? wanted : wanted - 1);
    assert_false(plan_assess(&view).complete);
    view.replicas[lost] =
        (struct plan_replica){.id = OUT, .host = lost, .runs = true, .ready = true};
    carry_out(&view);
    assert_int_equal(voters_that_run(&view), wanted);
    assert_true(raft_membership_has(&view.membership, OUT));
    assert_false(raft_membership_has(&view.membership, 10 + lost));
    assert_true(plan_assess(&view).complete);
}

static void any_host_can_be_lost_and_replaced(void **state)
{
    (void)state;
    for (uint32_t hosts = 3; hosts <= PLAN_REPLICA_HOSTS_MAX; hosts++)
        for (uint32_t lost = 0; lost < hosts; lost++)
            lose_host(hosts, lost);
}

/* Two voters bear no loss, and one does without the other. */
static void voters_are_never_an_even_number(void **state)
{
    (void)state;
    for (uint32_t hosts = 3; hosts <= PLAN_REPLICA_HOSTS_MAX; hosts++) {
        for (uint32_t ready = 1; ready <= hosts; ready++) {
            struct plan_view view = begin(hosts);
            for (uint32_t i = ready; i < hosts; i++)
                view.replicas[i].ready = false;
            carry_out(&view);
            assert_int_equal(view.membership.voter_count % 2, 1);
        }
    }
}

/* The second replica of host `host` appears beside a full one, which is replica 10 + host. */
static struct plan_view begin_move(uint32_t hosts, uint32_t host)
{
    struct plan_view view = begin(hosts);
    carry_out(&view);
    view.replicas[host].full = true;
    carry_out(&view);
    view.replicas[view.replica_count++] =
        (struct plan_replica){.id = OUT, .host = host, .runs = true};
    carry_out(&view);
    assert_true(raft_membership_has(&view.membership, 10 + host)); /* until it has caught up */
    assert_true(raft_membership_has(&view.membership, OUT));
    return view;
}

static void assert_one_change_then_deletion(struct plan_view *view, uint64_t deleted)
{
    uint32_t voters = view->membership.voter_count;
    struct plan_step step = plan_next(view);
    assert_int_equal(step.kind, PLAN_CHANGE);
    view->membership = step.target;
    check_voters(view);
    assert_int_equal(view->membership.voter_count, voters);
    assert_int_equal(voters + view->membership.learner_count, view->hosts);
    step = plan_next(view);
    assert_int_equal(step.kind, PLAN_DELETE);
    assert_int_equal(step.replica, deleted);
}

static void a_full_replica_is_replaced_only_by_one_that_has_caught_up(void **state)
{
    (void)state;
    for (uint32_t hosts = 2; hosts <= PLAN_REPLICA_HOSTS_MAX; hosts++) {
        for (uint32_t host = 1; host < hosts; host++) {
            struct plan_view view = begin_move(hosts, host);
            view.replicas[hosts].ready = true;
            assert_one_change_then_deletion(&view, 10 + host);

            view = begin_move(hosts, host);
            view.replicas[host].full = false; /* space came back first */
            struct plan_step step = plan_next(&view);
            assert_true(raft_membership_has(&step.target, 10 + host));
            assert_one_change_then_deletion(&view, OUT);
        }
    }
}

/* A replaced host leaves the layout at once, but seems online until its heartbeat expires. */
static void an_unknown_location_is_no_reason_to_become_a_voter(void **state)
{
    (void)state;
    struct plan_view view = begin(4);
    carry_out(&view);
    for (uint32_t i = 0; i < 4; i++) {
        uint8_t domain = raft_membership_is_voter(&view.membership, view.replicas[i].id) ? 1 : 0;
        view.replicas[i].domains[0] = view.replicas[i].domains[1] = domain;
    }
    assert_int_equal(plan_next(&view).kind, PLAN_NOTHING);
}

static void a_voter_leaves_a_full_host_for_one_that_is_online(void **state)
{
    (void)state;
    struct plan_view view = begin(4);
    carry_out(&view);
    view.replicas[1].full = view.replicas[3].silent = true;
    carry_out(&view);
    assert_true(raft_membership_is_voter(&view.membership, 11));
    view.replicas[3].silent = false;
    carry_out(&view);
    assert_false(raft_membership_is_voter(&view.membership, 11));
    assert_int_equal(voters_that_run(&view), 3);
}

static void a_replacement_votes_while_another_voter_is_still_gone(void **state)
{
    (void)state;
    struct plan_view view = begin(5);
    carry_out(&view);
    view.replicas[4].runs = view.replicas[4].ready = false;
    view.replicas[3] = (struct plan_replica){.id = OUT, .host = 3, .runs = true, .ready = true};
    carry_out(&view);
    assert_int_equal(view.membership.voter_count, 5);
    assert_int_equal(view.membership.learner_count, 0);
    assert_int_equal(voters_that_run(&view), 4);
}

static struct plan_replica *replica_of(struct plan_view *view, uint64_t id)
{
    return &view->replicas[id - 10];
}

/* As carry_out, but the leadership moves too, and every configuration has a running majority. */
static void carry_out_removal(struct plan_view *view)
{
    for (unsigned steps = 0; steps < STEPS_MAX; steps++) {
        struct plan_step step = plan_next(view);
        if (step.kind == PLAN_NOTHING)
            return;
        if (step.kind == PLAN_TRANSFER) {
            assert_true(raft_membership_is_voter(&view->membership, step.replica));
            assert_false(replica_of(view, step.replica)->silent);
            view->leader = step.replica;
            view->own_host = host_of(view, step.replica);
            continue;
        }
        if (step.kind == PLAN_DELETE) {
            assert_true(replica_of(view, step.replica)->leaving);
            assert_false(raft_membership_has(&view->membership, step.replica));
            replica_of(view, step.replica)->runs = false;
            continue;
        }
        assert_int_equal(step.kind, PLAN_CHANGE);
        assert_true(raft_membership_is_voter(&step.target, view->leader));
        uint32_t online = 0;
        for (uint32_t i = 0; i < step.target.voter_count; i++)
            online += !replica_of(view, step.target.voters[i])->silent;
        assert_true(online > step.target.voter_count / 2);
        view->membership = step.target;
    }
    fail_msg("the plan does not end");
}

/* `leaving` is a mask of hosts. Host `dead` is offline, if it is one of them. */
static void check_removal(uint32_t hosts, uint32_t leaving, uint32_t dead)
{
    struct plan_view view = begin(hosts);
    carry_out(&view);
    for (uint32_t i = 0; i < hosts; i++) {
        view.replicas[i].leaving = (leaving >> i & 1) != 0;
        view.replicas[i].silent = view.replicas[i].leaving && i == dead;
        view.hosts_leaving += view.replicas[i].leaving;
    }
    carry_out_removal(&view);
    uint32_t remaining = hosts - view.hosts_leaving;
    assert_int_equal(view.membership.voter_count, remaining >= 5 ? 5 : remaining >= 3 ? 3 : 1);
    for (uint32_t i = 0; i < hosts; i++) {
        const struct plan_replica *replica = &view.replicas[i];
        assert_false(replica->leaving && raft_membership_is_voter(&view.membership, replica->id));
        assert_true(replica->leaving || raft_membership_has(&view.membership, replica->id));
    }
    assert_true(plan_assess(&view).complete);
}

static void votes_move_off_every_set_of_leaving_hosts(void **state)
{
    (void)state;
    for (uint32_t hosts = 2; hosts <= PLAN_REPLICA_HOSTS_MAX; hosts++) {
        for (uint32_t leaving = 1; leaving < (1u << hosts) - 1; leaving++) {
            for (uint32_t dead = 1; dead <= hosts; dead++)
                check_removal(hosts, leaving, dead);
        }
    }
}

static void a_leaving_voter_stays_until_a_successor_has_caught_up(void **state)
{
    (void)state;
    struct plan_view view = begin(4);
    carry_out(&view);
    replica_of(&view, view.membership.voters[1])->leaving = true;
    replica_of(&view, view.membership.learners[0])->ready = false;
    view.hosts_leaving = 1;
    assert_int_equal(plan_next(&view).kind, PLAN_WAIT);
}

/* --- the model --- */

enum { HOSTS_MAX = 8 };

struct host {
    uint32_t drives; /* listed */
    uint32_t free;   /* of those, the ones that take a replica */
    uint8_t domains[2];
    bool silent, leaving;
};

/* Host ids are 1 + the index in `hosts`. */
struct world {
    struct plan_view view;
    struct host hosts[HOSTS_MAX];
    uint64_t last_id;
};

static struct host *host_by_id(struct world *world, uint64_t host)
{
    return &world->hosts[host - 1];
}

static uint32_t replicas_on(const struct plan_view *view, uint64_t host)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < view->replica_count; i++)
        count += view->replicas[i].host == host;
    return count;
}

static bool make_replica(struct world *world, uint64_t host)
{
    struct host *of = host_by_id(world, host);
    if (of->free == 0 || of->silent || of->leaving)
        return false;
    of->free--;
    world->view.replicas[world->view.replica_count++] =
        (struct plan_replica){.id = ++world->last_id, .host = host, .runs = true, .joins = true};
    return true;
}

static void remove_replica(struct world *world, uint64_t id, bool frees_drive)
{
    struct plan_view *view = &world->view;
    struct plan_replica *replica = &view->replicas[plan_find(view, id) - view->replicas];
    host_by_id(world, replica->host)->free += frees_drive && !replica->full;
    *replica = view->replicas[--view->replica_count];
}

/* Derive the view from the hosts, after electing a leader if there is none. */
static void look(struct world *world)
{
    struct plan_view *view = &world->view;
    view->hosts_leaving = view->spare_count = 0;
    for (uint32_t i = 0; i < view->replica_count; i++) {
        struct plan_replica *replica = &view->replicas[i];
        const struct host *host = host_by_id(world, replica->host);
        memcpy(replica->domains, host->domains, sizeof host->domains);
        replica->silent = host->silent;
        replica->overdue = host->silent;
        replica->leaving = host->leaving;
        replica->joins &= !raft_membership_has(&view->membership, replica->id);
    }
    for (uint32_t i = 0; i < view->membership.voter_count; i++) {
        const struct plan_replica *leader = plan_find(view, view->leader);
        if (leader == NULL || leader->silent ||
            !raft_membership_is_voter(&view->membership, leader->id))
            view->leader = view->membership.voters[i];
    }
    for (uint64_t id = 1; id <= view->hosts; id++) {
        const struct host *host = host_by_id(world, id);
        view->hosts_leaving += host->leaving;
        if (replicas_on(view, id) == 0 && host->free > 0 && !host->silent && !host->leaving)
            view->spares[view->spare_count++] =
                (struct plan_spare){.host = id, .domains = {host->domains[0], host->domains[1]}};
    }
    view->own_host = host_of(view, view->leader);
    const struct host *own = host_by_id(world, view->own_host);
    view->drives = own->drives;
    view->drives_able = replicas_on(view, view->own_host) + own->free;
    view->place = own->free > 0;
}

static struct world found_group(uint32_t hosts, uint32_t drives)
{
    struct world world = {.view = {.membership = {.voters = {1}, .voter_count = 1},
                                   .leader = 1,
                                   .hosts = hosts,
                                   .shrinks = true}};
    for (uint32_t i = 0; i < hosts; i++)
        world.hosts[i] = (struct host){.drives = drives, .free = drives};
    make_replica(&world, 1);
    world.view.replicas[0].ready = true;
    return world;
}

/* How many more voters may fail; negative without a quorum. Votes on leaving hosts still count. */
static int tolerance(const struct plan_view *view, const struct raft_membership *members)
{
    int online = 0;
    for (uint32_t i = 0; i < members->voter_count; i++) {
        const struct plan_replica *voter = plan_find(view, members->voters[i]);
        online += voter != NULL && !voter->silent;
    }
    return online - (int)(members->voter_count / 2 + 1);
}

/* Tolerance falls only when the group shrinks, because hosts leave or drives are gone. */
static void check_change(const struct plan_view *view, const struct raft_membership *target)
{
    assert_true(tolerance(view, target) >= 0);
    if (target->voter_count >= view->membership.voter_count)
        assert_true(tolerance(view, target) >= tolerance(view, &view->membership));
    else if (plan_hosts_remaining(view) >= 3)
        assert_int_equal(target->voter_count, plan_hosts_remaining(view) >= 5 ? 5 : 3);
}

/* What the other hosts do: copy when they are invited, and catch up one at a time. */
static bool follow(struct world *world)
{
    struct plan_view *view = &world->view;
    struct plan_invitations invited = plan_invite(view);
    for (uint32_t i = 0; i < view->replica_count; i++) {
        if (!view->replicas[i].ready && !view->replicas[i].silent)
            return view->replicas[i].ready = true;
    }
    if (invited.count > 0)
        return make_replica(world, invited.hosts[0]);
    for (uint64_t host = 1; host <= view->hosts; host++) {
        bool lacks = replicas_on(view, host) == 0 && !plan_is_capped(view);
        bool moves = host != view->own_host && plan_moves_within_host(view, host);
        if ((lacks || moves) && make_replica(world, host))
            return true;
    }
    return false;
}

/* False: nothing more happens. */
static bool advance(struct world *world)
{
    struct plan_view *view = &world->view;
    look(world);
    struct plan_step step = plan_next(view);
    switch (step.kind) {
    case PLAN_NOTHING:
    case PLAN_WAIT:
        return follow(world);
    case PLAN_CHANGE:
        check_change(view, &step.target);
        view->membership = step.target;
        break;
    case PLAN_MAKE:
        assert_true(make_replica(world, view->own_host));
        break;
    case PLAN_DELETE:
        assert_false(raft_membership_has(&view->membership, step.replica));
        remove_replica(world, step.replica, true);
        break;
    case PLAN_TRANSFER:
        view->leader = step.replica;
        break;
    }
    return true;
}

static void settle(struct world *world)
{
    for (unsigned steps = 0; advance(world); steps++)
        assert_true(steps < 2 * STEPS_MAX);
}

/* Pairs that share a zone, then pairs that share a rack, among the hosts in `mask`. */
static uint32_t crowding(const struct world *world, uint32_t mask)
{
    uint32_t pairs = 0;
    for (uint32_t i = 0; i < HOSTS_MAX; i++) {
        for (uint32_t j = 0; (mask >> i & 1) != 0 && j < i; j++) {
            const uint8_t *a = world->hosts[i].domains;
            const uint8_t *b = world->hosts[j].domains;
            pairs += (mask >> j & 1) * (100U * (a[0] == b[0]) + (a[1] == b[1]));
        }
    }
    return pairs;
}

static void check_spread(const struct world *world)
{
    const struct plan_view *view = &world->view;
    int wanted = view->hosts >= 5 ? 5 : 3;
    uint32_t chosen = 0;
    uint32_t best = UINT32_MAX;
    for (uint32_t i = 0; i < view->membership.voter_count; i++)
        chosen |= 1U << (host_of(view, view->membership.voters[i]) - 1);
    for (uint32_t mask = 0; mask < 1U << view->hosts; mask++) {
        if (__builtin_popcount(mask) == wanted && crowding(world, mask) < best)
            best = crowding(world, mask);
    }
    assert_int_equal(__builtin_popcount(chosen), wanted);
    assert_int_equal(crowding(world, chosen), best);
    assert_true(plan_assess(view).complete);
}

/* Every assignment of up to 7 hosts to four racks, two of which share a zone. The hosts are labeled
 * after the voters were chosen. */
static void voters_are_as_spread_as_an_exhaustive_search_finds(void **state)
{
    static const uint8_t racks[4][2] = {{1, 1}, {1, 2}, {2, 3}, {3, 4}};
    (void)state;
    for (uint32_t hosts = 3; hosts <= 7; hosts++) {
        for (unsigned is_old = 0; is_old < 2; is_old++) {
            struct world unlabeled = found_group(hosts, 1);
            struct raft_membership *members = &unlabeled.view.membership;
            /* Before format 9, every host had a replica. */
            for (uint64_t host = 2; is_old && host <= hosts; host++) {
                assert_true(make_replica(&unlabeled, host));
                members->learners[members->learner_count++] = unlabeled.last_id;
            }
            settle(&unlabeled);
            for (uint32_t labels = 0; labels < 1U << 2 * hosts; labels++) {
                struct world world = unlabeled;
                for (uint32_t i = 0; i < hosts; i++)
                    memcpy(world.hosts[i].domains, racks[labels >> 2 * i & 3], sizeof racks[0]);
                settle(&world);
                check_spread(&world);
                assert_int_equal(world.view.replica_count, hosts > 5 ? 5 : hosts);
            }
        }
    }
}

static void the_drives_of_one_host_decide_below_three_hosts(void **state)
{
    static const uint32_t voters[] = {0, 1, 1, 3, 4, 5, 5};
    (void)state;
    for (uint32_t hosts = 1; hosts <= 2; hosts++) {
        for (uint32_t drives = 1; drives <= 6; drives++) {
            struct world world = found_group(hosts, drives);
            settle(&world);
            const struct raft_membership *m = &world.view.membership;
            assert_int_equal(m->voter_count, voters[drives]);
            assert_int_equal(m->learner_count, (drives == 2) + (hosts == 2));
            for (uint32_t i = 0; i < m->voter_count; i++)
                assert_int_equal(host_of(&world.view, m->voters[i]), 1);
            assert_true(plan_assess(&world.view).complete);
        }
    }
}

static void the_votes_of_a_single_host_spread_over_hosts_that_join(void **state)
{
    (void)state;
    for (uint32_t hosts = 3; hosts <= 7; hosts++) {
        for (uint32_t drives = 1; drives <= 6; drives++) {
            struct world world = found_group(hosts, drives);
            world.view.hosts = 1;
            settle(&world);
            world.view.hosts = hosts;
            settle(&world);
            check_spread(&world);
            assert_int_equal(replicas_on(&world.view, 1), 1);
        }
    }
}

enum fault { DRIVE_FAILS, DRIVE_FILLS, HOST_IS_SILENT, HOST_LEAVES, FAULT_COUNT };

/* Strike the replica at index `choice / FAULT_COUNT`. False: it is not there, or the group does not
 * survive. */
static bool strike(struct world *world, uint32_t choice)
{
    struct plan_view *view = &world->view;
    if (choice / FAULT_COUNT >= view->replica_count)
        return false;
    struct plan_replica *replica = &view->replicas[choice / FAULT_COUNT];
    struct host *host = host_by_id(world, replica->host);
    enum fault fault = (enum fault)(choice % FAULT_COUNT);
    replica->full |= fault == DRIVE_FILLS;
    host->leaving |= fault == HOST_LEAVES && plan_hosts_remaining(view) > 1;
    host->silent |= fault == HOST_IS_SILENT;
    for (uint32_t i = 0; i < view->replica_count; i++)
        view->replicas[i].silent = host_by_id(world, view->replicas[i].host)->silent;
    if (fault == DRIVE_FAILS)
        remove_replica(world, replica->id, false);
    if (tolerance(view, &view->membership) < 0)
        return false;
    look(world);
    return true;
}

/* The second fault strikes at every step of the plan that follows the first. */
static void check_second_faults(struct world world)
{
    unsigned steps = 0;
    do {
        assert_true(steps++ < 2 * STEPS_MAX);
        for (uint32_t choice = 0; choice < world.view.replica_count * FAULT_COUNT; choice++) {
            struct world struck = world;
            if (strike(&struck, choice))
                settle(&struck);
        }
    } while (advance(&world));
}

static void every_plan_ends_safely_after_any_two_faults(void **state)
{
    (void)state;
    for (uint32_t layout = 0; layout < 7 * 6; layout++) {
        struct world healthy = found_group(1 + layout % 7, 1 + layout / 7 % 6);
        settle(&healthy);
        for (uint32_t choice = 0; choice < healthy.view.replica_count * FAULT_COUNT; choice++) {
            struct world world = healthy;
            if (strike(&world, choice))
                check_second_faults(world);
        }
    }
}

static void a_voter_is_given_up_only_if_a_majority_without_it_commits(void **state)
{
    (void)state;
    struct plan_view view = begin(3);
    carry_out(&view);
    view.replicas[0].backs_commits = view.replicas[2].backs_commits = true;
    assert_true(plan_may_give_up(&view, 11, true));
    assert_false(plan_may_give_up(&view, 11, false));
    assert_false(plan_may_give_up(&view, 12, true));
    assert_true(plan_may_give_up(&view, 0, false)); /* the others have everything */
    view.replicas[2].silent = true;
    assert_false(plan_may_give_up(&view, 11, true));
    assert_false(plan_may_give_up(&view, 0, true));
}

static void the_second_copy_of_a_sole_voter_is_given_up_only_for_one_that_fits(void **state)
{
    (void)state;
    struct plan_view view = begin(2);
    carry_out(&view);
    view.replicas[0].backs_commits = true;
    assert_false(plan_may_give_up(&view, 10, true));
    for (unsigned fits = 0; fits < 2; fits++) {
        assert_int_equal(plan_may_give_up(&view, 11, fits), fits);
        assert_int_equal(plan_may_give_up(&view, 0, fits), fits);
    }
}

static void no_replica_is_made_without_a_quorum(void **state)
{
    (void)state;
    struct plan_view view = {
        .membership = {.voters = {1, 2, 3}, .voter_count = 3},
        .leader = 1,
        .replicas = {{.id = 1, .host = 1, .runs = true, .ready = true},
                     {.id = 2, .host = 1, .runs = true, .ready = true}},
        .replica_count = 2,
        .hosts = 1,
        .own_host = 1,
        .drives = 3,
        .drives_able = 3,
        .place = true,
    };
    assert_int_equal(plan_next(&view).kind, PLAN_MAKE);
    view.replicas[1].runs = false;
    assert_int_equal(plan_next(&view).kind, PLAN_WAIT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(votes_move_off_every_set_of_leaving_hosts),
        cmocka_unit_test(a_leaving_voter_stays_until_a_successor_has_caught_up),
        cmocka_unit_test(each_host_has_a_member_and_some_have_voters),
        cmocka_unit_test(any_host_can_be_lost_and_replaced),
        cmocka_unit_test(voters_are_never_an_even_number),
        cmocka_unit_test(a_full_replica_is_replaced_only_by_one_that_has_caught_up),
        cmocka_unit_test(voters_are_as_spread_as_an_exhaustive_search_finds),
        cmocka_unit_test(the_drives_of_one_host_decide_below_three_hosts),
        cmocka_unit_test(the_votes_of_a_single_host_spread_over_hosts_that_join),
        cmocka_unit_test(every_plan_ends_safely_after_any_two_faults),
        cmocka_unit_test(an_unknown_location_is_no_reason_to_become_a_voter),
        cmocka_unit_test(a_voter_leaves_a_full_host_for_one_that_is_online),
        cmocka_unit_test(a_replacement_votes_while_another_voter_is_still_gone),
        cmocka_unit_test(no_replica_is_made_without_a_quorum),
        cmocka_unit_test(a_voter_is_given_up_only_if_a_majority_without_it_commits),
        cmocka_unit_test(the_second_copy_of_a_sole_voter_is_given_up_only_for_one_that_fits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
