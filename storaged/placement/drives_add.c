/* See storaged/add_drive.h. */
#include "storaged/add_drive.h"

#include "base/drive_path.h"
#include "base/log.h"
#include "drives.h"
#include "drives_table.h"
#include "drives_watch.h"
#include "placement.h"
#include "room.h"
#include "runtime/deadline.h"
#include <assert.h>
#include <stdio.h>

enum {
    STAT_TIMEOUT_S = 2,
    OPEN_TIMEOUT_S = 120,
    REGISTER_TIMEOUT_S = 5,
    DEPTH_MAX = 64,
    RELEASE_POLLS = 50,
    RELEASE_POLL_MS = 100
};

#define RELABELING ", or to change that, drain it, stop the server and empty the directory"

struct adding {
    struct storage *storage;
    struct drive_addition *result;
    struct roster_found found;
    bool fast;
    struct known_drive *occupant; /* the drive that the table has at the path, or NULL */
    bool awaits_release;          /* it was refused, but need not be in a moment */
};

static enum err refuse(const struct adding *adding, const char *refusal)
{
    adding->result->refusal = refusal;
    return FAIL(ERR_INVALID, "%s", refusal);
}

/* --- the directory --- */

/* In a directory that the host already has, the drive keeps its path even if it is gone. */
static const char *path_in_use(const struct storage *storage, const char *drive)
{
    AUTO_STRING directory = drive_path_data_directory(drive);
    for (uint32_t i = 0; i < storage->options.directory_count; i++) {
        AUTO_STRING given = drive_path_data_directory(storage->directories[i]);
        if (roster_same_path(given, directory))
            return storage->directories[i];
    }
    return drive;
}

/* By inode, so that symbolic links hide nothing. */
static bool is_within(struct io *io, const char *drive, const char *other_drive)
{
    SCOPED_DETACHED_TIMEOUT(io, STAT_TIMEOUT_S * IO_NS_PER_S); /* the other may hang */
    AUTO_STRING other = drive_path_data_directory(other_drive);
    AUTO_STRING path = drive_path_data_directory(drive);
    struct file_info outer, info, below = {0};
    if (io_stat(io, other, &outer) != OK)
        return false;
    for (unsigned i = 0; i < DEPTH_MAX && io_stat(io, path, &info) == OK; i++) {
        if (info.device == outer.device && info.inode == outer.inode)
            return true;
        if (info.device == below.device && info.inode == below.inode)
            break; /* the root */
        below = info;
        AUTO_STRING child = path;
        path = mem_format("%s/..", child);
    }
    return false;
}

/* For a table that has, or is about to get, more entries than format version 12 allows. */
static enum err check_large_table(const struct adding *adding)
{
    const struct storage *storage = adding->storage;
    size_t longest = strlen(adding->result->path);
    for (uint32_t i = 0; i < storage->known_count; i++) {
        if (strlen(storage->known[i].entry.path) > longest)
            longest = strlen(storage->known[i].entry.path);
    }
    const char *refusal =
        roster_refuse_large(storage->format_version, storage->known_count, longest);
    return refusal != NULL ? refuse(adding, refusal) : OK;
}

static enum err check_path(struct io *io, const struct adding *adding)
{
    const struct storage *storage = adding->storage;
    if (storage->known_count > STORAGE_DRIVES_FORMAT_12_MAX)
        TRY(check_large_table(adding));
    if (drives_is_given(storage, adding->result->path))
        return OK;
    if (storage->options.directory_count == STORAGE_DRIVES_MAX)
        return refuse(
            adding, "this host has as many directories as it can use; drain and remove one first");
    for (uint32_t i = 0; i < storage->options.directory_count; i++) {
        if (is_within(io, adding->result->path, storage->directories[i]))
            return refuse(
                adding,
                "it is another drive's directory, or inside one; choose a separate directory");
    }
    return OK;
}

/* The next start must accept the drive with the flags that it has now. */
static enum err check_label(const struct adding *adding)
{
    const struct storage *storage = adding->storage;
    bool is_other = adding->occupant != NULL && adding->occupant->entry.fast != adding->fast;
    for (uint32_t i = 0; i < storage->options.directory_count; i++)
        is_other |= roster_same_path(storage->directories[i], adding->result->path) &&
                    (storage->options.fast_drives >> i & 1) != adding->fast;
    if (adding->found.kind == DRIVE_SHALE && drives_is_own(storage, &adding->found))
        is_other |= roster_own_entry(adding->found.superblock).fast != adding->fast;
    if (is_other)
        return refuse(adding, adding->fast ? "it is not a fast drive; omit --fast" RELABELING
                                           : "it is a fast drive; add --fast" RELABELING);
    return OK;
}

/* From now on the path is watched like those of the start. `known` is the entry that has it, or
 * that passes it on to a replacement; the caller writes the tables. */
static void adopt_path(const struct adding *adding, struct known_drive *known)
{
    struct storage *storage = adding->storage;
    if (drives_is_given(storage, adding->result->path))
        return;
    storage->options.fast_drives |= (uint64_t)adding->fast << storage->options.directory_count;
    storage->directories[storage->options.directory_count++] =
        mem_format("%s", adding->result->path);
    adding->result->is_new_path = known->entry.added = true;
}

static enum err check_table_room(const struct adding *adding)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < adding->storage->known_count; i++)
        count += adding->storage->known[i].state != ROSTER_LOST;
    if (count == STORAGE_DRIVES_FORMAT_12_MAX)
        TRY(check_large_table(adding));
    return count < STORAGE_DRIVES_MAX
               ? OK
               : refuse(adding,
                        "this host has as many drives as it can use; drain and remove one first");
}

static uint32_t occupant_index(const struct adding *adding)
{
    return (uint32_t)(adding->occupant - adding->storage->known);
}

/* --- an empty directory --- */

static bool expects_mount_point(const struct adding *adding)
{
    if (adding->occupant != NULL)
        return adding->occupant->entry.was_mount_point;
    bool are_all = true;
    for (uint32_t i = 0; i < adding->storage->known_count; i++)
        are_all &= adding->storage->known[i].entry.was_mount_point;
    return are_all;
}

static enum err format(struct io *io, const struct adding *adding)
{
    struct storage *storage = adding->storage;
    const char *path = adding->result->path;
    AUTO_STRING directory = drive_path_data_directory(path);
    struct space_info space;
    if (expects_mount_point(adding) && !adding->found.is_mount_point)
        return refuse(adding,
                      "it is not a mount point, unlike this host's drives; mount its file system");
    TRY(io_space(io, directory, &space));
    if (space.total_bytes < drives_bytes_min(&storage->options))
        return refuse(adding, "its file system is smaller than 1 GiB; use a larger one");
    adding->result->outcome = DRIVE_FORMATTED;
    if (adding->occupant != NULL) {
        adopt_path(adding, adding->occupant);
        return drives_replace(io, storage, occupant_index(adding));
    }
    TRY(check_table_room(adding));
    TRY(drives_make_hidden_folder(io, path));
    storage->table_version++;
    struct known_drive *known = drives_add_known(io, storage, path, false, adding->fast);
    known->state = ROSTER_UNREADABLE;
    enum err err = drives_format_one(io, storage, known);
    if (err != OK) {
        drives_remove_known(storage, known);
        return err;
    }
    log_info("storage: new drive directory=%s", path);
    adopt_path(adding, known);
    return drives_open_new(io, storage, known);
}

/* --- a drive --- */

/* I451, for a drive that has been open in this process. */
static enum err check_released(struct adding *adding, const struct drive *former)
{
    if (!atomic_load(&former->health.fenced))
        return refuse(adding, "its drive is in use at another path; check `shale admin drives`");
    /* Each opening raises the counter, until the copy would pass for the original. */
    if (atomic_load(&former->rolled_back) &&
        adding->found.superblock->mount_counter <= former->superblock->mount_counter)
        return refuse(adding,
                      "its drive is quarantined; attach the original and restart the server");
    adding->awaits_release = !former->is_released;
    return former->is_released
               ? OK
               : refuse(
                     adding,
                     "earlier I/O on the drive has not ended; check the kernel log, and try again");
}

static enum err reopen(struct io *io, struct adding *adding)
{
    struct storage *storage = adding->storage;
    const char *path = adding->result->path;
    const struct superblock *superblock = adding->found.superblock;
    struct known_drive *known = drives_find_known(storage, &superblock->drive);
    const struct target *target = targets_find(storage, &superblock->drive);
    if (!drives_is_own(storage, &adding->found))
        return refuse(adding, "it holds a drive of another host; choose an empty directory");
    enum return_verdict verdict = drives_decide_return(storage, &adding->found, adding->occupant);
    if (drive_return_refusal(verdict) != NULL)
        return refuse(adding, drive_return_refusal(verdict));
    if (target != NULL && target->drive != NULL)
        TRY(check_released(adding, target->drive));
    if (verdict == RETURN_JOINS && (known == NULL || known->state == ROSTER_LOST))
        TRY(check_table_room(adding));
    adding->result->outcome = DRIVE_REOPENED;
    if (verdict == RETURN_DISPLACES) {
        adopt_path(adding, adding->occupant);
        return drives_take_back(io, storage, occupant_index(adding), superblock);
    }
    if (known == NULL) {
        known = drives_add_known(io, storage, path, false, adding->fast);
        known->entry.id = superblock->drive;
        known->entry.mount_counter = superblock->mount_counter;
        known->fresh = false;
    }
    adopt_path(adding, known);
    known->state = ROSTER_UNREADABLE;
    known->told_lost = false;
    memcpy(known->entry.path, path, sizeof known->entry.path);
    return drives_rejoin(io, storage, known);
}

/* --- either --- */

static struct known_drive *find_occupant(struct storage *storage, const char *path)
{
    for (uint32_t i = storage->known_count; i-- > 0;) {
        struct known_drive *known = &storage->known[i];
        if (known->state != ROSTER_LOST && roster_same_path(known->entry.path, path))
            return known;
    }
    return NULL;
}

static enum err add(struct io *io, struct adding *adding)
{
    struct storage *storage = adding->storage;
    const char *path = adding->result->path;
    adding->occupant = find_occupant(storage, path);
    struct drive *open = adding->occupant != NULL ? adding->occupant->drive : NULL;
    if (drive_is_ok(open))
        drive_check_mount(io, open);
    if (open != NULL && !atomic_load(&open->health.fenced))
        return drive_is_ok(open)
                   ? check_label(adding)
                   : refuse(adding,
                            "its drive is not responding; it is used again as soon as it does");
    if (adding->occupant != NULL && adding->occupant->entry.for_metadata &&
        !drives_is_given(storage, path))
        return refuse(
            adding, "it is the path of a metadata drive; restart the server with --metadata-drive");
    if (atomic_load(&storage->drive_count) == STORAGE_DRIVES_LIFE_MAX)
        return refuse(adding,
                      "too many drives have been opened since the start; restart the server");
    drives_look(io, path, &adding->found);
    TRY(adding->found.err);
    if (!adding->found.exists)
        return refuse(adding, "it does not exist on this host; create it or mount its file system");
    if (adding->found.kind != DRIVE_EMPTY && adding->found.kind != DRIVE_SHALE)
        return refuse(adding, "it is not empty and has no superblock; choose an empty directory");
    TRY(check_label(adding));
    TRY(check_path(io, adding));
    io_isolate(io, path);
    SCOPED_DETACHED_TIMEOUT(io, OPEN_TIMEOUT_S * IO_NS_PER_S);
    return adding->found.kind == DRIVE_EMPTY ? format(io, adding) : reopen(io, adding);
}

/* The tasks that release a fenced drive need the lock too, so it is not held between attempts. */
static enum err add_when_released(struct io *io, struct adding *adding)
{
    for (unsigned attempt = 0;; attempt++) {
        TRY(fiber_mutex_lock(io, &adding->storage->membership));
        enum err err = add(io, adding);
        fiber_mutex_unlock(io, &adding->storage->membership);
        if (!adding->awaits_release || attempt == RELEASE_POLLS)
            return err;
        drives_free_found(&adding->found);
        adding->found = (struct roster_found){0};
        adding->awaits_release = false;
        adding->result->refusal = NULL;
        TRY(io_sleep_ms(io, RELEASE_POLL_MS));
    }
}

/* Now, because the watch may be waiting for a quorum that needs this drive, and the operator's next
 * command expects the metadata to know it. */
static void announce(struct io *io, struct storage *storage)
{
    SCOPED_TIMEOUT(io, REGISTER_TIMEOUT_S * IO_NS_PER_S);
    storage->has_drive_news = true;
    if (storage->options.drives_changed != NULL)
        storage->options.drives_changed(storage->options.context);
    room_tell(storage);
    (void)placement_reconcile(io, storage); /* the watch tries again */
}

/* The registration fences a drive that is outdated, or for which the cluster has no room. */
static enum err check_accepted(const struct adding *adding)
{
    const struct known_drive *known = find_occupant(adding->storage, adding->result->path);
    if (known != NULL && known->drive != NULL && atomic_load(&known->drive->health.fenced))
        return refuse(adding, "its drive was opened, but fenced at once; see the server's log");
    return OK;
}

enum err storage_add_drive(struct io *io, struct storage *storage, const char *directory, bool fast,
                           struct drive_addition *out)
{
    assert(io == storage->home);
    *out = (struct drive_addition){.outcome = DRIVE_UNCHANGED};
    struct adding adding = {.storage = storage, .result = out, .fast = fast};
    if (storage->options.directory_count == 0)
        return refuse(&adding,
                      "a gateway has no drives; send the request to a host that stores data");
    if (storage->reads_only)
        return refuse(&adding, "the metadata is read-only; restart the server with all its drives");
    if (strlen(directory) + sizeof DRIVE_HIDDEN_SUFFIX > sizeof out->path)
        return refuse(&adding, "the path is too long");
    fiber_group_enter(&storage->background); /* a stop waits for it */
    snprintf(out->path, sizeof out->path, "%s", path_in_use(storage, directory));
    enum err err = add_when_released(io, &adding);
    drives_free_found(&adding.found);
    if (out->outcome != DRIVE_UNCHANGED && !atomic_load(&storage->stopping))
        announce(io, storage);
    if (err == OK)
        err = check_accepted(&adding);
    fiber_group_leave(io, &storage->background);
    return err;
}

/* --- later starts --- */

uint32_t storage_list_added(struct io *io, const char *const *directories, uint32_t count,
                            char *out_paths[STORAGE_DRIVES_MAX], uint64_t *out_fast)
{
    struct roster_found found[STORAGE_DRIVES_MAX] = {0};
    const struct superblock_drive *entries[STORAGE_DRIVES_MAX];
    assert(count <= STORAGE_DRIVES_MAX);
    for (uint32_t i = 0; i < count; i++) {
        io_isolate(io, directories[i]);
        drives_look(io, directories[i], &found[i]);
    }
    uint32_t added = roster_list_added(found, count, entries);
    *out_fast = 0;
    for (uint32_t i = 0; i < added; i++) {
        log_info("storage: using a drive that was added at run time directory=%s",
                 entries[i]->path);
        out_paths[i] = mem_format("%s", entries[i]->path);
        *out_fast |= (uint64_t)entries[i]->fast << i;
    }
    for (uint32_t i = 0; i < count; i++)
        drives_free_found(&found[i]);
    return added;
}

enum err storage_forget_added(struct io *io, struct storage *storage,
                              const char *const *directories, uint32_t count)
{
    assert(io == storage->home);
    bool changes = false;
    for (uint32_t i = 0; i < storage->known_count; i++) {
        struct superblock_drive *entry = &storage->known[i].entry;
        for (uint32_t j = 0; entry->added && j < count; j++) {
            entry->added = !roster_same_path(entry->path, directories[j]);
            changes |= !entry->added;
        }
    }
    if (!changes)
        return OK;
    TRY(fiber_mutex_lock(io, &storage->membership));
    enum err err = drives_write_tables(io, storage);
    fiber_mutex_unlock(io, &storage->membership);
    return err;
}
