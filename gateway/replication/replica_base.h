/* Finding a version of the target that has the first bytes of an arriving one (I269). */
#pragma once
#include "replica_contents.h"

/* After replica_contents_admit: set contents->base and contents->base_runs, if the bucket has one
 * of the descriptor's bases, with its data, and the caller may read it. A plaintext version that
 * the target encrypts then has the data key of that base. */
enum s3_error replica_base_find(struct io *io, struct replica_contents *contents);
