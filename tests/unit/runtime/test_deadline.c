/* The scopes of runtime/deadline.h, on a clock that stands still. */
#include "runtime/deadline.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#pragma GCC diagnostic ignored "-Wunused-parameter"

enum { NOW = 1000 };
static uint64_t deadline_ns;

uint64_t __wrap_io_now_ns(struct io *io)
{
    return NOW;
}

uint64_t __wrap_io_deadline(struct io *io)
{
    return deadline_ns;
}

uint64_t __wrap_io_set_deadline(struct io *io, uint64_t new_ns)
{
    uint64_t former_ns = deadline_ns;
    deadline_ns = new_ns;
    return former_ns;
}

static uint64_t return_from_two_scopes(void)
{
    SCOPED_TIMEOUT(NULL, 50);
    SCOPED_TIMEOUT(NULL, 90);
    return deadline_ns;
}

static void only_a_detached_timeout_extends_the_deadline(void **state)
{
    /* The caller's deadline, and that under a timeout of 50. */
    static const uint64_t cases[][2] = {
        {0, NOW + 50}, {NOW - 1, NOW - 1}, {NOW + 10, NOW + 10}, {NOW + 70, NOW + 50}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        deadline_ns = cases[i][0];
        assert_int_equal(return_from_two_scopes(), cases[i][1]);
        assert_int_equal(WITH_TIMEOUT(NULL, 50, io_deadline(NULL)), cases[i][1]);
        assert_int_equal(WITH_DETACHED_TIMEOUT(NULL, 50, io_deadline(NULL)), NOW + 50);
        assert_int_equal(deadline_ns, cases[i][0]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_detached_timeout_extends_the_deadline)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
