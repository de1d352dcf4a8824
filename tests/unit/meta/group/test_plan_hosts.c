/* Which hosts have voters of the metadata: the plan for 2 to 14 hosts, carried out step by step,
 * and after the loss of each of them. */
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
        struct plan_step step = plan_hosts_next(view);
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
    static const uint32_t voters[15] = {0, 0, 1, 3, 3, 5, 5, 5, 5, 5, 5, 5, 5, 5, 5};
    (void)state;
    for (uint32_t hosts = 2; hosts <= 14; hosts++) {
        struct plan_view view = begin(hosts);
        carry_out(&view);
        assert_int_equal(view.membership.voter_count, voters[hosts]);
        assert_int_equal(view.membership.voter_count + view.membership.learner_count, hosts);
        if (hosts > 2)
            assert_true(plan_hosts_are_settled(&view));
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
    assert_false(plan_hosts_are_settled(&view));
    view.replicas[lost] =
        (struct plan_replica){.id = OUT, .host = lost, .runs = true, .ready = true};
    carry_out(&view);
    assert_int_equal(voters_that_run(&view), wanted);
    assert_true(raft_membership_has(&view.membership, OUT));
    assert_false(raft_membership_has(&view.membership, 10 + lost));
    assert_true(plan_hosts_are_settled(&view));
}

static void any_host_can_be_lost_and_replaced(void **state)
{
    (void)state;
    for (uint32_t hosts = 3; hosts <= 14; hosts++)
        for (uint32_t lost = 0; lost < hosts; lost++)
            lose_host(hosts, lost);
}

/* Two voters bear no loss, and one does without the other. */
static void voters_are_never_an_even_number(void **state)
{
    (void)state;
    for (uint32_t hosts = 3; hosts <= 14; hosts++) {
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
    struct plan_step step = plan_hosts_next(view);
    assert_int_equal(step.kind, PLAN_CHANGE);
    view->membership = step.target;
    check_voters(view);
    assert_int_equal(view->membership.voter_count, voters);
    assert_int_equal(voters + view->membership.learner_count, view->hosts);
    step = plan_hosts_next(view);
    assert_int_equal(step.kind, PLAN_DELETE);
    assert_int_equal(step.replica, deleted);
}

static void a_full_replica_is_replaced_only_by_one_that_has_caught_up(void **state)
{
    (void)state;
    for (uint32_t hosts = 3; hosts <= 13; hosts++) {
        for (uint32_t host = 1; host < hosts; host++) {
            struct plan_view view = begin_move(hosts, host);
            view.replicas[hosts].ready = true;
            assert_one_change_then_deletion(&view, 10 + host);

            view = begin_move(hosts, host);
            view.replicas[host].full = false; /* space came back first */
            struct plan_step step = plan_hosts_next(&view);
            assert_true(raft_membership_has(&step.target, 10 + host));
            assert_one_change_then_deletion(&view, OUT);
        }
    }
}

static void a_copy_that_lags_is_made_anew(void **state)
{
    (void)state;
    for (uint32_t hosts = 2; hosts <= 14; hosts++) {
        struct plan_view view = begin(hosts);
        carry_out(&view);
        view.lagging = 10 + hosts - 1;
        struct plan_step step = plan_hosts_next(&view);
        assert_int_equal(step.kind, PLAN_REMAKE);
        assert_int_equal(step.replica, view.lagging);
    }
}

static uint32_t voters_in(const struct plan_view *view, unsigned level, uint8_t domain)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < view->replica_count; i++)
        count += view->replicas[i].domains[level] == domain &&
                 raft_membership_is_voter(&view->membership, view->replicas[i].id);
    return count;
}

/* Every assignment of up to 7 hosts to 4 zones, labeled after the voters were chosen. */
static void no_zone_holds_a_majority_of_voters_if_that_can_be_avoided(void **state)
{
    (void)state;
    for (uint32_t hosts = 3; hosts <= 7; hosts++) {
        struct plan_view unlabeled = begin(hosts);
        carry_out(&unlabeled);
        uint32_t voters = hosts >= 5 ? 5 : 3;
        for (uint32_t labels = 0; labels < 1u << 2 * hosts; labels++) {
            struct plan_view view = unlabeled;
            uint32_t hosts_in[5] = {0};
            uint32_t seats = 0;
            for (uint32_t i = 0; i < hosts; i++) {
                uint8_t zone = (uint8_t)(1 + (labels >> 2 * i & 3));
                view.replicas[i].domains[0] = zone;
                seats += ++hosts_in[zone] <= voters / 2;
            }
            carry_out(&view);
            assert_int_equal(view.membership.voter_count, voters);
            assert_true(plan_hosts_are_settled(&view));
            for (uint8_t zone = 1; seats >= voters && zone <= 4; zone++)
                assert_true(voters_in(&view, 0, zone) <= voters / 2);
        }
    }
}

static void voters_of_one_zone_are_spread_over_its_racks(void **state)
{
    (void)state;
    struct plan_view view = begin(10);
    for (uint32_t i = 0; i < 10; i++) {
        view.replicas[i].domains[0] = 1;
        view.replicas[i].domains[1] = (uint8_t)(1 + i / 2);
    }
    carry_out(&view);
    for (uint8_t rack = 1; rack <= 5; rack++)
        assert_int_equal(voters_in(&view, 1, rack), 1);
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
    assert_int_equal(plan_hosts_next(&view).kind, PLAN_NOTHING);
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
        struct plan_step step = plan_hosts_next(view);
        if (step.kind == PLAN_NOTHING)
            return;
        if (step.kind == PLAN_TRANSFER) {
            assert_true(raft_membership_is_voter(&view->membership, step.replica));
            assert_false(replica_of(view, step.replica)->silent);
            view->leader = step.replica;
            view->own_host = host_of(view, step.replica);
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
        assert_true(replica->silent || raft_membership_has(&view.membership, replica->id));
    }
    assert_true(plan_hosts_are_settled(&view));
}

static void votes_move_off_every_set_of_leaving_hosts(void **state)
{
    (void)state;
    for (uint32_t hosts = 2; hosts <= 7; hosts++) {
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
    assert_int_equal(plan_hosts_next(&view).kind, PLAN_WAIT);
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
        cmocka_unit_test(a_copy_that_lags_is_made_anew),
        cmocka_unit_test(no_zone_holds_a_majority_of_voters_if_that_can_be_avoided),
        cmocka_unit_test(voters_of_one_zone_are_spread_over_its_racks),
        cmocka_unit_test(an_unknown_location_is_no_reason_to_become_a_voter),
        cmocka_unit_test(a_voter_leaves_a_full_host_for_one_that_is_online),
        cmocka_unit_test(a_replacement_votes_while_another_voter_is_still_gone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
