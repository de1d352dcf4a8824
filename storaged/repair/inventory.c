/* See inventory.h. */
#include "inventory.h"

#include "base/log.h"
#include "base/mem.h"
#include "damage.h"
#include "drive_inventory.h"
#include "drives.h"
#include "meta/recovery.h"
#include "needed.h"
#include "placement.h"
#include "runtime/task.h"
#include "storaged/impact.h"
#include "verdict.h"
#include <inttypes.h>

enum {
    QUEUE_WAIT_MS = 200,
    PAUSE_MS = 1000,  /* between comparisons, */
    PAUSE_FACTOR = 4, /* plus this many times the duration of the last one, */
    PAUSE_MS_MAX = 600000,
    RANGE_PAUSE_MS = 16000,  /* to which PAUSE_MS doubles while only a key range is missing */
    UNREAD_PAUSE_MS = 30000, /* also lets a new coordinator learn of the damage */
};

struct inventory {
    struct storage *storage;
    struct drive *drive;
    bool has_logged;
    bool is_complete; /* a comparison has found every shard */
    uint64_t base_ms; /* of the pause */
    /* Of this comparison: */
    uint64_t missing; /* shards */
    bool has_gaps;    /* a metadata range was unavailable */
};

static enum err report(struct io *io, struct storage *storage, const struct block_ref *ref,
                       unsigned slot)
{
    while (!storage_report_scrubbed(storage, ref, slot)) {
        if (!storage_sleep(io, storage, QUEUE_WAIT_MS))
            return ERR_CANCELED;
    }
    return OK;
}

static enum err check_shard(struct io *io, struct inventory *inventory, const struct volume *volume,
                            const struct block_ref *ref, unsigned slot)
{
    struct storage *storage = inventory->storage;
    if (block_is_presumed(ref) && presumed_can_regain(volume, ref, slot))
        return report(io, storage, ref, slot); /* no loss: it may never have been written */
    if ((ref->missing >> slot & 1) != 0)
        return OK; /* the metadata lists it for repair already */
    struct shard_wanted wanted = volume_wants(volume, ref, slot);
    struct place place = {0};
    enum err err = shard_find(io, inventory->drive, &wanted, &place);
    if (err != ERR_NOT_FOUND && err != ERR_CORRUPT)
        return err;
    struct block_ref now;
    err = needed_find(io, storage, ref->id, &now);
    inventory->has_gaps |= err != OK;
    if (err != OK || now.bytes == 0)
        return err == ERR_NOT_FOUND ? OK : err;
    /* The slot can have moved to another drive since the comparison began. */
    AUTO(volume_entry) current = NULL;
    err = volumes_find(io, storage, volume->id, &current);
    if (err != OK || !drive_id_equal(&current->volume.slots[slot], &volume->slots[slot]))
        return err == ERR_NOT_FOUND ? OK : err;
    inventory->missing++;
    atomic_store(&inventory->drive->health.lacks_shards, true);
    if (place.bad && !inventory->has_logged) { /* recovery has found it invalid */
        struct index_record record = record_at(&wanted.key, &place);
        TRY(verdict_on_record(io, targets_find(storage, &volume->slots[slot]), &record, ERR_CORRUPT,
                              &(struct judgement){0}));
    }
    return report(io, storage, &now, slot);
}

static enum err compare_slot(struct io *io, struct inventory *inventory,
                             const struct volume *volume, unsigned slot)
{
    struct storage *storage = inventory->storage;
    struct needed_scan scan = {.volume = volume->id};
    while (scan.from < UINT64_MAX) {
        AUTO(block_page) page = NULL;
        if (atomic_load(&storage->stopping))
            return ERR_CANCELED;
        TRY(needed_next(io, storage, &scan, &page));
        inventory->has_gaps |= scan.lacks_range;
        for (uint32_t i = 0; i < page->count; i++)
            TRY(check_shard(io, inventory, volume, &page->blocks[i], slot));
    }
    return OK;
}

static enum err compare(struct io *io, struct inventory *inventory)
{
    inventory->missing = 0;
    inventory->has_gaps = false;
    TRY(volumes_refresh(io, inventory->storage));
    AUTO(volume_list) list = volumes_list(inventory->storage, VOLUMES_ALL);
    for (uint32_t i = 0; i < list->count; i++) {
        const struct volume *volume = &list->entries[i]->volume;
        for (unsigned slot = 0; slot < (unsigned)volume->data_shards + volume->parity_shards;
             slot++) {
            if (drive_id_equal(&volume->slots[slot], &inventory->drive->superblock->drive))
                TRY(compare_slot(io, inventory, volume, slot));
        }
    }
    return OK;
}

/* The comparison covers only the drive's present slots. An unread record could also be the last
 * copy of a shard that has moved away (I112), or of a block that a recovery has forgotten. */
static enum err give_up_unread(struct io *io, struct task *task, const struct inventory *inventory)
{
    struct meta_recovery recovery;
    TRY(meta_recovery_find(io, inventory->storage->meta, &recovery));
    AUTO_FREE struct damage_list *damage = mem_new(struct damage_list);
    bool may_be_needed =
        recovery.holds || damage_fetch(io, inventory->storage, damage) != OK || damage->count > 0;
    task->pause_ms = UNREAD_PAUSE_MS;
    if (may_be_needed)
        return OK;
    drive_give_up_unread(inventory->drive);
    return task_done(task);
}

static enum err step(struct io *io, struct task *task)
{
    struct inventory *inventory = task->state;
    struct drive *drive = inventory->drive;
    uint64_t base_ms = inventory->base_ms;
    task->subject = drive->directory;
    if (atomic_load(&drive->health.fenced))
        return task_done(task);
    if (inventory->is_complete)
        return give_up_unread(io, task, inventory);
    inventory->base_ms = PAUSE_MS;
    TRY(compare(io, inventory));
    if (!inventory->has_gaps)
        atomic_store(&drive->health.is_unverified, false);
    if (inventory->missing == 0 && !inventory->has_gaps) {
        inventory_note_complete(io, drive);
        inventory->is_complete = true;
        task->pause_ms = UNREAD_PAUSE_MS;
        return drive_has_unread(drive) ? OK : task_done(task);
    }
    if (inventory->missing > 0 && !inventory->has_logged)
        log_error("repair: a drive has lost shards, rebuilding them from the other drives "
                  "directory=%s shards=%" PRIu64,
                  drive->directory, inventory->missing);
    inventory->has_logged |= inventory->missing > 0;
    if (inventory->missing == 0)
        inventory->base_ms = base_ms + (base_ms < RANGE_PAUSE_MS ? base_ms : 0);
    uint64_t pause_ms =
        inventory->base_ms + PAUSE_FACTOR * (io_now_ns(io) - task->run_ns) / IO_NS_PER_MS;
    task->pause_ms = pause_ms < PAUSE_MS_MAX ? pause_ms : PAUSE_MS_MAX;
    return OK;
}

static const struct task_type INVENTORY_TASK =
    TASK("inventory", step, PAUSE_MS, .completes_step = true);

static bool is_comparing(struct io *io, const struct drive *drive)
{
    LIST_EACH(const struct task, task, task_all(io), node)
    {
        const struct inventory *inventory = task->state;
        if (task->type == &INVENTORY_TASK && inventory->drive == drive && !inventory->is_complete)
            return true;
    }
    return false;
}

enum err inventory_start(struct io *io, struct storage *storage, struct drive *drive)
{
    if (!drive->needs_inventory || is_comparing(io, drive))
        return OK;
    drive->needs_inventory = false;
    struct inventory *inventory = mem_new(struct inventory);
    *inventory = (struct inventory){.storage = storage, .drive = drive, .base_ms = PAUSE_MS};
    enum err err = task_start(io, &INVENTORY_TASK, storage, inventory);
    drive->needs_inventory |= err != OK;
    return err;
}

bool impact_awaits_inventory(struct io *io, const struct storage *storage)
{
    /* A drive that has just begun to serve gets its tasks within a second. */
    for (uint32_t i = 0; !storage->reads_only && i < atomic_load(&storage->drive_count); i++) {
        const struct drive *drive = storage->drives[i];
        if (drive->needs_inventory && drive_check(drive) == OK &&
            !atomic_load(&drive->health.lacks_shards))
            return true;
    }
    LIST_EACH(const struct task, task, task_all(io), node)
    {
        const struct inventory *inventory = task->state;
        if (task->type == &INVENTORY_TASK && task->owner == storage && task->success_ns == 0 &&
            drive_is_ok(inventory->drive) && !atomic_load(&inventory->drive->health.lacks_shards))
            return true;
    }
    return false;
}
