/* The planner of key ranges against its promises, with groups that follow every hint. */
#include "range_plan.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { RANGES_MAX = 96, SEEDS = 60, ROUNDS_MAX = 2000 };

struct fixture {
    struct range_layout layout;
    struct range_facts ranges[RANGES_MAX];
    uint32_t moves, transfers;
};

/* As after splits alone: all ranges are on the first hosts, and the first one leads them. */
static void fixture_init(struct fixture *f, uint32_t hosts, uint32_t zones, uint32_t ranges)
{
    *f = (struct fixture){.layout = {.settings = {{1000, 100}},
                                     .loads_are_steady = true,
                                     .host_count = hosts,
                                     .range_count = ranges,
                                     .ranges = f->ranges}};
    for (uint32_t i = 0; i < hosts; i++)
        f->layout.hosts[i] = (struct range_host){
            .id = i + 1, .is_online = true, .domains = {(uint8_t)(1 + i % zones), 0}};
    for (uint32_t i = 0; i < ranges; i++)
        f->ranges[i] = (struct range_facts){.group = META_ROOT_GROUP + i,
                                            .is_settled = true,
                                            .leader = 1,
                                            .voter_count = hosts < 5 ? 3 : 5,
                                            .voters = {1, 2, 3, 4, 5}};
}

static void follow_hints(struct fixture *f, struct range_facts *range)
{
    struct range_hints hints = range->hints;
    bool leader_votes = hints.leader_host == 0;
    assert_false(hints.leader_host != 0 && hints.from_host != 0);
    assert_int_not_equal(range->group, META_ROOT_GROUP);
    for (uint32_t i = 0; i < range->voter_count; i++) {
        assert_int_not_equal(range->voters[i], hints.to_host);
        leader_votes |= range->voters[i] == hints.leader_host;
        if (range->voters[i] == hints.from_host)
            range->voters[i] = hints.to_host;
    }
    assert_true(leader_votes);
    if (hints.leader_host != 0 || range->leader == hints.from_host)
        range->leader = hints.leader_host != 0 ? hints.leader_host : range->voters[0];
    assert_true(range_has_followed_hints(range));
    f->moves += hints.from_host != 0;
    f->transfers += hints.leader_host != 0;
    range->hints = (struct range_hints){0};
}

static void converge(struct fixture *f)
{
    for (uint32_t round = 0; round < ROUNDS_MAX; round++) {
        uint32_t moves = f->moves;
        uint32_t transfers = f->transfers;
        range_plan_balance(&f->layout);
        for (uint32_t i = 0; i < f->layout.range_count; i++) {
            if (!range_hints_are_empty(&f->ranges[i].hints))
                follow_hints(f, &f->ranges[i]);
        }
        assert_in_range(f->moves - moves, 0, RANGE_MOVES_MAX);
        if (f->moves == moves && f->transfers == transfers)
            return;
    }
    fail_msg("the plan does not terminate");
}

/* The difference between the online hosts with the most and the fewest leaders, or voters. */
static uint32_t spread_of(const struct fixture *f, bool of_leaders)
{
    uint32_t counts[META_HOSTS_MAX + 1] = {0};
    uint32_t least = UINT32_MAX;
    uint32_t most = 0;
    for (uint32_t i = 0; i < f->layout.range_count; i++) {
        for (uint32_t j = 0; j < f->ranges[i].voter_count; j++)
            counts[f->ranges[i].voters[j]] +=
                !of_leaders || f->ranges[i].voters[j] == f->ranges[i].leader;
    }
    for (uint32_t id = 1; id <= f->layout.host_count; id++) {
        if (!f->layout.hosts[id - 1].is_online)
            continue;
        least = counts[id] < least ? counts[id] : least;
        most = counts[id] > most ? counts[id] : most;
    }
    return most - least;
}

static void leaders_and_voters_end_within_one_of_each_other(void **state)
{
    (void)state;
    for (uint32_t hosts = 3; hosts <= 20; hosts++) {
        for (uint32_t ranges = 1; ranges <= 50; ranges += 7) {
            struct fixture f;
            fixture_init(&f, hosts, 1, ranges);
            converge(&f);
            assert_in_range(spread_of(&f, true), 0, 1);
            assert_in_range(spread_of(&f, false), 0, 1);
            assert_in_range(f.moves, 0, (ranges - 1) * f.ranges[0].voter_count);
        }
    }
}

static void a_move_never_gives_a_zone_a_majority(void **state)
{
    (void)state;
    for (uint32_t hosts = 6; hosts <= 14; hosts++) {
        struct fixture f;
        fixture_init(&f, hosts, 3, 30);
        converge(&f);
        assert_int_not_equal(f.moves, 0);
        for (uint32_t i = 0; i < f.layout.range_count; i++) {
            uint32_t in_zone[4] = {0};
            for (uint32_t j = 0; j < f.ranges[i].voter_count; j++)
                assert_in_range(++in_zone[f.layout.hosts[f.ranges[i].voters[j] - 1].domains[0]], 1,
                                2);
        }
    }
}

static void a_move_never_gives_recent_replacements_a_majority(void **state)
{
    (void)state;
    for (uint32_t hosts = 4; hosts <= 10; hosts++) {
        struct fixture f;
        fixture_init(&f, hosts, 1, 30);
        uint32_t minority = f.ranges[0].voter_count / 2;
        uint32_t established = f.ranges[0].voter_count - minority;
        for (uint32_t i = established; i < hosts; i++)
            f.layout.hosts[i].is_on_trial = true;
        converge(&f);
        for (uint32_t i = 0; i < f.layout.range_count; i++) {
            uint32_t on_trial = 0;
            for (uint32_t j = 0; j < f.ranges[i].voter_count; j++)
                on_trial += f.ranges[i].voters[j] > established;
            assert_in_range(on_trial, 0, minority);
        }
        assert_true(f.moves > 0 || hosts == f.ranges[0].voter_count);
        for (uint32_t i = 0; i < hosts; i++)
            f.layout.hosts[i].is_on_trial = false;
        converge(&f);
        assert_in_range(spread_of(&f, false), 0, 1);
    }
}

static void voters_stay_during_an_outage_or_a_pause(void **state)
{
    (void)state;
    for (unsigned cause = 0; cause < 3; cause++) {
        struct fixture f;
        fixture_init(&f, 8, 1, 20);
        f.layout.hosts[1].is_online = cause != 0;
        f.layout.is_paused = cause == 1;
        f.ranges[7].is_settled = cause != 2;
        converge(&f);
        assert_int_equal(f.moves, 0);
        assert_int_not_equal(f.transfers, 0);
        for (uint32_t i = 0; i < f.layout.range_count; i++)
            assert_true(f.layout.hosts[f.ranges[i].leader - 1].is_online);
    }
}

static void voters_of_other_ranges_move_while_one_is_down(void **state)
{
    (void)state;
    struct fixture f;
    fixture_init(&f, 8, 1, 20);
    f.ranges[7] = (struct range_facts){.group = f.ranges[7].group};
    converge(&f);
    assert_in_range(spread_of(&f, false), 0, 1);
}

static void a_leadership_passes_through_a_third_host(void **state)
{
    (void)state;
    struct fixture f;
    fixture_init(&f, 3, 1, 3);
    f.layout.is_paused = true;
    f.ranges[1].voter_count = 2; /* host 3 can lead only the range that host 2 leads */
    f.ranges[2].leader = 2;
    converge(&f);
    assert_int_equal(f.ranges[1].leader, 2);
    assert_int_equal(f.ranges[2].leader, 3);
}

static void hot_ranges_end_on_different_hosts(void **state)
{
    (void)state;
    struct fixture f;
    fixture_init(&f, 3, 1, 9);
    for (uint32_t i = 0; i < 9; i++) {
        f.ranges[i].leader = 1 + i / 3;
        f.ranges[i].operations = i >= 6 ? 9000 : 10;
    }
    f.layout.loads_are_steady = false;
    converge(&f);
    assert_int_equal(f.transfers, 0);
    f.layout.loads_are_steady = true;
    converge(&f);
    assert_int_equal(1 << f.ranges[6].leader | 1 << f.ranges[7].leader | 1 << f.ranges[8].leader,
                     0xe);
    assert_int_equal(spread_of(&f, true), 0);
}

static void any_loads_converge_with_balanced_counts(void **state)
{
    (void)state;
    for (uint32_t seed = 1; seed <= SEEDS; seed++) {
        struct fixture f;
        uint64_t random = seed;
        fixture_init(&f, 3 + seed % 10, 1, 2 + seed % 47);
        for (uint32_t i = 0; i < f.layout.range_count; i++) {
            random = random * UINT64_C(6364136223846793005) + 1;
            f.ranges[i].operations = (random >> 40) % (i % 3 == 0 ? 30000 : 300);
        }
        converge(&f);
        assert_in_range(spread_of(&f, true), 0, 1);
    }
}

static void the_largest_range_splits_before_the_hottest(void **state)
{
    (void)state;
    struct fixture f;
    enum range_split_reason reason;
    fixture_init(&f, 3, 1, 5);
    f.ranges[0].bytes = 1000;
    f.ranges[4].operations = 5000; /* but not for long enough */
    assert_null(range_plan_split(&f.layout, &reason));
    f.ranges[4].is_hot = true;
    assert_ptr_equal(range_plan_split(&f.layout, &reason), &f.ranges[4]);
    assert_int_equal(reason, SPLIT_BY_LOAD);
    f.ranges[1].bytes = 1001;
    f.ranges[2].bytes = 3000;
    assert_ptr_equal(range_plan_split(&f.layout, &reason), &f.ranges[2]);
    assert_int_equal(reason, SPLIT_BY_SIZE);
    f.ranges[2].is_indivisible = true;
    assert_ptr_equal(range_plan_split(&f.layout, &reason), &f.ranges[1]);
}

static void large_hosts_get_a_range_for_each_reactor(void **state)
{
    (void)state;
    static const struct {
        uint32_t hosts, reactors, ranges;
        bool splits;
    } cases[] = {{1, 7, 1, false}, {1, 8, 1, true},    {1, 8, 7, true},   {1, 8, 8, false},
                 {2, 8, 1, false}, {1, 64, 32, false}, {3, 8, 12, false}, {3, 16, 12, true}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct fixture f;
        enum range_split_reason reason;
        fixture_init(&f, cases[i].hosts, 1, cases[i].ranges);
        f.layout.is_single_host = cases[i].hosts == 1;
        f.layout.reactor_count = cases[i].reactors;
        f.ranges[0].is_hot = true;
        assert_int_equal(range_plan_split(&f.layout, &reason) != NULL, cases[i].splits);
    }
}

static void splits_are_bounded(void **state)
{
    (void)state;
    struct fixture f;
    enum range_split_reason reason;
    assert_int_equal(range_count_max(3), 256);
    assert_int_equal(range_count_max(10), 512);
    assert_int_equal(range_count_max(META_HOSTS_MAX), 1024);
    fixture_init(&f, 2, 1, 1);
    f.ranges[0].bytes = 5000;
    assert_null(range_plan_split(&f.layout, &reason));

    fixture_init(&f, 3, 1, 3 * RANGE_LOAD_SPLITS_PER_HOST);
    f.ranges[0].is_hot = true;
    assert_null(range_plan_split(&f.layout, &reason));
    f.ranges[0].bytes = 5000;
    assert_non_null(range_plan_split(&f.layout, &reason));
    for (uint32_t i = 1; i <= 2 * RANGE_SPLITS_MAX; i++)
        f.ranges[i].is_splitting = true;
    assert_null(range_plan_split(&f.layout, &reason));
    for (uint32_t i = 1; i <= 2 * RANGE_SPLITS_MAX; i++) { /* each waits for a child that is down */
        f.ranges[2 * i - 1].is_splitting = true;
        f.ranges[2 * i].leader = 0;
    }
    assert_non_null(range_plan_split(&f.layout, &reason));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(leaders_and_voters_end_within_one_of_each_other),
        cmocka_unit_test(a_move_never_gives_a_zone_a_majority),
        cmocka_unit_test(a_move_never_gives_recent_replacements_a_majority),
        cmocka_unit_test(voters_stay_during_an_outage_or_a_pause),
        cmocka_unit_test(voters_of_other_ranges_move_while_one_is_down),
        cmocka_unit_test(a_leadership_passes_through_a_third_host),
        cmocka_unit_test(hot_ranges_end_on_different_hosts),
        cmocka_unit_test(any_loads_converge_with_balanced_counts),
        cmocka_unit_test(the_largest_range_splits_before_the_hottest),
        cmocka_unit_test(large_hosts_get_a_range_for_each_reactor),
        cmocka_unit_test(splits_are_bounded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
