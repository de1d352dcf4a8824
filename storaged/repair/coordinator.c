/* See coordinator.h and storaged/backlog.h. */
#include "coordinator.h"

#include "base/hash.h"
#include "base/log.h"
#include "base/mem.h"
#include "dispatch.h"
#include "placement.h"
#include "repair.h"
#include "runtime/task.h"
#include "timeouts.h"
#include "usage.h"
#include "weak_pack_search.h"
#include <string.h>

enum {
    RESTART_NOTICE_S = 3, /* hosts are polled once a second */
    TICK_MS = 1000,
    SETTLED_S = 10, /* between rounds; the volumes' sizes change without a change of the map */
    REST_NS_PER_VOLUME = 20000, /* between rounds, which keeps their cost to a few percent */
    QUIET_RESTS = 10,           /* between rounds while there is nothing to do */
    REFRESH_POLL_MS = 10,
};

struct coordinator {
    struct size_cache sizes;
    struct dispatch dispatch;
    struct weak_pack_search weak_packs;
    struct plan plan; /* of the last round */
    struct storage_backlog backlog;
    bool has_backlog;
    bool was_deferred; /* the last tick came before the rest had ended */
    bool is_quiet;     /* settled, and no drive is offline */

    uint64_t drives_hash, drives_changed_ns; /* as this host sees them, coordinator or not */
    bool lacked_space;                       /* since that change, with every drive online */
    uint64_t planned_hash, planned_version;  /* the inputs of the last round */
    uint64_t planned_ns, rested_ns;

    uint64_t requests, requests_served; /* of storage_backlog_refresh */
};

struct coordinator *coordinator_new(void)
{
    return mem_new(struct coordinator);
}

void coordinator_free(struct coordinator *coordinator)
{
    if (coordinator != NULL)
        size_cache_deinit(&coordinator->sizes);
    mem_free(coordinator);
}

/* --- noticing changes --- */

static uint64_t hash_drive(const struct drive_id *id, uint64_t state)
{
    return hash64_of(slice_of(id->bytes, sizeof id->bytes)) * (2 * state + 1);
}

/* Every host keeps this clock, so that a change of coordinator does not restart it. A drive that
 * was given up long after it went offline counts as a change as well. */
static void watch_drives(struct io *io, const struct storage *storage,
                         struct coordinator *coordinator)
{
    uint64_t hash = 0;
    bool are_all_online = true;
    bool is_any_full = false;
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        const struct target *target = storage->targets[i];
        hash += hash_drive(&target->id, 4u * target->lost + 2u * atomic_load(&target->draining) +
                                            target_is_ok(target));
        is_any_full |= target_is_ok(target) && budget_refuses_data(target->health->space);
        are_all_online &=
            target_is_ok(target) || target->lost || repair_drive_is_gone(storage, &target->id);
    }
    if (hash != coordinator->drives_hash) {
        coordinator->drives_changed_ns = io_now_ns(io);
        coordinator->lacked_space = false;
    }
    coordinator->lacked_space |= are_all_online && is_any_full;
    coordinator->drives_hash = hash;
}

static uint64_t hash_records(const struct drive_page *records)
{
    uint64_t hash = 0;
    for (uint32_t i = 0; i < records->count; i++)
        hash += hash_drive(&records->drives[i].id, records->drives[i].standing);
    return hash;
}

/* Rounded up; 0: the drives have been stable for long enough. A full store does not wait, because
 * a new drive takes no block before shards have moved to it from the others. */
static uint32_t seconds_until_stable(struct io *io, const struct storage *storage)
{
    uint32_t delay_s = storage->options.rebalance_delay_s;
    if (delay_s == STORAGE_REBALANCE_DELAY_NONE || storage->repair->coordinator->lacked_space)
        return 0;
    uint64_t stable_ns = storage->repair->coordinator->drives_changed_ns +
                         (delay_s > 0 ? delay_s : STORAGE_REBALANCE_DELAY_S) * IO_NS_PER_S;
    uint64_t now_ns = io_now_ns(io);
    return now_ns < stable_ns ? (uint32_t)((stable_ns - now_ns - 1) / IO_NS_PER_S + 1) : 0;
}

/* --- results --- */

static void count_damage(struct storage *storage, const struct snapshot *snapshot)
{
    struct repair *repair = storage->repair;
    repair->degraded_in_volumes = repair->unreadable_in_volumes = repair->volume_count = 0;
    for (uint32_t i = 0; i < snapshot->cluster.volume_count; i++) {
        const struct plan_volume *volume = &snapshot->volumes[i];
        unsigned offline = 0;
        for (unsigned slot = 0; slot < plan_width(volume->placement.profile); slot++)
            offline += !snapshot->drives[volume->placement.drives[slot]].online;
        repair->degraded_in_volumes += offline > 0 ? volume->blocks : 0;
        if (offline <= volume->placement.profile.parity_shards || volume->blocks == 0)
            continue;
        repair->unreadable_in_volumes += volume->blocks;
        if (repair->volume_count < REPAIR_VOLUMES_MAX)
            repair->volumes[repair->volume_count++] =
                (struct repair_volume){.id = volume->id, .blocks = volume->blocks};
    }
    repair_show(storage);
}

/* The volumes of shale_volumes_repairing. A placement that nothing can improve is not waiting. */
static uint64_t count_repairing(const struct plan *plan)
{
    bool spreads = (plan->blocked_reasons >> WORK_SPREAD & 1) == 0;
    return plan->remaining[WORK_REBUILD].volumes + plan->remaining[WORK_DRAIN].volumes +
           (spreads ? plan->remaining[WORK_SPREAD].volumes : 0);
}

/* A host that has just restarted looks offline here until it has been polled, and so does a drive
 * that it has brought. A plan without that drive may be finished, but the rebalance is not. */
static bool may_miss_drives(struct io *io, const struct storage *storage,
                            const struct snapshot *snapshot)
{
    uint64_t changed_ns = storage->repair->coordinator->drives_changed_ns;
    if (io_now_ns(io) - changed_ns >= RESTART_NOTICE_S * IO_NS_PER_S)
        return false;
    for (uint32_t i = 0; i < snapshot->cluster.drive_count; i++) {
        if (!snapshot->drives[i].online && snapshot->drives[i].standing == DRIVE_IN_SERVICE)
            return true;
    }
    return false;
}

static void publish(struct io *io, struct storage *storage, const struct snapshot *snapshot,
                    uint32_t started)
{
    struct coordinator *coordinator = storage->repair->coordinator;
    const struct plan *plan = &coordinator->plan;
    struct storage_backlog backlog = {
        .settled = plan_is_finished(plan) && !may_miss_drives(io, storage, snapshot),
        .jobs = snapshot->cluster.running_count - plan->cancel_count + started,
        .wait_s = plan->awaits_stability ? seconds_until_stable(io, storage) : 0};
    memcpy(backlog.remaining, plan->remaining, sizeof backlog.remaining);
    plan_explain(&plan->obstacle, backlog.blocked);
    if (backlog.blocked[0] == '\0' && !backlog.settled)
        (void)dispatch_explain(&coordinator->dispatch, io_now_ns(io),
                               backlog.blocked); /* or none */
    if (backlog.blocked[0] != '\0' && coordinator->backlog.blocked[0] == '\0')
        log_warn("repair: %s", backlog.blocked);
    if (backlog.settled && coordinator->has_backlog && !coordinator->backlog.settled)
        log_info("repair: all background data movement is done");
    coordinator->backlog = backlog;
    coordinator->has_backlog = true;
    coordinator->is_quiet = backlog.settled;
    for (uint32_t i = 0; i < snapshot->records->count; i++)
        coordinator->is_quiet &= snapshot->drives[i].online;
    gauge_set(storage->repair->volumes_gauge, (int64_t)count_repairing(plan));
    struct storage_usage usage = usage_of(snapshot);
    usage_publish(storage->metrics, &usage);
}

/* --- a round --- */

/* out_again: the snapshot is out of date, and another round should follow at once. */
static enum err run_round(struct io *io, struct storage *storage, struct snapshot *snapshot,
                          bool *out_again)
{
    struct coordinator *coordinator = storage->repair->coordinator;
    count_damage(storage, snapshot);
    TRY(time_out(io, storage, snapshot, out_again));
    if (!*out_again)
        TRY(snapshot_note_unreadable(io, storage, snapshot));
    if (!*out_again)
        TRY(dispatch_review(io, storage, &coordinator->dispatch, snapshot, out_again));
    if (*out_again)
        return OK;
    weak_pack_search_step(io, storage, &coordinator->weak_packs, snapshot);
    snapshot->cluster.is_stable = seconds_until_stable(io, storage) == 0;
    memcpy(snapshot->cluster.stages, coordinator->plan.stages, sizeof coordinator->plan.stages);
    snapshot->cluster.seed = random_below(&storage_reactor(io, storage)->random, UINT64_MAX);
    plan_round(&snapshot->cluster, &coordinator->plan);
    uint32_t started =
        dispatch_run(io, storage, &coordinator->dispatch, snapshot, &coordinator->plan, out_again);
    publish(io, storage, snapshot, started);
    return OK;
}

static bool round_is_due(struct io *io, struct storage *storage, uint64_t hash)
{
    struct coordinator *coordinator = storage->repair->coordinator;
    uint64_t now_ns = io_now_ns(io);
    coordinator->was_deferred = now_ns < coordinator->rested_ns;
    if (!coordinator->has_backlog || hash != coordinator->planned_hash)
        return true;
    if (coordinator->was_deferred)
        return false;
    uint64_t rest_ns = coordinator->rested_ns - coordinator->planned_ns;
    if (!coordinator->is_quiet || coordinator->requests != coordinator->requests_served)
        return true;
    /* Writes seal volumes all the time, which alone creates no urgent work. */
    if (volumes_version(storage) != coordinator->planned_version)
        return now_ns >= coordinator->planned_ns + QUIET_RESTS * rest_ns;
    return now_ns >= coordinator->planned_ns + SETTLED_S * (IO_NS_PER_S + 2 * rest_ns);
}

static enum err tick(struct io *io, struct storage *storage, bool *out_again)
{
    struct coordinator *coordinator = storage->repair->coordinator;
    uint64_t requests = coordinator->requests;
    AUTO(drive_page) records = NULL;
    TRY(meta_drive_list(io, storage->meta, &records));
    TRY(volumes_refresh(io, storage));
    uint64_t hash = hash_records(records) + coordinator->drives_hash;
    if (!round_is_due(io, storage, hash))
        return OK;
    /* Otherwise this host learns of new drives, labels and profiles only every few seconds. */
    bool is_requested = requests != coordinator->requests_served;
    if (hash != coordinator->planned_hash || is_requested) {
        enum err err = placement_reconcile(io, storage);
        if (err != OK && is_requested)
            return err; /* repair goes on with what is known, but no promise is based on it */
        watch_drives(io, storage, coordinator);
        drive_page_free(TAKE(records));
        TRY(meta_drive_list(io, storage->meta, &records));
    }
    uint64_t version = volumes_version(storage);
    coordinator->is_quiet = false;
    AUTO(snapshot) snapshot = NULL;
    TRY(snapshot_take(io, storage, TAKE(records), &coordinator->sizes, &snapshot));
    if (snapshot->is_outdated)
        return OK; /* the worker's report brings the next round */
    TRY(run_round(io, storage, snapshot, out_again));
    if (*out_again)
        return OK;
    coordinator->planned_hash = hash;
    coordinator->planned_version = version;
    coordinator->planned_ns = io_now_ns(io);
    coordinator->rested_ns =
        coordinator->planned_ns + (uint64_t)snapshot->cluster.volume_count * REST_NS_PER_VOLUME;
    coordinator->requests_served = requests;
    return OK;
}

/* --- the fiber --- */

/* Another host looks after the volumes now, and reports on them. */
static void resign(struct storage *storage)
{
    struct repair *repair = storage->repair;
    repair->volume_count = repair->unreadable_count = repair->absence_count = 0;
    repair->degraded_listed = repair->degraded_in_volumes = repair->unreadable_in_volumes = 0;
    gauge_set(repair->volumes_gauge, 0);
    usage_publish(storage->metrics, &(struct storage_usage){0});
    repair_show(storage);
    repair->coordinator->has_backlog = false;
    repair->coordinator->dispatch.count = 0;
    repair->coordinator->weak_packs = (struct weak_pack_search){0};
    size_cache_deinit(&repair->coordinator->sizes);
}

static enum err step(struct io *io, struct task *task)
{
    struct storage *storage = task->owner;
    struct coordinator *coordinator = storage->repair->coordinator;
    bool again = false;
    watch_drives(io, storage, coordinator);
    if (!storage_is_steward(storage)) {
        resign(storage);
        return task_idle(task);
    }
    enum err err = tick(io, storage, &again);
    uint64_t now_ns = io_now_ns(io);
    if (err == OK && again)
        task->pause_ms = 0;
    else if (coordinator->was_deferred && coordinator->rested_ns > now_ns &&
             coordinator->rested_ns < now_ns + TICK_MS * IO_NS_PER_MS)
        task->next_ns = coordinator->rested_ns;
    return err;
}

const struct task_type COORDINATOR_TASK =
    TASK("repair-coordinator", step, TICK_MS, .timeout_ms = REPAIR_META_TIMEOUT_S * 1000,
         .completes_step = true);

/* --- storaged/backlog.h --- */

bool storage_backlog(const struct storage *storage, struct storage_backlog *out_backlog)
{
    const struct coordinator *coordinator = storage->repair->coordinator;
    if (!storage_is_steward(storage) || !coordinator->has_backlog)
        return false;
    *out_backlog = coordinator->backlog;
    return true;
}

enum err storage_backlog_refresh(struct io *io, struct storage *storage,
                                 struct storage_backlog *out_backlog)
{
    struct coordinator *coordinator = storage->repair->coordinator;
    uint64_t request = ++coordinator->requests;
    task_wake(io, &COORDINATOR_TASK, storage);
    while (coordinator->requests_served < request || !storage_backlog(storage, out_backlog)) {
        if (!storage_is_steward(storage) || atomic_load(&storage->stopping))
            return FAIL(ERR_FENCED, "this host is not the coordinator");
        TRY(io_sleep_ms(io, REFRESH_POLL_MS));
    }
    return OK;
}
