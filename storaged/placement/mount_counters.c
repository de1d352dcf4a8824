/* See mount_counters.h. */
#include "mount_counters.h"

#include "drives.h"
#include "drives_table.h"
#include "runtime/idle.h"
#include "runtime/spin_up.h"

#define ROUND_NS (20 * IO_NS_PER_S)

enum { OUTDATING_ROUNDS = 2 }; /* one raises the counters, and the next records them */

static void advance_drive(struct io *io, void *argument)
{
    struct known_drive *known = argument;
    /* No shorter: an abandoned write keeps the drive locked, which would fail a restart. */
    (void)io_set_deadline(io,
                          io_now_ns(io) + (known->drive->may_sleep ? SPIN_UP_NS_MAX : ROUND_NS));
    enum err err = drive_advance_counter(io, known->drive);
    if (err == OK)
        known->entry.mount_counter = known->drive->superblock->mount_counter;
    if (err == ERR_TIMEOUT && atomic_load(&known->target->storage->stopping))
        drive_fence(known->drive, "shutdown", err); /* so that nothing else waits for it */
}

static bool takes_part(const struct known_drive *known)
{
    return known->state == ROSTER_HERE && known->drive != NULL && drive_is_ok(known->drive);
}

static void record_counters(struct storage *storage, struct superblock *table)
{
    for (uint32_t i = 0; i < table->drive_count; i++) {
        const struct known_drive *known = drives_find_known(storage, &table->drives[i].id);
        if (known != NULL && known->entry.mount_counter > table->drives[i].mount_counter)
            table->drives[i].mount_counter = known->entry.mount_counter;
    }
}

static enum err run_round(struct io *io, struct storage *storage)
{
    if (storage->known_count < 2) /* no other drive could record it */
        return OK;
    TRY(fiber_mutex_lock(io, &storage->membership));
    for (uint32_t i = 0; i < storage->known_count; i++) {
        if (takes_part(&storage->known[i]))
            record_counters(storage, storage->known[i].drive->superblock);
    }
    struct fiber_group group;
    fiber_group_init(&group);
    for (uint32_t i = 0; i < storage->known_count; i++) {
        if (takes_part(&storage->known[i]))
            (void)fiber_group_spawn(io, &group, advance_drive, &storage->known[i]); /* next time */
    }
    fiber_group_wait(io, &group);
    fiber_mutex_unlock(io, &storage->membership);
    return OK;
}

struct activity {
    uint64_t write_count; /* after the last round */
    unsigned quiet_rounds;
};

/* Copies of a host that writes nothing stay current, so its disks need not be woken. A write
 * during the last round is overlooked until the next one, as are those just before a crash. */
static enum err step(struct io *io, struct task *task)
{
    struct activity *activity = task->state;
    if (io_write_count(io) != activity->write_count)
        activity->quiet_rounds = 0;
    if (activity->quiet_rounds == OUTDATING_ROUNDS)
        return task_idle(task);
    TRY(run_round(io, task->owner));
    activity->write_count = io_write_count(io);
    activity->quiet_rounds++;
    return OK;
}

static const struct task_type MOUNT_COUNTERS_TASK =
    TASK("mount-counters", step, MOUNT_COUNTERS_PERIOD_MS, .delay_ms = MOUNT_COUNTERS_PERIOD_MS,
         .completes_step = true);

enum err mount_counters_start(struct io *io, struct storage *storage)
{
    for (uint32_t i = 0; i < storage->known_count; i++) {
        struct known_drive *known = &storage->known[i];
        if (takes_part(known))
            known->entry.mount_counter = known->drive->superblock->mount_counter;
    }
    TRY(run_round(io, storage));
    return task_start(io, &MOUNT_COUNTERS_TASK, storage, mem_new(struct activity));
}

void mount_counters_finish(struct io *io, struct storage *storage)
{
    for (unsigned round = 0; round < OUTDATING_ROUNDS; round++)
        (void)run_round(io, storage); /* the inventory still finds what a copy lacks */
}
