/* One block made whole again: its shards of some slots are written anew, from its other shards.
 *
 * Nothing that was not checked gets into a record: every cell read is compared with its CRC, and a
 * record ends only when the whole block had the hash that the metadata knows (or, when a shard is
 * copied as it is, the shard had that of its record). A presumed block has no known hash. */
#pragma once
#include "storage.h"

struct rebuild {
    struct storage *storage;
    const struct volume_entry *entry; /* where the shards are */
    const struct block_ref *ref;
    uint32_t wanted;    /* bit per slot */
    uint32_t avoid;     /* wanted slots that are known to be bad, and are not copied */
    uint32_t preferred; /* sources that are in the page cache */
    struct {
        struct target *target;
        uint64_t epoch;
    } targets[META_SHARDS_MAX]; /* of the wanted slots */
    struct buf_pool *pool;      /* outlives what is being written */
    struct io *reactor;         /* that does the work; NULL: any */

    /* Results, also of a failure. */
    uint32_t bad;       /* slots whose drive serves and whose shard is damaged or not there */
    bool target_failed; /* the error is a target's */
    uint64_t bytes;     /* of payload written and durable */
};

/* An upper estimate of the bytes of the pool that rebuild_block holds at a time. */
uint64_t rebuild_buffer_bytes(const struct volume *volume, uint32_t wanted, uint32_t block_bytes);

/* OK: all wanted shards are durable and can be found. ERR_FENCED: fewer than k good shards, drives
 * that are absent may have the others; ERR_CORRUPT: fewer than k whatever comes back; ERR_BUSY: out
 * of memory of the pool, later; with target_failed any error of the target. On the home reactor. */
enum err rebuild_block(struct io *io, struct rebuild *rebuild);
