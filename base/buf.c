/* Reference-counted I/O buffers and their pools. */
#include "base/buf.h"
#include "base/mem.h"
#include "heap.h"
#include <assert.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/mman.h>

/* With AddressSanitizer, touching a buffer that lies in a free list is reported as if it were
 * freed. */
#if defined(__SANITIZE_ADDRESS__)
#define POISON 1
#elif defined(__has_feature)
#if __has_feature(address_sanitizer)
#define POISON 1
#endif
#endif
#ifdef POISON
#include <sanitizer/asan_interface.h>
#else
#define ASAN_POISON_MEMORY_REGION(address, bytes) ((void)(address), (void)(bytes))
#define ASAN_UNPOISON_MEMORY_REGION(address, bytes) ((void)(address), (void)(bytes))
#endif

struct buf_pool {
    size_t budget_bytes;
    size_t cached_bytes_max;
    _Atomic size_t used_bytes;
    pthread_mutex_t mutex; /* guards what follows */
    size_t cached_bytes;   /* in the free lists: not charged to the budget */
    struct buf *free[BUF_CLASS_COUNT];
    uint32_t free_count[BUF_CLASS_COUNT];
    uint32_t unused_count[BUF_CLASS_COUNT]; /* the fewest since buf_pool_trim */
};

enum {
    CLASS_BYTES_MAX = BUF_ALIGN_BYTES << (BUF_CLASS_COUNT - 1),
    REGION_BYTES = 2 << 20,            /* a huge page of x86-64 and of arm64 with 4 KiB pages */
    REGION_PIECE_BYTES_MIN = 64 << 10, /* smaller buffers would keep regions for long */
};

/* A huge page that is cut in large buffers of a pool. What is next to each other in it is so in
 * the machine's memory, too: a device gets a long transfer as one piece instead of 256 scattered
 * pages, which on virtual disks doubles the speed of direct writes. */
struct buf_region {
    _Atomic uint32_t references; /* buffers cut from it that were not destroyed */
    uint8_t *data;
};

static_assert(CLASS_BYTES_MAX == 1 << 20);
static_assert(REGION_BYTES % CLASS_BYTES_MAX == 0);
static_assert(BUF_BYTES_MAX % BUF_ALIGN_BYTES == 0);

static size_t class_bytes(int index)
{
    return (size_t)BUF_ALIGN_BYTES << index;
}

/* The smallest class that holds `bytes`; BUF_CLASS_COUNT when none does. */
static int class_of(size_t bytes)
{
    int index = 0;
    while (index < BUF_CLASS_COUNT && class_bytes(index) < bytes)
        index++;
    return index;
}

static size_t round_up(size_t bytes)
{
    return bytes == 0 ? BUF_ALIGN_BYTES
                      : (bytes + BUF_ALIGN_BYTES - 1) / BUF_ALIGN_BYTES * BUF_ALIGN_BYTES;
}

static struct buf *wrap(uint8_t *data, size_t capacity)
{
    struct buf *buf = mem_new(struct buf);
    buf->data = data;
    buf->capacity = capacity;
    atomic_init(&buf->references, 1);
    return buf;
}

static struct buf *create(size_t capacity)
{
    return wrap(heap_aligned(BUF_ALIGN_BYTES, capacity), capacity);
}

static void destroy(struct buf *buf)
{
    struct buf_region *region = buf->region;
    if (region == NULL) {
        free(buf->data);
    } else {
        /* A huge page would bring this piece back, although no budget counts it any longer. */
        (void)madvise(region->data, REGION_BYTES, MADV_NOHUGEPAGE);
        /* The memory of this one goes back now, before its reference lets others free the region.
         */
        (void)madvise(buf->data, buf->capacity, MADV_DONTNEED);
        if (atomic_fetch_sub_explicit(&region->references, 1, memory_order_acq_rel) == 1) {
            heap_unmap(region->data, REGION_BYTES);
            mem_free(region);
        }
    }
    mem_free(buf);
}

struct buf *buf_new(size_t bytes)
{
    assert(bytes <= BUF_BYTES_MAX);
    return create(round_up(bytes));
}

struct buf *buf_ref(struct buf *buf)
{
    uint32_t before = atomic_fetch_add_explicit(&buf->references, 1, memory_order_relaxed);
    assert(before > 0);
    assert(before < UINT32_MAX);
    return buf;
}

static bool charge(struct buf_pool *pool, size_t bytes)
{
    size_t used = atomic_load_explicit(&pool->used_bytes, memory_order_relaxed);
    do {
        if (bytes > pool->budget_bytes - used)
            return false;
    } while (!atomic_compare_exchange_weak_explicit(&pool->used_bytes, &used, used + bytes,
                                                    memory_order_relaxed, memory_order_relaxed));
    return true;
}

static void discharge(struct buf_pool *pool, size_t bytes)
{
    size_t used = atomic_fetch_sub_explicit(&pool->used_bytes, bytes, memory_order_release);
    assert(used >= bytes);
}

static struct buf *pop(struct buf_pool *pool, int index)
{
    pthread_mutex_lock(&pool->mutex);
    struct buf *buf = pool->free[index];
    if (buf != NULL) {
        pool->free[index] = buf->next_free;
        pool->cached_bytes -= buf->capacity;
        if (--pool->free_count[index] < pool->unused_count[index])
            pool->unused_count[index] = pool->free_count[index];
        ASAN_UNPOISON_MEMORY_REGION(buf->data, buf->capacity);
    }
    pthread_mutex_unlock(&pool->mutex);
    return buf;
}

static bool push(struct buf_pool *pool, struct buf *buf, size_t room_bytes);

/* Cut a region in buffers: one is returned, the others are kept for the next takers. */
static struct buf *create_in_region(struct buf_pool *pool, size_t capacity)
{
    struct buf_region *region = mem_new(struct buf_region);
    region->data = heap_map(REGION_BYTES);
    (void)madvise(region->data, REGION_BYTES, MADV_HUGEPAGE); /* advice */
    atomic_init(&region->references, (uint32_t)(REGION_BYTES / capacity));
    struct buf *first = NULL;
    for (size_t offset = 0; offset < REGION_BYTES; offset += capacity) {
        struct buf *buf = wrap(region->data + offset, capacity);
        buf->region = region;
        if (first == NULL)
            first = buf;
        else if (!push(pool, buf, capacity)) /* the first one will come back */
            destroy(buf);
    }
    return first;
}

enum err buf_pool_get(struct buf_pool *pool, size_t bytes, struct buf **out_buf)
{
    assert(bytes > 0);
    assert(bytes <= BUF_BYTES_MAX);
    int index = class_of(bytes);
    bool pooled = index < BUF_CLASS_COUNT;
    size_t capacity = pooled ? class_bytes(index) : round_up(bytes);
    if (!charge(pool, capacity))
        return FAIL(ERR_BUSY, "buffer budget exhausted wanted=%zu budget=%zu", capacity,
                    pool->budget_bytes);
    struct buf *buf = pooled ? pop(pool, index) : NULL;
    if (buf == NULL)
        buf = pooled && capacity >= REGION_PIECE_BYTES_MIN ? create_in_region(pool, capacity)
                                                           : create(capacity);
    assert(buf->capacity == capacity);
    buf->next_free = NULL;
    buf->pool = pool;
    buf->charged_bytes = (uint32_t)capacity;
    atomic_store_explicit(&buf->references, 1, memory_order_relaxed);
    *out_buf = buf;
    return OK;
}

/* Keep the buffer for the next taker when its class is pooled and the share of free memory
 * allows that and `room_bytes` more. */
static bool push(struct buf_pool *pool, struct buf *buf, size_t room_bytes)
{
    if (buf->capacity > CLASS_BYTES_MAX)
        return false;
    int index = class_of(buf->capacity);
    pthread_mutex_lock(&pool->mutex);
    bool kept = pool->cached_bytes + buf->capacity + room_bytes <= pool->cached_bytes_max;
    if (kept) {
        ASAN_POISON_MEMORY_REGION(buf->data, buf->capacity);
        buf->next_free = pool->free[index];
        pool->free[index] = buf;
        pool->free_count[index]++;
        pool->cached_bytes += buf->capacity;
    }
    pthread_mutex_unlock(&pool->mutex);
    return kept;
}

void buf_unref(struct buf *buf)
{
    if (buf == NULL)
        return;
    uint32_t before = atomic_fetch_sub_explicit(&buf->references, 1, memory_order_acq_rel);
    assert(before > 0);
    if (before > 1)
        return;
    struct buf_pool *pool = buf->pool;
    if (pool == NULL) {
        destroy(buf);
        return;
    }
    size_t charged_bytes = buf->charged_bytes;
    if (!push(pool, buf, 0))
        destroy(buf);
    /* Last: from here on the pool may be freed by its owner. */
    discharge(pool, charged_bytes);
}

struct buf_pool *buf_pool_new(size_t budget_bytes)
{
    struct buf_pool *pool = mem_new(struct buf_pool);
    pool->budget_bytes = budget_bytes;
    pool->cached_bytes_max = budget_bytes / 4;
    int result = pthread_mutex_init(&pool->mutex, NULL);
    assert(result == 0);
    return pool;
}

struct buf_pool *buf_pool_new_unlimited(size_t cached_bytes_max)
{
    struct buf_pool *pool = buf_pool_new(SIZE_MAX);
    pool->cached_bytes_max = cached_bytes_max;
    return pool;
}

void buf_pool_free(struct buf_pool *pool)
{
    if (pool == NULL)
        return;
    assert(buf_pool_used_bytes(pool) == 0);
    for (int index = 0; index < BUF_CLASS_COUNT; index++) {
        for (struct buf *buf = pop(pool, index); buf != NULL; buf = pop(pool, index))
            destroy(buf);
    }
    assert(pool->cached_bytes == 0);
    pthread_mutex_destroy(&pool->mutex);
    mem_free(pool);
}

size_t buf_pool_cached_bytes(struct buf_pool *pool)
{
    pthread_mutex_lock(&pool->mutex);
    size_t bytes = pool->cached_bytes;
    pthread_mutex_unlock(&pool->mutex);
    return bytes;
}

void buf_pool_trim(struct buf_pool *pool)
{
    for (int index = 0; index < BUF_CLASS_COUNT; index++) {
        pthread_mutex_lock(&pool->mutex);
        uint32_t unused = pool->unused_count[index];
        pthread_mutex_unlock(&pool->mutex);
        struct buf *buf = NULL;
        for (uint32_t i = 0; i < unused && (buf = pop(pool, index)) != NULL; i++)
            destroy(buf);
        pthread_mutex_lock(&pool->mutex);
        pool->unused_count[index] = pool->free_count[index];
        pthread_mutex_unlock(&pool->mutex);
    }
}

size_t buf_pool_used_bytes(const struct buf_pool *pool)
{
    return atomic_load_explicit(&pool->used_bytes, memory_order_acquire);
}

size_t buf_pool_budget_bytes(const struct buf_pool *pool)
{
    return pool->budget_bytes;
}
