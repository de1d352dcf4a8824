/* Marks in the metadata on drives that were offline while blocks left a free list (I191).
 *
 * Such a drive may never notice, as in a partition, and the host that skipped it may crash. That
 * host therefore makes sure of a mark after it has read the entries and before it forgets them. The
 * drive's host removes the mark before it searches the drive. So the search either begins after the
 * blocks were freed, or a new mark follows. An outage of any length costs one entry per drive. */
#pragma once
#include "storage.h"

/* Make sure that each of the drives has a mark. */
enum err missed_frees_mark(struct io *io, struct storage *storage, const struct drive_id *drives,
                           uint32_t count);

/* Remove the marks of this host's online drives, and set was_marked[drive->index] for each. After
 * an error a mark may or may not be gone. */
enum err missed_frees_take(struct io *io, struct storage *storage,
                           bool was_marked[STORAGE_DRIVES_LIFE_MAX]);
