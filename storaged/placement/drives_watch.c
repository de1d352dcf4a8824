/* Drives that fail, return or are replaced while the server runs. See drives.h. */
#include "drives.h"

#include "base/compare.h"
#include "base/log.h"
#include "base/mem.h"
#include "drive.h"
#include "drives_table.h"
#include "drives_watch.h"
#include "runtime/deadline.h"
#include "storaged/profiles.h"
#include "storaged/topology.h"
#include "storaged/write_state.h"
#include "volumes.h"
#include <assert.h>
#include <inttypes.h>

enum {
    LOOK_TIMEOUT_S = 5,
    REOPENINGS_MAX = 3, /* of one drive, without a command */
};

bool drives_is_given(const struct storage *storage, const char *path)
{
    for (uint32_t i = 0; i < storage->options.directory_count; i++) {
        if (roster_same_path(storage->options.directories[i], path))
            return true;
    }
    return false;
}

bool storage_can_restart(const struct storage *storage)
{
    AUTO_FREE struct roster *roster = mem_new(struct roster);
    bool are_given = true;
    roster->terms = drives_terms(storage);
    roster->parity_floor = storage->parity_floor;
    for (; roster->known_count < storage->known_count; roster->known_count++) {
        const struct known_drive *known = &storage->known[roster->known_count];
        bool is_given = drives_is_given(storage, known->entry.path);
        roster->known[roster->known_count] = (struct roster_known){
            .entry = known->entry, .state = known->state, .found = is_given ? 0 : ROSTER_NONE};
        are_given &= known->state != ROSTER_HERE || is_given;
    }
    bool is_borne = roster_bears_absent(roster);
    return are_given && is_borne;
}

bool drives_is_omitted(const struct storage *storage, const struct known_drive *known)
{
    return known->drive == NULL && known->state != ROSTER_LOST &&
           !drives_is_given(storage, known->entry.path);
}

enum err drives_vacate(struct io *io, struct storage *storage, const struct drive_id *id)
{
    TRY(fiber_mutex_lock(io, &storage->membership));
    struct known_drive *known = drives_find_known(storage, id);
    enum err err = OK;
    if (known != NULL && known->state != ROSTER_HERE && known->state != ROSTER_LOST) {
        bool given = drives_is_given(storage, known->entry.path);
        bool changes = !given || !known->entry.vacated;
        known->entry.vacated = true;
        if (!given)
            known->state = ROSTER_LOST;
        storage->has_drive_news |= !given; /* the metadata may want fewer voters now */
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

/* The drive at `index` is lost. Returns a new entry at its path, which is not open yet. */
static struct known_drive *supersede(struct io *io, struct storage *storage, uint32_t index)
{
    assert(index < storage->known_count);
    assert(storage->known[index].state != ROSTER_LOST);
    struct superblock_drive old = storage->known[index].entry; /* a full table may drop it */
    storage->known[index].state = ROSTER_LOST;
    storage->table_version++;
    struct known_drive *new = drives_add_known(io, storage, old.path, old.for_metadata, old.fast);
    new->state = ROSTER_UNREADABLE;
    return new;
}

enum err drives_open_new(struct io *io, struct storage *storage, struct known_drive *new)
{
    assert(new->drive == NULL);
    struct drive *drive = NULL;
    enum err err = drives_open_one(io, storage, new, &drive);
    if (err == OK) {
        new->state = ROSTER_HERE;
        drives_publish(storage, new, drive);
    }
    TRY(drives_write_tables(io, storage));
    return err;
}

enum err drives_replace(struct io *io, struct storage *storage, uint32_t index)
{
    TRY(drives_make_hidden_folder(io, storage->known[index].entry.path));
    TRY(check_replacement_size(io, storage, &storage->known[index]));
    struct known_drive before = storage->known[index];
    struct known_drive *new = supersede(io, storage, index);
    enum err err = drives_format_one(io, storage, new);
    if (err != OK) {
        struct known_drive *old = drives_find_known(storage, &before.entry.id);
        if (old != NULL)
            drives_remove_known(storage, new);
        *(old != NULL ? old : new) = before;
        return err;
    }
    log_warn("storage: a drive was emptied, rebuilding its data directory=%s", new->entry.path);
    return drives_open_new(io, storage, new);
}

enum err drives_take_back(struct io *io, struct storage *storage, uint32_t index,
                          const struct superblock *superblock)
{
    struct known_drive *absent = &storage->known[index];
    struct superblock_drive own = roster_own_entry(superblock);
    assert(own.for_metadata == absent->entry.for_metadata);
    assert(own.fast == absent->entry.fast);
    absent->entry.vacated |= own.mount_counter > 0; /* as at a start */
    struct known_drive *new = supersede(io, storage, index);
    struct known_drive *former = drives_find_known(storage, &own.id);
    assert(former == NULL || former->state == ROSTER_LOST);
    new->entry.id = own.id;
    new->entry.mount_counter = superblock->mount_counter;
    new->fresh = own.mount_counter == 0;
    log_info("storage: a lost drive is back directory=%s", new->entry.path);
    if (former != NULL)
        drives_remove_known(storage, former);
    return drives_open_new(io, storage, drives_find_known(storage, &own.id));
}

enum err drives_rejoin(struct io *io, struct storage *storage, struct known_drive *known)
{
    assert(known->drive == NULL || known->drive->is_released); /* I451 */
    struct drive *drive = NULL;
    TRY(drives_open_one(io, storage, known, &drive));
    log_info("storage: a missing drive is back directory=%s", known->entry.path);
    known->state = ROSTER_HERE;
    known->entry.was_mount_point = drives_is_mount_point(io, known->entry.path);
    drives_publish(storage, known, drive);
    return drives_write_tables(io, storage);
}

bool drives_is_own(const struct storage *storage, const struct roster_found *found)
{
    const struct storage_identity *node = &found->superblock->node;
    return found->err == OK && found->kind == DRIVE_SHALE &&
           node->node_id == storage->identity.node_id &&
           memcmp(node->cluster_id, storage->identity.cluster_id, sizeof node->cluster_id) == 0;
}

enum return_verdict drives_decide_return(struct storage *storage, const struct roster_found *found,
                                         const struct known_drive *occupant)
{
    assert(drives_is_own(storage, found));
    const struct known_drive *listed = drives_find_known(storage, &found->superblock->drive);
    return drive_return_decide((struct return_case){
        .found = found,
        .occupant = occupant != NULL ? &occupant->entry : NULL,
        .is_member = listed != NULL && listed->state != ROSTER_LOST,
        .is_outdated =
            listed != NULL && found->superblock->mount_counter < listed->entry.mount_counter,
        .for_metadata = occupant != NULL && occupant->entry.for_metadata,
    });
}

/* I451: a drive that has failed in place would fail again, so a fenced one is reopened only after
 * somebody has taken it away and brought it back, and with one attempt each time. Another inode
 * means a copy, which may be incomplete. */
static bool claim_opening(struct io *io, struct storage *storage, const struct roster_found *found)
{
    const struct target *target = targets_find(storage, &found->superblock->drive);
    struct drive *former = target != NULL ? target->drive : NULL;
    if (former == NULL)
        return true;
    if (!former->is_released || !former->was_away)
        return false;
    former->was_away = false;
    uint32_t openings = 0;
    for (uint32_t i = 0; i < atomic_load(&storage->drive_count); i++)
        openings += drive_id_equal(&storage->drives[i]->superblock->drive, &target->id);
    AUTO_STRING path = mem_format("%s/superblock", found->directory);
    struct file_info info;
    if (openings <= REOPENINGS_MAX && !atomic_load(&former->rolled_back) &&
        io_stat(io, path, &info) == OK && info.inode == former->superblock_inode)
        return true;
    log_error("storage: a fenced drive is back, but has failed repeatedly or is a copy; to use it, "
              "run `shale admin drives add` directory=%s",
              found->directory);
    return false;
}

/* A drive that was given up counts until its shards are elsewhere. */
static bool is_wanting(const struct storage *storage, const struct drive_id *id, bool is_given_up)
{
    return !target_is_ok(targets_find(storage, id)) &&
           (!is_given_up || volumes_slots_on(storage, id) > 0);
}

/* The fast classes, and those that have yet to leave the drive. */
static uint64_t classes_on(const struct storage *storage, const struct drive_id *drive)
{
    uint64_t classes = storage_fast_classes(storage);
    AUTO(volume_list) all = volumes_list(storage, VOLUMES_ALL);
    for (uint32_t i = 0; i < all->count; i++) {
        const struct volume *volume = &all->entries[i]->volume;
        for (unsigned slot = 0; slot < volume_slots(all->entries[i]); slot++) {
            if (volume->state != VOLUME_RETIRED && drive_id_equal(&volume->slots[slot], drive))
                classes |= UINT64_C(1) << volume->storage_class;
        }
    }
    return classes;
}

/* I652: an empty directory may be a mount point whose file system comes late, and will then hide
 * whatever was written there. So it replaces a fast drive only if the classes could do without all
 * fast drives that are absent now. */
static bool tolerates_absent_fast_drives(const struct storage *storage,
                                         const struct drive_id *drive)
{
    uint32_t here = 0;
    uint32_t elsewhere = 0;
    for (uint32_t i = 0; i < storage->known_count; i++) {
        const struct known_drive *known = &storage->known[i];
        here +=
            known->entry.fast && is_wanting(storage, &known->entry.id, known->state == ROSTER_LOST);
    }
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        const struct target *target = storage->targets[i];
        elsewhere +=
            target->host != 0 && target->fast && is_wanting(storage, &target->id, target->lost);
    }
    for (uint64_t rest = classes_on(storage, drive); rest != 0; rest &= rest - 1) {
        struct storage_policy policy =
            storage_class_policy(storage, (uint8_t)__builtin_ctzll(rest));
        uint32_t parity = MAX(policy.profile.parity_shards, policy.parity_floor);
        if (here + elsewhere > parity && (elsewhere > 0 || policy.host_failures == 0))
            return false;
    }
    return true;
}

/* True: the set changed. */
static bool look_again(struct io *io, struct storage *storage, uint32_t index)
{
    struct known_drive *known = &storage->known[index];
    struct roster_found found;
    WITH_DETACHED_TIMEOUT(io, LOOK_TIMEOUT_S * IO_NS_PER_S,
                          drives_look(io, known->entry.path, &found));
    if (!known->entry.was_mount_point)
        drives_check_mount(io, storage, &found);
    bool empty = found.err == OK && found.kind == DRIVE_EMPTY && found.exists;
    enum return_verdict verdict =
        drives_is_own(storage, &found) ? drives_decide_return(storage, &found, known) : 0;
    bool changed = false;
    if (known->drive != NULL && found.err == OK && verdict != RETURN_JOINS)
        known->drive->was_away = true;
    if (verdict == RETURN_NOT_MOUNTED || (empty && roster_is_unmounted(&known->entry, &found))) {
        if (known->state != ROSTER_NOT_MOUNTED)
            log_error("storage: the file system of a drive is not mounted directory=%s",
                      known->entry.path);
        known->state = ROSTER_NOT_MOUNTED;
    } else if (empty && known->entry.fast &&
               !tolerates_absent_fast_drives(storage, &known->entry.id)) {
        if (known->state != ROSTER_NOT_MOUNTED)
            log_error(
                "storage: cannot format the empty directory of a fast drive: more fast drives "
                "are absent than their classes tolerate; mount them, or if this is a "
                "replacement, run `shale admin drives add --fast` directory=%s",
                known->entry.path);
        known->state = ROSTER_NOT_MOUNTED;
    } else if (empty) {
        changed = drives_replace(io, storage, index) == OK;
    } else if (verdict == RETURN_DISPLACES && claim_opening(io, storage, &found)) {
        changed = drives_take_back(io, storage, index, found.superblock) == OK;
    } else if (verdict == RETURN_JOINS && claim_opening(io, storage, &found)) {
        changed = drives_rejoin(io, storage, known) == OK;
    } else if (verdict == RETURN_OTHER_PURPOSE && !known->complained) {
        log_error("storage: a lost drive is back; restart the server to use it directory=%s",
                  known->entry.path);
        known->complained = true;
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
        }
        changed = changed || turned; /* a hang can also end in an error */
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
    /* A change can move the entries. One that is skipped has its turn at the next call. */
    for (uint32_t i = 0; i < storage->known_count && !atomic_load(&storage->stopping); i++) {
        const struct known_drive *known = &storage->known[i];
        bool absent = known->state != ROSTER_HERE && known->state != ROSTER_LOST;
        absent = absent && (known->drive == NULL || !atomic_load(&known->drive->health.hangs));
        if (absent && storage->options.checks_mounts && drives_is_given(storage, known->entry.path))
            changed = look_again(io, storage, i) || changed;
    }
    fiber_mutex_unlock(io, &storage->membership);
    return changed;
}
