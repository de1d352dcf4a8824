/* See coordinator.h. */
#include "coordinator.h"

#include "base/log.h"
#include "jobs.h"
#include "look.h"
#include "placement.h"
#include "repair.h"
#include "repair_targets.h"
#include "timeouts.h"
#include <inttypes.h>

enum {
    TICK_MS = 1000,
    PAGE_BLOCKS = 1024,
    BACKOFF_S_MAX = 60,
    RECOUNT_S_MIN = 10,   /* objects are deleted while their volume waits */
    RECOUNT_FACTOR = 100, /* counting a volume takes at most one part in so many of the time */
};

static enum err begin_repair(struct io *io, struct storage *storage, const struct volume *volume,
                             uint32_t slots, const struct drive_id *drives, struct volume *out)
{
    TRY(meta_repair_start(io, storage->meta, volume->id, slots, drives, out));
    log_info("repair: moving placement group slots volume=%" PRIu64 " slots=%#x", volume->id,
             slots);
    jobs_announce(io, storage, out);
    return volumes_take(storage, out);
}

/* The running jobs. */
struct activity {
    bool any, rebuilds;
};

static enum err watch_jobs(struct io *io, struct storage *storage, const struct look *look,
                           struct activity *activity, bool *changed)
{
    for (uint32_t i = 0; i < look->volumes->count; i++) {
        const struct volume *volume = &look->volumes->volumes[i];
        if (volume->state != VOLUME_REPAIRING)
            continue;
        struct job_progress job = jobs_progress(io, storage, volume);
        if (job.state == JOB_FAILED || job.state == JOB_SILENT) {
            struct volume now;
            log_warn("repair: cancelling a job, choosing new targets volume=%" PRIu64 " state=%s",
                     volume->id, job_state_name(job.state));
            TRY(meta_repair_cancel(io, storage->meta, volume->id, volume->repair.id, &now));
            jobs_announce(io, storage, volume);
            *changed = true;
        } else if (job.failures == 0) {
            activity->any = true;
            activity->rebuilds = activity->rebuilds || judge_slots(storage, look, volume).lost != 0;
        }
    }
    return OK;
}

/* --- what to do next --- */

static struct repair_volume *known_volume(struct repair *repair, uint64_t id)
{
    for (uint32_t i = 0; i < repair->volume_count; i++) {
        if (repair->volumes[i].id == id)
            return &repair->volumes[i];
    }
    if (repair->volume_count == REPAIR_VOLUMES_MAX)
        return NULL;
    struct repair_volume *known = &repair->volumes[repair->volume_count++];
    *known = (struct repair_volume){.id = id, .blocks = UINT64_MAX};
    return known;
}

/* Unless the last count is still fresh. */
static enum err count_blocks(struct io *io, struct storage *storage, struct repair_volume *known,
                             uint64_t epoch)
{
    uint64_t begun_ns = io_now_ns(io);
    if (known->blocks != UINT64_MAX && known->epoch == epoch && begun_ns < known->recount_ns)
        return OK;
    uint64_t blocks = 0;
    uint64_t bytes = 0;
    uint64_t from = 0;
    for (bool more = true; more;) {
        AUTO(block_page) page = NULL;
        TRY(meta_volume_blocks(io, storage->meta, known->id, from, 16 * PAGE_BLOCKS, &page));
        blocks += page->count;
        for (uint32_t i = 0; i < page->count; i++)
            bytes += page->blocks[i].bytes;
        more = page->truncated && page->count > 0;
        if (more)
            from = page->blocks[page->count - 1].id.sequence + 1;
    }
    known->blocks = blocks;
    known->bytes = bytes;
    known->recount_ns =
        begun_ns + RECOUNT_S_MIN * IO_NS_PER_S + RECOUNT_FACTOR * (io_now_ns(io) - begun_ns);
    known->epoch = epoch;
    return OK;
}

/* One that may be worked on now. */
struct choice {
    const struct volume *volume; /* NULL: none */
    struct repair_volume *known;
    struct slots slots;
    uint32_t moving; /* slots that have a target; 0 if a repair is running */
    struct drive_id drives[META_SHARDS_MAX]; /* those targets */
    bool relocates;                          /* no slot is lost or draining */
};

static bool is_better(const struct choice *a, const struct choice *b)
{
    if (b->volume == NULL)
        return true;
    if (a->relocates != b->relocates)
        return b->relocates;
    bool a_lost = a->slots.lost != 0 || a->volume->state == VOLUME_REPAIRING;
    bool b_lost = b->slots.lost != 0 || b->volume->state == VOLUME_REPAIRING;
    if (a_lost != b_lost)
        return a_lost;
    return a->slots.spare < b->slots.spare;
}

/* A healthy volume that is badly spread: choose where to move it, if that helps and fits. */
static enum err plan_relocation(struct io *io, struct storage *storage, const struct look *look,
                                struct choice *choice)
{
    const struct volume *volume = choice->volume;
    if (repair_targets_relocate(io, storage, look->drives, volume, 0, choice->drives) == 0)
        return OK;
    struct repair_volume *known = known_volume(storage->repair, volume->id);
    if (known == NULL)
        return OK; /* when others are done */
    known->seen = true;
    known->degraded = known->unreadable = false;
    TRY(count_blocks(io, storage, known, volume->epoch));
    choice->known = known;
    choice->moving = repair_targets_relocate(io, storage, look->drives, volume,
                                             known->bytes / volume->data_shards, choice->drives);
    return OK;
}

static enum err look_at_volume(struct io *io, struct storage *storage, const struct look *look,
                               const struct volume *volume, struct choice *best,
                               uint32_t *repairing)
{
    struct choice choice = {.volume = volume, .slots = judge_slots(storage, look, volume)};
    uint32_t wanted = choice.slots.lost | choice.slots.drains;
    bool running = volume->state == VOLUME_REPAIRING;
    choice.relocates = wanted == 0;
    *repairing += running || wanted != 0;
    if (choice.slots.absent == 0 && wanted == 0 && !running) {
        TRY(plan_relocation(io, storage, look, &choice));
        *repairing += choice.moving != 0;
        if (choice.moving != 0 && choice.known->again_ns <= io_now_ns(io) &&
            is_better(&choice, best))
            *best = choice;
        return OK;
    }
    choice.known = known_volume(storage->repair, volume->id);
    if (choice.known == NULL)
        return OK; /* when others are whole again */
    choice.known->seen = true;
    choice.known->degraded = choice.slots.absent != 0;
    choice.known->unreadable = choice.slots.spare < 0;
    TRY(count_blocks(io, storage, choice.known, volume->epoch));
    /* Too few shards, and not for good: drives that are away must come back first. */
    bool hopeless = choice.slots.spare < 0 && (choice.slots.absent & ~choice.slots.lost) != 0;
    if (wanted != 0 && !hopeless && !running)
        choice.moving =
            repair_targets_replace(io, storage, look->drives, volume, wanted, choice.drives);
    if (choice.known->again_ns > io_now_ns(io) || choice.moving == 0)
        return OK;
    if (is_better(&choice, best))
        *best = choice;
    return OK;
}

/* Volumes that are whole again are of no interest. */
static void forget_volumes(struct repair *repair)
{
    for (uint32_t i = 0; i < repair->volume_count;) {
        bool seen = repair->volumes[i].seen;
        repair->volumes[i].seen = false;
        if (!seen)
            repair->volumes[i] = repair->volumes[--repair->volume_count];
        else
            i++;
    }
}

static enum err choose_volume(struct io *io, struct storage *storage, const struct look *look,
                              struct choice *out)
{
    uint32_t repairing = 0;
    enum err err = OK;
    *out = (struct choice){.volume = NULL};
    for (uint32_t i = 0; err == OK && i < look->volumes->count; i++) {
        const struct volume *volume = &look->volumes->volumes[i];
        if (volume->state != VOLUME_RETIRED)
            err = look_at_volume(io, storage, look, volume, out, &repairing);
    }
    TRY(err);
    uint64_t chosen = out->known != NULL ? out->known->id : 0;
    forget_volumes(storage->repair);
    out->known = chosen != 0 ? known_volume(storage->repair, chosen) : NULL; /* it may have moved */
    gauge_set(storage->repair->volumes_gauge, repairing);
    repair_show(storage);
    return OK;
}

static void back_off(struct io *io, struct repair_volume *known)
{
    uint64_t seconds = UINT64_C(1) << (known->failures < 6 ? known->failures : 6);
    known->failures++;
    known->again_ns =
        io_now_ns(io) + (seconds < BACKOFF_S_MAX ? seconds : BACKOFF_S_MAX) * IO_NS_PER_S;
}

/* --- the fiber --- */

/* Another host looks after the volumes now, and tells of them. */
static void forget(struct storage *storage)
{
    struct repair *repair = storage->repair;
    repair->volume_count = repair->unreadable_count = repair->absence_count = 0;
    repair->degraded_listed = 0;
    gauge_set(repair->volumes_gauge, 0);
    repair_show(storage);
}

/* True: there is more to do at once. */
static bool step(struct io *io, struct storage *storage)
{
    struct look look = {.drives = NULL};
    struct choice choice = {.volume = NULL};
    bool changed = false;
    uint64_t deadline_ns = io_set_deadline(io, io_now_ns(io) + REPAIR_META_TIMEOUT_S * IO_NS_PER_S);
    enum err err = look_now(io, storage, &look);
    if (err == OK)
        err = time_out(io, storage, &look, &changed);
    struct activity activity = {0};
    if (err == OK && !changed)
        err = watch_jobs(io, storage, &look, &activity, &changed);
    if (err == OK && !changed)
        err = choose_volume(io, storage, &look, &choice);
    (void)io_set_deadline(io, deadline_ns);
    bool more = err == OK && changed;
    if (err == OK && choice.volume != NULL &&
        !(choice.slots.lost != 0 ? activity.rebuilds : activity.any)) {
        struct volume started;
        err = begin_repair(io, storage, choice.volume, choice.moving, choice.drives, &started);
        if (err == OK)
            choice.known->failures = 0;
        else
            back_off(io, choice.known);
    }
    if (err != OK && err != ERR_CANCELED)
        log_debug("repair: ended early cause=%s", err_text(err));
    look_deinit(&look);
    return more && !atomic_load(&storage->stopping) && !io_canceled(io);
}

void repair_fiber(struct io *io, void *argument)
{
    struct storage *storage = argument;
    struct repair *repair = storage->repair;
    while (!atomic_load(&storage->stopping) && !io_canceled(io)) {
        if (!storage_is_steward(storage))
            forget(storage);
        else if (step(io, storage))
            continue;
        enum err err = signal_wait(io, &repair->changed, io_now_ns(io) + TICK_MS * IO_NS_PER_MS);
        if (err != OK && err != ERR_TIMEOUT)
            return;
    }
}
