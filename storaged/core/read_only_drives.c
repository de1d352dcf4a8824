/* See read_only_drives.h. Each has a task, so one that hangs delays no other. */
#include "read_only_drives.h"

#include "base/log.h"
#include "drive_identify.h"
#include "runtime/task.h"
#include <assert.h>

enum { CHECK_MS = 1000, POLL_MS = 10 };
#define OPEN_WAIT_NS (2 * IO_NS_PER_S)
#define LOOK_AGAIN_NS (5 * IO_NS_PER_S)
#define IDLE_NS (30 * IO_NS_PER_S)

struct read_only_drive {
    struct target *target; /* NULL: not open, or closing */
    struct fiber_group users;
    bool has_task;
    uint64_t used_ns, wait_until_ns, next_look_ns;
};

struct read_only_drives {
    struct read_only_drive of[STORAGE_DRIVES_MAX];
};

/* The state of a task. */
struct keeper {
    struct read_only_drive *shared;
    const char *directory;
    struct file_info segments; /* as it was opened */
    struct superblock identity;
    struct target target;
    struct list budgets; /* its own, so that it takes no share of a reserve */
};

struct read_only_drives *read_only_drives_new(void)
{
    return mem_new(struct read_only_drives);
}

void read_only_drives_free(struct read_only_drives *drives)
{
    mem_free(drives);
}

/* --- one drive --- */

/* Any other drive is either about to be opened as a member, or fenced. */
static bool cannot_be_member(const struct storage *storage, const struct keeper *keeper)
{
    for (uint32_t i = 0; i < storage->known_count; i++) {
        const struct known_drive *known = &storage->known[i];
        if (drive_id_equal(&known->entry.id, &keeper->identity.drive)
                ? keeper->identity.mount_counter < known->entry.mount_counter ||
                      (known->drive != NULL && atomic_load(&known->drive->rolled_back))
                : known->state == ROSTER_NOT_MOUNTED &&
                      roster_same_path(known->entry.path, keeper->directory))
            return true;
    }
    return false;
}

static enum err identify(struct io *io, const struct storage *storage, struct keeper *keeper)
{
    const struct storage_identity *node = &keeper->identity.node;
    enum drive_kind kind = DRIVE_EMPTY;
    enum err err = drive_probe(io, keeper->directory, &kind, &keeper->identity);
    if (err == ERR_CORRUPT || kind == DRIVE_FOREIGN)
        TRY(drive_identify(io, keeper->directory, &keeper->identity));
    else if (kind != DRIVE_SHALE || node->node_id != storage->identity.node_id ||
             !cannot_be_member(storage, keeper))
        return ERR_NOT_FOUND;
    return memcmp(node->cluster_id, storage->identity.cluster_id, sizeof node->cluster_id) == 0
               ? OK
               : ERR_MISMATCH;
}

static enum err stat_segments(struct io *io, const struct keeper *keeper, struct file_info *out)
{
    AUTO_STRING path = mem_format("%s/segments", keeper->directory);
    return io_stat(io, path, out);
}

static enum err open_drive(struct io *io, struct storage *storage, struct keeper *keeper)
{
    TRY(stat_segments(io, keeper, &keeper->segments));
    TRY(identify(io, storage, keeper));
    struct drive_options options = {.directory = keeper->directory,
                                    .kv = storage->options.kv,
                                    .budgets = &keeper->budgets,
                                    .read_only_as = &keeper->identity};
    struct drive *drive = NULL;
    enum err err = drive_open(io, &options, &drive);
    if (err != OK && err != ERR_CANCELED)
        log_warn("storage: cannot open a drive for reading directory=%s cause=\"%s\"",
                 keeper->directory, err_text(err));
    TRY(err);
    log_warn("storage: searching a drive that is out of service for missing shards directory=%s",
             keeper->directory);
    keeper->target.storage = storage;
    keeper->target.drive = drive;
    keeper->target.health = &drive->health;
    keeper->shared->used_ns = io_now_ns(io);
    keeper->shared->target = &keeper->target;
    return OK;
}

static bool is_still_needed(struct io *io, const struct storage *storage, struct keeper *keeper)
{
    struct file_info now;
    return io_now_ns(io) < keeper->shared->used_ns + IDLE_NS &&
           stat_segments(io, keeper, &now) == OK && now.device == keeper->segments.device &&
           now.inode == keeper->segments.inode && identify(io, storage, keeper) == OK;
}

static enum err keep(struct io *io, struct task *task)
{
    struct keeper *keeper = task->state;
    task->subject = keeper->directory;
    if (keeper->target.drive != NULL)
        return is_still_needed(io, task->owner, keeper) ? OK : task_done(task);
    enum err err = open_drive(io, task->owner, keeper);
    keeper->shared->wait_until_ns = 0;
    return err == OK ? OK : task_done(task);
}

static void close_drive(struct io *io, struct task *task)
{
    struct keeper *keeper = task->state;
    struct drive *drive = keeper->target.drive;
    keeper->shared->target = NULL;
    fiber_group_wait(io, &keeper->shared->users);
    if (drive != NULL) /* no flush, because another drive may be at that path by now */
        atomic_store(&drive->health.fenced, true);
    drive_close(io, drive);
    keeper->shared->has_task = false;
}

/* --- all of them --- */

static bool has_member(const struct storage *storage, const char *directory)
{
    for (uint32_t i = 0; i < storage->known_count; i++) {
        const struct known_drive *known = &storage->known[i];
        if (known->drive != NULL && !atomic_load(&known->drive->health.fenced) &&
            roster_same_path(known->entry.path, directory))
            return true;
    }
    return false;
}

static void start_keeper(struct io *io, struct storage *storage, uint32_t index)
{
    static const struct task_type type =
        TASK("read-only-drive", keep, CHECK_MS, .finish = close_drive);
    struct read_only_drive *shared = &storage->read_only->of[index];
    struct keeper *keeper = mem_new(struct keeper);
    keeper->shared = shared;
    list_init(&keeper->budgets);
    keeper->directory = storage->options.directories[index];
    *shared = (struct read_only_drive){.has_task = true,
                                       .wait_until_ns = io_now_ns(io) + OPEN_WAIT_NS,
                                       .next_look_ns = io_now_ns(io) + LOOK_AGAIN_NS};
    fiber_group_init(&shared->users);
    if (task_start(io, &type, storage, keeper) != OK)
        shared->has_task = false;
}

void read_only_drives_open(struct io *io, struct storage *storage)
{
    assert(io == storage->home);
    const struct read_only_drive *all = storage->read_only->of;
    for (uint32_t i = 0; i < storage->options.directory_count; i++) {
        if (!all[i].has_task && io_now_ns(io) >= all[i].next_look_ns &&
            !atomic_load(&storage->stopping) &&
            !has_member(storage, storage->options.directories[i]))
            start_keeper(io, storage, i);
    }
    for (uint32_t i = 0; i < storage->options.directory_count; i++) {
        while (all[i].has_task && io_now_ns(io) < all[i].wait_until_ns) {
            if (io_sleep_ms(io, POLL_MS) != OK)
                return;
        }
    }
}

struct target *read_only_drives_acquire(struct storage *storage, uint32_t index)
{
    struct read_only_drive *drive = &storage->read_only->of[index];
    if (drive->target != NULL)
        fiber_group_enter(&drive->users);
    return drive->target;
}

void read_only_drives_release(struct io *io, struct storage *storage, uint32_t index,
                              bool was_useful)
{
    struct read_only_drive *drive = &storage->read_only->of[index];
    if (was_useful)
        drive->used_ns = io_now_ns(io);
    fiber_group_leave(io, &drive->users);
}
