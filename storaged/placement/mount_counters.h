/* Advancing the mount counters between starts, so that a copy of a running drive soon becomes an
 * outdated one (roster.h). Its metadata replicas have forgotten entries and must not vote.
 *
 * In each round, a drive raises its own counter and records those that the others made durable in
 * earlier rounds. No crash can therefore make a drive look outdated, and neither can snapshots of
 * all drives that are taken within one period (I422). */
#pragma once
#include "runtime/task.h"
#include "storage.h"

enum { MOUNT_COUNTERS_PERIOD_MS = 5 * 60 * 1000 };

/* Record this start, and begin the rounds. Only once the metadata accepts writes: a start that it
 * refuses may be on copies, and must not make their originals outdated. */
enum err mount_counters_start(struct io *io, struct storage *storage);

/* At a clean stop: make all earlier copies outdated. A hung or failing drive is left as it is. */
void mount_counters_finish(struct io *io, struct storage *storage);
