/* Splits of key ranges, for simulators that take the place of the coordinator. */
#pragma once
#include "meta/ranges.h"

/* Only record the split of the range that has this key. */
static inline enum err split_steps_begin(struct io *io, struct meta_client *meta,
                                         const char *bucket_name, const char *key)
{
    AUTO(range_directory) directory = NULL;
    struct bucket bucket;
    uint64_t child = 0;
    TRY(meta_bucket_find(io, meta, slice_of_text(bucket_name), &bucket));
    TRY(meta_ranges_list(io, meta, &directory));
    struct key_position at = {bucket.id, slice_of_text(key)};
    uint32_t i = 0;
    while (!key_range_contains(&directory->entries[i].range, at))
        i++;
    return meta_range_split_begin(io, meta, directory->entries[i].range.group, at, &child);
}

/* Take the next step in every range. ERR_BUSY: one has a step left, or lacks a voter. */
static inline enum err split_steps_advance(struct io *io, struct meta_client *meta)
{
    AUTO(range_directory) directory = NULL;
    bool is_complete = true;
    TRY(meta_ranges_list(io, meta, &directory));
    for (uint32_t i = 0; i < directory->count; i++) {
        uint64_t group = directory->entries[i].range.group;
        struct range_report report;
        bool is_done = false;
        is_complete &= meta_range_advance(io, meta, group, &is_done) == OK && is_done &&
                       directory->entries[i].pending_child == 0 &&
                       meta_range_report(io, meta, group, &report) == OK && report.is_settled;
    }
    return is_complete ? OK : ERR_BUSY;
}
