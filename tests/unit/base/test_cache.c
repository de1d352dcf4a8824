/* The cache that is bounded in bytes. */
#include "base/cache.h"
#include "base/mem.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { VALUE_BYTES = 10000, ROOM = 1000 };

struct value {
    uint32_t number;
    bool is_shared;
};

static unsigned live_count;

static void release(void *value)
{
    live_count--;
    mem_free(value);
}

static bool is_shared(const void *value)
{
    return ((const struct value *)value)->is_shared;
}

static const struct cache_kind KIND = {release, is_shared};
static const struct cache_kind OTHER = {.release = release};

static struct value *put_as(struct cache *cache, const struct cache_kind *kind, uint32_t key,
                            uint32_t number, size_t bytes)
{
    struct value *value = mem_new(struct value);
    value->number = number;
    live_count++;
    cache_put(cache, kind, slice_of(&key, sizeof key), value, bytes);
    return value;
}

static struct value *put(struct cache *cache, uint32_t key)
{
    return put_as(cache, &KIND, key, key, VALUE_BYTES);
}

static const struct value *find(struct cache *cache, uint32_t key)
{
    return cache_find(cache, &KIND, slice_of(&key, sizeof key));
}

static void each_kind_has_its_own_keys(void **state)
{
    (void)state;
    struct cache *cache = cache_new(SIZE_MAX);
    for (uint32_t key = 0; key < 5000; key++) {
        put_as(cache, &KIND, key, 0, 1);
        put_as(cache, &OTHER, key, key + 1, 1);
        put(cache, key);
    }
    for (uint32_t key = 0; key < 5000; key += 2)
        cache_remove(cache, &KIND, slice_of(&key, sizeof key));
    assert_int_equal(live_count, 7500);
    for (uint32_t key = 0; key < 5000; key++) {
        const struct value *other = cache_find(cache, &OTHER, slice_of(&key, sizeof key));
        assert_int_equal(other->number, key + 1);
        if (key % 2 == 0)
            assert_null(find(cache, key));
        else
            assert_int_equal(find(cache, key)->number, key);
    }
    cache_free(cache);
    assert_int_equal(live_count, 0);
}

static void it_stays_within_its_bytes_and_keeps_what_is_used(void **state)
{
    (void)state;
    AUTO(cache) cache = cache_new((size_t)ROOM * VALUE_BYTES);
    put(cache, 0);
    for (uint32_t key = 1; key < 20 * ROOM; key++) {
        assert_non_null(find(cache, 0));
        put_as(cache, &KIND, key, key, (size_t)key % 7 * VALUE_BYTES);
        assert_in_range(cache_bytes(cache), 1, (size_t)ROOM * VALUE_BYTES);
    }
    assert_true(cache_bytes(cache) > (size_t)ROOM * VALUE_BYTES * 9 / 10);
    put_as(cache, &KIND, 1, 1, (size_t)2 * ROOM * VALUE_BYTES);
    assert_non_null(find(cache, 1));
    assert_int_equal(live_count, 1);
}

static unsigned hit_percent_of_cycle(uint32_t length)
{
    enum { ROUNDS = 20 };
    AUTO(cache) cache = cache_new((size_t)ROOM * VALUE_BYTES);
    unsigned hits = 0;
    for (uint32_t i = 0; i < (ROUNDS + 1) * length; i++) {
        if (find(cache, i % length) != NULL)
            hits++;
        else
            put(cache, i % length);
    }
    return 100 * hits / (ROUNDS * length);
}

static void a_larger_working_set_misses_gradually_more(void **state)
{
    (void)state;
    assert_int_equal(hit_percent_of_cycle(ROOM * 95 / 100), 100);
    assert_in_range(hit_percent_of_cycle(ROOM * 105 / 100), 80, 99);
    assert_in_range(hit_percent_of_cycle(ROOM * 125 / 100), 45, 80);
    assert_in_range(hit_percent_of_cycle(ROOM * 150 / 100), 20, 67);
}

static void a_shared_value_stays(void **state)
{
    (void)state;
    AUTO(cache) cache = cache_new((size_t)10 * VALUE_BYTES);
    struct value *first = put(cache, 0);
    first->is_shared = true;
    for (uint32_t key = 1; key < 20; key++)
        put(cache, key)->is_shared = true;
    assert_int_equal(live_count, 20);
    first->is_shared = false;
    put(cache, 20);
    assert_null(find(cache, 0));
    assert_int_equal(live_count, 20);
}

static void sweeps_drop_what_is_not_used(void **state)
{
    enum { COUNT = 10000, SWEEPS_MAX = 5 };
    (void)state;
    AUTO(cache) cache = cache_new(SIZE_MAX);
    for (uint32_t key = 0; key < COUNT; key++)
        put(cache, key)->is_shared = key == 1;
    for (unsigned sweep = 1; sweep <= 3 * SWEEPS_MAX; sweep++) {
        assert_non_null(find(cache, 0));
        cache_sweep(cache, SWEEPS_MAX);
        assert_true(sweep > SWEEPS_MAX || live_count == COUNT);
    }
    assert_non_null(find(cache, 1));
    assert_int_equal(live_count, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_kind_has_its_own_keys),
        cmocka_unit_test(it_stays_within_its_bytes_and_keeps_what_is_used),
        cmocka_unit_test(a_larger_working_set_misses_gradually_more),
        cmocka_unit_test(a_shared_value_stays),
        cmocka_unit_test(sweeps_drop_what_is_not_used),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
