/* Direct mapped by the hash of the name, or of the bucket id and the kind. */
#include "bucket_cache.h"
#include "base/hash.h"
#include <assert.h>

static bool is_settled(uint64_t version)
{
    return version % 2 == 0;
}

static struct bucket_cache_slot *slot_of(struct bucket_cache *cache, struct slice name)
{
    return &cache->slots[hash64_of(name) % BUCKET_CACHE_SLOTS];
}

static struct bucket_config_slot *config_slot_of(struct bucket_cache *cache,
                                                 struct bucket_config_id id)
{
    /* The kinds of one bucket get consecutive slots, so that they never evict each other. */
    uint64_t first = hash64_of(slice_of(&id.bucket_id, sizeof id.bucket_id));
    return &cache->configs[(first + id.kind) % BUCKET_CACHE_CONFIG_SLOTS];
}

static bool slot_take(atomic_flag *taken)
{
    return !atomic_flag_test_and_set_explicit(taken, memory_order_acquire);
}

static void slot_give(atomic_flag *taken)
{
    atomic_flag_clear_explicit(taken, memory_order_release);
}

void bucket_cache_init(struct bucket_cache *cache)
{
    atomic_init(&cache->version, 2);
    for (unsigned i = 0; i < BUCKET_CACHE_SLOTS; i++)
        atomic_flag_clear_explicit(&cache->slots[i].taken, memory_order_relaxed);
    for (unsigned i = 0; i < BUCKET_CACHE_CONFIG_SLOTS; i++) {
        atomic_flag_clear_explicit(&cache->configs[i].taken, memory_order_relaxed);
        cache->configs[i].value.max = BUCKET_CACHE_CONFIG_BYTES_MAX;
    }
}

void bucket_cache_deinit(struct bucket_cache *cache)
{
    for (unsigned i = 0; i < BUCKET_CACHE_CONFIG_SLOTS; i++)
        bytes_deinit(&cache->configs[i].value);
}

uint64_t bucket_cache_version(const struct bucket_cache *cache)
{
    return atomic_load_explicit(&cache->version, memory_order_acquire);
}

bool bucket_cache_get(struct bucket_cache *cache, uint64_t version, struct slice name,
                      struct bucket_row *out_row)
{
    struct bucket_cache_slot *slot = slot_of(cache, name);
    if (!is_settled(version) || !slot_take(&slot->taken))
        return false;
    bool found = slot->version == version && slice_equal_text(name, slot->row.bucket.name);
    if (found)
        *out_row = slot->row;
    slot_give(&slot->taken);
    return found;
}

void bucket_cache_put(struct bucket_cache *cache, uint64_t version, const struct bucket_row *row)
{
    struct bucket_cache_slot *slot = slot_of(cache, slice_of_text(row->bucket.name));
    if (!is_settled(version) || !slot_take(&slot->taken))
        return;
    if (slot->version <= version) {
        slot->version = version;
        slot->row = *row;
    }
    slot_give(&slot->taken);
}

bool bucket_cache_get_config(struct bucket_cache *cache, uint64_t version,
                             struct bucket_config_id id, bool *out_exists, struct bytes *out_value)
{
    struct bucket_config_slot *slot = config_slot_of(cache, id);
    if (!is_settled(version) || !slot_take(&slot->taken))
        return false;
    bool needs_value = slot->exists && out_value != NULL;
    bool found = slot->version == version && slot->id.bucket_id == id.bucket_id &&
                 slot->id.kind == id.kind && (!needs_value || slot->value.bytes > 0);
    if (found) {
        *out_exists = slot->exists;
        if (needs_value)
            bytes_append(out_value, bytes_slice(&slot->value));
    }
    slot_give(&slot->taken);
    return found;
}

void bucket_cache_put_config(struct bucket_cache *cache, uint64_t version,
                             struct bucket_config_id id, const struct slice *value)
{
    struct bucket_config_slot *slot = config_slot_of(cache, id);
    if (!is_settled(version) || !slot_take(&slot->taken))
        return;
    if (slot->version <= version) {
        slot->version = version;
        slot->id = id;
        slot->exists = value != NULL;
        bytes_clear(&slot->value);
        if (value != NULL && value->bytes <= BUCKET_CACHE_CONFIG_BYTES_MAX)
            bytes_append(&slot->value, *value);
    }
    slot_give(&slot->taken);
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
