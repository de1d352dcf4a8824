/* The functions of storage.h that every layer of the storage service calls. */
#include "storage.h"

#include "base/mem.h"

bool storage_is_steward(const struct storage *storage)
{
    return storage->peers.find == NULL ||
           storage->peers.steward(storage->peers.context) == storage->identity.node_id;
}

struct appender *storage_appender(struct io *io, struct storage *storage, struct drive *drive)
{
    struct reactor_store *reactor = storage_reactor(io, storage);
    struct appender **slot = &reactor->appenders[drive->index];
    if (*slot == NULL) {
        *slot = mem_new(struct appender);
        appender_init(*slot, drive, &reactor->group, storage->peers.find != NULL);
    }
    return *slot;
}

bool storage_sleep_until(struct io *io, struct storage *storage, uint64_t until_ns)
{
    enum err err = signal_wait(io, &storage->stop, until_ns);
    return err == ERR_TIMEOUT && !atomic_load(&storage->stopping);
}

bool storage_sleep(struct io *io, struct storage *storage, uint64_t ms)
{
    return storage_sleep_until(io, storage, io_now_ns(io) + ms * IO_NS_PER_MS);
}
