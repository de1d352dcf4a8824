/* The standby's time never passes what is complete, however long the backlog (I274). */
#include "site_rounds.h"

#include "meta/unsent_count.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { ROUND_NS = 1000000000 };

/* Round i has the primary's time i. */
static struct site_rounds rounds_up_to(uint64_t last)
{
    struct site_rounds rounds = {0};
    for (uint64_t i = 1; i <= last; i++)
        site_rounds_add(&rounds, (struct site_round){.begun_ns = i * ROUND_NS, .peer_ms = i});
    return rounds;
}

static void a_round_completes_once_and_ends_the_earlier_ones(void **state)
{
    (void)state;
    struct site_rounds rounds = rounds_up_to(5);
    assert_int_equal(site_rounds_complete(&rounds, 0).peer_ms, 0);
    assert_int_equal(site_rounds_complete(&rounds, 3).peer_ms, 3);
    assert_int_equal(site_rounds_complete(&rounds, 3).peer_ms, 0);
    assert_int_equal(site_rounds_complete(&rounds, UINT64_MAX).peer_ms, 5);
    assert_int_equal(site_rounds_complete(&rounds, UINT64_MAX).peer_ms, 0);
}

static void rounds_of_a_fast_clock_do_not_hold_later_ones(void **state)
{
    (void)state;
    struct site_rounds rounds = {0};
    site_rounds_add(&rounds, (struct site_round){.begun_ns = 1, .peer_ms = 600000});
    site_rounds_add(&rounds, (struct site_round){.begun_ns = 2, .peer_ms = 2000});
    assert_int_equal(site_rounds_complete(&rounds, 2000).begun_ns, 2);
    assert_int_equal(site_rounds_complete(&rounds, 600000).peer_ms, 0);
}

static void a_thinned_list_follows_any_backlog_closely(void **state)
{
    (void)state;
    static const uint64_t lengths[] = {SITE_ROUNDS_MAX, SITE_ROUNDS_MAX + 1, 1000, 86400};
    for (size_t i = 0; i < sizeof lengths / sizeof lengths[0]; i++) {
        struct site_rounds rounds = rounds_up_to(lengths[i]);
        struct site_round shown = {0};
        assert_int_equal(rounds.count, SITE_ROUNDS_MAX);
        for (uint64_t up_to = 1; up_to <= lengths[i]; up_to++) {
            struct site_round round = site_rounds_complete(&rounds, up_to);
            shown = round.peer_ms != 0 ? round : shown;
            assert_int_equal(shown.begun_ns, shown.peer_ms * ROUND_NS);
            assert_in_range(shown.peer_ms, 1, up_to);
            assert_true(up_to - shown.peer_ms <= 2 * lengths[i] / (SITE_ROUNDS_MAX - 2));
        }
        assert_int_equal(shown.peer_ms, lengths[i]);
    }
}

static uint64_t count_waits(uint64_t moves, uint64_t weight)
{
    struct site_rounds rounds = rounds_up_to(1);
    for (uint64_t waits = 0;; waits++) {
        uint64_t up_to = 1 + 10 * waits;
        site_rounds_extend(&rounds, up_to, weight * (waits < moves ? waits + 1 : moves),
                           up_to + 10);
        if (site_rounds_complete(&rounds, up_to).peer_ms != 0)
            return waits;
    }
}

static void only_temporary_files_limit_the_waits_for_successors(void **state)
{
    (void)state;
    for (uint64_t moves = 0; moves < 20; moves++) {
        assert_int_equal(count_waits(moves, 1), moves < 3 ? moves : 3);
        assert_int_equal(count_waits(moves, UNSENT_OVERDUE_WEIGHT), moves);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_round_completes_once_and_ends_the_earlier_ones),
        cmocka_unit_test(rounds_of_a_fast_clock_do_not_hold_later_ones),
        cmocka_unit_test(only_temporary_files_limit_the_waits_for_successors),
        cmocka_unit_test(a_thinned_list_follows_any_backlog_closely),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
