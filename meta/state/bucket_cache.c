/* See bucket_cache.h. */
#include "bucket_cache.h"

#include "base/cache.h"
#include "base/hash.h"
#include "base/mem.h"

#include <assert.h>

static const struct cache_kind ROW = {.release = mem_free};    /* by name: a struct bucket_row */
static const struct cache_kind CONFIG = {.release = mem_free}; /* by id and kind */

struct cached_config {
    bool exists;
    size_t bytes;
    uint8_t value[];
};

static bool is_settled(uint64_t version)
{
    return version % 2 == 0;
}

void bucket_cache_init(struct bucket_cache *cache, size_t bytes_max)
{
    atomic_init(&cache->version, 2);
    cache->bytes_max = bytes_max;
    for (unsigned i = 0; i < BUCKET_CACHE_SHARDS; i++)
        atomic_flag_clear_explicit(&cache->shards[i].taken, memory_order_relaxed);
}

void bucket_cache_deinit(struct bucket_cache *cache)
{
    for (unsigned i = 0; i < BUCKET_CACHE_SHARDS; i++)
        cache_free(cache->shards[i].entries);
}

uint64_t bucket_cache_version(const struct bucket_cache *cache)
{
    return atomic_load_explicit(&cache->version, memory_order_acquire);
}

static void shard_release(struct bucket_cache_shard *shard)
{
    if (shard != NULL)
        atomic_flag_clear_explicit(&shard->taken, memory_order_release);
}
DEFINE_AUTO(bucket_cache_shard, shard_release)

/* NULL: it is in use, or has rows of a later version. */
static struct bucket_cache_shard *shard_take(struct bucket_cache *cache, uint64_t version,
                                             uint64_t number)
{
    struct bucket_cache_shard *wanted = &cache->shards[number % BUCKET_CACHE_SHARDS];
    if (!is_settled(version) ||
        atomic_flag_test_and_set_explicit(&wanted->taken, memory_order_acquire))
        return NULL;
    AUTO(bucket_cache_shard) shard = wanted;
    if (shard->version > version)
        return NULL;
    if (shard->entries == NULL)
        shard->entries = cache_new(cache->bytes_max / BUCKET_CACHE_SHARDS);
    else if (shard->version < version)
        cache_clear(shard->entries);
    shard->version = version;
    return TAKE(shard);
}

bool bucket_cache_get(struct bucket_cache *cache, uint64_t version, struct slice name,
                      struct bucket_row *out_row)
{
    AUTO(bucket_cache_shard) shard = shard_take(cache, version, hash64_of(name));
    const struct bucket_row *row = shard != NULL ? cache_find(shard->entries, &ROW, name) : NULL;
    if (row != NULL)
        *out_row = *row;
    return row != NULL;
}

void bucket_cache_put(struct bucket_cache *cache, uint64_t version, const struct bucket_row *row)
{
    struct slice name = slice_of_text(row->bucket.name);
    AUTO(bucket_cache_shard) shard = shard_take(cache, version, hash64_of(name));
    if (shard != NULL)
        cache_put(shard->entries, &ROW, name, mem_copy(row, sizeof *row), sizeof *row);
}

bool bucket_cache_get_config(struct bucket_cache *cache, uint64_t version,
                             struct bucket_config_id id, bool *out_exists, struct bytes *out_value)
{
    uint64_t key[] = {id.bucket_id, id.kind};
    AUTO(bucket_cache_shard) shard = shard_take(cache, version, id.bucket_id + id.kind);
    const struct cached_config *config =
        shard != NULL ? cache_find(shard->entries, &CONFIG, slice_of(key, sizeof key)) : NULL;
    if (config == NULL)
        return false;
    *out_exists = config->exists;
    if (out_value != NULL)
        bytes_append(out_value, slice_of(config->value, config->bytes));
    return true;
}

void bucket_cache_put_config(struct bucket_cache *cache, uint64_t version,
                             struct bucket_config_id id, const struct slice *value)
{
    uint64_t key[] = {id.bucket_id, id.kind};
    AUTO(bucket_cache_shard) shard = shard_take(cache, version, id.bucket_id + id.kind);
    if (shard == NULL)
        return;
    size_t bytes = value != NULL ? value->bytes : 0;
    struct cached_config *config = mem_alloc(sizeof *config + bytes);
    *config = (struct cached_config){.exists = value != NULL, .bytes = bytes};
    if (bytes > 0)
        memcpy(config->value, value->data, bytes);
    cache_put(shard->entries, &CONFIG, slice_of(key, sizeof key), config, sizeof *config + bytes);
}

void bucket_cache_write_begin(struct bucket_cache *cache)
{
    uint64_t before = atomic_fetch_add_explicit(&cache->version, 1, memory_order_acq_rel);
    assert(is_settled(before));
}

void bucket_cache_write_end(struct bucket_cache *cache)
{
    uint64_t before = atomic_fetch_add_explicit(&cache->version, 1, memory_order_acq_rel);
    assert(!is_settled(before));
}
