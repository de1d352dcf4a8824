/* The space that blocks take on drives, with the header, padding and footer of each record. Every
 * figure of space, and every decision whether something fits, uses it. Pure.
 *
 * The data shards of a block together have its padded size. A parity shard has 1/k of that, rounded
 * up to a page for each block, which sums do not tell. They do bound it, and the estimate is the
 * middle of the bounds: less than 10% off with up to four parity shards. With one data shard, or
 * with blocks of one page, the bounds are equal. */
#pragma once
#include "storaged/server.h"

/* As in struct volume_size. */
struct block_sum {
    uint64_t bytes, padded_bytes, blocks;
};

struct footprint {
    uint64_t bytes;          /* of all slots */
    uint64_t bytes_max;      /* the upper bound of that */
    uint64_t slot_bytes;     /* of the average slot; small blocks leave some data slots empty */
    uint64_t slot_bytes_max; /* the upper bound for the fullest slot */
};

/* Zeros if there are no bytes. */
struct footprint footprint_of(struct block_sum sum, struct redundancy profile);

/* Of a single block. */
struct footprint footprint_of_block(uint64_t bytes, struct redundancy profile);
