/* The mark in an index row that keeps readers away from a record.
 *
 * Only a failed checksum condemns a record (I428). A client can store any bytes, so the look of a
 * record is at most a reason to verify it. Releases before 0.15.0 also marked records that ended in
 * zeros; their marks are unproven, and are reviewed before anything relies on them. */
#pragma once
#include "drive_index.h"

/* Verify the payload of the record at *place, and set or clear the mark there and in its row. A
 * record that the drive cannot read proves nothing, and keeps its state. From any reactor. */
enum err bad_mark_review(struct io *io, struct drive *drive, const struct shard_key *key,
                         struct place *place);

/* drive_index_find, which also reviews an unproven mark. */
enum err bad_mark_find_reviewed(struct io *io, struct drive *drive, const struct shard_key *key,
                                struct place *out_place);
