/* See reclaim.h. */
#include "reclaim.h"

#include "collector.h"
#include "repair.h"

enum { TICK_MS = 500, RETRY_S = 5 };

static void enqueue(struct storage *storage, uint64_t volume, uint64_t due_ns)
{
    struct reclaim_queue *queue = &storage->repair->reclaim;
    for (uint32_t i = 0; i < queue->count; i++) {
        if (queue->of[i].volume == volume)
            return;
    }
    if (queue->count == RECLAIM_VOLUMES_MAX)
        storage->collects_orphans = true;
    else
        queue->of[queue->count++] = (struct reclaim_entry){volume, due_ns};
}

void reclaim_add(struct storage *storage, uint64_t volume)
{
    enqueue(storage, volume, 0);
}

static enum err reclaim_volume(struct io *io, struct storage *storage, uint64_t volume)
{
    TRY(fiber_mutex_lock(io, &storage->collecting));
    enum err err = collector_volume(io, storage, volume);
    fiber_mutex_unlock(io, &storage->collecting);
    return err;
}

void reclaim_fiber(struct io *io, void *argument)
{
    struct storage *storage = argument;
    struct reclaim_queue *queue = &storage->repair->reclaim;
    while (!atomic_load(&storage->stopping) && storage_sleep(io, storage, TICK_MS)) {
        for (uint32_t left = queue->count; left > 0 && !atomic_load(&storage->stopping); left--) {
            struct reclaim_entry entry = queue->of[0];
            memmove(queue->of, queue->of + 1, --queue->count * sizeof entry);
            if (entry.due_ns > io_now_ns(io))
                enqueue(storage, entry.volume, entry.due_ns);
            else if (reclaim_volume(io, storage, entry.volume) != OK)
                enqueue(storage, entry.volume, io_now_ns(io) + RETRY_S * IO_NS_PER_S);
        }
    }
}
