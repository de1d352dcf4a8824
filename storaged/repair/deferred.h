/* Shards that a move has committed without, because their blocks need drives that are offline
 * (I112). Waiting for them would leave all other blocks of the volume degraded.
 *
 * One setting per volume lists them with their former drives. The collector keeps the old records
 * of those blocks, and the coordinator copies or rebuilds each shard when it can. Feature level 11;
 * on the home reactor. */
#pragma once
#include "base/codec.h"
#include "storage.h"

enum { DEFERRED_MAX = 96 }; /* of one volume; a job with more waits for the drives */

struct deferred_list {
    uint64_t job; /* that last added to it, so that every addition changes the value */
    uint32_t count;
    struct deferred_shard {
        uint64_t sequence;
        uint8_t slot;
        struct drive_id drive; /* that had the slot, */
        uint64_t epoch;        /* since this epoch */
    } of[DEFERRED_MAX];
};
/* In both directions, and safe on any bytes. */
void deferred_list_walk(struct codec *codec, struct deferred_list *list);
/* False: the list is full. */
bool deferred_list_add(struct deferred_list *list, const struct deferred_shard *shard);
/* Whether it names a shard of the block. */
bool deferred_list_has(const struct deferred_list *list, uint64_t sequence);

/* Add to the volume's list, before its running job commits. ERR_LIMIT: the list is full.
 * ERR_UNSUPPORTED: below feature level 11. */
enum err deferred_store(struct io *io, struct storage *storage, const struct volume *volume,
                        const struct deferred_list *added);
/* Linearizable. A volume without a list has an empty one. */
enum err deferred_load(struct io *io, struct storage *storage, uint64_t volume,
                       struct deferred_list *out_list);
/* Try each listed shard once, and forget those that exist now or are not needed any more. */
enum err deferred_retry(struct io *io, struct storage *storage);
