/* Scans of the tables that are ordered by (bucket id, key), without the foreign rows. */
#pragma once
#include "read.h"
#include "state_split.h"

/* The least row key of the table for objects at or after the bound. */
static inline struct row_key row_key_from_bound(enum row_table table, const struct key_bound *bound)
{
    /* Object keys contain no NUL, and in a row key they end with one. */
    struct slice name = key_bound_position(bound).key;
    size_t nul = slice_find(name, 0);
    struct row_key key = row_key_name_prefix(table, bound->bucket_id, slice_first(name, nul));
    if (nul < name.bytes)
        key.data[key.bytes++] = 1;
    return key;
}

/* Like read_prefix, for a prefix in such a table. */
static inline struct kv_iterator *read_owned(struct lane *lane, struct state *state,
                                             struct kv_snapshot *snapshot,
                                             const struct row_key *prefix)
{
    const struct key_range *range = &state_bounds(state)->range;
    if (key_range_is_whole(range))
        return read_prefix(lane, state, snapshot, prefix);
    enum row_table table = (enum row_table)prefix->data[0];
    struct row_key behind = *prefix;
    row_key_next_prefix(&behind);
    struct row_key start = row_key_from_bound(table, &range->start);
    struct row_key end = row_key_from_bound(table, &range->end);
    struct slice from = row_key_slice(prefix);
    struct slice to = row_key_slice(&behind);
    if (slice_compare(from, row_key_slice(&start)) < 0)
        from = row_key_slice(&start);
    if (slice_compare(row_key_slice(&end), to) < 0)
        to = row_key_slice(&end);
    return kv_iterator_new(lane, state_kv(state), snapshot, from,
                           slice_compare(from, to) < 0 ? to : from);
}
