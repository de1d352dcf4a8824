/* A set of block spans loses no id, and stays small. */
#include "block_spans.h"

#include "base/own.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static bool has(const struct block_spans *spans, struct block_id id)
{
    for (uint32_t i = 0; i < spans->count; i++) {
        if (block_id_compare(spans->of[i].first, id) <= 0 &&
            block_id_compare(id, spans->of[i].last) <= 0)
            return true;
    }
    return false;
}

static void add(struct block_spans *spans, struct block_id id)
{
    block_spans_add(spans, (struct block_span){id, id});
}

static void ids_of_one_lease_form_one_span(void **unused)
{
    (void)unused;
    AUTO_VALUE(block_spans) spans = {0};
    add(&spans, (struct block_id){1, 9});
    add(&spans, (struct block_id){2, 7});
    add(&spans, (struct block_id){1, 65536});
    add(&spans, (struct block_id){1, 5});
    assert_int_equal(spans.count, 3);
    assert_true(has(&spans, (struct block_id){1, 7}));
    assert_false(has(&spans, (struct block_id){1, 10}));
    block_spans_add(&spans, BLOCK_SPAN_ALL);
    assert_int_equal(spans.count, 1);
}

static struct block_id scattered(uint64_t number)
{
    uint64_t bits = number * UINT64_C(0x9e3779b97f4a7c15);
    return (struct block_id){bits >> 54, bits & UINT32_MAX};
}

static void a_full_set_keeps_every_id(void **unused)
{
    (void)unused;
    enum { IDS = 2 * BLOCK_SPANS_MAX };
    AUTO_VALUE(block_spans) spans = {0};
    for (uint64_t i = 0; i < IDS; i++)
        add(&spans, scattered(i));
    add(&spans, BLOCK_SPAN_ALL.last);
    assert_int_equal(spans.count, BLOCK_SPANS_MAX);
    assert_true(has(&spans, BLOCK_SPAN_ALL.last));
    for (uint64_t i = 0; i < IDS; i++)
        assert_true(has(&spans, scattered(i)));
    for (uint32_t i = 1; i < spans.count; i++)
        assert_true(block_id_compare(spans.of[i - 1].last, spans.of[i].first) < 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ids_of_one_lease_form_one_span),
        cmocka_unit_test(a_full_set_keeps_every_id),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
