/* See base/cache.h. A chained hash table finds the entries, and an array lets it pick them. */
#include "base/cache.h"

#include "base/array.h"
#include "base/hash.h"

enum {
    CHAINS_MIN = 64,
    SWEEP_ENTRIES_MAX = 4096,
    ENTRY_OVERHEAD_BYTES = 48, /* of the allocator, the chains and the array */
};

struct entry {
    struct entry *next; /* in its chain */
    uint64_t hash;
    const struct cache_kind *kind;
    void *value;
    size_t bytes, key_bytes;
    uint64_t last_use;
    uint32_t last_sweep; /* before that use */
    uint32_t index;      /* in the array */
    uint8_t key[];
};

struct cache {
    size_t bytes, bytes_max;
    struct entry **chains;
    uint32_t chain_count; /* a power of two */
    struct entry **entries;
    uint32_t count, capacity;
    uint64_t use_count, pick_count;
    uint32_t sweep_count, sweep_next;
};

struct cache *cache_new(size_t bytes_max)
{
    struct cache *cache = mem_new(struct cache);
    *cache = (struct cache){.bytes_max = bytes_max,
                            .chains = mem_alloc_array(CHAINS_MIN, sizeof(struct entry *)),
                            .chain_count = CHAINS_MIN};
    return cache;
}

void cache_free(struct cache *cache)
{
    if (cache == NULL)
        return;
    cache_clear(cache);
    mem_free(cache->chains);
    mem_free(cache->entries);
    mem_free(cache);
}

size_t cache_bytes(const struct cache *cache)
{
    return cache->bytes;
}

/* --- the table --- */

static struct entry **chain_of(const struct cache *cache, uint64_t hash)
{
    return &cache->chains[hash & (cache->chain_count - 1)];
}

static struct entry *find(const struct cache *cache, const struct cache_kind *kind,
                          struct slice key)
{
    uint64_t hash = hash64_of(key);
    for (struct entry *entry = *chain_of(cache, hash); entry != NULL; entry = entry->next) {
        if (entry->hash == hash && entry->kind == kind &&
            slice_equal(slice_of(entry->key, entry->key_bytes), key))
            return entry;
    }
    return NULL;
}

static void link_entry(struct cache *cache, struct entry *entry)
{
    struct entry **chain = chain_of(cache, entry->hash);
    entry->next = *chain;
    *chain = entry;
}

static void double_chains(struct cache *cache)
{
    mem_free(cache->chains);
    cache->chain_count *= 2;
    cache->chains = mem_alloc_array(cache->chain_count, sizeof(struct entry *));
    for (uint32_t i = 0; i < cache->count; i++)
        link_entry(cache, cache->entries[i]);
}

/* The last entry of the array takes its place. */
static void drop(struct cache *cache, struct entry *entry)
{
    assert(cache->entries[entry->index] == entry);
    assert(cache->bytes >= entry->bytes);
    struct entry **link = chain_of(cache, entry->hash);
    while (*link != entry)
        link = &(*link)->next;
    *link = entry->next;
    struct entry *last = cache->entries[--cache->count];
    cache->entries[entry->index] = last;
    last->index = entry->index;
    cache->bytes -= entry->bytes;
    entry->kind->release(entry->value);
    mem_free(entry);
}

static void note_use(struct cache *cache, struct entry *entry)
{
    entry->last_use = ++cache->use_count;
    entry->last_sweep = cache->sweep_count;
}

/* --- eviction --- */

static bool is_shared(const struct entry *entry)
{
    return entry->kind->is_shared != NULL && entry->kind->is_shared(entry->value);
}

/* The first unshared entry from a random place on, except `other`. NULL: there is none. */
static struct entry *pick(struct cache *cache, const struct entry *other)
{
    cache->pick_count++;
    uint64_t start = hash64_of(slice_of(&cache->pick_count, sizeof cache->pick_count));
    for (uint32_t i = 0; i < cache->count; i++) {
        struct entry *entry = cache->entries[(start % cache->count + i) % cache->count];
        if (entry != other && !is_shared(entry))
            return entry;
    }
    return NULL;
}

static void make_room(struct cache *cache, size_t bytes)
{
    while (cache->bytes + bytes > cache->bytes_max) {
        struct entry *first = pick(cache, NULL);
        if (first == NULL)
            return;
        struct entry *second = pick(cache, first);
        drop(cache, second != NULL && second->last_use < first->last_use ? second : first);
    }
}

void cache_sweep(struct cache *cache, uint32_t sweeps_max)
{
    cache->sweep_count++;
    if (cache->sweep_next >= cache->count)
        cache->sweep_next = 0;
    for (unsigned i = 0; i < SWEEP_ENTRIES_MAX && cache->sweep_next < cache->count; i++) {
        struct entry *entry = cache->entries[cache->sweep_next];
        if (cache->sweep_count - entry->last_sweep > sweeps_max && !is_shared(entry))
            drop(cache, entry);
        else
            cache->sweep_next++;
    }
}

/* --- the calls --- */

void *cache_find(struct cache *cache, const struct cache_kind *kind, struct slice key)
{
    struct entry *entry = find(cache, kind, key);
    if (entry == NULL)
        return NULL;
    note_use(cache, entry);
    return entry->value;
}

void cache_put(struct cache *cache, const struct cache_kind *kind, struct slice key, void *value,
               size_t bytes)
{
    assert(value != NULL);
    /* The key is copied first, because it may lie in a value that is dropped. */
    struct entry *entry = mem_alloc(sizeof *entry + key.bytes);
    *entry = (struct entry){.hash = hash64_of(key),
                            .kind = kind,
                            .value = value,
                            .bytes = sizeof *entry + key.bytes + ENTRY_OVERHEAD_BYTES + bytes,
                            .key_bytes = key.bytes};
    if (key.bytes > 0)
        memcpy(entry->key, key.data, key.bytes);
    cache_remove(cache, kind, key);
    make_room(cache, entry->bytes);
    if (cache->count == cache->chain_count)
        double_chains(cache);
    entry->index = cache->count;
    ARRAY_APPEND(cache->entries, cache->count, cache->capacity, entry);
    link_entry(cache, entry);
    note_use(cache, entry);
    cache->bytes += entry->bytes;
}

void cache_remove(struct cache *cache, const struct cache_kind *kind, struct slice key)
{
    struct entry *entry = find(cache, kind, key);
    if (entry != NULL)
        drop(cache, entry);
}

void cache_clear(struct cache *cache)
{
    while (cache->count > 0)
        drop(cache, cache->entries[cache->count - 1]);
    assert(cache->bytes == 0);
}
