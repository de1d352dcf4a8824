/* Judging the records of a drive by the metadata. orphan_search.h decides which, and when. */
#pragma once
#include "storage.h"

/* True: by this committed map no reader wants a record of the slot with this epoch that was on the
 * drive before the map was read, and none ever will. */
bool orphans_unwanted(const struct volume *volume, unsigned slot, const struct drive *drive,
                      uint64_t epoch);

/* The blocks that must be judged again. */
struct orphans_left {
    struct block_spans *soon;  /* a reader or a handover still needs their records */
    struct block_spans *later; /* their status is not final, or the map lacks their records */
    uint32_t count;            /* of the shards that were added to either */
};

/* Punch those of the shards that can never be referred to, and those that have moved away. `status`
 * was read after the keys, and the volume map has been refreshed since. Records that the hold of a
 * recovery keeps are not left: the end of the hold starts a full search. At most COLLECTOR_PAGE. */
enum err orphans_collect(struct io *io, struct storage *storage, struct drive *drive,
                         const struct shard_key *keys, const enum block_status *status,
                         uint32_t count, struct orphans_left *left);
