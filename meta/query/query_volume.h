/* Queries about drives and volumes. Contracts: meta/client.h, meta/volumes.h. */
#pragma once
#include "meta/volumes.h"
#include "query.h"

enum { VOLUME_SIZES_MAX = 64 }; /* of one query, which occupies a lane */

/* meta_drive_list */
struct drive_list_query {
    struct drive_page *page;
};
extern const struct query_type drive_list_query;

/* meta_volume_page, or with `all`, meta_volume_list */
struct volume_list_query {
    bool all;
    uint64_t after;

    struct volume_page *page;
};
extern const struct query_type volume_list_query;

/* meta_volume_find */
struct volume_find_query {
    uint64_t id;

    struct volume volume;
};
extern const struct query_type volume_find_query;

/* meta_volume_is_removed */
struct volume_removed_query {
    uint64_t id;

    bool removed;
};
extern const struct query_type volume_removed_query;

/* meta_volume_changes */
struct volume_changes_query {
    uint64_t cursor;

    struct volume_changes *changes;
};
extern const struct query_type volume_changes_query;

/* One step of meta_volume_sizes. */
struct volume_sizes_query {
    struct volume_range ranges[VOLUME_SIZES_MAX];
    uint32_t count;

    struct volume_size sizes[VOLUME_SIZES_MAX];
    bool has_padding; /* the feature level lets the response carry the padded sizes */
};
extern const struct query_type volume_sizes_query;
