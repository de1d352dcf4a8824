/* One block read from one volume and written to another with any profile, stripe by stripe. */
#pragma once
#include "storage.h"

struct recode {
    struct storage *storage;
    struct volume_entry *source;
    const struct volume_entry *destination;
    const struct block_ref *ref; /* with its physical id in the source */
    struct buf_pool *pool;       /* outlives what is being written */
    const _Atomic bool *stopped; /* once true, the copy ends with ERR_CANCELED */
    struct io *reactor;          /* that does the work */

    /* Results, also of a failure. */
    bool target_failed; /* the error is that of a destination drive */
    uint64_t bytes;     /* of shards written and durable */
};

/* Whether the destination's drives have all shards of the block, according to their indexes. */
enum err recode_is_complete(struct io *io, struct recode *recode, bool *out_complete);

/* An upper estimate of the bytes of the pool that recode_block holds at a time. */
uint64_t recode_buffer_bytes(const struct volume *destination, uint32_t block_bytes);

/* OK: all k + m shards are durable. ERR_BUSY: no memory, try again. Without target_failed, other
 * errors are those of block_read, and ERR_CORRUPT also means a wrong hash. */
enum err recode_block(struct io *io, struct recode *recode);
