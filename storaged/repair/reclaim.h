/* Returns the space of a volume's old records soon after a job, without a pass over whole drives.
 * The collector decides what may go, exactly as it does for orphans. On the home reactor. */
#pragma once
#include "storage.h"

enum { RECLAIM_VOLUMES_MAX = 256 };

struct reclaim_queue {
    struct reclaim_entry {
        uint64_t volume;
        uint64_t due_ns;
    } of[RECLAIM_VOLUMES_MAX]; /* oldest first */
    uint32_t count;
};

/* Queue a volume. If the queue is full, a pass over all orphans is brought forward instead. */
void reclaim_add(struct storage *storage, uint64_t volume);
/* Works the queue off, until the storage stops. */
void reclaim_fiber(struct io *io, void *storage);
