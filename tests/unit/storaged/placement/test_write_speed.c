/* When a drive counts as slow, and when it has recovered. */
#include "write_speed.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { MS = 1000 * 1000, MIB = 1 << 20, NEVER = 1000 };

static void add_sample(struct write_speed *speed, uint64_t ms, uint64_t bytes,
                       struct write_peers peers)
{
    struct write_totals old = speed->sampled;
    write_speed_update(
        speed, (struct write_totals){old.busy_ns + ms * MS, old.flush_count + 1, old.bytes + bytes},
        peers);
}

static unsigned samples_until_change(struct write_speed *speed, uint64_t ms, uint64_t bytes,
                                     struct write_peers peers)
{
    unsigned count = 0;
    for (bool was_slow = speed->is_slow; speed->is_slow == was_slow && count < NEVER; count++)
        add_sample(speed, ms, bytes, peers);
    return count;
}

static void only_an_outlier_is_slow(void **state)
{
    (void)state;
    static const struct {
        uint64_t ms, bytes;
        struct write_peers peers;
        unsigned samples;
    } cases[] = {
        {400, MIB, {20 * MS, false}, 6},
        {400, MIB, {200 * MS, true}, NEVER},      /* all are busy */
        {40, MIB, {MS / 10, false}, NEVER},       /* a hard disk among SSDs */
        {400, 64 * MIB, {20 * MS, false}, NEVER}, /* it has more to write */
        {5000, 0, {20 * MS, false}, NEVER},       /* test writes wake it */
        {400, MIB, {0, false}, NEVER},            /* nothing to compare with */
        {400, MIB, {0, true}, 6},
        {5000, MIB, {20 * MS, false}, 2},
        {20, MIB, {0, true}, NEVER}, /* a distant host */
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct write_speed speed = {0};
        assert_int_equal(samples_until_change(&speed, cases[i].ms, cases[i].bytes, cases[i].peers),
                         cases[i].samples);
    }
}

static void occasional_stalls_are_ignored(void **state)
{
    (void)state;
    struct write_speed speed = {0};
    for (unsigned i = 0; i < NEVER; i++) {
        add_sample(&speed,
                   i % 10 == 0  ? 9000
                   : i % 10 < 3 ? 500
                                : 20,
                   MIB, (struct write_peers){20 * MS, false});
        assert_false(speed.is_slow);
    }
}

static void relapses_delay_the_recovery(void **state)
{
    (void)state;
    static const unsigned samples[] = {10, 20, 40, 80, 160, 320, 320};
    struct write_peers peers = {20 * MS, false};
    struct write_speed speed = {0};
    for (unsigned round = 0; round < 2; round++) {
        for (size_t i = 0; i < sizeof samples / sizeof samples[0]; i++) {
            assert_int_equal(samples_until_change(&speed, 400, MIB, peers), 6);
            assert_int_equal(samples_until_change(&speed, 200, 0, peers), NEVER);
            assert_int_equal(samples_until_change(&speed, 20, 0, peers), samples[i]);
        }
        assert_int_equal(samples_until_change(&speed, 20, MIB, peers), NEVER);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_an_outlier_is_slow),
        cmocka_unit_test(occasional_stalls_are_ignored),
        cmocka_unit_test(relapses_delay_the_recovery),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
