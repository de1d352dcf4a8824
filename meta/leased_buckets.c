/* See leased_buckets.h. */
#include "leased_buckets.h"

#include "base/cache.h"
#include "base/mem.h"

#include <assert.h>

/* By id: a struct leased_bucket, followed by the bytes of its values. */
static const struct cache_kind BUCKET = {.release = mem_free};
/* By name: the id. A bucket keeps both for a whole epoch. */
static const struct cache_kind ID = {.release = mem_free};

struct leased_buckets {
    uint64_t epoch;
    struct cache *entries;
};

struct leased_buckets *leased_buckets_new(size_t bytes_max)
{
    struct leased_buckets *cache = mem_new(struct leased_buckets);
    cache->entries = cache_new(bytes_max);
    return cache;
}

void leased_buckets_free(struct leased_buckets *cache)
{
    if (cache != NULL)
        cache_free(cache->entries);
    mem_free(cache);
}

/* False: the cache has moved on to a later epoch. */
static bool enter_epoch(struct leased_buckets *cache, uint64_t epoch)
{
    assert(epoch != 0);
    if (epoch > cache->epoch) {
        cache_clear(cache->entries); /* I160 */
        cache->epoch = epoch;
    }
    return epoch == cache->epoch;
}

const struct leased_bucket *leased_buckets_find(struct leased_buckets *cache, uint64_t epoch,
                                                struct slice name)
{
    const uint64_t *id = enter_epoch(cache, epoch) ? cache_find(cache->entries, &ID, name) : NULL;
    return id != NULL ? leased_buckets_find_id(cache, epoch, *id) : NULL;
}

const struct leased_bucket *leased_buckets_find_id(struct leased_buckets *cache, uint64_t epoch,
                                                   uint64_t id)
{
    struct slice key = slice_of(&id, sizeof id);
    return enter_epoch(cache, epoch) ? cache_find(cache->entries, &BUCKET, key) : NULL;
}

void leased_buckets_add(struct leased_buckets *cache, uint64_t epoch, const struct bucket *bucket,
                        const struct bytes values[BUCKET_CONFIG_KIND_MAX + 1])
{
    if (!enter_epoch(cache, epoch))
        return;
    size_t bytes = sizeof(struct leased_bucket);
    for (unsigned kind = 0; kind <= BUCKET_CONFIG_KIND_MAX; kind++)
        bytes += values[kind].bytes;
    struct leased_bucket *leased = mem_alloc(bytes);
    leased->bucket = *bucket;
    uint8_t *at = (uint8_t *)(leased + 1);
    for (unsigned kind = 0; kind <= BUCKET_CONFIG_KIND_MAX; kind++) {
        if (values[kind].bytes > 0)
            memcpy(at, values[kind].data, values[kind].bytes);
        leased->values[kind] = slice_of(at, values[kind].bytes);
        at += values[kind].bytes;
    }
    struct slice id = slice_of(&bucket->id, sizeof bucket->id);
    cache_put(cache->entries, &BUCKET, id, leased, bytes);
    cache_put(cache->entries, &ID, slice_of_text(bucket->name), mem_copy(id.data, id.bytes),
              id.bytes);
}
