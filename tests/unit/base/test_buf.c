/* I/O buffers: alignment, references, budget. */
#include "base/buf.h"
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cmocka.h>

static void every_buffer_is_aligned_and_large_enough(void **state)
{
    (void)state;
    static const size_t sizes[] = {0, 1, 4095, 4096, 4097, 65536, 1 << 20, (1 << 20) + 1, 64 << 20};
    AUTO(buf_pool) pool = buf_pool_new((size_t)64 << 20);
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        AUTO(buf) heap = buf_new(sizes[i]);
        assert_int_equal((uintptr_t)heap->data % BUF_ALIGN_BYTES, 0);
        assert_true(heap->capacity >= sizes[i]);
        assert_int_equal(heap->capacity % BUF_ALIGN_BYTES, 0);
        if (sizes[i] == 0)
            continue;
        AUTO(buf) pooled = NULL;
        assert_int_equal(buf_pool_get(pool, sizes[i], &pooled), OK);
        assert_int_equal((uintptr_t)pooled->data % BUF_ALIGN_BYTES, 0);
        assert_true(pooled->capacity >= sizes[i]);
        assert_int_equal(pooled->capacity % BUF_ALIGN_BYTES, 0);
        assert_int_equal(buf_pool_used_bytes(pool), pooled->capacity);
        memset(pooled->data, 1, pooled->capacity);
    }
    assert_int_equal(buf_pool_used_bytes(pool), 0);
}

static void the_budget_is_exact(void **state)
{
    (void)state;
    AUTO(buf_pool) pool = buf_pool_new(3 * 4096);
    assert_int_equal(buf_pool_budget_bytes(pool), 3 * 4096);
    struct buf *held[3];
    for (int round = 0; round < 3; round++) {
        for (int i = 0; i < 3; i++)
            assert_int_equal(buf_pool_get(pool, 4096, &held[i]), OK);
        struct buf *refused = NULL;
        assert_int_equal(buf_pool_get(pool, 1, &refused), ERR_BUSY);
        assert_null(refused);
        for (int i = 0; i < 3; i++)
            buf_unref(held[i]);
        assert_int_equal(buf_pool_get(pool, 4 * 4096, &refused), ERR_BUSY);
        assert_int_equal(buf_pool_used_bytes(pool), 0);
    }
}

static void an_unlimited_pool_bounds_only_its_free_buffers(void **state)
{
    (void)state;
    AUTO(buf_pool) pool = buf_pool_new_unlimited(2 * 4096);
    struct buf *bufs[16];
    for (int i = 0; i < 16; i++)
        assert_int_equal(buf_pool_get(pool, 4096, &bufs[i]), OK);
    assert_int_equal(buf_pool_used_bytes(pool), 16 * 4096);
    for (int i = 0; i < 16; i++)
        buf_unref(bufs[i]);
    assert_int_equal(buf_pool_cached_bytes(pool), 2 * 4096);
}

static void buffers_that_nobody_needed_are_freed(void **state)
{
    (void)state;
    AUTO(buf_pool) pool = buf_pool_new(64 * 4096);
    struct buf *held[8];
    const uint8_t *data[8];
    for (int i = 0; i < 8; i++) {
        assert_int_equal(buf_pool_get(pool, 4096, &held[i]), OK);
        data[i] = held[i]->data;
    }
    for (int i = 0; i < 8; i++)
        buf_unref(held[i]);
    assert_int_equal(buf_pool_cached_bytes(pool), 8 * 4096);
    buf_pool_trim(pool); /* all were out since the pool was made */
    assert_int_equal(buf_pool_cached_bytes(pool), 8 * 4096);
    for (int i = 0; i < 3; i++)
        assert_int_equal(buf_pool_get(pool, 4096, &held[i]), OK);
    assert_ptr_equal(held[0]->data, data[7]);
    for (int i = 0; i < 3; i++)
        buf_unref(held[i]);
    buf_pool_trim(pool); /* five were not */
    assert_int_equal(buf_pool_cached_bytes(pool), 3 * 4096);
    buf_pool_trim(pool);
    assert_int_equal(buf_pool_cached_bytes(pool), 0);
}

static void the_last_reference_gives_back(void **state)
{
    (void)state;
    AUTO(buf_pool) pool = buf_pool_new(1 << 20);
    struct buf *buf = NULL;
    assert_int_equal(buf_pool_get(pool, 5000, &buf), OK);
    struct buf *other = buf_ref(buf);
    buf_unref(buf);
    assert_int_equal(buf_pool_used_bytes(pool), 8192);
    assert_true(slice_equal(buf_slice(other, 3, 2), slice_of(other->data + 3, 2)));
    buf_unref(other);
    assert_int_equal(buf_pool_used_bytes(pool), 0);
    buf_unref(NULL);
}

static void a_freed_buffer_is_used_again(void **state)
{
    (void)state;
    AUTO(buf_pool) pool = buf_pool_new(1 << 20);
    struct buf *first = NULL;
    struct buf *second = NULL;
    assert_int_equal(buf_pool_get(pool, 60000, &first), OK);
    uint8_t *data = first->data;
    buf_unref(first);
    assert_int_equal(buf_pool_get(pool, 50000, &second), OK);
    assert_ptr_equal(second->data, data);
    buf_unref(second);
}

/* A device gets them as one piece (buf.c). */
static void large_buffers_share_a_huge_page(void **state)
{
    (void)state;
    enum { HUGE_PAGE_BYTES = 2 << 20, COUNT_MAX = 8 };
    static const size_t sizes[] = {1 << 20, 512 << 10, 256 << 10};
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        AUTO(buf_pool) pool = buf_pool_new(16 << 20);
        struct buf *bufs[COUNT_MAX];
        size_t count = HUGE_PAGE_BYTES / sizes[i];
        uintptr_t first = UINTPTR_MAX;
        for (size_t k = 0; k < count; k++) {
            assert_int_equal(buf_pool_get(pool, sizes[i], &bufs[k]), OK);
            memset(bufs[k]->data, (int)k, sizes[i]);
            if ((uintptr_t)bufs[k]->data < first)
                first = (uintptr_t)bufs[k]->data;
        }
        assert_int_equal(first % HUGE_PAGE_BYTES, 0);
        for (size_t k = 0; k < count; k++) {
            assert_true((uintptr_t)bufs[k]->data - first < HUGE_PAGE_BYTES);
            assert_int_equal(bufs[k]->data[0], k);
            assert_int_equal(bufs[k]->data[sizes[i] - 1], k);
        }
        for (size_t k = 0; k < count; k++)
            buf_unref(bufs[k]);
    }
}

/* More than the pool keeps: the rest of a huge page is used on when its neighbour is gone. */
static void a_buffer_outlives_its_neighbour(void **state)
{
    (void)state;
    AUTO(buf_pool) pool = buf_pool_new(2 << 20); /* keeps up to 512 KiB of free ones */
    struct buf *first = NULL;
    struct buf *second = NULL;
    assert_int_equal(buf_pool_get(pool, 1 << 20, &first), OK);
    memset(first->data, 7, first->capacity);
    assert_int_equal(buf_pool_get(pool, 1 << 20, &second), OK);
    memset(second->data, 8, second->capacity);
    buf_unref(second);
    assert_int_equal(first->data[0], 7);
    assert_int_equal(first->data[first->capacity - 1], 7);
    buf_unref(first);
}

static void the_unused_part_of_a_huge_page_takes_no_memory(void **state)
{
    (void)state;
    enum { HALF_BYTES = 1 << 20 };
    unsigned char is_resident[HALF_BYTES / 4096];
    AUTO(buf_pool) pool = buf_pool_new(2 << 20); /* too small to keep the second half */
    AUTO(buf) buf = NULL;
    assert_int_equal(buf_pool_get(pool, HALF_BYTES, &buf), OK);
    memset(buf->data, 7, buf->capacity);
    assert_int_equal(mincore(buf->data + HALF_BYTES, HALF_BYTES, is_resident), 0);
    for (long page = 0; page < HALF_BYTES / sysconf(_SC_PAGESIZE); page++)
        assert_int_equal(is_resident[page] & 1, 0);
}

enum { ROUNDS = 3000, THREADS = 4, THREAD_BYTES_MAX = 64 << 10 };

static void *churn(void *context)
{
    struct buf_pool *pool = context;
    for (size_t i = 0; i < ROUNDS; i++) {
        struct buf *buf = NULL;
        if (buf_pool_get(pool, 1 + i * 997 % THREAD_BYTES_MAX, &buf) != OK)
            continue;
        buf->data[0] = (uint8_t)i;
        buf_unref(buf_ref(buf));
        assert_int_equal(buf->data[0], (uint8_t)i);
        buf_unref(buf);
    }
    return NULL;
}

static void threads_share_a_pool(void **state)
{
    (void)state;
    AUTO(buf_pool) pool = buf_pool_new(3 * THREAD_BYTES_MAX);
    pthread_t threads[THREADS];
    for (int i = 0; i < THREADS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, churn, pool), 0);
    for (int i = 0; i < THREADS; i++)
        assert_int_equal(pthread_join(threads[i], NULL), 0);
    assert_int_equal(buf_pool_used_bytes(pool), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_buffer_is_aligned_and_large_enough),
        cmocka_unit_test(the_budget_is_exact),
        cmocka_unit_test(buffers_that_nobody_needed_are_freed),
        cmocka_unit_test(an_unlimited_pool_bounds_only_its_free_buffers),
        cmocka_unit_test(the_last_reference_gives_back),
        cmocka_unit_test(a_freed_buffer_is_used_again),
        cmocka_unit_test(large_buffers_share_a_huge_page),
        cmocka_unit_test(a_buffer_outlives_its_neighbour),
        cmocka_unit_test(the_unused_part_of_a_huge_page_takes_no_memory),
        cmocka_unit_test(threads_share_a_pool),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
