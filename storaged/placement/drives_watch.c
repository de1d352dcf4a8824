/* Drives that fail, return or are replaced while the server runs. See drives.h. */
#include "drives.h"

#include "base/log.h"
#include "drive.h"
#include "drives_table.h"
#include "runtime/deadline.h"
#include <inttypes.h>

enum { LOOK_TIMEOUT_S = 5 };

static bool is_given(const struct storage *storage, const char *path)
{
    for (uint32_t i = 0; i < storage->options.directory_count; i++) {
        if (roster_same_path(storage->options.directories[i], path))
            return true;
    }
    return false;
}

bool drives_is_omitted(const struct storage *storage, const struct known_drive *known)
{
    return known->drive == NULL && known->state != ROSTER_LOST &&
           !is_given(storage, known->entry.path);
}

enum err drives_vacate(struct io *io, struct storage *storage, const struct drive_id *id)
{
    TRY(fiber_mutex_lock(io, &storage->membership));
    struct known_drive *known = drives_find_known(storage, id);
    enum err err = OK;
    if (known != NULL && known->state != ROSTER_HERE && known->state != ROSTER_LOST) {
        bool given = is_given(storage, known->entry.path);
        bool changes = !given || !known->entry.vacated;
        known->entry.vacated = true;
        if (!given)
            known->state = ROSTER_LOST;
        if (changes)
            err = drives_write_tables(io, storage);
    }
    fiber_mutex_unlock(io, &storage->membership);
    return err;
}

/* The directory is checked every second, so a refusal is logged once for each size. */
static enum err check_replacement_size(struct io *io, const struct storage *storage,
                                       struct known_drive *old)
{
    struct space_info space;
    TRY(io_space(io, old->entry.path, &space));
    if (space.total_bytes >= drives_bytes_min(&storage->options))
        return OK;
    if (space.total_bytes != old->refused_bytes)
        log_error("storage: the replacement drive is too small; use a larger one bytes=%" PRIu64
                  " minimum=%" PRIu64 " directory=%s",
                  space.total_bytes, drives_bytes_min(&storage->options), old->entry.path);
    old->refused_bytes = space.total_bytes;
    return FAIL(ERR_NO_SPACE, "replacement drive too small");
}

/* The old one is lost, a new one takes its place: `made`, or with NULL one that is formatted now. A
 * new one that does not open is tried again as any drive that is missing. */
static enum err replace(struct io *io, struct storage *storage, uint32_t index,
                        const struct drive_id *made)
{
    struct known_drive *old = &storage->known[index];
    if (storage->known_count == STORAGE_DRIVES_MAX) {
        if (!old->complained)
            log_error("storage: the drive table is full; %s cannot be added until the lost drives "
                      "are rebuilt",
                      old->entry.path);
        old->complained = true;
        return ERR_LIMIT;
    }
    if (made == NULL) {
        TRY(drives_make_hidden_folder(io, old->entry.path));
        TRY(check_replacement_size(io, storage, old));
    }
    enum roster_state state_before = old->state;
    old->state = ROSTER_LOST;
    storage->table_version++;
    struct known_drive *new =
        drives_add_known(io, storage, old->entry.path, old->entry.for_metadata);
    if (made != NULL)
        new->entry.id = *made;
    enum err err = made != NULL ? OK : drives_format_one(io, storage, new);
    if (err != OK) {
        drives_remove_known(storage, new);
        old->state = state_before;
        return err;
    }
    log_warn("storage: a drive was emptied, rebuilding its data directory=%s", new->entry.path);
    struct drive *drive = NULL;
    new->state = ROSTER_UNREADABLE;
    err = drives_open_one(io, storage, new, &drive);
    if (err == OK) {
        new->state = ROSTER_HERE;
        drives_publish(storage, new, drive);
    }
    TRY(drives_write_tables(io, storage));
    return err;
}

static enum err rejoin(struct io *io, struct storage *storage, struct known_drive *known)
{
    struct drive *drive = NULL;
    TRY(drives_open_one(io, storage, known, &drive));
    log_info("storage: a missing drive is back directory=%s", known->entry.path);
    known->state = ROSTER_HERE;
    known->entry.was_mount_point = drives_is_mount_point(io, known->entry.path);
    drives_publish(storage, known, drive);
    return drives_write_tables(io, storage);
}

static bool may_rejoin(const struct storage *storage, const struct known_drive *known,
                       const struct superblock *superblock)
{
    return known->drive == NULL && known->state != ROSTER_ROLLED_BACK &&
           memcmp(superblock->node.cluster_id, storage->identity.cluster_id, 16) == 0 &&
           superblock->node.node_id == storage->identity.node_id &&
           drive_id_equal(&superblock->drive, &known->entry.id) &&
           superblock->mount_counter >= known->entry.mount_counter;
}

/* True: the set changed. */
static bool look_again(struct io *io, struct storage *storage, uint32_t index)
{
    struct known_drive *known = &storage->known[index];
    struct roster_found found;
    WITH_DETACHED_TIMEOUT(io, LOOK_TIMEOUT_S * IO_NS_PER_S,
                          drives_look(io, known->entry.path, &found));
    enum err err = found.err;
    bool empty = err == OK && found.kind == DRIVE_EMPTY && found.exists;
    bool changed = false;
    if (empty && known->entry.was_mount_point && !found.is_mount_point) {
        if (known->state != ROSTER_NOT_MOUNTED)
            log_error("storage: the file system of a drive is not mounted directory=%s",
                      known->entry.path);
        known->state = ROSTER_NOT_MOUNTED;
    } else if (empty) {
        err = replace(io, storage, index, NULL);
        changed = err == OK;
    } else if (err == OK && found.kind == DRIVE_SHALE &&
               drives_find_known(storage, &found.superblock->drive) == NULL &&
               roster_is_successor(found.superblock, &known->entry.id)) {
        err = replace(io, storage, index, &found.superblock->drive);
        changed = err == OK;
    } else if (err == OK && found.kind == DRIVE_SHALE &&
               may_rejoin(storage, known, found.superblock)) {
        err = rejoin(io, storage, known);
        changed = err == OK;
    }
    drives_free_found(&found);
    return changed;
}

bool drives_watch(struct io *io, struct storage *storage)
{
    bool changed = false;
    if (fiber_mutex_lock(io, &storage->membership) != OK)
        return false; /* the storage stops */
    uint32_t count = storage->known_count;
    for (uint32_t i = 0; i < count && !atomic_load(&storage->stopping); i++) {
        struct known_drive *known = &storage->known[i];
        bool turned = known->drive != NULL && drive_judge_hanging(io, known->drive);
        if (turned && known->state == ROSTER_MISSING && drive_is_ok(known->drive)) {
            known->state = ROSTER_HERE;
            known->entry.vacated = false;
            changed = true;
        }
        if (known->state == ROSTER_HERE && !drive_is_ok(known->drive)) {
            known->state =
                atomic_load(&known->drive->rolled_back) ? ROSTER_ROLLED_BACK : ROSTER_MISSING;
            changed = true;
        }
        bool here = known->state == ROSTER_HERE;
        bool full = here && atomic_load(&known->drive->health.space->full);
        bool tight =
            full || (here && known->was_tight && budget_is_tight(known->drive->health.space));
        if (here && known->was_full && !full)
            storage_expect_more(io, storage);
        changed = changed || full != known->was_full || tight != known->was_tight;
        known->was_full = full;
        known->was_tight = tight;
    }
    fiber_mutex_unlock(io, &storage->membership);
    return changed;
}

bool drives_look_for_absent(struct io *io, struct storage *storage)
{
    bool changed = false;
    if (fiber_mutex_lock(io, &storage->membership) != OK)
        return false; /* the storage stops */
    uint32_t count = storage->known_count;
    for (uint32_t i = 0; i < count && !atomic_load(&storage->stopping); i++) {
        const struct known_drive *known = &storage->known[i];
        bool absent = known->state != ROSTER_HERE && known->state != ROSTER_LOST;
        absent = absent && (known->drive == NULL || !atomic_load(&known->drive->health.hangs));
        if (absent && storage->options.checks_mounts && is_given(storage, known->entry.path))
            changed = look_again(io, storage, i) || changed;
    }
    fiber_mutex_unlock(io, &storage->membership);
    return changed;
}
