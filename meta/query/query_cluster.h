/* Queries about the cluster as a whole. Contracts: meta/settings.h, meta/removal.h,
 * meta/recovery.h, meta/backup.h. */
#pragma once
#include "meta/recovery.h"
#include "meta/removal.h"
#include "query.h"

/* meta_setting_find */
struct setting_find_query {
    enum setting_kind kind;
    uint64_t id;

    struct query_value value; /* replaced */
};
extern const struct query_type setting_find_query;

/* meta_setting_list */
struct setting_list_query {
    enum setting_kind kind;
    uint64_t from;

    struct setting_page *page;
};
extern const struct query_type setting_list_query;

/* meta_removals_find */
struct removals_query {
    struct host_removals removals;
};
extern const struct query_type removals_query;

/* meta_removals_next_volume */
struct removal_volume_query {
    uint64_t from;

    uint64_t volume;
};
extern const struct query_type removal_volume_query;

/* meta_recovery_find */
struct recovery_query {
    struct meta_recovery recovery;
};
extern const struct query_type recovery_query;

/* meta_holds_find */
struct holds_query {
    struct meta_holds holds;
    bool releasing;
};
extern const struct query_type holds_query;

/* meta_catalog_read */
struct catalog_query {
    uint64_t known_index;
    bool always;

    struct meta_catalog catalog; /* without the cluster id */
};
extern const struct query_type catalog_query;
