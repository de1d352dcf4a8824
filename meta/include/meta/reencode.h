/* Re-encoding: moving a range of blocks to a new volume with another profile or other drives.
 *
 * Objects name a block by its *logical* id (origin, s) for ever. Its records carry the *physical*
 * id (volume, s) of the volume that stores it now. The two are equal until the block is re-encoded.
 * meta_volume_blocks, meta_block_find, meta_block_status, meta_repair_list, meta_free_list and
 * meta_usage_list take and return physical ids.
 *
 *     start    creates a FILLING volume for a prefix of the range of a sealed source
 *     (copy)   a worker writes every live block of that prefix to the new volume
 *     done     the prefix belongs to the new volume; the source's records of it are garbage
 *     cancel   the new volume is retired; its records are garbage
 *
 * The id of the new volume is the id of the job. Ids are never reused, so a worker whose job has
 * ended cannot complete another one (I53). A block that the worker cannot read is *stranded*: it
 * stays in the source, where what remains of it is still served, repaired and moved.
 *
 * A source whose range is used up can have a *retry* job. It copies stranded blocks to a volume
 * with an empty range, where they are stranded in turn, but with all shards.
 *
 * Errors: meta/client.h. */
#pragma once
#include "meta/client.h"

enum { META_STRANDED_MAX = 4096 /* blocks per job */ };

/* Its source is the volume that stores the block before its range. */
static inline bool volume_is_retry_job(const struct volume *volume)
{
    return volume->state == VOLUME_FILLING && volume->range.from == volume->range.to;
}

struct reencode_request {
    uint64_t source;
    /* The job takes [from, end) of the source's range. If that range is empty, it takes the
     * source's stranded blocks up to end - 1, which must be one of them. */
    uint64_t end;
    uint8_t data_shards, parity_shards;
    struct drive_id slots[META_SHARDS_MAX];
};

/* Start a job; *out_filling is its volume, of the source's storage class.
 * ERR_NOT_FOUND: no such source. ERR_STALE: it is not sealed, or `end` is outside its range.
 * ERR_NOT_EMPTY: it has leases (open ones, in a split root). ERR_BUSY: it has another job.
 * ERR_INVALID: an invalid profile, or a drive that is named twice or is not in service. */
enum err meta_reencode_start(struct io *io, struct meta_client *client,
                             const struct reencode_request *request, struct volume *out_filling);

struct reencode_outcome {
    uint64_t job;
    uint64_t source;         /* the volume whose blocks the worker listed */
    uint64_t end;            /* not 0: commit only the sequences before it; the rest stays */
    uint64_t *stranded;      /* sequences that it could not read; in a retry, those it has copied */
    uint32_t stranded_count; /* at most META_STRANDED_MAX */
};

/* Commit a job. The caller has verified that every other live block of its range has all its shards
 * in the new volume. ERR_STALE: the job has ended, or has another source. ERR_PRECONDITION: one of
 * its drives has been given up. ERR_INVALID: `end` or a stranded block is outside its range. */
enum err meta_reencode_done(struct io *io, struct meta_client *client,
                            const struct reencode_outcome *outcome, struct volume *out_volume);

/* Abandon the job and retire its volume. ERR_STALE: the job has ended. */
enum err meta_reencode_cancel(struct io *io, struct meta_client *client, uint64_t job,
                              struct volume *out_volume);

/* The physical id of a block, live or not; the logical id itself if no volume holds its sequence.
 * Linearizable. */
enum err meta_block_locate(struct io *io, struct meta_client *client, struct block_id logical,
                           struct block_id *out_physical);
