/* Queries about buckets, their usage and their quotas. Contracts: meta/client.h, meta/quota.h. */
#pragma once
#include "meta/bucket_lookup.h"
#include "meta/quota.h"
#include "query.h"
#include "rows.h"

enum { BUCKET_LIST_MAX = 10000 };

/* Walk a page of at most `max` buckets, which the decoder allocates. */
void query_bucket_page(struct codec *codec, struct bucket_page **page, uint32_t max);

/* The row of a bucket in any state, with the flags of its configuration. */
struct bucket_find_query {
    struct slice name;

    struct bucket_row row;
};
extern const struct query_type bucket_find_query;

/* meta_bucket_lookup */
struct bucket_lookup_query {
    uint32_t kinds;
    struct bucket_find_query find;
    struct meta_read_point *point;

    struct bytes values[BUCKET_CONFIG_KIND_MAX + 1];
};
extern const struct query_type bucket_lookup_query;

/* meta_bucket_list and meta_snapshot_buckets */
struct bucket_list_query {
    struct slice prefix, after;
    uint32_t max;
    struct selection selection; /* only of bucket_lookups_query */

    struct bucket_page *page;
};
extern const struct query_type bucket_list_query, snapshot_buckets_query, unfinished_buckets_query;

/* meta_bucket_list with a meta_bucket_lookup of each bucket. FEATURE_LIST_DETAILS. */
enum { BUCKET_LOOKUPS_BYTES = 512 << 10 }; /* the bucket that reaches it is the last of its page */
struct bucket_lookups_query {
    struct bucket_list_query list;
    uint32_t kinds;

    /* For each bucket of the page, a length and the results of bucket_lookup_query; they are empty
     * unless it is live. */
    struct bytes lookups;
};
extern const struct query_type bucket_lookups_query;

/* meta_bucket_config_find */
struct bucket_config_query {
    uint64_t bucket_id;
    enum bucket_config_kind kind;

    struct query_value value;
};
extern const struct query_type bucket_config_query;

/* meta_bucket_usage_find */
struct bucket_usage_query {
    struct bucket bucket;

    struct bucket_report report;
};
extern const struct query_type bucket_usage_query;

/* meta_bucket_usage_list */
struct bucket_usage_list_query {
    struct slice after;

    struct bucket_report_page *page;
};
extern const struct query_type bucket_usage_list_query;

/* Whether the initial count of all buckets is complete. */
struct usage_counted_query {
    bool done;
};
extern const struct query_type usage_counted_query;

/* state_quota_check. The first type returns its verdict, and the second only `growth`. */
struct quota_check_query {
    struct quota_request request;

    struct bucket_quota growth;
};
extern const struct query_type quota_check_query, quota_growth_query;
