/* Moving a version to another storage class on behalf of a lifecycle rule.
 *
 * The caller copies each block of the version to a block of the new class and stages the copy under
 * one intent. A version that consists of parts then hands its copies over part by part, so that
 * every log entry is bounded. The last call exchanges the blocks and the class, and changes nothing
 * else (I61). Whatever was copied is freed if the intent is dropped or expires before that. */
#pragma once
#include "meta/expire.h"

struct relocation {
    /* The version, and the facts that the decision depended on: EXPIRE_CURRENT or
     * EXPIRE_NONCURRENT. Every call checks them. */
    struct expire_request reason;
    uint8_t from_class, to_class;
    uint64_t intent;      /* 0 if the version has no blocks */
    uint32_t part_number; /* the part that `blocks` replace; 0: switch the version to its copy */
    /* The staged copies of the blocks of that part, or of a version without parts, in order. */
    struct block_id *blocks;
    uint32_t block_count;
};

/* ERR_STALE         the bucket's lifecycle configuration has changed
 * ERR_NOT_FOUND     the version or bucket is gone
 * ERR_PRECONDITION  the version is not in `from_class`, or another fact no longer holds
 * ERR_STALE_EPOCH   the intent is gone
 * ERR_INVALID       a copy is missing, or differs from its original in length or hash */
enum err meta_relocate(struct io *io, struct meta_client *client,
                       const struct relocation *relocation);
