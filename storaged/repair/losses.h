/* The stored list of unreadable blocks.
 *
 * A repair can end without blocks that are lost for good, and nothing else in the metadata says so.
 * The list outlives restarts and changes of coordinator, so that status keeps reporting them. It
 * holds as many blocks as repair remembers. Each further block has an overflow row, whose id is a
 * hash of the block id. */
#pragma once
#include "repair.h"

struct losses {
    uint32_t count;
    struct block_id blocks[REPAIR_UNREADABLE_MAX];
};

/* Errors as in meta/client.h, and ERR_CORRUPT. */
enum err losses_load(struct io *io, const struct storage *storage, struct losses *out_losses);

/* I427: give the block an overflow row, before a job commits without it. Any host may call this. */
enum err losses_store_block(struct io *io, const struct storage *storage, struct block_id block);

/* One page of the overflow rows, from the id `from` on. */
enum err losses_load_overflow(struct io *io, const struct storage *storage, uint64_t from,
                              struct losses *out_losses, bool *out_truncated);
/* Whether the block has an overflow row. */
enum err losses_overflow_has(struct io *io, const struct storage *storage, struct block_id block,
                             bool *out_has);
