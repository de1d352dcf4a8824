/* What a drive records about shards that it may have lost while it was closed. The comparison with
 * the metadata that follows is in inventory.h. */
#pragma once
#include "drive_index.h"

/* A copy of a running drive looks like a crash. A drive is therefore unverified when it opens,
 * unless it was verified and complete at its last close (I421). Both need the open index. */
void inventory_note_open(struct io *io, struct drive *drive);
void inventory_note_close(struct io *io, struct drive *drive);

/* Stored records are damaged or gone. Call it on the home reactor, before the evidence changes. */
void inventory_note_loss(struct io *io, struct drive *drive);

/* On the home reactor: the index lists a segment that has no usable file. */
void inventory_note_absent(struct drive *drive, uint64_t segment);

/* At the end of recovery: decide whether the drive must be compared with the metadata. */
void inventory_decide(struct io *io, struct drive *drive);

/* Whether the segment is known to have no usable file. From any reactor. */
bool inventory_is_absent(struct drive *drive, uint64_t segment);

/* A comparison found every shard: record that, and clear `lacks_shards`. */
void inventory_note_complete(struct io *io, struct drive *drive);
