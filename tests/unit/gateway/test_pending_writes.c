/* The barrier at which deletions wait (I267). */
#include "gateway/pending_writes.h"

#include "meta/unsent_count.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define NONE UINT64_MAX
#define OVERDUE ((uint64_t)UNSENT_OVERDUE_WEIGHT)
enum { SWEEPS_MAX = 10 };

struct sweep {
    uint64_t now_s, oldest_s, unsent_deleted, unknown_bucket;
};

/* Each sweep finds one more bucket. Only the last one may release. */
static const struct {
    const char *name;
    struct sweep sweeps[SWEEPS_MAX];
} CASES[] = {
    {"idle", {{100, NONE, 0, NONE}, {100, NONE, 0, NONE}}},
    {"steady writes",
     {{100, 90, 0, NONE}, {101, 91, 0, NONE}, {114, 104, 0, NONE}, {120, 110, 0, NONE}}},
    {"a bucket without a link", {{100, NONE, 0, 1}, {101, NONE, 0, 1}, {102, NONE, 0, 3}}},
    {"a write moves on",
     {{100, 90, 0, NONE},
      {101, 90, 0, NONE},
      {120, 115, 1, NONE},
      {121, 115, 1, NONE},
      {140, 130, 1, NONE}}},
    {"temporary files",
     {{100, NONE, 0, NONE},
      {101, NONE, 1, NONE},
      {102, NONE, 2, NONE},
      {103, NONE, 3, NONE},
      {104, NONE, 4, NONE}}},
    {"data keeps moving on a link that is behind",
     {{100, NONE, 0, NONE},
      {200, NONE, OVERDUE, NONE},
      {300, NONE, 2 * OVERDUE, NONE},
      {400, NONE, 3 * OVERDUE, NONE},
      {500, NONE, 4 * OVERDUE, NONE},
      {600, NONE, 5 * OVERDUE, NONE},
      {601, NONE, 5 * OVERDUE + 1, NONE},
      {602, NONE, 5 * OVERDUE + 2, NONE},
      {603, NONE, 5 * OVERDUE + 3, NONE}}},
    {"a write from the future",
     {{100, 0, 0, NONE}, {101, 0, 0, NONE}, {800, 700, 0, NONE}, {900, 890, 0, NONE}}},
    {"a clock that goes back",
     {{900, 899, 0, NONE},
      {901, 899, 0, NONE},
      {100, 0, 0, NONE},
      {101, 100, 0, NONE},
      {111, 110, 0, NONE}}},
};

static void deletions_wait_exactly_for_earlier_writes(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof CASES / sizeof CASES[0]; i++) {
        struct deletion_barrier barrier = {0};
        for (unsigned at = 0; CASES[i].sweeps[at].now_s != 0; at++) {
            const struct sweep *sweep = &CASES[i].sweeps[at];
            struct pending_writes writes = {
                .is_site = true,
                .oldest_ms = sweep->oldest_s == NONE ? NONE : sweep->oldest_s * 1000,
                .unsent_deleted = sweep->unsent_deleted,
                .last_bucket_id = 1 + at,
                .first_unknown_id = sweep->unknown_bucket};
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
    struct pending_writes writes = {.oldest_ms = NONE, .first_unknown_id = NONE};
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
