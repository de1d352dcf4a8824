/* Records that the collector must spare although the volume map has no use for them (I126).
 *
 * After a forced acceptance, the map can lack a move or a re-encoding. The records that it wrote
 * are then the last copy of a block that objects still refer to. */
#pragma once
#include "storage.h"

/* Of `records`, which are on `drive`, move those whose block is referenced and unreadable to the
 * end, and subtract them from *count. */
enum err last_copies_spare(struct io *io, struct storage *storage, struct drive *drive,
                           struct index_record *records, uint32_t *count);
