/* Unmapped records: those of a shard other than the one that the volume map names. They are on a
 * former drive of the slot, of an earlier epoch, or on a read-only drive.
 *
 * A stand-in is a target for all such records on one host. It supports target_find, target_identify
 * and target_read, so the code that reads and rebuilds blocks needs no other path. */
#pragma once
#include "storage.h"

/* `mapped` is the drive of the slot, and `host` is 0 for this one. Needs no release. */
void unmapped_stand_in_init(struct target *stand_in, struct storage *storage, uint64_t host,
                            const struct drive_id *mapped);

/* The arguments of one of the three functions, chosen by the result that is not NULL. */
struct unmapped_query {
    const struct target *stand_in; /* of this host */
    const struct shard_wanted *wanted;
    struct shard_state *out_state;
    struct shard_origin *out_origin;
    struct shard_piece *out_piece;
    uint32_t offset, bytes;
    struct buf_pool *pool;
};
/* Try this host's drives until one succeeds. ERR_NOT_FOUND, ERR_BUSY. From any reactor. */
enum err unmapped_query_run(struct io *io, struct unmapped_query query);
