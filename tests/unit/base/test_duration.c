/* Durations in settings. */
#include "base/array.h"
#include "base/duration.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { DAY_S = 86400 };

static void durations_are_read_exactly_or_refused(void **state)
{
    static const struct {
        const char *text;
        int seconds; /* 0: refused */
    } cases[] = {
        {"10m", 600},       {"2w", 14 * DAY_S}, {"90D", 90 * DAY_S},
        {"1H30M", 5400},    {"1h 30min", 5400}, {"2 Weeks", 14 * DAY_S},
        {"1.5d\r", 129600}, {"2000MS", 2},      {"5 MIN", 300},
        {"6M", 0},          {"1M2d", 0},        {"1 month", 0},
        {"1y", 0},          {"10", 0},          {"1,5h", 0},
        {"1 5h", 0},        {"1.5.5h", 0},      {"\"1h\"", 0},
        {"1h # x", 0},      {"d", 0},           {"", 0},
        {"1500ms", 0},      {"8000w", 0},
    };
    (void)state;
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        uint64_t seconds = 0;
        enum err err = duration_parse(cases[i].text, &seconds);
        if (seconds != (uint64_t)cases[i].seconds || (err == OK) != (seconds != 0))
            fail_msg("'%s' was misread", cases[i].text);
    }
}

/* Hosts of earlier releases read what is printed, and know no weeks. */
static void the_largest_printed_unit_is_a_day(void **state)
{
    (void)state;
    assert_string_equal(duration_format(UINT64_C(14) * DAY_S).text, "14d");
    assert_string_equal(duration_format(5400).text, "90m");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(durations_are_read_exactly_or_refused),
        cmocka_unit_test(the_largest_printed_unit_is_a_day),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
