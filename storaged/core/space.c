/* Whether a host has space for new objects, and how long a write waits when it has none. */
#include "storage.h"
#include "storaged/client.h"

enum {
    EXPECT_S = 10, /* after the last deletion, or the last space that came of it */
    AWAIT_S = 5,   /* for each request */
    AWAIT_RECLAIMING_S = 15,
    RECLAIMING_HOLD_S = 2, /* spans the pauses between passes, and between polls */
    AWAIT_STEP_MS = 50,
    WAITERS_MAX = 256, /* others are told at once that there is no space */
    /* What the metadata may borrow at a time for a log segment or the output of a compaction. */
    BORROWED_BYTES_MAX = 512 << 20,
};

bool storage_lacks_space(const struct storage *storage)
{
    enum metadata_space space = atomic_load(&storage->metadata_space);
    if (space != METADATA_SPACE_LOCAL)
        return space == METADATA_SPACE_LACKING;
    uint32_t full = 0;
    uint32_t roomy = 0;
    for (uint32_t i = 0; i < atomic_load(&storage->drive_count); i++) {
        const struct drive *drive = storage->drives[i];
        if (drive_check(drive) != OK)
            continue;
        if (atomic_load(&drive->health.full))
            full++;
        else
            roomy++;
    }
    return full > 0 && roomy < storage_roomy_drives_min(atomic_load(&storage->member_count));
}

enum err storage_check_space(struct storage_client *client)
{
    if (storage_lacks_space(client->storage))
        return FAIL(ERR_NO_SPACE, "too few drives have space above their reserve");
    return OK;
}

void storage_expect_more(struct io *io, struct storage *storage)
{
    atomic_store(&storage->space_until_ns, io_now_ns(io) + EXPECT_S * IO_NS_PER_S);
}

void storage_expect_space(struct io *io, struct storage_client *client)
{
    storage_expect_more(io, client->storage);
}

static bool is_within(uint64_t now_ns, uint64_t event_ns, uint64_t seconds)
{
    return event_ns != 0 && now_ns < event_ns + seconds * IO_NS_PER_S;
}

bool storage_has_just_filled(const struct storage *storage, uint64_t now_ns)
{
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        const struct drive_health *health = storage->targets[i]->health;
        if (is_within(now_ns, atomic_load(&health->filled_ns), AWAIT_S) &&
            atomic_load(&health->free_bytes) + BORROWED_BYTES_MAX >
                atomic_load(&health->reserve_bytes))
            return true;
    }
    return false;
}

/* How long a write may wait in all; 0 if no space is expected. */
static uint64_t patience_s(const struct storage *storage, uint64_t now_ns)
{
    for (uint32_t i = 0; i < atomic_load(&storage->drive_count); i++) {
        uint64_t reclaiming_ns = atomic_load(&storage->drives[i]->health.reclaiming_ns);
        if (is_within(now_ns, reclaiming_ns, RECLAIMING_HOLD_S))
            return AWAIT_RECLAIMING_S;
    }
    bool is_expected =
        now_ns < atomic_load(&storage->space_until_ns) || storage_has_just_filled(storage, now_ns);
    return is_expected ? AWAIT_S : 0;
}

bool storage_space_comes(struct io *io, struct storage *storage, uint64_t since_ns)
{
    uint64_t now_ns = io_now_ns(io);
    if (now_ns - since_ns >= patience_s(storage, now_ns) * IO_NS_PER_S ||
        atomic_load(&storage->stopping))
        return false;
    bool may_wait = atomic_fetch_add(&storage->space_waiters, 1) < WAITERS_MAX;
    bool waited = may_wait && io_sleep_ms(io, AWAIT_STEP_MS) == OK;
    atomic_fetch_sub(&storage->space_waiters, 1);
    return waited;
}

enum err storage_await_space(struct io *io, struct storage_client *client)
{
    uint64_t since_ns = io_now_ns(io);
    while (storage_lacks_space(client->storage)) {
        if (!storage_space_comes(io, client->storage, since_ns))
            return storage_check_space(client);
    }
    return OK;
}

void storage_update_claim(struct io *io, const struct storage *storage, struct drive *drive)
{
    const struct storage_options *options = &storage->options;
    if (options->metadata_claim != NULL)
        drive_set_claim(io, drive,
                        options->metadata_claim(options->context, &drive->superblock->drive));
}
