/* Profiles by number and standing of drives. */
#include "ladder.h"
#include "latency.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

static void a_node_has_the_widest_rung_that_keeps_its_promise(void **state)
{
    (void)state;
    static const struct {
        uint32_t drives;
        struct redundancy wanted;
        uint8_t floor;
        struct redundancy rung;
    } cases[] = {
        {0, {0, 0}, 0, {0, 0}}, {1, {0, 0}, 0, {1, 0}},  {2, {0, 0}, 0, {1, 1}},
        {3, {0, 0}, 0, {2, 1}}, {4, {0, 0}, 0, {2, 2}},  {5, {0, 0}, 0, {3, 2}},
        {6, {0, 0}, 0, {4, 2}}, {24, {0, 0}, 0, {4, 2}}, /* by themselves */
        {5, {0, 0}, 2, {3, 2}}, {4, {0, 0}, 2, {2, 2}},  {3, {0, 0}, 2, {1, 2}},
        {2, {0, 0}, 2, {0, 0}}, {1, {0, 0}, 2, {0, 0}}, /* drives are gone of 4+2 */
        {2, {0, 0}, 1, {1, 1}}, {1, {0, 0}, 1, {0, 0}}, /* of 2+1 */
        {8, {0, 0}, 3, {4, 3}},                         /* an option of earlier starts */
        {6, {3, 1}, 1, {3, 1}}, {3, {3, 1}, 1, {2, 1}},  {2, {3, 1}, 1, {1, 1}},
        {1, {3, 1}, 1, {0, 0}}, {12, {8, 3}, 3, {8, 3}}, {10, {8, 3}, 3, {7, 3}},
        {5, {1, 0}, 0, {1, 0}}, /* by option */
    };
    for (unsigned i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct redundancy rung = ladder_rung(cases[i].drives, cases[i].wanted, cases[i].floor);
        assert_int_equal(rung.data_shards, cases[i].rung.data_shards);
        assert_int_equal(rung.parity_shards, cases[i].rung.parity_shards);
    }
}

static struct ladder_choice choose(const uint32_t counts[LADDER_AWAY], uint8_t floor)
{
    struct redundancy rungs[LADDER_AWAY];
    uint32_t drives = 0;
    for (unsigned i = 0; i < LADDER_AWAY; i++) {
        drives += counts[i];
        rungs[i] = ladder_rung(drives, (struct redundancy){0, 0}, floor);
    }
    return ladder_choose(rungs);
}

/* Six drives unless said otherwise; what is not counted is gone. */
static void full_drives_narrow_new_volumes_and_refuse_only_without_a_rung(void **state)
{
    (void)state;
    static const struct {
        uint32_t good, slow, scarce, full;
        uint8_t floor;
        struct redundancy rung;
        enum ladder_standing worst;
        bool lacks_space;
    } cases[] = {
        {6, 0, 0, 0, 2, {4, 2}, LADDER_GOOD, false},
        {5, 1, 0, 0, 2, {4, 2}, LADDER_SLOW, false},
        {0, 0, 6, 0, 2, {4, 2}, LADDER_SCARCE, false}, /* all over nine tenths */
        {0, 0, 4, 0, 2, {2, 2}, LADDER_SCARCE, false}, /* and two gone */
        {2, 0, 3, 0, 2, {3, 2}, LADDER_SCARCE, false},
        {6, 0, 2, 0, 2, {4, 2}, LADDER_GOOD, false}, /* of eight: the others are enough */
        {5, 2, 1, 0, 2, {4, 2}, LADDER_SLOW, false},
        {0, 0, 4, 1, 2, {2, 2}, LADDER_SCARCE, false}, /* one gone, one at its reserve */
        {3, 0, 0, 3, 2, {1, 2}, LADDER_GOOD, false},
        {2, 0, 0, 4, 2, {0, 0}, LADDER_GOOD, true},
        {2, 0, 0, 0, 2, {0, 0}, LADDER_GOOD, false}, /* four gone: space is no help */
        {1, 0, 0, 1, 2, {0, 0}, LADDER_GOOD, false},
        {0, 0, 0, 6, 2, {0, 0}, LADDER_GOOD, true},
        {0, 0, 1, 0, 0, {1, 0}, LADDER_SCARCE, false}, /* a single drive */
        {0, 0, 0, 1, 0, {0, 0}, LADDER_GOOD, true},
        {1, 0, 1, 1, 1, {1, 1}, LADDER_SCARCE, false}, /* three */
        {1, 0, 0, 1, 1, {0, 0}, LADDER_GOOD, true},    /* two */
    };
    for (unsigned i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        uint32_t counts[LADDER_AWAY] = {cases[i].good, cases[i].slow, cases[i].scarce, 0,
                                        cases[i].full};
        struct ladder_choice choice = choose(counts, cases[i].floor);
        if (choice.rung.data_shards != cases[i].rung.data_shards ||
            choice.rung.parity_shards != cases[i].rung.parity_shards ||
            choice.lacks_space != cases[i].lacks_space ||
            (choice.rung.data_shards > 0 && choice.worst != cases[i].worst))
            fail_msg("case %u: %u+%u worst=%d lacks_space=%d", i, choice.rung.data_shards,
                     choice.rung.parity_shards, (int)choice.worst, choice.lacks_space);
    }
}

static void tight_drives_are_used_only_to_keep_the_parity(void **state)
{
    (void)state;
    static const struct {
        uint32_t good, tight;
        uint8_t floor;
        struct redundancy rung;
        enum ladder_standing worst;
    } cases[] = {
        {6, 1, 2, {4, 2}, LADDER_GOOD},  {5, 1, 2, {3, 2}, LADDER_GOOD},
        {3, 3, 2, {1, 2}, LADDER_GOOD},  {2, 4, 2, {4, 2}, LADDER_TIGHT},
        {3, 1, 1, {2, 2}, LADDER_TIGHT}, {1, 1, 1, {1, 1}, LADDER_TIGHT},
    };
    for (unsigned i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        uint32_t counts[LADDER_AWAY] = {[LADDER_GOOD] = cases[i].good,
                                        [LADDER_TIGHT] = cases[i].tight};
        struct ladder_choice choice = choose(counts, cases[i].floor);
        assert_int_equal(choice.rung.data_shards, cases[i].rung.data_shards);
        assert_int_equal(choice.rung.parity_shards, cases[i].rung.parity_shards);
        assert_int_equal(choice.worst, cases[i].worst);
    }
}

static void percentiles_follow_what_was_recorded(void **state)
{
    (void)state;
    struct latency latency;
    memset(&latency, 0, sizeof latency);
    for (unsigned i = 0; i < 97; i++)
        latency_record(&latency, 1000000);
    for (unsigned i = 0; i < 3; i++)
        latency_record(&latency, 100000000);
    latency_update(&latency, false);
    assert_true(latency.known);
    assert_in_range(latency.p95_ns, 1000000, 1600000);
    assert_in_range(latency.p99_ns, 100000000, 160000000);
    for (unsigned i = 0; i < 10; i++)
        latency_update(&latency, true);
    latency_update(&latency, true);
    assert_false(latency.known);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_node_has_the_widest_rung_that_keeps_its_promise),
        cmocka_unit_test(full_drives_narrow_new_volumes_and_refuse_only_without_a_rung),
        cmocka_unit_test(tight_drives_are_used_only_to_keep_the_parity),
        cmocka_unit_test(percentiles_follow_what_was_recorded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
