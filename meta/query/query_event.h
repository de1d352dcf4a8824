/* Queries about event notifications. Contracts: meta/events.h. */
#pragma once
#include "event_rows.h"
#include "query.h"

/* The row of a target, and its configuration as it is stored. */
struct target_find_query {
    struct slice name;

    struct target_row row;
    struct query_value value;
};
extern const struct query_type target_find_query;

/* All targets with the group's backlogs, in the order of their ids. */
struct target_list_query {
    struct event_target_list *list;
};
extern const struct query_type target_list_query;

/* A group's row of one target. */
struct target_row_query {
    uint64_t target_id;

    struct target_row row;
};
extern const struct query_type target_row_query;

/* Those with a rule for the target, among a bounded number of buckets after `after`. */
struct target_buckets_query {
    uint64_t target_id;
    struct slice after;

    struct bucket_page *page;
    char next[META_BUCKET_NAME_BYTES_MAX + 1]; /* the next `after`; empty at the end */
};
extern const struct query_type target_buckets_query;

/* The oldest events of the group's queue. */
struct event_queue_query {
    uint64_t target_id;
    uint32_t max;

    struct event_page *page;
};
extern const struct query_type event_queue_query;

/* event_feed_read */
struct event_feed_query {
    struct event_cursor cursor; /* also a result */

    struct event_page *page;
    bool lost;
};
extern const struct query_type event_feed_query;
