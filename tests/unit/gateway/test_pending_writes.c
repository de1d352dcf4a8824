/* The barrier at which deletions wait (I267). */
#include "gateway/pending_writes.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define NONE UINT64_MAX
enum { SWEEPS_MAX = 10 };

struct sweep {
    uint64_t now_s, oldest_s, unsent_deleted;
    bool is_complete;
};

/* Only the last sweep may release. */
static const struct {
    const char *name;
    struct sweep sweeps[SWEEPS_MAX];
} CASES[] = {
    {"idle", {{100, NONE, 0, true}, {100, NONE, 0, true}}},
    {"steady writes",
     {{100, 90, 0, true}, {101, 91, 0, true}, {114, 104, 0, true}, {120, 110, 0, true}}},
    {"a first copy", {{100, NONE, 0, false}, {101, NONE, 0, false}, {102, NONE, 0, true}}},
    {"a write moves on",
     {{100, 90, 0, true},
      {101, 90, 0, true},
      {120, 115, 1, true},
      {121, 115, 1, true},
      {140, 130, 1, true}}},
    {"a write from the future",
     {{100, 0, 0, true}, {101, 0, 0, true}, {800, 700, 0, true}, {900, 890, 0, true}}},
    {"a clock that goes back",
     {{900, 899, 0, true},
      {901, 899, 0, true},
      {100, 0, 0, true},
      {101, 100, 0, true},
      {111, 110, 0, true}}},
};

static void deletions_wait_exactly_for_earlier_writes(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof CASES / sizeof CASES[0]; i++) {
        struct deletion_barrier barrier = {0};
        for (unsigned at = 0; CASES[i].sweeps[at].now_s != 0; at++) {
            const struct sweep *sweep = &CASES[i].sweeps[at];
            struct pending_writes writes = {
                .oldest_ms = sweep->oldest_s == NONE ? NONE : sweep->oldest_s * 1000,
                .unsent_deleted = sweep->unsent_deleted,
                .is_complete = sweep->is_complete};
            barrier_prepare(&barrier, 7 + at);
            if (barrier_advance(&barrier, &writes, sweep->now_s * 1000) != (sweep[1].now_s == 0))
                fail_msg("%s: sweep %u", CASES[i].name, at);
        }
        assert_int_equal(barrier.released, 7);
    }
}

static void a_bucket_link_deletes_nothing_while_data_keeps_moving(void **state)
{
    (void)state;
    struct deletion_barrier barrier = {0};
    struct pending_writes writes = {.oldest_ms = NONE, .is_complete = true};
    barrier_prepare(&barrier, 7);
    while (writes.unsent_deleted < 100) {
        writes.unsent_deleted++;
        assert_false(barrier_advance(&barrier, &writes, 1000));
    }
    assert_true(barrier_advance(&barrier, &writes, 1000));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(deletions_wait_exactly_for_earlier_writes),
        cmocka_unit_test(a_bucket_link_deletes_nothing_while_data_keeps_moving),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
