/* See leases.h. */
#include "leases.h"

#include "base/log.h"
#include "base/mem.h"
#include "catalog_writer.h"
#include "meta/collection.h"
#include <assert.h>

enum { LEASE_IDLE_S = 60, LEASE_AGE_S_MAX = 600, CLOSE_TIMEOUT_S = 10, OPEN_TRIES = 64 };

void leases_init(struct storage *storage)
{
    list_init(&storage->leases.current);
    list_init(&storage->leases.retired);
    list_init(&storage->leases.openings);
    signal_init(&storage->leases.opened);
}

/* --- on the home reactor: opening and publishing --- */

struct opening {
    struct list_node node;
    uint64_t volume;
};

static bool is_opening(const struct host_leases *leases, uint64_t volume)
{
    LIST_EACH(struct opening, opening, &leases->openings, node)
    {
        if (opening->volume == volume)
            return true;
    }
    return false;
}

static struct held_lease *find_current(const struct host_leases *leases, uint64_t volume)
{
    LIST_EACH(struct held_lease, held, &leases->current, node)
    {
        if (held->lease.volume == volume)
            return held;
    }
    return NULL;
}

static void withdraw(struct held_lease *held)
{
    if (held->entry != NULL)
        atomic_store(&held->entry->lease, NULL);
    volume_unref(TAKE(held->entry));
}

static void publish(struct held_lease *held, struct volume_entry *entry)
{
    assert(held->lease.epoch == entry->volume.epoch);
    if (held->entry == entry)
        return;
    withdraw(held);
    held->entry = volume_ref(entry);
    atomic_store(&entry->lease, held);
}

static void retire(struct host_leases *leases, struct held_lease *held)
{
    if (held == NULL)
        return;
    withdraw(held);
    held->retirement = ++leases->retirement_count;
    list_remove(&leases->current, &held->node);
    list_push_back(&leases->retired, &held->node);
}

/* A fresh lease in the place of what is left of the old one. */
static enum err open_lease(struct io *io, struct storage *storage, uint64_t volume)
{
    struct host_leases *leases = &storage->leases;
    struct opening opening = {.volume = volume};
    struct lease lease = {.volume = 0};
    list_push_back(&leases->openings, &opening.node);
    enum err err = meta_lease_open(io, storage->meta, volume, storage->identity.node_id,
                                   storage->boot, &lease);
    list_remove(&leases->openings, &opening.node);
    if (err == OK) {
        retire(leases, find_current(leases, volume));
        struct held_lease *held = mem_new(struct held_lease);
        *held = (struct held_lease){.lease = lease,
                                    .next = lease.from,
                                    .used_at_ns = io_now_ns(io),
                                    .opened_at_ns = io_now_ns(io)};
        list_push_back(&leases->current, &held->node);
    }
    signal_wake_all(io, &leases->opened);
    return err;
}

/* The writer's entry may have been replaced before the volume was drained. */
static bool is_drained(const struct storage *storage, uint64_t volume)
{
    AUTO(volume_entry) entry = volumes_peek(storage, volume);
    return entry == NULL || atomic_load(&entry->drained);
}

/* The writer that takes this id asks for the next lease. */
static uint64_t renewal_sequence(const struct lease *lease)
{
    return lease->to - (lease->to - lease->from) / 4;
}

/* Publish a lease with ids left in the entry. `renews`: one that is not due for renewal. */
static enum err provide(struct io *io, struct storage *storage, struct volume_entry *entry,
                        bool renews)
{
    struct host_leases *leases = &storage->leases;
    uint64_t volume = entry->volume.id;
    for (unsigned i = 0; i < OPEN_TRIES; i++) {
        if (is_drained(storage, volume))
            return FAIL(ERR_STALE_EPOCH, "placement group is drained");
        struct held_lease *held = find_current(leases, volume);
        /* It was opened on a later epoch than the map that the caller has. */
        if (held != NULL && held->lease.epoch > entry->volume.epoch)
            return FAIL(ERR_STALE_EPOCH, "placement group has changed");
        if (held != NULL && held->lease.epoch == entry->volume.epoch &&
            atomic_load(&held->next) < (renews ? renewal_sequence(&held->lease) : held->lease.to)) {
            publish(held, entry);
            return OK;
        }
        TRY(is_opening(leases, volume) ? signal_wait(io, &leases->opened, 0)
                                       : open_lease(io, storage, volume));
    }
    return FAIL(ERR_BUSY, "leases are exhausted faster than they are granted");
}

/* --- on any reactor: taking block ids --- */

struct request {
    struct storage *storage;
    struct volume_entry *entry;
    uint64_t deadline_ns;
    struct held_lease *held; /* with a use */
    uint64_t sequence;
    enum err err;
};

/* Never waits. False: no lease is published, or it is used up. */
static bool try_take(struct io *io, struct request *request)
{
    struct held_lease *held = atomic_load(&request->entry->lease);
    if (held == NULL)
        return false;
    request->sequence = atomic_fetch_add(&held->next, 1); /* I18 */
    if (request->sequence >= held->lease.to)
        return false;
    atomic_fetch_add(&held->uses, 1);
    atomic_store_explicit(&held->used_at_ns, io_now_ns(io), memory_order_relaxed);
    request->held = held;
    return true;
}

static void take_at_home(struct io *io, void *argument)
{
    struct request *request = argument;
    uint64_t former_ns = io_set_deadline(io, request->deadline_ns);
    /* Repeats only if other reactors have just taken the last ids. */
    do
        request->err = provide(io, request->storage, request->entry, false);
    while (request->err == OK && !try_take(io, request));
    (void)io_set_deadline(io, former_ns);
}

static void renew_at_home(struct io *io, void *argument)
{
    struct request *request = argument;
    (void)provide(io, request->storage, request->entry, true); /* tried again when needed */
}

static void renew_fiber(struct io *io, void *argument)
{
    struct request *request = argument;
    io_call(io, request->storage->home, renew_at_home, request);
    volume_unref(request->entry);
    mem_free(request);
}

static void renew_ahead(struct io *io, struct storage *storage, struct volume_entry *entry)
{
    struct request *request = mem_new(struct request);
    *request = (struct request){.storage = storage, .entry = volume_ref(entry)};
    if (fiber_group_spawn(io, &storage_reactor(io, storage)->group, renew_fiber, request) != OK) {
        volume_unref(entry);
        mem_free(request);
    }
}

enum err leases_take(struct io *io, struct storage *storage, struct volume_entry *entry,
                     struct held_lease **out_lease, struct block_id *out_block)
{
    struct request request = {.storage = storage, .entry = entry, .deadline_ns = io_deadline(io)};
    if (!try_take(io, &request))
        io_call(io, storage->home, take_at_home, &request);
    TRY(request.err);
    if (request.sequence == renewal_sequence(&request.held->lease))
        renew_ahead(io, storage, entry);
    *out_lease = request.held;
    *out_block = (struct block_id){entry->volume.id, request.sequence};
    return OK;
}

void leases_exhaust(struct held_lease *lease)
{
    atomic_fetch_add(&lease->next, lease->lease.to - lease->lease.from);
}

void leases_return(struct held_lease *lease)
{
    uint32_t uses = atomic_fetch_sub(&lease->uses, 1);
    assert(uses > 0);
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

/* Orphans may lie under a lease that blocks were taken from, and are not reclaimed until it is
 * closed. The next block opens another. */
static bool is_expired(struct io *io, const struct held_lease *lease)
{
    uint64_t now_ns = io_now_ns(io);
    bool is_idle = atomic_load(&lease->uses) == 0 &&
                   now_ns > atomic_load(&lease->used_at_ns) + LEASE_IDLE_S * IO_NS_PER_S;
    bool is_old = now_ns - lease->opened_at_ns > LEASE_AGE_S_MAX * IO_NS_PER_S;
    return atomic_load(&lease->next) > lease->lease.from && (is_idle || is_old);
}

/* Its volume was sealed or repaired. Blocks that were begun under it still complete (I50). */
static bool is_outdated(const struct storage *storage, const struct held_lease *lease)
{
    AUTO(volume_entry) entry = volumes_peek(storage, lease->lease.volume);
    return entry == NULL || entry->volume.epoch > lease->lease.epoch;
}

static void retire_unneeded(struct io *io, struct storage *storage)
{
    LIST_EACH(struct held_lease, held, &storage->leases.current, node)
    {
        if (is_expired(io, held) || is_outdated(storage, held))
            retire(&storage->leases, held);
    }
}

/* Among the first `retirement_count` that were retired. */
static struct held_lease *first_unused(const struct host_leases *leases, uint64_t retirement_count)
{
    LIST_EACH(struct held_lease, held, &leases->retired, node)
    {
        if (held->retirement <= retirement_count && atomic_load(&held->uses) == 0)
            return held;
    }
    return NULL;
}

static void do_nothing(struct io *io, void *argument)
{
    (void)io, (void)argument;
}

static enum err close_unused(struct io *io, struct storage *storage)
{
    struct host_leases *leases = &storage->leases;
    uint64_t count = leases->retirement_count;
    if (first_unused(leases, count) == NULL)
        return OK;
    /* A writer that has loaded one of these has counted its use when its reactor answers. */
    for (unsigned i = 0; i < storage->reactor_count; i++)
        io_call(io, storage->reactors[i].io, do_nothing, NULL);
    for (struct held_lease *held; (held = first_unused(leases, count)) != NULL;) {
        TRY(meta_lease_close(io, storage->meta, &held->lease));
        assert(atomic_load(&held->uses) == 0); /* I50: no write has begun under it meanwhile */
        list_remove(&leases->retired, &held->node);
        mem_free(held);
    }
    return OK;
}

void leases_tend(struct io *io, struct storage *storage)
{
    assert(io == storage->home);
    if (storage->leases.tending)
        return;
    storage->leases.tending = true;
    retire_unneeded(io, storage);
    uint64_t deadline_ns = io_set_deadline(io, io_now_ns(io) + CLOSE_TIMEOUT_S * IO_NS_PER_S);
    (void)close_unused(io, storage); /* the next tick tries again */
    (void)io_set_deadline(io, deadline_ns);
    storage->leases.tending = false;
}

uint32_t leases_drain(struct io *io, struct storage *storage, uint64_t volume)
{
    struct host_leases *leases = &storage->leases;
    retire(leases, find_current(leases, volume));
    leases_tend(io, storage);
    uint32_t left = (uint32_t)is_opening(leases, volume) + (find_current(leases, volume) != NULL);
    LIST_EACH(struct held_lease, held, &leases->retired, node)
    {
        left += held->lease.volume == volume;
    }
    return left;
}

void leases_deinit(struct storage *storage)
{
    struct host_leases *leases = &storage->leases;
    while (!list_empty(&leases->current))
        retire(leases, CONTAINER_OF(list_first(&leases->current), struct held_lease, node));
    while (!list_empty(&leases->retired))
        mem_free(CONTAINER_OF(list_pop_front(&leases->retired), struct held_lease, node));
}
