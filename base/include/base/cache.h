/* A map from keys to values that is bounded in bytes, for one thread.
 *
 * When it is full, it drops the less recently used of two entries that it picks at random. Strict
 * LRU would miss every time on a cycle that is slightly larger than the cache; this misses more
 * often as the working set grows. The picks depend only on the calls, so a simulation repeats. */
#pragma once
#include "base/own.h"
#include "base/slice.h"

#include <stdint.h>

/* Each kind of value has its own keys. */
struct cache_kind {
    void (*release)(void *value);
    /* Whether something else refers to the value. Dropping it would then free nothing, so it stays
     * and keeps counting. May be NULL. */
    bool (*is_shared)(const void *value);
};

struct cache;
struct cache *cache_new(size_t bytes_max);
void cache_free(struct cache *cache);
DEFINE_AUTO(cache, cache_free)

/* NULL on a miss. The value is valid until the next call of a function below. */
void *cache_find(struct cache *cache, const struct cache_kind *kind, struct slice key);
/* Takes `value`, which occupies `bytes`, and replaces the key's former one. The value is kept even
 * if it exceeds the limit alone. */
void cache_put(struct cache *cache, const struct cache_kind *kind, struct slice key, void *value,
               size_t bytes);
/* The key may be absent. */
void cache_remove(struct cache *cache, const struct cache_kind *kind, struct slice key);
void cache_clear(struct cache *cache);
/* Examine the next few thousand entries, and drop those that were not used during the last
 * `sweeps_max` calls. A large cache thus does not fill with what nobody asks for any more. */
void cache_sweep(struct cache *cache, uint32_t sweeps_max);

/* Of the values, the keys and the cache's own records of them. */
size_t cache_bytes(const struct cache *cache);
