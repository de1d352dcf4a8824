/* Rebuilds the index of a drive in the background. Meanwhile its shards count as offline, but its
 * metadata replicas and acceptors run, so no quorum waits for the scan. On the home reactor. */
#pragma once
#include "storage.h"

/* Does nothing if the drive's index is complete. */
enum err indexing_start(struct io *io, struct storage *storage, struct drive *drive);
/* At a start: wait until the host can do without the drives that are still indexing. Fails with the
 * error of a rebuild if more drives are then unavailable than the redundancy tolerates. */
enum err indexing_await_enough(struct io *io, struct storage *storage);
/* Whether this is a drive of this host that will serve when its rebuild ends. */
bool indexing_is_running(const struct storage *storage, const struct drive_id *id);
