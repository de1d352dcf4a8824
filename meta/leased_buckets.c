/* See leased_buckets.h. Two chained hash tables index one list of entries. */
#include "leased_buckets.h"

#include "base/hash.h"
#include "base/list.h"
#include "base/mem.h"

#include <assert.h>

enum { CHAINS = 1024 };

/* The bytes of its values follow it. */
struct entry {
    struct list_node by_use, by_name, by_id;
    size_t bytes;
    struct leased_bucket leased;
};
static_assert(sizeof(struct entry) + (BUCKET_CONFIG_KIND_MAX + 1) * META_BUCKET_CONFIG_BYTES_MAX <=
              LEASED_BUCKETS_BYTES_MAX);

struct leased_buckets {
    uint64_t epoch;
    size_t bytes;
    struct list entries; /* the least recently used one first */
    struct list names[CHAINS], ids[CHAINS];
};

static struct list *name_chain(struct leased_buckets *cache, struct slice name)
{
    return &cache->names[hash64_of(name) % CHAINS];
}

static struct list *id_chain(struct leased_buckets *cache, uint64_t id)
{
    return &cache->ids[id % CHAINS];
}

struct leased_buckets *leased_buckets_new(void)
{
    struct leased_buckets *cache = mem_new(struct leased_buckets);
    list_init(&cache->entries);
    for (unsigned i = 0; i < CHAINS; i++) {
        list_init(&cache->names[i]);
        list_init(&cache->ids[i]);
    }
    return cache;
}

static void shrink_to(struct leased_buckets *cache, size_t bytes)
{
    LIST_EACH(struct entry, entry, &cache->entries, by_use)
    {
        if (cache->bytes <= bytes)
            break;
        const struct bucket *bucket = &entry->leased.bucket;
        list_remove(&cache->entries, &entry->by_use);
        list_remove(name_chain(cache, slice_of_text(bucket->name)), &entry->by_name);
        list_remove(id_chain(cache, bucket->id), &entry->by_id);
        cache->bytes -= entry->bytes;
        mem_free(entry);
    }
}

void leased_buckets_free(struct leased_buckets *cache)
{
    if (cache != NULL)
        shrink_to(cache, 0);
    mem_free(cache);
}

/* False: the cache has moved on to a later epoch. */
static bool enter_epoch(struct leased_buckets *cache, uint64_t epoch)
{
    assert(epoch != 0);
    if (epoch > cache->epoch) {
        shrink_to(cache, 0); /* I160 */
        cache->epoch = epoch;
    }
    return epoch == cache->epoch;
}

static const struct leased_bucket *use(struct leased_buckets *cache, struct entry *entry)
{
    list_remove(&cache->entries, &entry->by_use);
    list_push_back(&cache->entries, &entry->by_use);
    return &entry->leased;
}

const struct leased_bucket *leased_buckets_find(struct leased_buckets *cache, uint64_t epoch,
                                                struct slice name)
{
    if (!enter_epoch(cache, epoch))
        return NULL;
    LIST_EACH(struct entry, entry, name_chain(cache, name), by_name)
    {
        if (slice_equal_text(name, entry->leased.bucket.name))
            return use(cache, entry);
    }
    return NULL;
}

const struct leased_bucket *leased_buckets_find_id(struct leased_buckets *cache, uint64_t epoch,
                                                   uint64_t id)
{
    if (!enter_epoch(cache, epoch))
        return NULL;
    LIST_EACH(struct entry, entry, id_chain(cache, id), by_id)
    {
        if (entry->leased.bucket.id == id)
            return use(cache, entry);
    }
    return NULL;
}

void leased_buckets_add(struct leased_buckets *cache, uint64_t epoch, const struct bucket *bucket,
                        const struct bytes values[BUCKET_CONFIG_KIND_MAX + 1])
{
    struct slice name = slice_of_text(bucket->name);
    if (!enter_epoch(cache, epoch) || leased_buckets_find(cache, epoch, name) != NULL)
        return;
    size_t bytes = sizeof(struct entry);
    for (unsigned kind = 0; kind <= BUCKET_CONFIG_KIND_MAX; kind++)
        bytes += values[kind].bytes;
    shrink_to(cache, LEASED_BUCKETS_BYTES_MAX - bytes);

    struct entry *entry = mem_alloc(bytes);
    *entry = (struct entry){.bytes = bytes, .leased = {.bucket = *bucket}};
    uint8_t *at = (uint8_t *)(entry + 1);
    for (unsigned kind = 0; kind <= BUCKET_CONFIG_KIND_MAX; kind++) {
        if (values[kind].bytes > 0)
            memcpy(at, values[kind].data, values[kind].bytes);
        entry->leased.values[kind] = slice_of(at, values[kind].bytes);
        at += values[kind].bytes;
    }
    list_push_back(&cache->entries, &entry->by_use);
    list_push_back(name_chain(cache, name), &entry->by_name);
    list_push_back(id_chain(cache, bucket->id), &entry->by_id);
    cache->bytes += bytes;
}
