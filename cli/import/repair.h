/* `shale import --repair`: finds the versions that 0.11.0 has misread (misread.h), and replaces
 * their data where MinIO's files remain.
 *
 * A first pass over the drives computes the ETags that misread data has, so that later copies and
 * renames are found too. A second pass judges each version of the destination. Only a version that
 * the drives prove wrong is written, and nothing is ever deleted (I291). */
#pragma once
#include "import_private.h"

/* The first pass, for a bucket on the drives. */
void repair_survey_bucket(struct io *io, struct import *import, const char *name);
/* The second pass, for a bucket of the destination. */
void repair_bucket(struct io *io, struct import *import, const char *name);
/* Afterwards, look for misread data that a rename or a copy has moved out of its way. */
void repair_sweep_bucket(struct io *io, struct import *import, const char *name);
/* Report the misread data that snapshots keep. It cannot be replaced, and a restore would bring it
 * back after MinIO's files are gone. */
void repair_check_snapshots(struct io *io, struct import *import);
