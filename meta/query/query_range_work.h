/* The queries of meta/range_work.h and meta/lifecycle_schedule.h. */
#pragma once
#include "meta/lifecycle_schedule.h"
#include "query.h"

enum { RANGE_BUCKETS_PAGE_MAX = 256 };

struct range_buckets_query {
    enum range_work work;
    uint64_t from; /* a bucket id */

    struct key_range range;
    struct range_bucket of[RANGE_BUCKETS_PAGE_MAX];
    uint32_t count;
    uint64_t next; /* the next `from`; 0 at the end */
};
extern const struct query_type range_buckets_query;

struct schedule_query {
    uint64_t bucket_id;
    enum range_work work;

    struct lifecycle_schedule schedule;
};
extern const struct query_type schedule_query;
