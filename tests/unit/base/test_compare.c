/* MIN and MAX. */
#include "base/compare.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void operands_meet_in_the_wider_type(void **state)
{
    (void)state;
    uint64_t large = UINT64_C(1) << 32;
    uint32_t small = 7;
    uint8_t byte = 255;
    int32_t negative = -1;
    assert_int_equal(MIN(small, large), 7);
    assert_int_equal(MAX(small, large), large);
    assert_int_equal(MIN(large, UINT64_MAX), large);
    assert_int_equal(MIN(large, 5), 5);
    assert_int_equal(MAX(byte, small), 255);
    assert_true(MIN(negative, byte) == -1);
    assert_true(MAX(negative, 0) == 0);
    assert_true(MIN((int64_t)negative, small) == -1);
    assert_int_equal(sizeof MIN(small, large), sizeof large);
}

static void each_operand_is_evaluated_once(void **state)
{
    (void)state;
    const unsigned values[] = {5, 3, 9, 4}, *next = values;
    assert_int_equal(MAX(MIN(*next++, *next++), MIN(*next++, *next++)), 4);
    assert_ptr_equal(next, values + 4);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(operands_meet_in_the_wider_type),
        cmocka_unit_test(each_operand_is_evaluated_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
