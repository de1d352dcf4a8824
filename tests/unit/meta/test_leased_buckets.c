/* The cache of buckets under a lease. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include "leased_buckets.h"

#include <cmocka.h>
#include <inttypes.h>
#include <stdio.h>

enum { BYTES_MAX = 4 << 20 };

static void add(struct leased_buckets *cache, uint64_t epoch, uint64_t id, size_t policy_bytes)
{
    struct bucket bucket = {.id = id};
    snprintf(bucket.name, sizeof bucket.name, "b%" PRIu64, id);
    AUTO_VALUE(bucket_lookup) lookup = {.kinds = BUCKET_CONFIG_BIT(BUCKET_CONFIG_POLICY)};
    struct bytes *policy = &lookup.values[BUCKET_CONFIG_POLICY];
    policy->max = policy_bytes;
    memset(bytes_extend(policy, policy_bytes), (int)id, policy_bytes);
    leased_buckets_add(cache, epoch, &bucket, lookup.values);
}

static void a_bucket_is_found_by_name_and_by_id(void **state)
{
    (void)state;
    struct leased_buckets *cache = leased_buckets_new(BYTES_MAX);
    for (uint64_t id = 1; id <= 2000; id++)
        add(cache, 1, id, 2);
    const struct leased_bucket *found = leased_buckets_find(cache, 1, SLICE_LITERAL("b65"));
    assert_non_null(found);
    assert_ptr_equal(found, leased_buckets_find_id(cache, 1, 65));
    assert_true(slice_equal_text(found->values[BUCKET_CONFIG_POLICY], "AA"));
    assert_int_equal(found->values[BUCKET_CONFIG_CORS].bytes, 0);
    for (uint64_t id = 1; id <= 2000; id++)
        assert_int_equal(leased_buckets_find_id(cache, 1, id)->bucket.id, id);
    assert_null(leased_buckets_find(cache, 1, SLICE_LITERAL("b0")));
    leased_buckets_free(cache);
}

static void no_entry_is_used_in_another_epoch(void **state)
{
    (void)state;
    struct leased_buckets *cache = leased_buckets_new(BYTES_MAX);
    add(cache, 1, 1, 1);
    assert_null(leased_buckets_find_id(cache, 2, 1));
    add(cache, 1, 1, 1); /* by a slow reader */
    assert_null(leased_buckets_find(cache, 2, SLICE_LITERAL("b1")));
    add(cache, 2, 1, 1);
    assert_null(leased_buckets_find_id(cache, 1, 1));
    assert_non_null(leased_buckets_find_id(cache, 2, 1));
    leased_buckets_free(cache);
}

static void a_full_cache_drops_the_least_recently_used(void **state)
{
    enum { BYTES = META_BUCKET_CONFIG_BYTES_MAX, COUNT = 3 * BYTES_MAX / BYTES };
    (void)state;
    struct leased_buckets *cache = leased_buckets_new(BYTES_MAX);
    for (uint64_t id = 1; id <= COUNT; id++) {
        add(cache, 1, id, BYTES);
        assert_non_null(leased_buckets_find_id(cache, 1, 1));
    }
    size_t bytes = 0;
    for (uint64_t id = 1; id <= COUNT; id++)
        bytes += leased_buckets_find_id(cache, 1, id) != NULL ? BYTES : 0;
    assert_in_range(bytes, BYTES_MAX / 2, BYTES_MAX);
    assert_null(leased_buckets_find(cache, 1, SLICE_LITERAL("b2")));
    assert_non_null(leased_buckets_find_id(cache, 1, COUNT));
    leased_buckets_free(cache);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_bucket_is_found_by_name_and_by_id),
        cmocka_unit_test(no_entry_is_used_in_another_epoch),
        cmocka_unit_test(a_full_cache_drops_the_least_recently_used),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
