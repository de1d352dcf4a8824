/* Arrays that grow. */
#include "base/array.h"
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

struct pair {
    uint32_t number, square;
};

static void appended_elements_survive_each_move(void **state)
{
    (void)state;
    AUTO_FREE struct pair *pairs = NULL;
    uint32_t count = 0, capacity = 0, growths = 0;
    while (count < 1000) {
        uint32_t before = capacity;
        ARRAY_APPEND(pairs, count, capacity, (struct pair){count, count * count});
        growths += capacity != before;
    }
    assert_int_equal(capacity, 1024);
    assert_int_equal(growths, 7);
    for (uint32_t i = 0; i < count; i++) {
        assert_int_equal(pairs[i].number, i);
        assert_int_equal(pairs[i].square, i * i);
    }
}

static void a_bounded_array_takes_exactly_its_maximum(void **state)
{
    (void)state;
    for (uint32_t max = 0; max < 70; max++) {
        AUTO_FREE uint64_t *items = NULL;
        uint32_t count = 0, capacity = 0;
        while (ARRAY_TRY_GROW(items, count, capacity, max)) {
            assert_in_range(capacity, count + 1, max);
            items[count++] = max;
        }
        assert_int_equal(count, max);
        assert_int_equal(capacity, max);
    }
}

static void the_capacity_stops_at_the_end_of_its_type(void **state)
{
    (void)state;
    AUTO_FREE uint64_t *items = NULL;
    uint8_t count = 0, capacity = 0;
    while (count < UINT8_MAX)
        ARRAY_APPEND(items, count, capacity, count);
    assert_int_equal(capacity, UINT8_MAX);
    assert_int_equal(items[UINT8_MAX - 1], UINT8_MAX - 1);
}

static unsigned evaluations;

static unsigned counted(unsigned value)
{
    evaluations++;
    return value;
}

static void each_argument_is_evaluated_once(void **state)
{
    (void)state;
    unsigned *items[1] = {NULL}, count[1] = {0}, capacity[1] = {0};
    ARRAY_APPEND(items[counted(0)], count[counted(0)], capacity[counted(0)], counted(7));
    assert_int_equal(evaluations, 4);
    count[0] = capacity[0];
    assert_true(
        ARRAY_TRY_GROW(items[counted(0)], count[counted(0)], capacity[counted(0)], counted(20)));
    assert_int_equal(evaluations, 8);
    ARRAY_RESIZE(items[counted(0)], counted(100000));
    assert_int_equal(evaluations, 10);
    assert_int_equal(items[0][0], 7);
    mem_free(items[0]);
}

static_assert(COUNT_OF((struct pair[3]){0}) == 3);

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(appended_elements_survive_each_move),
        cmocka_unit_test(a_bounded_array_takes_exactly_its_maximum),
        cmocka_unit_test(the_capacity_stops_at_the_end_of_its_type),
        cmocka_unit_test(each_argument_is_evaluated_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
