/* Judging spans of block ids on several drives with one question to the metadata. */
#pragma once
#include "orphans.h"

/* One drive's part. */
struct orphan_source {
    struct drive *drive;
    struct block_spans *spans; /* those that are judged are removed */
    struct orphans_left left;
};

/* Judge the first shards of the sources' spans, up to META_RUN_BLOCKS_MAX in all; *out_count says
 * how many. No span is lost: after an error it is in its source still, or has been left. A drive
 * that fails holds up no other. */
enum err orphan_batch_run(struct io *io, struct storage *storage, struct orphan_source *sources,
                          uint32_t source_count, uint32_t *out_count);
