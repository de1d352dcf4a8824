/* Queries about replication (meta/replication.h). Each has two types: for a worker, which asks its
 * own group, and for a sweep over a bucket. */
#pragma once
#include "meta/replication.h"
#include "query.h"

struct links_query {
    uint64_t bucket_id;
    uint64_t now_ms;

    struct range_replication replication;
};
extern const struct query_type own_links_query, swept_links_query;

/* The page has all but `read_ms`. */
struct queue_page_query {
    struct queue_query queue;

    struct replication_page *page;
};
extern const struct query_type own_queue_query, swept_queue_query;

enum {
    REPLICATION_ITEM_BYTES_MAX = 1024 + (1 + VERSION_BASES_MAX) * META_KEY_BYTES_MAX
}; /* encoded */
struct replication_page *replication_page_new(void);
/* Set the items from `count` and `encoded`. ERR_CORRUPT. */
enum err replication_page_decode(struct replication_page *page);
