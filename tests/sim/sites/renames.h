/* Renames and appends in an unversioned bucket (P10 of docs/internals/testing.md).
 *
 * A pair replicates the bucket, and its clients follow the primary. Other links need versioning, so
 * without a pair only one site has it. */
#pragma once
#include "sim_site.h"

enum { RENAME_ROUNDS_MAX = 24 };

struct renames {
    struct round *rounds[RENAME_ROUNDS_MAX];
    unsigned round_count;
};

/* Create the bucket, before the sites are linked. */
void renames_prepare(struct io *io, struct run *run);
/* Play rounds, and check their histories, until `is_stopping`. */
void renames_start(struct io *io, struct run *run);
/* A recovery may have lost whatever the site did since then. */
void renames_doubt(struct sim_site *site, uint64_t since_ms);
/* Once the links have drained: check what the bucket holds, at each site that has it. */
void renames_check_outcome(struct io *io, struct run *run);
/* The site has been replaced as the primary, and had sent everything up to this wall time. */
void renames_void_unsent(struct io *io, struct sim_site *site, uint64_t up_to_ms);
void renames_deinit(struct renames *renames);
