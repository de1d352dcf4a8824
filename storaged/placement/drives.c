/* See drives.h.
 *
 * Order of steps when the set of drives changes, each durable before the next: the superblocks of
 * new drives (with a table of a higher version that names them and the lost ones), then the tables
 * of all drives with their mount counters, then the first use. Whoever is cut off in between finds
 * either the old set and an empty place, or the new set; a drive that was never opened (counter 0
 * in the table) may be made again, since nothing was written to it. */
#include "drives.h"

#include "base/drive_path.h"
#include "base/log.h"
#include "base/mem.h"
#include "drive.h"
#include "drive_identify.h"
#include "drives_table.h"
#include "host_files_writer.h"
#include "ladder.h"
#include "meta/features.h"
#include "storaged/format.h"
#include <assert.h>
#include <inttypes.h>

/* --- looking --- */

bool drives_is_mount_point(struct io *io, const char *drive)
{
    AUTO_STRING directory = drive_path_data_directory(drive);
    AUTO_STRING parent = mem_format("%s/..", directory);
    struct file_info here, above;
    return io_stat(io, directory, &here) == OK && io_stat(io, parent, &above) == OK &&
           here.device != above.device;
}

void drives_look(struct io *io, const char *directory, struct roster_found *out)
{
    struct superblock *superblock = mem_new(struct superblock);
    struct file_info info = {.bytes = 0};
    *out = (struct roster_found){.directory = directory, .superblock = superblock};
    out->err = drive_probe(io, directory, &out->kind, superblock);
    if (out->err != OK)
        return;
    AUTO_STRING data_directory = drive_path_data_directory(directory);
    out->exists = io_stat(io, data_directory, &info) == OK && info.is_directory;
    out->device = info.device;
    out->inode = info.inode;
    out->is_mount_point = out->exists && drives_is_mount_point(io, directory);
}

struct mount_check {
    const struct storage_options *options;
    struct roster_found *found;
};

static void check_mount_job(struct lane *lane, void *argument)
{
    const struct mount_check *check = argument;
    (void)lane;
    check->found->lacks_mount = check->options->lacks_mount(check->found->directory);
}

void drives_check_mount(struct io *io, const struct storage *storage, struct roster_found *found)
{
    AUTO(lane) lane = NULL;
    if (storage->options.lacks_mount == NULL || found->err != OK || found->kind != DRIVE_EMPTY ||
        !found->exists || found->is_mount_point)
        return;
    found->err = lane_new(io, "mounts", 1, &lane);
    if (found->err == OK)
        found->err =
            lane_run(io, lane, check_mount_job, &(struct mount_check){&storage->options, found});
}

void drives_free_found(const struct roster_found *found)
{
    struct superblock *superblock = (struct superblock *)(uintptr_t)found->superblock;
    mem_free(superblock);
}

enum err storage_identify(struct io *io, const char *const *directories, uint32_t count,
                          struct storage_identity *out_identity)
{
    struct roster_found found[STORAGE_DRIVES_MAX];
    assert(count <= STORAGE_DRIVES_MAX);
    for (uint32_t i = 0; i < count; i++)
        drives_look(io, directories[i], &found[i]);
    struct roster *roster = mem_new(struct roster);
    enum err err = roster_identify(found, count, roster);
    if (err == OK)
        *out_identity = roster->node;
    else if (err != ERR_NOT_FOUND)
        log_error("storage: cannot start: %s", roster->reason);
    mem_free(roster);
    for (uint32_t i = 0; i < count; i++)
        drives_free_found(&found[i]);
    return io_canceled(io) ? ERR_CANCELED : err;
}

uint32_t storage_stored_format_version(struct io *io, const char *const *directories,
                                       uint32_t count)
{
    AUTO_FREE struct superblock *superblock = mem_new(struct superblock);
    uint32_t version = 0;
    for (uint32_t i = 0; i < count; i++) {
        enum drive_kind kind = DRIVE_EMPTY;
        if (drive_probe(io, directories[i], &kind, superblock) == OK && kind == DRIVE_SHALE &&
            superblock->version > version)
            version = superblock->version;
    }
    return version;
}

uint64_t storage_outdated_drives(struct io *io, const char *const *directories, uint32_t count)
{
    static_assert(STORAGE_DRIVES_MAX <= 64);
    struct roster_found found[STORAGE_DRIVES_MAX];
    uint64_t outdated = 0;
    assert(count <= STORAGE_DRIVES_MAX);
    for (uint32_t i = 0; i < count; i++)
        drives_look(io, directories[i], &found[i]);
    for (uint32_t i = 0; i < count; i++)
        outdated |= (uint64_t)roster_is_outdated(found, count, i) << i;
    for (uint32_t i = 0; i < count; i++)
        drives_free_found(&found[i]);
    return outdated;
}

/* --- the table of known drives --- */

struct known_drive *drives_find_known(struct storage *storage, const struct drive_id *id)
{
    for (uint32_t i = 0; i < storage->known_count; i++) {
        if (drive_id_equal(&storage->known[i].entry.id, id))
            return &storage->known[i];
    }
    return NULL;
}

static void set_place(struct io *io, struct superblock_drive *entry, const char *directory)
{
    size_t bytes = strnlen(directory, sizeof entry->path - 1);
    memset(entry->path, 0, sizeof entry->path);
    memcpy(entry->path, directory, bytes);
    entry->was_mount_point = drives_is_mount_point(io, directory);
}

/* A full table drops its oldest lost drive. The metadata still knows that one (I441). A lost drive
 * is no reason to outgrow the table that earlier releases read. */
static void make_room(struct storage *storage)
{
    uint32_t count = storage->known_count;
    bool is_full = count == STORAGE_DRIVES_FORMAT_12_MAX || count == STORAGE_DRIVES_MAX;
    for (uint32_t i = 0; is_full && i < count && storage->known_count == count; i++) {
        if (storage->known[i].state == ROSTER_LOST)
            drives_remove_known(storage, &storage->known[i]);
    }
    assert(storage->known_count < STORAGE_DRIVES_MAX);
}

struct known_drive *drives_add_known(struct io *io, struct storage *storage, const char *directory,
                                     bool for_metadata, bool fast)
{
    bool added = false; /* a replacement is remembered like the drive that had its path */
    for (uint32_t i = 0; i < storage->known_count; i++)
        added |= storage->known[i].entry.added &&
                 roster_same_path(storage->known[i].entry.path, directory);
    make_room(storage);
    struct known_drive *known = &storage->known[storage->known_count++];
    *known =
        (struct known_drive){.entry = {.for_metadata = for_metadata, .fast = fast, .added = added},
                             .state = ROSTER_HERE,
                             .fresh = true};
    io_random(io, &known->entry.id, sizeof known->entry.id);
    set_place(io, &known->entry, directory);
    return known;
}

void drives_remove_known(struct storage *storage, struct known_drive *known)
{
    if (known->state_gauge != NULL)
        gauge_set(known->state_gauge, 0);
    struct known_drive *last = &storage->known[--storage->known_count];
    memmove(known, known + 1, (size_t)((char *)(last + 1) - (char *)(known + 1)));
}

static void fill_table(const struct storage *storage, struct superblock *table)
{
    table->version = storage->format_version;
    table->table_version = storage->table_version;
    table->parity_floor = storage->parity_floor;
    table->drive_count = storage->known_count;
    memset(table->drives, 0, sizeof table->drives);
    for (uint32_t i = 0; i < storage->known_count; i++) {
        table->drives[i] = storage->known[i].entry;
        table->drives[i].lost = storage->known[i].state == ROSTER_LOST;
        table->drives[i].added &= level_has(storage->format_version, FEATURE_ADDED_DRIVES);
    }
}

static uint32_t count_lost(const struct superblock *table)
{
    uint32_t lost = 0;
    for (uint32_t i = 0; i < table->drive_count; i++)
        lost += table->drives[i].lost && !table->drives[i].vacated &&
                !table->drives[i].for_metadata && !table->drives[i].fast;
    return lost;
}

enum err drives_write_tables(struct io *io, struct storage *storage)
{
    AUTO_FREE struct superblock *table = mem_new(struct superblock);
    storage->table_version++;
    fill_table(storage, table);
    /* Until the writes end, a start may find either the old table or the new one. */
    uint32_t lost = count_lost(table);
    if (lost > storage->lost_in_tables)
        storage->lost_in_tables = lost;
    enum err worst = io_canceled(io) ? ERR_CANCELED : ERR_FENCED; /* if no drive is tried */
    bool written = false;
    uint32_t count = atomic_load(&storage->drive_count);
    uint64_t deadline_ns = io_deadline(io);
    for (uint32_t i = 0; i < count && !io_canceled(io); i++) {
        if (!drive_is_ok(storage->drives[i]))
            continue;
        (void)io_set_deadline(io, 0); /* a drive that hangs takes no time from the others */
        enum err err = drive_write_table(io, storage->drives[i], table);
        written = written || err == OK;
        if (err != OK)
            worst = err;
    }
    (void)io_set_deadline(io, deadline_ns);
    if (written)
        storage->lost_in_tables = lost;
    return written ? OK : worst;
}

uint32_t storage_format_version(const struct storage *storage)
{
    return storage->format_version;
}

enum err storage_raise_format_version(struct io *io, struct storage *storage, uint32_t version)
{
    TRY(fiber_mutex_lock(io, &storage->membership));
    uint32_t before = storage->format_version;
    enum err err = OK;
    if (version > before) {
        storage->format_version = version;
        err = drives_write_tables(io, storage);
    }
    if (err != OK)
        storage->format_version = before; /* the next call tries again */
    fiber_mutex_unlock(io, &storage->membership);
    return err;
}

enum err drives_raise_floor(struct io *io, struct storage *storage, uint8_t parity_shards)
{
    if (parity_shards <= storage->parity_floor || storage->options.accepts_loss)
        return OK;
    return drives_set_floor(io, storage, parity_shards);
}

enum err drives_set_floor(struct io *io, struct storage *storage, uint8_t parity_shards)
{
    if (parity_shards == storage->parity_floor)
        return OK;
    TRY(fiber_mutex_lock(io, &storage->membership));
    uint8_t before = storage->parity_floor;
    storage->parity_floor = parity_shards;
    enum err err = drives_write_tables(io, storage);
    if (err != OK)
        storage->parity_floor = before; /* the next call tries again */
    fiber_mutex_unlock(io, &storage->membership);
    return err;
}

enum err drives_forget(struct io *io, struct storage *storage, const struct drive_id *id)
{
    TRY(fiber_mutex_lock(io, &storage->membership));
    struct known_drive *known = drives_find_known(storage, id);
    enum err err = OK;
    if (known != NULL && known->state == ROSTER_LOST) {
        drives_remove_known(storage, known);
        err = drives_write_tables(io, storage);
    }
    fiber_mutex_unlock(io, &storage->membership);
    return err;
}

/* --- formatting and opening one --- */

uint64_t drives_bytes_min(const struct storage_options *options)
{
    return options->drive_bytes_min > 0 ? options->drive_bytes_min : STORAGE_DRIVE_BYTES_MIN;
}

static enum err check_size(struct io *io, const struct storage_options *options,
                           const char *directory, uint64_t *out_bytes)
{
    struct space_info space;
    TRY(io_space(io, directory, &space));
    if (space.total_bytes < drives_bytes_min(options)) {
        log_error("format: file system too small bytes=%" PRIu64 " minimum=%" PRIu64 " path=%s",
                  space.total_bytes, drives_bytes_min(options), directory);
        return FAIL(ERR_NO_SPACE, "file system too small");
    }
    *out_bytes = space.total_bytes;
    return OK;
}

void drives_set_segment_bytes(struct superblock *superblock, uint64_t bytes)
{
    superblock->segment_bytes = bytes;
    superblock->block_bytes_max =
        bytes / 2 < BLOCK_BYTES_MAX ? (uint32_t)(bytes / 2) : BLOCK_BYTES_MAX;
}

enum err drives_format_one(struct io *io, struct storage *storage, const struct known_drive *known)
{
    uint64_t bytes = 0;
    TRY(check_size(io, &storage->options, known->entry.path, &bytes));
    AUTO_FREE struct superblock *superblock = mem_new(struct superblock);
    fill_table(storage, superblock);
    superblock->node = storage->identity;
    superblock->drive = known->entry.id;
    superblock->incarnation = storage->incarnation;
    superblock->formatted_ms = io_wall_ms(io);
    drives_set_segment_bytes(superblock, storage->options.segment_bytes > 0
                                             ? storage->options.segment_bytes
                                             : superblock_segment_bytes(bytes));
    return drive_format(io, known->entry.path, superblock);
}

/* I560. A drive that returns may be full, and is needed all the same; it catches up later. */
static enum err open_with_host_files(struct io *io, struct storage *storage, bool is_new,
                                     const struct drive_options *options, struct drive **out_drive)
{
    struct drive *drive = NULL;
    TRY(drive_open(io, options, &drive));
    enum err err = host_files_copy_to(io, storage, drive);
    if (err != OK && is_new) {
        drive_close(io, drive);
        return err;
    }
    *out_drive = drive;
    return OK;
}

enum err drives_open_one(struct io *io, struct storage *storage, struct known_drive *known,
                         struct drive **out_drive)
{
    if (atomic_load(&storage->drive_count) == STORAGE_DRIVES_LIFE_MAX) {
        if (!storage->life_full)
            log_error(
                "storage: %d drives have been opened since startup; restart the server to add more",
                STORAGE_DRIVES_LIFE_MAX);
        storage->life_full = true;
        return FAIL(ERR_LIMIT, "too many drives opened since startup");
    }
    struct drive_options options = {
        .directory = known->entry.path,
        .kv = storage->options.kv,
        .segment_bytes = storage->options.segment_bytes,
        .drive_bytes_min = drives_bytes_min(&storage->options),
        .copies_index = storage->options.metadata_drive_count > 0 && !known->entry.for_metadata,
        .may_sleep = storage->options.lets_drives_sleep,
        .defers_rebuild = true,
        .budgets = &storage->budgets,
    };
    bool is_new = known->entry.mount_counter == 0;
    enum err err = open_with_host_files(io, storage, is_new, &options, out_drive);
    if (err == known->open_err)
        return err; /* a drive that does not open is tried again every second */
    known->open_err = err;
    if (err == ERR_LOCKED)
        log_error("storage: %s is in use by another server; stop that server first",
                  known->entry.path);
    else if (err != OK && err != ERR_CANCELED)
        log_error("storage: cannot open the drive path=%s cause=\"%s\"", known->entry.path,
                  err_text(err));
    return err;
}

void drives_publish(struct storage *storage, struct known_drive *known, struct drive *drive)
{
    uint32_t index = atomic_load(&storage->drive_count);
    drive->index = index;
    known->drive = drive;
    known->target = targets_add_drive(storage, drive);
    if (known->entry.for_metadata) { /* also before the metadata lists it */
        known->target->is_metadata_drive = true;
        known->target->is_retiring = known->entry.draining;
        atomic_store(&known->target->metadata_only, true);
        atomic_store(&known->target->draining, true);
    }
    known->entry.vacated = false;
    known->entry.mount_counter = drive->superblock->mount_counter;
    if (drive->superblock->version > storage->format_version)
        storage->format_version = drive->superblock->version;
    storage->drives[index] = drive;
    atomic_store(&storage->drive_count, index + 1);
}

/* --- start --- */

static struct storage_identity new_identity(struct io *io, const struct storage_identity *wanted)
{
    static const uint8_t none[sizeof wanted->cluster_id];
    struct storage_identity identity = *wanted;
    if (memcmp(identity.cluster_id, none, sizeof none) == 0)
        io_random(io, identity.cluster_id, sizeof identity.cluster_id);
    io_random(io, &identity.node_id, sizeof identity.node_id);
    identity.node_id |= 1; /* 0 means "none" */
    return identity;
}

static void take_roster(struct io *io, struct storage *storage, const struct roster *roster,
                        const struct roster_found *found)
{
    storage->table_version = roster->table_version + 1;
    storage->parity_floor = roster->parity_floor;
    /* Existing drives keep their version (publish) until the node finalizes the upgrade. */
    storage->format_version = FEATURE_LEVEL_4;
    if (roster->is_new)
        storage->format_version = storage->peers.find != NULL || storage->options.holds_upgrade
                                      ? FEATURE_LEVEL_FLOOR
                                      : FEATURE_LEVEL_LATEST;
    storage->incarnation = roster->is_new ? 1 : roster->incarnation;
    storage->identity = roster->node;
    if (roster->is_new)
        storage->identity = new_identity(io, &storage->options.identity);
    for (uint32_t i = 0; i < roster->known_count; i++) {
        const struct roster_known *from = &roster->known[i];
        if (from->state == ROSTER_NEVER_MADE)
            continue;
        make_room(storage);
        struct known_drive *known = &storage->known[storage->known_count++];
        *known = (struct known_drive){.entry = from->entry,
                                      .state = from->state,
                                      .lacks_superblock = from->is_read_only &&
                                                          found[from->found].lacks_superblock};
        if (from->entry.for_metadata && from->found == ROSTER_NONE)
            known->entry.vacated = true; /* the roster has allowed that it is left out */
        if (from->state == ROSTER_HERE || from->is_read_only)
            set_place(io, &known->entry, found[from->found].directory);
        if (from->state == ROSTER_HERE && from->has_returned)
            log_info("storage: a lost drive is back directory=%s", known->entry.path);
        if (from->state != ROSTER_HERE)
            log_write(from->state == ROSTER_LOST ? LOG_WARN : LOG_ERROR,
                      "storage: a drive of this host is %s last_path=%s",
                      roster_state_text(from->state), from->entry.path);
    }
}

/* What is fine for a while and what is not: before anything is formatted. */
static enum err check_promise(struct storage *storage, uint32_t formats, const char **out_reason)
{
    const struct storage_options *options = &storage->options;
    struct redundancy wanted = options->redundancy;
    uint32_t members = formats;
    uint32_t usable = formats;
    for (uint32_t i = 0; i < storage->known_count; i++) {
        if (storage->known[i].entry.for_metadata || storage->known[i].entry.fast)
            continue;
        members += storage->known[i].state != ROSTER_LOST;
        usable += storage->known[i].state == ROSTER_HERE;
    }
    *out_reason = NULL;
    if (!host_roles_include(options->roles, HOST_ROLE_STORAGE))
        return OK; /* the number of its drives says nothing about the cluster's parity */
    /* In a cluster the drives of all hosts count; topology.c reports a flag that does not fit. */
    if (storage->peers.find == NULL &&
        (uint32_t)wanted.data_shards + wanted.parity_shards > members)
        *out_reason = "the requested redundancy needs more drives than this host has";
    else if (wanted.data_shards > 0 && wanted.parity_shards < storage->parity_floor &&
             !options->accepts_loss)
        *out_reason = "the requested redundancy has less parity than this host has committed to; "
                      "use --accept-loss to lower it";
    if (*out_reason != NULL)
        return FAIL(ERR_INVALID, "%s", *out_reason);
    struct redundancy rung = ladder_rung(usable, wanted, 0);
    if (options->accepts_loss || rung.parity_shards > storage->parity_floor)
        storage->parity_floor = rung.parity_shards;
    return OK;
}

static bool bears(struct roster *roster, uint32_t known_index)
{
    roster->known[known_index].state = ROSTER_UNREADABLE;
    return roster_bears_absent(roster);
}

struct opening {
    struct storage *storage;
    struct known_drive *known;
    uint64_t deadline_ns;
    struct drive *drive;
};

static void open_fiber(struct io *io, void *argument)
{
    struct opening *opening = argument;
    (void)io_set_deadline(io, opening->deadline_ns);
    (void)drives_open_one(io, opening->storage, opening->known,
                          &opening->drive); /* sets open_err */
}

/* Each drive waits for its own device. They are published in the order of the table. */
static void open_together(struct io *io, struct storage *storage)
{
    struct opening openings[STORAGE_DRIVES_MAX] = {0};
    struct fiber_group group;
    fiber_group_init(&group);
    for (uint32_t i = 0; i < storage->known_count; i++) {
        openings[i] = (struct opening){storage, &storage->known[i], io_deadline(io), NULL};
        if (storage->known[i].state == ROSTER_HERE &&
            fiber_group_spawn(io, &group, open_fiber, &openings[i]) != OK)
            open_fiber(io, &openings[i]);
    }
    fiber_group_wait(io, &group);
    for (uint32_t i = 0; i < storage->known_count; i++) {
        struct known_drive *known = &storage->known[i];
        uint64_t recorded = known->entry.mount_counter;
        if (openings[i].drive != NULL)
            drives_publish(storage, known, openings[i].drive);
        if (recorded > 0) /* until mount_counters_start */
            known->entry.mount_counter = recorded;
    }
}

/* Those that are here; one that does not open counts as missing where the redundancy bears it. */
static enum err open_known(struct io *io, struct storage *storage, struct roster *roster)
{
    open_together(io, storage);
    for (uint32_t i = 0; i < roster->known_count; i++) {
        if (roster->known[i].state != ROSTER_HERE)
            continue;
        struct known_drive *known = drives_find_known(storage, &roster->known[i].entry.id);
        enum err err = known->open_err;
        if (err == OK)
            continue;
        if (err == ERR_CANCELED || err == ERR_LOCKED || err == ERR_UNSUPPORTED ||
            !bears(roster, i)) {
            if (err == ERR_NO_SPACE)
                log_error("storage: free some space in the file system of %s, without deleting any "
                          "of Shale's files, and restart",
                          known->entry.path);
            else if (roster->reason[0] != '\0')
                log_error("storage: %s", roster->reason);
            return err;
        }
        known->state = ROSTER_UNREADABLE;
    }
    return OK;
}

/* The directory, or the one that it is to be made in. */
static char *existing_place(const struct roster_found *found)
{
    AUTO_STRING directory = drive_path_data_directory(found->directory);
    size_t bytes = strlen(directory);
    while (!found->exists && bytes > 1 && directory[bytes - 1] == '/')
        bytes--;
    while (!found->exists && bytes > 0 && directory[bytes - 1] != '/')
        bytes--;
    return bytes == 0 ? mem_format(".") : mem_format("%.*s", (int)bytes, directory);
}

enum err drives_make_hidden_folder(struct io *io, const char *drive)
{
    if (!drive_path_is_hidden(drive))
        return OK;
    AUTO_STRING directory = drive_path_data_directory(drive);
    enum err err = io_make_directory(io, drive);
    if (err != OK && err != ERR_EXISTS)
        return err;
    return drives_is_mount_point(io, drive) ? OK : io_sync_parent(io, directory);
}

static enum err format_new(struct io *io, struct storage *storage, const struct roster *roster,
                           const struct roster_found *found)
{
    const struct storage_options *options = &storage->options;
    uint32_t added = 0;
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < options->directory_count; i++) {
        AUTO_STRING place = existing_place(&found[i]);
        if (roster->actions[i] == ROSTER_FORMAT)
            TRY(check_size(io, options, place, &bytes));
    }
    for (uint32_t i = 0; i < options->directory_count; i++) {
        if (roster->actions[i] != ROSTER_FORMAT)
            continue;
        AUTO_STRING directory = drive_path_data_directory(found[i].directory);
        if (!found[i].exists)
            TRY(io_make_directory(io, directory));
        TRY(drives_make_hidden_folder(io, found[i].directory));
        (void)drives_add_known(io, storage, found[i].directory, found[i].for_metadata,
                               found[i].fast);
        added++;
    }
    uint32_t first = storage->known_count - added;
    for (uint32_t i = first; i < storage->known_count; i++) {
        TRY(drives_format_one(io, storage, &storage->known[i]));
        log_info("storage: new drive directory=%s", storage->known[i].entry.path);
    }
    for (uint32_t i = first; i < storage->known_count; i++) {
        struct drive *drive = NULL;
        TRY(drives_open_one(io, storage, &storage->known[i], &drive));
        drives_publish(storage, &storage->known[i], drive);
    }
    return OK;
}

static void warn_of_shared_devices(const struct storage *storage)
{
    uint32_t count = atomic_load(&storage->drive_count);
    for (uint32_t i = 0; i < count; i++) {
        for (uint32_t j = i + 1; j < count; j++) {
            if (storage->drives[i]->health.space->pool != storage->drives[j]->health.space->pool)
                continue;
            log_warn(
                "storage: directories are on the same device and will fail together paths=%s,%s",
                storage->drives[i]->directory, storage->drives[j]->directory);
            return;
        }
    }
}

static enum err open_all(struct io *io, struct storage *storage, struct roster *roster,
                         const struct roster_found *found)
{
    uint32_t formats = 0;
    const char *reason = NULL;
    for (uint32_t i = 0; i < storage->options.directory_count; i++)
        formats += roster->actions[i] == ROSTER_FORMAT && !found[i].for_metadata && !found[i].fast;
    take_roster(io, storage, roster, found);
    enum err err = check_promise(storage, formats, &reason);
    if (err != OK)
        log_error("storage: cannot start: %s", reason);
    TRY(err);
    TRY(open_known(io, storage, roster));
    TRY(format_new(io, storage, roster, found));
    warn_of_shared_devices(storage);
    TRY(drives_write_tables(io, storage));
    /* In a cluster the drives of all hosts count; topology.c gives the warning. */
    uint32_t fast_count = (uint32_t)__builtin_popcountll(storage->options.fast_drives);
    if (storage->known_count == 1 + fast_count + storage->options.metadata_drive_count &&
        storage->parity_floor == 0 && storage->peers.find == NULL &&
        host_roles_are_all(storage->options.roles))
        log_warn("storage: single drive, no redundancy: a drive failure loses all data");
    return OK;
}

static void look_at_segments(struct io *io, struct roster_found *found)
{
    enum err err =
        drive_identify(io, found->directory, (struct superblock *)(uintptr_t)found->superblock);
    if (err != OK && err != ERR_CORRUPT)
        return;
    log_error("storage: the superblock of a drive is missing or damaged directory=%s",
              found->directory);
    found->err = ERR_CORRUPT;
    found->lacks_superblock = err == OK;
}

struct roster_terms drives_terms(const struct storage *storage)
{
    return (struct roster_terms){.accepts_loss = storage->options.accepts_loss,
                                 .has_host_redundancy = storage->options.has_host_redundancy};
}

enum err drives_open(struct io *io, struct storage *storage)
{
    const struct storage_options *options = &storage->options;
    struct roster_found found[STORAGE_DRIVES_MAX];
    static_assert(STORAGE_DRIVES_MAX <= 8 * sizeof options->fast_drives);
    for (uint32_t i = 0; i < options->directory_count; i++) {
        io_isolate(io, options->directories[i]);
        drives_look(io, options->directories[i], &found[i]);
        drives_check_mount(io, storage, &found[i]);
        if (found[i].err == ERR_CORRUPT || found[i].kind == DRIVE_FOREIGN)
            look_at_segments(io, &found[i]);
        found[i].for_metadata = i >= options->directory_count - options->metadata_drive_count;
        found[i].fast = (options->fast_drives >> i & 1) != 0;
        found[i].unfit = options->unfit != NULL ? options->unfit[i] : NULL;
        if (found[i].err == OK && found[i].kind == DRIVE_SHALE && found[i].unfit != NULL)
            found[i].err = ERR_IO; /* it would not open */
    }
    AUTO_FREE struct roster *roster = mem_new(struct roster);
    enum err err = roster_decide(found, options->directory_count, drives_terms(storage), roster);
    if (err != OK && err != ERR_CANCELED)
        log_error("storage: cannot start: %s", roster->reason);
    if (err == OK)
        err = open_all(io, storage, roster, found);
    for (uint32_t i = 0; i < options->directory_count; i++)
        drives_free_found(&found[i]);
    return err;
}
