/* What a client knows about the key ranges: where they start, and which groups are unavailable.
 *
 * A start never changes, so old knowledge is incomplete but not wrong: the range that the cache
 * returns may end later than its group does. All functions are safe on any thread, and none
 * waits. */
#pragma once
#include "meta/ranges.h"

struct meta_group;
struct range_cache;

/* It knows only the root, which owns everything. */
struct range_cache *range_cache_new(void);
void range_cache_free(struct range_cache *cache);

/* Whether there was any evidence of a split. It stays true. */
bool range_cache_is_split(const struct range_cache *cache);
void range_cache_note_split(struct range_cache *cache);

/* The probable owner of the position. */
uint64_t range_cache_group(struct range_cache *cache, struct key_position position);
void range_cache_range(struct range_cache *cache, struct key_position position,
                       struct key_range *out_range);
/* Replace what is known about the positions in the range, and about the start of the next. */
void range_cache_learn(struct range_cache *cache, const struct key_range *range);
void range_cache_load(struct range_cache *cache, const struct range_directory *directory);
/* The version of the directory that was loaded last; 0 if something else was learned since. */
uint64_t range_cache_version(const struct range_cache *cache);

/* Remember this host's handle of a group. */
void range_cache_add_handle(struct range_cache *cache, uint64_t group, struct meta_group *handle);
/* NULL: none was added. */
struct meta_group *range_cache_handle(struct range_cache *cache, uint64_t group);
/* Whether the last call found no leader. Only a group with a handle can be down. */
bool range_cache_is_down(struct range_cache *cache, uint64_t group);
void range_cache_set_down(struct range_cache *cache, uint64_t group, bool is_down);
/* Whether a sweep has recently waited for the group in vain (all_ranges.h). */
bool range_cache_is_skipped(struct range_cache *cache, uint64_t group, uint64_t now_ns);
/* Record that. */
void range_cache_skip(struct range_cache *cache, uint64_t group, uint64_t until_ns);
