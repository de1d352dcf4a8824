/* What a start finds on a drive: bring segments and index together again.
 *
 * Segments that the index knows as sealed are not touched (segment_check.h). Every other one is
 * scanned from its watermark on, its rows are put, and it is sealed: nothing is ever appended to a
 * segment of an earlier start. Damage is never dropped silently: a record that says who it is
 * but fails its checksums gets a row marked bad (reads give ERR_CORRUPT), everything else is
 * logged.
 *
 * A read error may pass. A segment that could not be read completely therefore stays unsealed and
 * keeps its watermark, so that the next start scans it again, until nothing can be missing because
 * of it (inventory.h). */
#pragma once
#include "drive_index.h"

/* Whether the recovery scans every segment: the index is new, or such a scan was interrupted. */
enum err drive_plan_recovery(struct io *io, struct drive *drive, bool is_index_new,
                             bool *out_scans_all);
/* Fill the drive's table of segments, starting from drive->rows, and clear health.is_indexing. */
enum err drive_recover(struct io *io, struct drive *drive);
