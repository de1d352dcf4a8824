/* A pack that is being assembled in memory, and the steps that store it. */
#pragma once
#include "base/buf.h"
#include "meta/pack.h"
#include "storaged/client.h"

struct pack_draft {
    struct meta_client *meta;
    struct storage_client *storage;
    struct buf_pool *pool; /* for reading the block back */
    const struct bucket *bucket;

    /* The rest starts as zero. */
    struct buf *data;
    uint32_t bytes;
    struct pack_member *members;
    uint8_t **keys; /* what the members point to */
    uint32_t count;
    bool has_inline, has_packed; /* where the members are now */
    uint64_t intent;             /* 0: the block is not staged */
    struct block_ref block;
};

/* Whether a member of this stored size fits. */
bool pack_draft_has_room(const struct pack_draft *draft, size_t bytes);
/* Copy the key and the stored bytes of a version, which fit. */
void pack_draft_add(struct pack_draft *draft, const struct pack_candidate *candidate,
                    struct slice stored, bool has_own_block);

/* Write the block with all its shards, stage it and compare it with what the drives return. The
 * draft has a member. ERR_FENCED: a shard is missing. */
enum err pack_draft_write(struct io *io, struct pack_draft *draft);
/* Switch the members to the block. After an error, some may have been switched. */
enum err pack_draft_commit(struct io *io, const struct pack_draft *draft);
/* Drop the intent, which frees a block without members, and empty the draft. Call it after every
 * outcome. */
void pack_draft_reset(struct io *io, struct pack_draft *draft);
