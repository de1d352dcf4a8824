/* See leases.h. */
#include "leases.h"

#include "base/log.h"
#include "base/mem.h"
#include "catalog_writer.h"
#include "meta/collection.h"
#include <assert.h>

enum { LEASE_IDLE_S = 60, LEASE_AGE_S_MAX = 600, CLOSE_TIMEOUT_S = 10, OPEN_TRIES = 64 };

/* Added if necessary. The pointer is valid until the fiber waits. */
static struct reactor_volume *volume_at(struct reactor_store *reactor, uint64_t id)
{
    for (uint32_t i = 0; i < reactor->volume_count; i++) {
        if (reactor->volumes[i].id == id)
            return &reactor->volumes[i];
    }
    if (reactor->volume_count == reactor->volume_capacity) {
        reactor->volume_capacity += 16;
        reactor->volumes =
            mem_resize(reactor->volumes, reactor->volume_capacity * sizeof(struct reactor_volume));
    }
    reactor->volumes[reactor->volume_count] = (struct reactor_volume){.id = id};
    return &reactor->volumes[reactor->volume_count++];
}

static void retire(struct reactor_store *reactor, struct reactor_volume *volume)
{
    if (volume->lease != NULL)
        list_push_back(&reactor->retired, &TAKE(volume->lease)->node);
}

/* A fresh lease in the place of what is left of the old one. One fiber at a time. */
static enum err open_lease(struct io *io, struct storage *storage, uint64_t id)
{
    struct reactor_store *reactor = storage_reactor(io, storage);
    assert(!volume_at(reactor, id)->opening);
    volume_at(reactor, id)->opening = true;
    struct lease lease = {.volume = 0};
    enum err err =
        meta_lease_open(io, storage->meta, id, storage->identity.node_id, storage->boot, &lease);
    struct reactor_volume *volume = volume_at(reactor, id);
    volume->opening = false;
    if (err == OK) {
        retire(reactor, volume);
        volume->lease = mem_new(struct held_lease);
        *volume->lease = (struct held_lease){.lease = lease,
                                             .next = lease.from,
                                             .opened_at_ns = io_now_ns(io),
                                             .used_at_ns = io_now_ns(io)};
    }
    signal_wake_all(io, &reactor->lease_opened);
    return err;
}

struct renewal {
    struct storage *storage;
    uint64_t volume;
};

static void renew_fiber(struct io *io, void *argument)
{
    struct renewal renewal = *(struct renewal *)argument;
    mem_free(argument);
    struct reactor_store *reactor = storage_reactor(io, renewal.storage);
    if (!volume_at(reactor, renewal.volume)->opening)
        (void)open_lease(io, renewal.storage, renewal.volume); /* tried again when needed */
    leases_tend(io, renewal.storage);
}

static void renew_ahead(struct io *io, struct storage *storage, const struct volume_entry *entry)
{
    struct reactor_store *reactor = storage_reactor(io, storage);
    struct reactor_volume *volume = volume_at(reactor, entry->volume.id);
    uint64_t range = volume->lease->lease.to - volume->lease->lease.from;
    if (volume->opening || volume->lease->lease.to - volume->lease->next > range / 4)
        return;
    struct renewal *renewal = mem_new(struct renewal);
    *renewal = (struct renewal){storage, entry->volume.id};
    if (fiber_group_spawn(io, &reactor->group, renew_fiber, renewal) != OK)
        mem_free(renewal);
}

static bool is_usable(const struct reactor_volume *volume, const struct volume_entry *entry)
{
    return volume->lease != NULL && volume->lease->next < volume->lease->lease.to &&
           volume->lease->lease.epoch >= entry->volume.epoch;
}

enum err leases_take(struct io *io, struct storage *storage, struct volume_entry *entry,
                     struct held_lease **out_lease, struct block_id *out_block)
{
    struct reactor_store *reactor = storage_reactor(io, storage);
    for (unsigned i = 0; !is_usable(volume_at(reactor, entry->volume.id), entry); i++) {
        if (i == OPEN_TRIES)
            return FAIL(ERR_BUSY, "leases are exhausted faster than they are granted");
        if (volume_at(reactor, entry->volume.id)->opening)
            TRY(signal_wait(io, &reactor->lease_opened, 0));
        else
            TRY(open_lease(io, storage, entry->volume.id));
        if (atomic_load(&entry->drained))
            return FAIL(ERR_STALE_EPOCH, "placement group is drained");
    }
    struct held_lease *held = volume_at(reactor, entry->volume.id)->lease;
    /* It was opened on a later epoch than the map that the caller has. */
    if (held->lease.epoch != entry->volume.epoch)
        return FAIL(ERR_STALE_EPOCH, "placement group has changed");
    assert(held->next < held->lease.to); /* I18 */
    held->uses++;
    held->used_at_ns = io_now_ns(io);
    *out_lease = held;
    *out_block = (struct block_id){entry->volume.id, held->next++};
    renew_ahead(io, storage, entry);
    return OK;
}

void leases_return(struct held_lease *lease)
{
    assert(lease->uses > 0);
    lease->uses--;
}

enum err leases_admit_shard(struct io *io, struct storage *storage, const struct drive *drive,
                            struct block_id block, uint64_t epoch)
{
    AUTO(volume_entry) entry = volumes_peek(storage, block.volume);
    /* A key range may outlive the root's knowledge of where its blocks are (I118). */
    bool is_known = entry != NULL && entry->volume.epoch >= epoch;
    uint64_t read = is_known ? entry->catalog_read : atomic_load(&storage->catalog.reads) + 1;
    TRY(catalog_await(io, storage, drive, read));
    if (entry == NULL)
        return OK;
    bool is_late = entry->volume.repair.epoch > epoch || entry->volume.range.origin != 0 ||
                   (entry->volume.sealed && volumes_has_derived(storage, block.volume));
    for (unsigned slot = 0; slot < volume_slots(entry); slot++)
        is_late |= entry->volume.slot_epochs[slot] > epoch;
    return !is_late || meta_lease_confirm(io, storage->meta, block) == OK ? OK : ERR_FENCED;
}

/* --- closing --- */

/* Orphans may lie under a lease that blocks were taken from, and so may deleted blocks that two key
 * ranges shared. Neither is reclaimed until it is closed. The next block opens another. */
static bool is_expired(struct io *io, const struct held_lease *lease)
{
    uint64_t now_ns = io_now_ns(io);
    bool is_idle = lease->uses == 0 && now_ns - lease->used_at_ns > LEASE_IDLE_S * IO_NS_PER_S;
    bool is_old = now_ns - lease->opened_at_ns > LEASE_AGE_S_MAX * IO_NS_PER_S;
    return lease->next > lease->lease.from && (is_idle || is_old);
}

/* Its volume was sealed or repaired. Blocks that were begun under it still complete (I50). */
static bool is_outdated(const struct storage *storage, const struct held_lease *lease)
{
    AUTO(volume_entry) entry = volumes_peek(storage, lease->lease.volume);
    return entry == NULL || entry->volume.epoch > lease->lease.epoch;
}

static void retire_unneeded(struct io *io, struct reactor_store *reactor)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < reactor->volume_count; i++) {
        struct reactor_volume *volume = &reactor->volumes[i];
        if (volume->lease != NULL && !volume->opening &&
            (is_expired(io, volume->lease) || is_outdated(reactor->storage, volume->lease)))
            retire(reactor, volume);
        if (volume->lease != NULL || volume->opening)
            reactor->volumes[kept++] = *volume;
    }
    reactor->volume_count = kept;
}

static struct held_lease *first_unused(struct reactor_store *reactor)
{
    LIST_EACH(struct held_lease, lease, &reactor->retired, node)
    {
        if (lease->uses == 0 && !lease->closing)
            return lease;
    }
    return NULL;
}

void leases_tend(struct io *io, struct storage *storage)
{
    struct reactor_store *reactor = storage_reactor(io, storage);
    if (reactor->tending)
        return;
    reactor->tending = true;
    retire_unneeded(io, reactor);
    uint64_t deadline_ns = io_set_deadline(io, io_now_ns(io) + CLOSE_TIMEOUT_S * IO_NS_PER_S);
    enum err err = OK;
    for (struct held_lease *lease; err == OK && (lease = first_unused(reactor)) != NULL;) {
        lease->closing = true;
        err = meta_lease_close(io, storage->meta, &lease->lease);
        assert(lease->uses == 0); /* I50: no write has begun under it meanwhile */
        lease->closing = false;   /* when it failed the next tick tries again */
        if (err == OK) {
            list_remove(&reactor->retired, &lease->node);
            mem_free(lease);
        }
    }
    (void)io_set_deadline(io, deadline_ns);
    reactor->tending = false;
}

uint32_t leases_drain(struct io *io, struct storage *storage, uint64_t volume)
{
    struct reactor_store *reactor = storage_reactor(io, storage);
    uint32_t left = 0;
    for (uint32_t i = 0; i < reactor->volume_count; i++) {
        struct reactor_volume *held = &reactor->volumes[i];
        if (held->lease != NULL && held->lease->lease.volume == volume)
            retire(reactor, held);
        left += held->opening && held->id == volume;
    }
    leases_tend(io, storage);
    LIST_EACH(struct held_lease, lease, &reactor->retired, node)
    {
        left += lease->lease.volume == volume;
    }
    return left;
}

void leases_deinit(struct reactor_store *reactor)
{
    for (uint32_t i = 0; i < reactor->volume_count; i++)
        mem_free(reactor->volumes[i].lease);
    mem_free(reactor->volumes);
    while (!list_empty(&reactor->retired))
        mem_free(CONTAINER_OF(list_pop_front(&reactor->retired), struct held_lease, node));
}
