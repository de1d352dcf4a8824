/* Retry-After, against RFC 9110 §10.2.3 and the bound in docs/reference/notification-targets.md. */
#include "retry_after.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static void seconds_and_dates_give_a_bounded_pause(void **state)
{
    (void)state;
    const uint64_t now_ms = UINT64_C(1700000000500); /* Tue, 14 Nov 2023 22:13:20.5 */
    static const struct {
        const char *value, *date;
        uint64_t seconds;
    } cases[] = {
        {"120", "", 120},
        {"007", "", 7},
        {"301", "", 300},
        {"18446744073709551617", "", 300},
        {"", "", 0},
        {"-1", "", 0},
        {"2 days", "", 0},
        {"Tue, 14 Nov 2023 22:14:20 GMT", "", 60},
        {"Tuesday, 14-Nov-23 22:14:20 GMT", "soon", 60},
        {"Tue Nov 14 22:14:20 2023", "", 60},
        {"Tue, 14 Nov 2023 22:13:00 GMT", "", 0},
        {"Tue, 14 Nov 2023 22:13:00 GMT", "Tue, 14 Nov 2023 22:12:50 GMT", 10},
        {"Wed, 15 Nov 2023 22:13:20 GMT", "", 300},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        assert_int_equal(
            retry_after_s(slice_of_text(cases[i].value), slice_of_text(cases[i].date), now_ms),
            cases[i].seconds);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(seconds_and_dates_give_a_bounded_pause),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
