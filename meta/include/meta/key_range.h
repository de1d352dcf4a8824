/* Key ranges: the partitions of the object metadata.
 *
 * Objects are ordered by (bucket id, key). Each Raft group owns the positions [start, end), with
 * all rows that belong to them, and links to the group that starts at `end`. The root group owns
 * the first range besides the rows of the cluster; until the first split that is everything.
 * Ranges split and never merge, so `start` is constant and `end` only falls. */
#pragma once
#include "base/slice.h"
#include "meta/types.h"

#include <assert.h>

enum { META_ROOT_GROUP = 1, META_RANGES_MAX = 1024 };

/* An empty key precedes all objects of its bucket. The key is borrowed. */
struct key_position {
    uint64_t bucket_id;
    struct slice key;
};
#define KEY_POSITION_FIRST ((struct key_position){.bucket_id = 0})
#define KEY_POSITION_END ((struct key_position){.bucket_id = UINT64_MAX})

static inline int key_position_compare(struct key_position a, struct key_position b)
{
    if (a.bucket_id != b.bucket_id)
        return a.bucket_id < b.bucket_id ? -1 : 1;
    return slice_compare(a.key, b.key);
}

/* A position that owns its key. */
struct key_bound {
    uint64_t bucket_id;
    uint32_t key_bytes;
    uint8_t key[META_KEY_BYTES_MAX];
};

/* Borrowed from `bound`. */
static inline struct key_position key_bound_position(const struct key_bound *bound)
{
    return (struct key_position){bound->bucket_id, slice_of(bound->key, bound->key_bytes)};
}

static inline void key_bound_set(struct key_bound *bound, struct key_position position)
{
    assert(position.key.bytes <= sizeof bound->key);
    bound->bucket_id = position.bucket_id;
    bound->key_bytes = (uint32_t)position.key.bytes;
    if (position.key.bytes > 0)
        memmove(bound->key, position.key.data, position.key.bytes);
}

struct key_range {
    uint64_t group;
    uint64_t next_group; /* starts at `end`; 0: this is the last range */
    struct key_bound start, end;
};

static inline bool key_range_contains(const struct key_range *range, struct key_position position)
{
    return key_position_compare(key_bound_position(&range->start), position) <= 0 &&
           key_position_compare(position, key_bound_position(&range->end)) < 0;
}

/* The range of a root that has never split. */
static inline bool key_range_is_whole(const struct key_range *range)
{
    return range->group == META_ROOT_GROUP && range->next_group == 0;
}
