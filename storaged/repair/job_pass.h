/* The pass over the blocks of a job, which moves and re-encodings share.
 *
 * It proceeds in batches of consecutive blocks. All source drives prefetch their part of a batch at
 * the same time. Its blocks are then copied side by side on one reactor, so that their new records
 * are adjacent and share their syncs. Meanwhile the next batches are read. On the home reactor. */
#pragma once
#include "job_run.h"

struct job_block {
    const struct block_ref *ref;
    uint32_t prefetched; /* slots of the source */
    struct io *reactor;  /* for the processor work */
};

/* What differs between the kinds of job. */
struct job_copier {
    /* The slots that copies will read. `turn` counts the batches, so that drives can take turns. */
    uint32_t (*sources)(const struct volume_entry *source, uint32_t turn);
    /* An upper estimate of the buffers that one copy holds. `row` is that of the job. */
    uint64_t (*buffer_bytes)(const struct volume *row, uint32_t block_bytes);
    /* Copy one block, and set *out_bytes to the bytes of shards written for it. Take buffers from
     * storage->repair->pool. ERR_BUSY is retried for some seconds; other errors end the pass. */
    enum err (*copy)(struct io *io, void *context, struct job_block block, uint64_t *out_bytes);
};

/* Copy each block of the scan with a sequence below `to`. Observes the pace and the rate limit, and
 * counts the bytes. Returns the first error, or ERR_CANCELED if the run was stopped. If the scan
 * has gaps, it visits the other blocks and then fails. */
enum err job_pass_run(struct io *io, struct job_run *run, struct needed_scan scan, uint64_t to,
                      const struct job_copier *copier, void *context);

/* Up to k slots whose drives are online and not slow, beginning with the `first` of those. */
uint32_t job_pass_healthy_slots(const struct volume_entry *source, uint32_t first);
