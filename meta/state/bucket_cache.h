/* Bucket rows and configurations that readers of any thread found lately: every request asks for
 * them, mostly to learn that its bucket has no configuration of some kind.
 *
 * A row is good as long as no entry wrote to their tables. `version` is even then; it is made odd
 * before such a batch is written and even again, a new number, afterwards, both before anybody is
 * told of the entry. Who sees the batch in the store therefore sees an odd or a later version, and
 * no later reader gets an older row from here: reads stay linearizable.
 *
 * No reader ever waits: a shard in use by another thread counts as a miss. */
#pragma once
#include "rows.h"
#include <stdatomic.h>

enum { BUCKET_CACHE_SHARDS = 16 };

struct bucket_config_id {
    uint64_t bucket_id;
    enum bucket_config_kind kind;
};
struct bucket_cache_shard {
    atomic_flag taken;
    uint64_t version;      /* under which its rows were read */
    struct cache *entries; /* NULL until it is used */
};
struct bucket_cache {
    _Atomic uint64_t version; /* from 2 */
    size_t bytes_max;
    struct bucket_cache_shard shards[BUCKET_CACHE_SHARDS];
};

/* `cache` is zeroed. */
void bucket_cache_init(struct bucket_cache *cache, size_t bytes_max);
void bucket_cache_deinit(struct bucket_cache *cache);
/* Before the cache or the store is asked; passed to the functions below. */
uint64_t bucket_cache_version(const struct bucket_cache *cache);
bool bucket_cache_get(struct bucket_cache *cache, uint64_t version, struct slice name,
                      struct bucket_row *out_row);
/* A row read from the store after `version` was. */
void bucket_cache_put(struct bucket_cache *cache, uint64_t version, const struct bucket_row *row);
/* False on a miss. On a hit, an existing configuration is appended to `out_value` unless that is
 * NULL. */
bool bucket_cache_get_config(struct bucket_cache *cache, uint64_t version,
                             struct bucket_config_id id, bool *out_exists, struct bytes *out_value);
/* What the store had after `version` was read; `value` is NULL if there was no row. */
void bucket_cache_put_config(struct bucket_cache *cache, uint64_t version,
                             struct bucket_config_id id, const struct slice *value);

/* Around the write of a batch with rows of either table, by the thread that applies. */
void bucket_cache_write_begin(struct bucket_cache *cache);
void bucket_cache_write_end(struct bucket_cache *cache);
