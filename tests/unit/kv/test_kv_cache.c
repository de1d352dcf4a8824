/* The cache that RocksDB stores share: one bound for all, and what a store beyond it costs. */
#include "fixture.h"

FIXTURE_LANE

enum { BLOB_BYTES = 8 << 10 };

static struct kv *open_store(struct kv_provider *provider, const char *path)
{
    static const struct kv_options options = {.create = true, .blob_bytes_min = BLOB_BYTES};
    struct kv *kv = NULL;
    assert_int_equal(kv_open(provider, the_lane(), path, &options, &kv), OK);
    return kv;
}

static void write_rows(struct kv *kv, uint32_t count, size_t value_bytes, uint8_t filling)
{
    static uint8_t value[BLOB_BYTES];
    memset(value, filling, sizeof value);
    AUTO(kv_batch) batch = kv_batch_new(kv);
    for (uint32_t i = 0; i < count; i++) {
        uint32_t key = __builtin_bswap32(i);
        kv_batch_put(batch, slice_of(&key, sizeof key), slice_of(value, value_bytes));
    }
    assert_int_equal(kv_write(the_lane(), kv, batch), OK);
}

static void put_rows(struct kv *kv, uint32_t count, size_t value_bytes, uint8_t filling)
{
    write_rows(kv, count, value_bytes, filling);
    assert_int_equal(kv_flush(the_lane(), kv), OK);
}

static void require_row(struct kv *kv, uint32_t row, uint8_t filling)
{
    uint32_t key = __builtin_bswap32(row);
    AUTO_VALUE(bytes) value = {.max = BLOB_BYTES};
    assert_int_equal(kv_get(the_lane(), kv, slice_of(&key, sizeof key), &value), OK);
    assert_int_equal(value.data[0], filling);
}

static size_t bytes_in_memory(struct kv *kv, uint32_t count)
{
    size_t sum = 0;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t key = __builtin_bswap32(i);
        AUTO_VALUE(bytes) value = {.max = BLOB_BYTES};
        if (kv_try_get(kv, slice_of(&key, sizeof key), &value) == OK)
            sum += value.bytes;
    }
    return sum;
}

/* The same keys at the same places of their files, too: none may get another store's value. */
static void stores_together_keep_no_more_than_the_cache_holds(void **state)
{
    (void)state;
    enum { STORES = 4, CACHE_BYTES = 4 << 20, ROWS = CACHE_BYTES / 2 / BLOB_BYTES };
    struct kv_provider *provider = kv_provider_rocks_new(CACHE_BYTES);
    char *directories[STORES];
    struct kv *stores[STORES];
    for (unsigned i = 0; i < STORES; i++) {
        directories[i] = directory_new();
        stores[i] = open_store(provider, directories[i]);
        put_rows(stores[i], ROWS, BLOB_BYTES, (uint8_t)i);
    }
    for (uint32_t row = 0; row < ROWS; row++)
        for (unsigned i = 0; i < STORES; i++)
            require_row(stores[i], row, (uint8_t)i);
    size_t sum = 0;
    for (unsigned i = 0; i < STORES; i++) {
        sum += bytes_in_memory(stores[i], ROWS);
        kv_close(stores[i]);
        directory_remove(directories[i]);
    }
    assert_in_range(sum, CACHE_BYTES / 4, CACHE_BYTES);
    kv_provider_rocks_free(provider);
}

static void busy_stores_share_the_write_buffers(void **state)
{
    (void)state;
    enum { STORES = 4, BUDGET_BYTES = 4 << 20, ROWS = BUDGET_BYTES / STORES / BLOB_BYTES };
    struct kv_provider *provider = kv_provider_rocks_new(1 << 20);
    provider->write_buffer_bytes = BUDGET_BYTES;
    char *directories[STORES];
    struct kv *stores[STORES];
    for (unsigned i = 0; i < STORES; i++) {
        directories[i] = directory_new();
        stores[i] = open_store(provider, directories[i]);
        write_rows(stores[i], ROWS, BLOB_BYTES, 1);
    }
    assert_int_equal(kv_write_buffer_share(stores[0], UINT64_MAX), BUDGET_BYTES / STORES);
    assert_int_equal(kv_flush(the_lane(), stores[1]), OK);
    assert_int_equal(kv_flush(the_lane(), stores[2]), OK);
    kv_close(TAKE(stores[3]));
    assert_int_equal(kv_write_buffer_share(stores[0], UINT64_MAX), BUDGET_BYTES / 2);
    assert_int_equal(kv_write_buffer_share(stores[0], 1 << 20), 1 << 20);
    for (unsigned i = 0; i < STORES; i++) {
        kv_close(stores[i]);
        directory_remove(directories[i]);
    }
    kv_provider_rocks_free(provider);
}

static uint64_t bytes_read_by_this_thread(void)
{
    char line[64];
    FILE *file = fopen("/proc/thread-self/io", "r");
    assert_non_null(file);
    assert_non_null(fgets(line, sizeof line, file));
    assert_int_equal(fclose(file), 0);
    return strtoull(line + strlen("rchar:"), NULL, 10);
}

static void a_lookup_reads_little_when_not_even_the_filters_fit(void **state)
{
    (void)state;
    enum { ROWS = 100000, LOOKUPS = 100 };
    struct kv_provider *provider = kv_provider_rocks_new(64 << 10);
    char *directory = directory_new();
    struct kv *kv = open_store(provider, directory);
    put_rows(kv, ROWS, 50, 1);
    /* Filters of the first level always stay in memory. With a blob a reclaim compacts it. */
    put_rows(kv, 1, BLOB_BYTES, 1);
    bool more = false;
    assert_int_equal(
        kv_reclaim(the_lane(), kv, SLICE_LITERAL("\0"), SLICE_LITERAL("\1"), 1 << 30, &more), OK);
    uint64_t before = bytes_read_by_this_thread();
    for (uint32_t i = 0; i < LOOKUPS; i++)
        require_row(kv, i * 7919 % ROWS, 1);
    assert_in_range((bytes_read_by_this_thread() - before) / LOOKUPS, 1 << 10, 24 << 10);
    kv_close(kv);
    directory_remove(directory);
    kv_provider_rocks_free(provider);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(stores_together_keep_no_more_than_the_cache_holds),
        cmocka_unit_test(busy_stores_share_the_write_buffers),
        cmocka_unit_test(a_lookup_reads_little_when_not_even_the_filters_fit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
