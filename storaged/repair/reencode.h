/* The worker of a re-encoding job (meta/reencode.h). On the home reactor.
 *
 * Each live block of the job's range is read from the source, decoded if the source is degraded,
 * and written to the job's volume. A record is finished only after the whole block has had the hash
 * that the metadata knows; a presumed block (needed.h) has only the checksums of its cells. Nothing
 * is kept between attempts: the next one skips complete blocks. The job is committed after a pass
 * that found every block complete (I53). */
#pragma once
#include "job_run.h"

struct reencode_limits {
    uint64_t bytes;      /* of the blocks */
    uint64_t room_bytes; /* the space that they take in the fullest slot of `profile` */
    struct redundancy profile;
};

/* Choose how much of a sealed volume the next job takes: a prefix of its range within the limits,
 * but at least one block. *out_bytes is the size of those blocks. If the range is empty, choose
 * among its stranded blocks, of which those that are listed as unreadable have no size.
 * ERR_NOT_FOUND: it has none. */
enum err reencode_choose_end(struct io *io, struct storage *storage, const struct volume *source,
                             struct reencode_limits limits, uint64_t *out_end, uint64_t *out_bytes);

/* The volume that the job of a FILLING volume reads, as long as that job has not ended. */
enum err reencode_find_source(struct io *io, struct storage *storage, const struct volume *filling,
                              struct volume_entry **out_source);

/* Run the job of the FILLING volume run->volume and commit it. Blocks that no drive can supply are
 * stranded in the source. With run->target_failed, any error means that the job must be cancelled.
 * ERR_STALE: the job has ended. ERR_FENCED: a block needs drives that are offline.
 * ERR_CORRUPT: a retry job could read nothing. ERR_CANCELED: the run was stopped. */
enum err reencode_run(struct io *io, struct job_run *run);
