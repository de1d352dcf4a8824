/* The queries of packs and their queues; see meta/pack.h. */
#pragma once
#include "meta/pack.h"
#include "query.h"

struct pack_queue_query {
    struct pack_queue_position after;
    struct pack_queue_page *page;
};
extern const struct query_type pack_queue_query;

struct stale_packs_query {
    struct block_id after;
    struct stale_packs page;
};
extern const struct query_type stale_packs_query;
