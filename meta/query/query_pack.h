/* The queries of packs and their queues; see meta/pack.h. */
#pragma once
#include "meta/pack.h"
#include "query.h"

struct pack_queue_query {
    struct pack_queue_position after;
    struct pack_queue_page *page;
};
extern const struct query_type pack_queue_query;

struct packs_query {
    enum pack_filter filter;
    struct block_id after;
    struct pack_page page;
};
extern const struct query_type packs_query;
