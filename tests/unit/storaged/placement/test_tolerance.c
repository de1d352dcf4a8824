/* Tolerated failures, targets and the advice that follows from them. */
#include "storaged/tolerance.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

enum { OFFLINE = SHORTFALL_OFFLINE, MISSING = SHORTFALL_MISSING };

/* A letter per fragment names its host; two hosts in a row share a zone (a b, c d, ...). An
 * uppercase letter is offline, and a letter followed by '!' is missing. */
static uint32_t parse_fragments(const char *text, struct fragment *out)
{
    uint32_t count = 0;
    for (; *text != '\0'; text++) {
        if (*text == '!') {
            out[count - 1].state = FRAGMENT_MISSING;
            continue;
        }
        uint64_t host = (uint64_t)((*text | 0x20) - 'a');
        out[count++] =
            (struct fragment){host, host / 2, *text < 'a' ? FRAGMENT_OFFLINE : FRAGMENT_GOOD};
    }
    return count;
}

/* A digit per host: its drives. `zone_hosts` in a row share a zone. */
static struct tolerance_layout parse_layout(const char *drives, uint32_t zone_hosts)
{
    struct tolerance_layout layout = {.host_count = (uint32_t)strlen(drives)};
    for (uint32_t i = 0; i < layout.host_count; i++)
        layout.hosts[i] = (struct tolerance_host){i, i / zone_hosts, (uint32_t)(drives[i] - '0')};
    return layout;
}

static void assert_tolerance(struct tolerance actual, struct tolerance expected)
{
    assert_int_equal(actual.drives, expected.drives);
    assert_int_equal(actual.hosts, expected.hosts);
    assert_int_equal(actual.zones, expected.zones);
}

static void tolerance_follows_the_good_fragments(void **state)
{
    (void)state;
    static const struct {
        const char *fragments;
        uint32_t needed;
        struct tolerance expected;
    } cases[] = {
        {"a", 1, {0, 0, 0}},       {"aaaaaa", 4, {2, 0, 0}},     {"aabbcc", 4, {2, 1, 0}},
        {"abcdef", 4, {2, 2, 1}},  {"aabcde", 4, {2, 1, 0}},     {"abcdeF", 4, {1, 1, 0}},
        {"abcde!F", 4, {0, 0, 0}}, {"abcd!EF", 4, {-1, -1, -1}}, {"ace", 2, {1, 1, 1}},
        {"acE", 2, {0, 0, 0}},     {"aac", 1, {2, 1, 1}},        {"", 1, {-1, -1, -1}},
    };
    for (unsigned i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct fragment fragments[TOLERANCE_FRAGMENTS_MAX];
        uint32_t count = parse_fragments(cases[i].fragments, fragments);
        assert_tolerance(tolerance_of(fragments, count, cases[i].needed), cases[i].expected);
    }
}

enum { HOSTS = 4, FRAGMENTS = 6 };

/* One less than the smallest set of hosts whose loss leaves too few fragments. */
static int32_t try_every_host_set(const struct fragment *fragments, uint32_t needed)
{
    int smallest = HOSTS;
    for (unsigned failed = 0; failed < 1u << HOSTS; failed++) {
        uint32_t left = 0;
        for (unsigned i = 0; i < FRAGMENTS; i++)
            left += fragments[i].state == FRAGMENT_GOOD && (failed >> fragments[i].host & 1) == 0;
        if (left < needed && __builtin_popcount(failed) < smallest)
            smallest = __builtin_popcount(failed);
    }
    return smallest - 1;
}

static void tolerance_equals_exhaustive_search(void **state)
{
    (void)state;
    enum { PLACEMENTS = 5 * 5 * 5 * 5 * 5 * 5 }; /* on one of the hosts, or missing */
    for (unsigned placement = 0; placement < PLACEMENTS; placement++) {
        struct fragment fragments[FRAGMENTS];
        for (unsigned i = 0, rest = placement; i < FRAGMENTS; i++, rest /= 5)
            fragments[i] = (struct fragment){rest % 5 % HOSTS, rest % 5 % HOSTS,
                                             rest % 5 == HOSTS ? FRAGMENT_MISSING : FRAGMENT_GOOD};
        for (uint32_t needed = 1; needed <= FRAGMENTS; needed++) {
            struct tolerance tolerance = tolerance_of(fragments, FRAGMENTS, needed);
            assert_int_equal(tolerance.hosts, try_every_host_set(fragments, needed));
            assert_int_equal(tolerance.zones, tolerance.hosts);
        }
    }
}

static void the_best_tolerance_is_that_of_an_even_spread(void **state)
{
    (void)state;
    static const struct {
        const char *drives;
        uint32_t zone_hosts, data, parity;
        struct tolerance expected;
    } cases[] = {
        {"1", 99, 1, 0, {0, 0, 0}},     {"6", 99, 4, 2, {2, 0, 0}},
        {"11", 99, 1, 1, {1, 1, 0}},    {"111", 99, 2, 1, {1, 1, 0}},
        {"1111", 99, 2, 2, {2, 2, 0}},  {"22222", 99, 4, 2, {2, 1, 0}},
        {"411", 99, 4, 2, {2, 0, 0}},   {"11", 99, 4, 2, {0, 0, 0}},
        {"222", 99, 4, 2, {2, 1, 0}},   {"222222", 99, 4, 2, {2, 2, 0}},
        {"222222", 2, 4, 2, {2, 2, 1}}, {"222222", 3, 4, 2, {2, 2, 0}},
        {"11111", 99, 4, 1, {1, 1, 0}},
    };
    for (unsigned i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct tolerance_layout layout = parse_layout(cases[i].drives, cases[i].zone_hosts);
        assert_tolerance(tolerance_best(&layout, cases[i].data + cases[i].parity, cases[i].data),
                         cases[i].expected);
    }
}

static void metadata_target_is_a_minority_of_the_voters(void **state)
{
    (void)state;
    static const struct {
        const char *drives;
        uint32_t zone_hosts, voters;
        struct tolerance expected;
    } cases[] = {
        {"2", 99, 1, {0, 0, 0}},    {"4", 99, 4, {1, 0, 0}},     {"6", 99, 5, {2, 0, 0}},
        {"33", 1, 3, {1, 0, 0}},    {"444", 99, 3, {1, 1, 0}},   {"444", 1, 3, {1, 1, 1}},
        {"11111", 1, 5, {2, 2, 1}}, {"111111", 2, 5, {2, 2, 1}}, {"111111", 3, 5, {2, 2, 0}},
    };
    for (unsigned i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct tolerance_layout layout = parse_layout(cases[i].drives, cases[i].zone_hosts);
        assert_tolerance(tolerance_metadata_target(&layout, cases[i].voters), cases[i].expected);
    }
}

/* On six hosts of two drives, where 4+2 tolerates two drives or two hosts. */
static struct assessment assess(const char *text, uint32_t needed)
{
    struct tolerance_layout layout = parse_layout("222222", 99);
    struct fragment fragments[TOLERANCE_FRAGMENTS_MAX];
    uint32_t count = parse_fragments(text, fragments);
    return assessment_of(fragments, count, needed, &layout, (struct tolerance){2, 2, 0});
}

static void a_shortfall_names_its_cause_and_the_next_step(void **state)
{
    (void)state;
    static const struct {
        const char *fragments;
        uint32_t needed;
        enum redundancy_state state;
        uint32_t shortfalls;
        const char *advice;
    } cases[] = {
        {"abcdef", 4, REDUNDANCY_OK, 0, NULL},
        {"abcdeF", 3, REDUNDANCY_OK, 0, NULL},
        {"abcdeF", 4, REDUNDANCY_BELOW_TARGET, OFFLINE, "bring back the offline"},
        {"abcdef!", 4, REDUNDANCY_BELOW_TARGET, MISSING, "to be repaired"},
        {"aabbcc", 4, REDUNDANCY_BELOW_TARGET, SHORTFALL_PLACEMENT, "spread over more hosts"},
        {"a", 1, REDUNDANCY_BELOW_TARGET, SHORTFALL_PROFILE, "re-encoded"},
        {"abC", 2, REDUNDANCY_BELOW_TARGET, OFFLINE | SHORTFALL_PROFILE, "bring back the offline"},
        {"abcd!EF", 4, REDUNDANCY_UNAVAILABLE, OFFLINE | MISSING, "shale admin unreadable"},
        {"abcDEF", 4, REDUNDANCY_UNAVAILABLE, OFFLINE, "if it lists none, run shale admin backup"},
    };
    for (unsigned i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct assessment assessment = assess(cases[i].fragments, cases[i].needed);
        const char *advice = assessment_data_advice(&assessment);
        assert_int_equal(assessment_state(&assessment), cases[i].state);
        assert_int_equal(assessment.shortfalls, cases[i].shortfalls);
        assert_int_equal(advice == NULL, cases[i].advice == NULL);
        assert_true(advice == NULL || strstr(advice, cases[i].advice) != NULL);
        assert_int_equal(assessment_metadata_advice(&assessment) == NULL, advice == NULL);
    }
}

static void merging_keeps_the_worst_and_never_forgets_the_unknown(void **state)
{
    (void)state;
    struct assessment worst = assessment_empty((struct tolerance){2, 2, 0});
    assert_int_equal(assessment_state(&worst), REDUNDANCY_OK);
    struct assessment generous = assess("abcdef", 3);
    assessment_merge(&worst, &generous);
    assert_tolerance(worst.tolerates, (struct tolerance){3, 3, 1});
    struct assessment crowded = assess("aaaaaa", 4);
    struct assessment degraded = assess("abcdeF", 4);
    assessment_merge(&worst, &crowded);
    assessment_merge(&worst, &degraded);
    assert_tolerance(worst.tolerates, (struct tolerance){1, 0, 0});
    assert_int_equal(worst.shortfalls, OFFLINE | SHORTFALL_PLACEMENT);
    assessment_merge(&worst, &(struct assessment){0});
    assessment_merge(&worst, &generous);
    assert_int_equal(assessment_state(&worst), REDUNDANCY_UNKNOWN);
    assert_tolerance(worst.tolerates, (struct tolerance){0});
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(tolerance_follows_the_good_fragments),
        cmocka_unit_test(tolerance_equals_exhaustive_search),
        cmocka_unit_test(the_best_tolerance_is_that_of_an_even_spread),
        cmocka_unit_test(metadata_target_is_a_minority_of_the_voters),
        cmocka_unit_test(a_shortfall_names_its_cause_and_the_next_step),
        cmocka_unit_test(merging_keeps_the_worst_and_never_forgets_the_unknown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
