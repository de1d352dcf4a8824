/* See range_cache.h. */
#include "range_cache.h"

#include "base/array.h"
#include "base/mem.h"

#include <assert.h>
#include <pthread.h>
#include <stdatomic.h>

struct start {
    uint64_t group;
    uint64_t bucket_id;
    uint8_t *key;
    size_t key_bytes;
};

struct known_group {
    uint64_t id;
    struct meta_group *handle;
    bool is_down;
    uint64_t skip_until_ns;
};

struct range_cache {
    atomic_bool is_split;
    atomic_uint down_count;   /* lets calls skip the mutex while all groups are available */
    _Atomic uint64_t version; /* changed only with the mutex held */
    pthread_mutex_t mutex;    /* guards what follows */
    struct start *starts;     /* ascending; the first is KEY_POSITION_FIRST */
    uint32_t start_count;
    struct known_group *groups; /* as many as group_of_range admits */
    uint32_t group_count;
};

/* --- starts --- */

static struct key_position position_of(const struct start *start)
{
    return (struct key_position){start->bucket_id, slice_of(start->key, start->key_bytes)};
}

/* The index of the last start that is not after the position. */
static uint32_t find_start(const struct range_cache *cache, struct key_position position)
{
    uint32_t low = 0;
    uint32_t high = cache->start_count;
    while (high - low > 1) {
        uint32_t middle = low + (high - low) / 2;
        if (key_position_compare(position_of(&cache->starts[middle]), position) <= 0)
            low = middle;
        else
            high = middle;
    }
    return low;
}

static void remove_starts(struct range_cache *cache, uint32_t from, uint32_t to)
{
    for (uint32_t i = from; i < to; i++)
        mem_free(cache->starts[i].key);
    memmove(cache->starts + from, cache->starts + to,
            (cache->start_count - to) * sizeof *cache->starts);
    cache->start_count -= to - from;
}

/* Returns its index. */
static uint32_t put_start(struct range_cache *cache, const struct key_bound *bound, uint64_t group)
{
    struct key_position position = key_bound_position(bound);
    uint32_t at = find_start(cache, position);
    if (key_position_compare(position_of(&cache->starts[at]), position) != 0) {
        at++;
        ARRAY_RESIZE(cache->starts, cache->start_count + 1);
        memmove(cache->starts + at + 1, cache->starts + at,
                (cache->start_count++ - at) * sizeof *cache->starts);
        cache->starts[at] = (struct start){
            .bucket_id = bound->bucket_id,
            .key = bound->key_bytes > 0 ? mem_copy(bound->key, bound->key_bytes) : NULL,
            .key_bytes = bound->key_bytes};
    }
    cache->starts[at].group = group;
    return at;
}

static void learn(struct range_cache *cache, const struct key_range *range)
{
    if (cache->start_count > META_RANGES_MAX) /* some are wrong, and all can be learned again */
        remove_starts(cache, 1, cache->start_count);
    uint32_t first = put_start(cache, &range->start, range->group);
    uint32_t next = cache->start_count;
    if (range->next_group != 0)
        next = put_start(cache, &range->end, range->next_group);
    assert(first < next);
    remove_starts(cache, first + 1, next);
    if (cache->start_count > 1)
        range_cache_note_split(cache);
}

struct range_cache *range_cache_new(void)
{
    struct range_cache *cache = mem_new(struct range_cache);
    cache->mutex = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
    cache->starts = mem_new(struct start);
    cache->starts[0].group = META_ROOT_GROUP;
    cache->start_count = 1;
    return cache;
}

void range_cache_free(struct range_cache *cache)
{
    remove_starts(cache, 0, cache->start_count);
    pthread_mutex_destroy(&cache->mutex);
    mem_free(cache->starts);
    mem_free(cache->groups);
    mem_free(cache);
}

bool range_cache_is_split(const struct range_cache *cache)
{
    return atomic_load(&cache->is_split);
}

void range_cache_note_split(struct range_cache *cache)
{
    atomic_store(&cache->is_split, true);
}

uint64_t range_cache_group(struct range_cache *cache, struct key_position position)
{
    if (!range_cache_is_split(cache))
        return META_ROOT_GROUP;
    pthread_mutex_lock(&cache->mutex);
    uint64_t group = cache->starts[find_start(cache, position)].group;
    pthread_mutex_unlock(&cache->mutex);
    return group;
}

void range_cache_range(struct range_cache *cache, struct key_position position,
                       struct key_range *out_range)
{
    pthread_mutex_lock(&cache->mutex);
    uint32_t at = find_start(cache, position);
    const struct start *next = at + 1 < cache->start_count ? &cache->starts[at + 1] : NULL;
    out_range->group = cache->starts[at].group;
    out_range->next_group = next != NULL ? next->group : 0;
    key_bound_set(&out_range->start, position_of(&cache->starts[at]));
    key_bound_set(&out_range->end, next != NULL ? position_of(next) : KEY_POSITION_END);
    pthread_mutex_unlock(&cache->mutex);
}

void range_cache_learn(struct range_cache *cache, const struct key_range *range)
{
    pthread_mutex_lock(&cache->mutex);
    learn(cache, range);
    atomic_store(&cache->version, 0);
    pthread_mutex_unlock(&cache->mutex);
}

void range_cache_load(struct range_cache *cache, const struct range_directory *directory)
{
    pthread_mutex_lock(&cache->mutex);
    for (uint32_t i = 0; i < directory->count; i++) {
        const struct range_entry *entry = &directory->entries[i];
        /* During a split, the parent may already have told of a child that the directory lacks. */
        if (entry->pending_child != 0 && cache->start_count <= META_RANGES_MAX)
            put_start(cache, &entry->range.start, entry->range.group);
        else
            learn(cache, &entry->range);
    }
    if (directory->count > 1)
        range_cache_note_split(cache);
    atomic_store(&cache->version, directory->version);
    pthread_mutex_unlock(&cache->mutex);
}

uint64_t range_cache_version(const struct range_cache *cache)
{
    return atomic_load(&cache->version);
}

/* --- groups --- */

static struct known_group *find_group(const struct range_cache *cache, uint64_t id)
{
    for (uint32_t i = 0; i < cache->group_count; i++)
        if (cache->groups[i].id == id)
            return &cache->groups[i];
    return NULL;
}

void range_cache_add_handle(struct range_cache *cache, uint64_t group, struct meta_group *handle)
{
    pthread_mutex_lock(&cache->mutex);
    struct known_group *known = find_group(cache, group);
    if (known == NULL) {
        ARRAY_RESIZE(cache->groups, cache->group_count + 1);
        known = &cache->groups[cache->group_count++];
        *known = (struct known_group){.id = group};
    }
    known->handle = handle;
    pthread_mutex_unlock(&cache->mutex);
}

struct meta_group *range_cache_handle(struct range_cache *cache, uint64_t group)
{
    pthread_mutex_lock(&cache->mutex);
    const struct known_group *known = find_group(cache, group);
    struct meta_group *handle = known != NULL ? known->handle : NULL;
    pthread_mutex_unlock(&cache->mutex);
    return handle;
}

bool range_cache_is_down(struct range_cache *cache, uint64_t group)
{
    if (atomic_load(&cache->down_count) == 0)
        return false;
    pthread_mutex_lock(&cache->mutex);
    const struct known_group *known = find_group(cache, group);
    bool is_down = known != NULL && known->is_down;
    pthread_mutex_unlock(&cache->mutex);
    return is_down;
}

void range_cache_set_down(struct range_cache *cache, uint64_t group, bool is_down)
{
    if (!is_down && atomic_load(&cache->down_count) == 0)
        return;
    pthread_mutex_lock(&cache->mutex);
    struct known_group *known = find_group(cache, group);
    if (known != NULL && known->is_down != is_down) {
        known->is_down = is_down;
        atomic_store(&cache->down_count, is_down ? cache->down_count + 1 : cache->down_count - 1);
    }
    pthread_mutex_unlock(&cache->mutex);
}

bool range_cache_is_skipped(struct range_cache *cache, uint64_t group, uint64_t now_ns)
{
    pthread_mutex_lock(&cache->mutex);
    const struct known_group *known = find_group(cache, group);
    bool is_skipped = known != NULL && now_ns < known->skip_until_ns;
    pthread_mutex_unlock(&cache->mutex);
    return is_skipped;
}

void range_cache_skip(struct range_cache *cache, uint64_t group, uint64_t until_ns)
{
    pthread_mutex_lock(&cache->mutex);
    struct known_group *known = find_group(cache, group);
    if (known != NULL)
        known->skip_until_ns = until_ns;
    pthread_mutex_unlock(&cache->mutex);
}
