/* A set of block ids in bounded memory. It never loses an id, but may gain some: ids of one lease
 * form one span, and a full set widens a span instead of adding one. */
#pragma once
#include "meta/types.h"

enum { BLOCK_SPANS_MAX = 4096 };

/* Both ends belong to it. */
struct block_span {
    struct block_id first, last;
};
#define BLOCK_SPAN_ALL ((struct block_span){{0, 0}, {UINT64_MAX, UINT64_MAX}})

/* Zeros: empty. */
struct block_spans {
    struct block_span *of; /* ascending and disjoint */
    uint32_t count, capacity;
};
void block_spans_deinit(struct block_spans *spans);

void block_spans_add(struct block_spans *spans, struct block_span span);
/* Add all of `from`, which becomes empty. */
void block_spans_move(struct block_spans *spans, struct block_spans *from);
/* Remove the first `count` spans. */
void block_spans_drop(struct block_spans *spans, uint32_t count);

/* Leases are aligned to this many sequences (LEASE_SEQUENCES). Only the cost depends on that. */
static inline uint64_t block_lease_number(struct block_id id)
{
    return id.sequence >> 16;
}
