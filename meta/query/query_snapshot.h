/* The queries behind meta_snapshot_usage and meta_retained_usage. Objects are read with those of
 * query_object.h. */
#pragma once
#include "query.h"
#include "state_snapshot.h"

struct snapshot_usage_query {
    uint64_t bucket_id;

    struct range_snapshots report;
};
extern const struct query_type snapshot_usage_query;

struct retained_usage_query {
    uint64_t bucket_id;
    struct retained_usage usage;
};
extern const struct query_type retained_usage_query;
