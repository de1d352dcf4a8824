/* Compaction of sparse segments, for file systems on which punching does not return the space.
 *
 * Some cannot punch at all, and btrfs frees an extent only when no part of it is in use. There the
 * live records of a sparse segment are appended to an open segment of the same drive, and the
 * emptied file is deleted. A copy supersedes its original the way a repaired shard does, and the
 * original is punched only once the copy is durable, so a crash leaves one or both. Readers are not
 * waited for: one that finds its record gone looks it up again (shard_reader.h).
 *
 * Compaction may use most of a drive's reserve, so it also makes progress on a full drive. */
#pragma once
#include "storage.h"

/* Start the task that compacts this drive until the storage stops. On the home reactor. */
enum err compaction_start(struct io *io, struct storage *storage, struct drive *drive);
