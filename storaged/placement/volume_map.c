/* See volume_map.h. Ids are allocated in ascending order, so an insertion usually appends. */
#include "volume_map.h"

#include "base/array.h"
#include "base/mem.h"
#include <assert.h>

/* --- by id --- */

uint32_t volume_index_seek(const struct volume_index *index, uint64_t id)
{
    uint32_t low = 0;
    uint32_t high = index->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (index->entries[middle]->volume.id < id)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool is_at(const struct volume_index *index, uint32_t at, uint64_t id)
{
    return at < index->count && index->entries[at]->volume.id == id;
}

static void index_put(struct volume_index *index, struct volume_entry *entry)
{
    uint32_t at = volume_index_seek(index, entry->volume.id);
    if (!is_at(index, at, entry->volume.id)) {
        ARRAY_GROW(index->entries, index->count, index->capacity);
        memmove(index->entries + at + 1, index->entries + at,
                (index->count - at) * sizeof(struct volume_entry *));
        index->count++;
    }
    index->entries[at] = entry;
}

static void index_remove(struct volume_index *index, uint64_t id)
{
    uint32_t at = volume_index_seek(index, id);
    if (!is_at(index, at, id))
        return;
    index->count--;
    memmove(index->entries + at, index->entries + at + 1,
            (index->count - at) * sizeof(struct volume_entry *));
}

struct volume_entry *volume_map_find(const struct volume_map *map, uint64_t id)
{
    const struct volume_index *all = &map->sets[VOLUMES_ALL];
    uint32_t at = volume_index_seek(all, id);
    return is_at(all, at, id) ? all->entries[at] : NULL;
}

/* --- by origin --- */

static bool is_derived(const struct volume_entry *entry)
{
    return volume_range(&entry->volume).origin != entry->volume.id;
}

static struct volume_entry **bucket_of(const struct volume_map *map, uint64_t origin)
{
    return &map->buckets[origin % map->bucket_count];
}

static void chain(struct volume_map *map, struct volume_entry *entry)
{
    struct volume_entry **bucket = bucket_of(map, entry->volume.range.origin);
    entry->next_in_bucket = *bucket;
    *bucket = entry;
}

static void grow_buckets(struct volume_map *map)
{
    struct volume_entry **old = map->buckets;
    uint32_t old_count = map->bucket_count;
    map->bucket_count = 2 * old_count + 15;
    map->buckets = mem_alloc_array(map->bucket_count, sizeof(struct volume_entry *));
    for (uint32_t i = 0; i < old_count; i++) {
        while (old[i] != NULL) {
            struct volume_entry *entry = old[i];
            old[i] = entry->next_in_bucket;
            chain(map, entry);
        }
    }
    mem_free(old);
}

static void origin_add(struct volume_map *map, struct volume_entry *entry)
{
    if (!is_derived(entry))
        return;
    if (map->derived_count == map->bucket_count)
        grow_buckets(map);
    chain(map, entry);
    map->derived_count++;
}

static void origin_remove(struct volume_map *map, const struct volume_entry *entry)
{
    if (entry == NULL || !is_derived(entry))
        return;
    struct volume_entry **link = bucket_of(map, entry->volume.range.origin);
    while (*link != entry) {
        assert(*link != NULL);
        link = &(*link)->next_in_bucket;
    }
    *link = entry->next_in_bucket;
    map->derived_count--;
}

struct volume_entry *volume_map_next_derived(const struct volume_map *map, uint64_t origin,
                                             const struct volume_entry *previous)
{
    if (map->bucket_count == 0)
        return NULL;
    struct volume_entry *entry =
        previous != NULL ? previous->next_in_bucket : *bucket_of(map, origin);
    while (entry != NULL && entry->volume.range.origin != origin)
        entry = entry->next_in_bucket;
    return entry;
}

static bool stores(const struct volume *volume, struct block_id logical)
{
    struct volume_range range = volume_range(volume);
    return range.origin == logical.volume && range.from <= logical.sequence &&
           logical.sequence < range.to && volume->state != VOLUME_FILLING &&
           volume->state != VOLUME_RETIRED;
}

struct volume_entry *volume_map_locate(const struct volume_map *map, struct block_id logical)
{
    /* While the two rows of a committed re-encoding arrive, source and target both contain the
     * block. The target is the current one, and has the higher id. */
    struct volume_entry *found = NULL;
    struct volume_entry *entry = NULL;
    while ((entry = volume_map_next_derived(map, logical.volume, entry)) != NULL) {
        if (stores(&entry->volume, logical) &&
            (found == NULL || entry->volume.id > found->volume.id))
            found = entry;
    }
    if (found != NULL)
        return found;
    entry = volume_map_find(map, logical.volume);
    return entry != NULL && stores(&entry->volume, logical) ? entry : NULL;
}

/* --- changes --- */

static bool is_in_set(const struct volume *volume, enum volume_set set)
{
    if (set == VOLUMES_OPEN)
        return volume->state == VOLUME_OPEN;
    return set == VOLUMES_ALL || volume->repair.id != 0 || volume->state == VOLUME_FILLING;
}

struct volume_entry *volume_map_put(struct volume_map *map, struct volume_entry *entry)
{
    struct volume_entry *old = volume_map_find(map, entry->volume.id);
    origin_remove(map, old);
    origin_add(map, entry);
    for (enum volume_set set = VOLUMES_ALL; set < VOLUME_SETS; set++) {
        if (is_in_set(&entry->volume, set))
            index_put(&map->sets[set], entry);
        else
            index_remove(&map->sets[set], entry->volume.id);
    }
    return old;
}

struct volume_entry *volume_map_remove(struct volume_map *map, uint64_t id)
{
    struct volume_entry *old = volume_map_find(map, id);
    origin_remove(map, old);
    for (enum volume_set set = VOLUMES_ALL; set < VOLUME_SETS; set++)
        index_remove(&map->sets[set], id);
    return old;
}

void volume_map_deinit(struct volume_map *map)
{
    for (enum volume_set set = VOLUMES_ALL; set < VOLUME_SETS; set++)
        mem_free(map->sets[set].entries);
    mem_free(map->buckets);
}
