/* See metadata_drives.h. */
#include "metadata_drives.h"

#include "base/log.h"
#include "base/text.h"
#include "base/text_list.h"
#include "drives.h"
#include "drives_table.h"
#include "index_copy.h"
#include "runtime/task.h"
#include "volumes.h"

enum {
    IDLE_MS = 1000,
    BUSY_MS = 50,
    RETRY_MS = 10000,
    SWEEP_STEPS = 60,
    NAMES_BYTES_MAX = 1 << 20,
};

/* --- the copies of the indexes --- */

static bool takes_copies(const struct known_drive *known)
{
    return known->entry.for_metadata && !known->entry.draining && known->state == ROSTER_HERE &&
           drive_is_ok(known->drive);
}

/* In turn, by the order of the table, which is the same at every start. NULL: there is none. */
static struct drive *choose_holder(const struct storage *storage, const struct drive *drive)
{
    struct drive *holders[STORAGE_DRIVES_MAX];
    uint32_t count = 0;
    uint32_t turn = 0;
    uint32_t own_turn = 0;
    for (uint32_t i = 0; i < storage->known_count; i++) {
        const struct known_drive *known = &storage->known[i];
        if (takes_copies(known))
            holders[count++] = known->drive;
        if (known->drive == drive)
            own_turn = turn;
        turn += !known->entry.for_metadata;
    }
    return count == 0 || atomic_load(&drive->health.fenced) ? NULL : holders[own_turn % count];
}

/* Copies give way before the replicas would have to. One that is filling needs room for all that
 * are, so that it is not discarded again when it is complete. */
static enum err check_room(const struct storage *storage, const struct drive *holder, bool begins)
{
    const struct budget *space = holder->health.space;
    uint64_t bytes = atomic_load(&space->reserve_bytes);
    for (uint32_t i = 0; begins && i < atomic_load(&storage->drive_count); i++) {
        const struct drive *drive = storage->drives[i];
        if (drive->copy != NULL && index_copy_holder(drive->copy) == holder &&
            !index_copy_serves(drive->copy))
            bytes += kv_disk_bytes(drive->kv);
    }
    if (budget_available_bytes(space, BUDGET_DATA) < bytes)
        return FAIL(ERR_NO_SPACE, "no space for the copy of an index directory=%s",
                    holder->directory);
    return OK;
}

static enum err advance_copy(struct io *io, struct task *task, struct drive *drive,
                             struct drive *holder)
{
    bool begins = index_copy_holder(drive->copy) == NULL;
    bool served = index_copy_serves(drive->copy);
    bool worked = false;
    if (begins)
        TRY(index_copy_attach(io, drive->copy, holder));
    TRY(index_copy_advance(io, drive->copy, &worked));
    bool serves = index_copy_serves(drive->copy);
    TRY(check_room(task->owner, holder, begins && !serves));
    if (serves && !served)
        log_info("storage: lookups use the index on a metadata drive directory=%s copy=%s",
                 drive->directory, holder->directory);
    task->pause_ms = worked ? BUSY_MS : IDLE_MS;
    return OK;
}

static enum err keep_copy(struct io *io, struct task *task)
{
    struct drive *drive = *(struct drive **)task->state;
    struct drive *holder = choose_holder(task->owner, drive);
    struct drive *former = index_copy_holder(drive->copy);
    task->subject = drive->directory;
    if (former != NULL && former != holder)
        TRY(index_copy_discard(io, drive->copy));
    if (holder == NULL)
        return atomic_load(&drive->health.fenced) ? task_done(task) : task_idle(task);
    enum err err = advance_copy(io, task, drive, holder);
    if (err != OK)
        TRY(index_copy_discard(io, drive->copy));
    return err;
}

static bool is_wanted_on(const struct storage *storage, const struct drive *holder,
                         const struct drive_id *id)
{
    const struct target *target = targets_find(storage, id);
    const struct drive *drive = target != NULL ? target->drive : NULL;
    return drive != NULL && (drive->copy == NULL || index_copy_holder(drive->copy) == holder ||
                             choose_holder(storage, drive) == holder);
}

/* Delete the copies of drives that are gone, or that have another holder since the last start. */
static enum err sweep(struct io *io, const struct storage *storage, const struct drive *holder)
{
    AUTO_STRING parent = mem_format("%s/index", holder->directory);
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    TRY(io_list_directory(io, parent, &names));
    TEXT_LIST_EACH (name, &names) {
        struct drive_id id;
        AUTO_STRING path = mem_format("%s/%s", parent, name);
        if (text_parse_hex(slice_of_text(name), id.bytes, sizeof id.bytes) == OK &&
            !is_wanted_on(storage, holder, &id))
            TRY(io_remove_tree(io, path));
    }
    return OK;
}

/* --- draining --- */

static bool may_exist(struct io *io, const char *directory, const char *name)
{
    struct file_info info;
    AUTO_STRING path = mem_format("%s/%s", directory, name);
    return io_stat(io, path, &info) != ERR_NOT_FOUND;
}

/* A replica is deleted only after its group has committed a membership without it. */
static bool may_hold_replica(struct io *io, const struct drive *drive)
{
    AUTO_STRING ranges = mem_format("%s/ranges", drive->directory);
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    bool found = may_exist(io, drive->directory, "meta/identity");
    enum err err = io_list_directory(io, ranges, &names);
    TEXT_LIST_EACH (name, &names) {
        AUTO_STRING range = mem_format("%s/%s", ranges, name);
        bool is_set_aside = strchr(name, '.') != NULL;
        found = found || (!is_set_aside && may_exist(io, range, "meta/identity"));
    }
    return found || (err != OK && err != ERR_NOT_FOUND);
}

/* With storage->membership held. */
static enum err record_standing(struct io *io, struct storage *storage,
                                struct superblock_drive *entry, bool draining, bool vacated)
{
    if (entry->draining == draining && entry->vacated == vacated)
        return OK;
    entry->draining = draining;
    entry->vacated = vacated;
    enum err err = drives_write_tables(io, storage);
    if (err != OK)
        entry->vacated = false; /* the next step tries again */
    if (storage->options.drives_changed != NULL)
        storage->options.drives_changed(storage->options.context);
    return err;
}

static bool is_drained(struct storage *storage, const struct known_drive *known)
{
    return drives_state(known) == DRIVE_STATE_DRAINING &&
           volumes_slots_on(storage, &known->entry.id) == 0;
}

enum err drive_record_drain(struct io *io, struct storage *storage, struct drive *drive)
{
    const struct drive_id *id = &drive->superblock->drive;
    struct known_drive *known = drives_find_known(storage, id);
    if (known == NULL || known->entry.for_metadata || known->drive != drive || !drive_is_ok(drive))
        return OK;
    bool was_empty = known->entry.vacated;
    bool is_empty = is_drained(storage, known) && !may_hold_replica(io, drive);
    if (is_empty == was_empty)
        return OK;
    TRY(fiber_mutex_lock(io, &storage->membership));
    /* The table may have moved, and the drain may have been cancelled. */
    known = drives_find_known(storage, id);
    enum err err = OK;
    if (known != NULL && known->drive == drive)
        err = record_standing(io, storage, &known->entry, false,
                              is_empty && is_drained(storage, known));
    fiber_mutex_unlock(io, &storage->membership);
    return err;
}

static enum err follow_standing(struct io *io, struct task *task)
{
    struct storage *storage = task->owner;
    struct drive *drive = *(struct drive **)task->state;
    task->subject = drive->directory;
    if (!drive_is_ok(drive))
        return atomic_load(&drive->health.fenced) ? task_done(task) : task_idle(task);
    bool draining = atomic_load(&targets_find(storage, &drive->superblock->drive)->is_retiring);
    bool is_empty = draining && !may_hold_replica(io, drive);
    enum err err = OK;
    TRY(fiber_mutex_lock(io, &storage->membership));
    for (uint32_t i = 0; i < storage->known_count; i++) {
        struct superblock_drive *entry = &storage->known[i].entry;
        if (storage->known[i].drive == drive)
            err = record_standing(io, storage, entry, draining, is_empty && entry->draining);
    }
    fiber_mutex_unlock(io, &storage->membership);
    TRY(err);
    return task->steps % SWEEP_STEPS == 1 ? sweep(io, storage, drive) : OK;
}

enum err metadata_drives_start(struct io *io, struct storage *storage, struct drive *drive)
{
    static const struct task_type copying =
        TASK("index-copy", keep_copy, IDLE_MS, .retry_ms = RETRY_MS, .completes_step = true);
    static const struct task_type following =
        TASK("metadata-drive", follow_standing, IDLE_MS, .completes_step = true);
    if (storage->options.metadata_drive_count == 0)
        return OK;
    return task_start(io, drive->copy != NULL ? &copying : &following, storage,
                      mem_copy(&drive, sizeof(struct drive *)));
}
