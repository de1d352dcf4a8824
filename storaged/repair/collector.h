/* Giving space back. Nothing is punched without a committed statement (I23): a block is on a free
 * list (free_lists.h), or its lease is closed and nothing refers to it, or the volume map stores it
 * elsewhere (I54; both in orphans.h). This file has what they share. Counts are at most
 * COLLECTOR_PAGE. */
#pragma once
#include "drive_index.h"
#include "storage.h"

enum { COLLECTOR_PAGE = 1024 };

/* The record that counts for a shard. ERR_NOT_FOUND. */
enum err collector_find_record(struct io *io, struct drive *drive, const struct shard_key *key,
                               struct place *place, struct index_record *out);
/* Move the records whose blocks a reader pins to the end; *out_free are left before them. */
enum err collector_set_pinned_aside(struct io *io, struct storage *storage,
                                    struct index_record *records, uint32_t count,
                                    uint32_t *out_free);
/* Punch what the target has of these shards. */
enum err collector_punch_keys(struct io *io, struct storage *storage, struct target *target,
                              const struct shard_key *keys, uint32_t count);
/* Give back the space of records that a committed statement gave up, then their rows. */
enum err collector_punch(struct io *io, struct storage *storage, struct drive *drive,
                         const struct index_record *records, uint32_t count);
/* Of records that the index of the drive names: punch those that another record of their shard took
 * the place of. The array is changed. */
enum err collector_sweep(struct io *io, struct storage *storage, struct drive *drive,
                         struct index_record *records, uint32_t count);
/* The same for those that are marked (stale_marks.h). */
enum err collector_stale(struct io *io, struct storage *storage);
