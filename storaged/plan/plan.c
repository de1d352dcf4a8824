/* Orders the work of one round. See plan.h. */
#include "plan.h"

#include "base/mem.h"
#include "planner.h"
#include <assert.h>

enum {
    /* A round gives up on volumes of one urgency after this many that cannot start. It begins at a
     * random volume, so those that can are found in a later round. */
    FAILURES_MAX = 48,
    SPARES = CODEC_PARITY_SHARDS_MAX + 2,
};

/* --- running jobs --- */

static bool must_cancel(struct planner *planner, const struct plan_job *job)
{
    const struct plan_cluster *cluster = planner->cluster;
    const struct plan_volume *volume = &cluster->volumes[job->volume];
    bool borrows = job->action == PLAN_MOVE && planner_may_borrow(planner, volume);
    const struct plan_drive *drives = borrows ? planner->whole->drives : cluster->drives;
    for (uint32_t slots = job->slots; slots != 0; slots &= slots - 1) {
        const struct plan_drive *drive = &drives[job->placement.drives[__builtin_ctz(slots)]];
        if (drive->standing != DRIVE_IN_SERVICE || !drive->online)
            return true;
    }
    /* A volume has one job at a time, and a lost shard must not wait for a lesser one. */
    uint32_t lost = planner_slots(planner, &volume->placement, DRIVE_LOST);
    if (job->action == PLAN_MOVE && job->stalled && jobs_avoid_move(planner, job->volume) &&
        (job->reason == WORK_BALANCE || jobs_can_reencode(planner, job->volume)))
        return true;
    if (job->action == PLAN_MOVE)
        return lost != 0 && (lost & job->slots) == 0;
    if (job->stalled && lost != 0 && !volume->is_restorable &&
        planner->diagnoses[job->volume].spare >= 0 &&
        planner_fits(planner, planner_rule(planner, volume), volume->placement.profile))
        return true; /* a move rebuilds the blocks that can be read */
    /* The operator may have taken back a decision to lower the parity. */
    uint8_t parity = job->placement.profile.parity_shards;
    return parity < volume->placement.profile.parity_shards &&
           parity < cluster->targets[volume->storage_class].parity_min;
}

static void review_running(struct planner *planner)
{
    struct plan *plan = planner->plan;
    for (uint32_t i = 0; i < planner->cluster->running_count; i++) {
        struct plan_job job = planner->cluster->running[i];
        assert(job.volume < planner->cluster->volume_count);
        if (!planner_owns(planner, job.volume)) {
            planner_reserve(planner, &job);
            continue;
        }
        struct diagnosis *diagnosis = &planner->diagnoses[job.volume];
        job.reason = diagnosis->reason;
        job.stalled = job.stalled || diagnosis->spare < 0;
        if (job.reason == WORK_BALANCE) {
            plan->remaining[WORK_BALANCE].volumes++;
            plan->remaining[WORK_BALANCE].bytes += shard_bytes(job.bytes, job.placement.profile) *
                                                   (unsigned)__builtin_popcount(job.slots);
        }
        if (!must_cancel(planner, &job)) {
            planner_account(planner, &job);
            uint64_t *remaining = &plan->remaining[job.reason].bytes;
            *remaining -= job.written_bytes < *remaining ? job.written_bytes : *remaining;
        } else if (plan->cancel_count < PLAN_JOBS_MAX) {
            plan->cancels[plan->cancel_count++] = i;
        }
        diagnosis->has_job = true;
    }
}

/* --- new jobs --- */

/* Within a reason, volumes with the fewest spare shards come first. 0: fewer than k are online. */
static unsigned urgency_of(struct diagnosis diagnosis)
{
    return diagnosis.spare < 0 ? 0 : (unsigned)diagnosis.spare + 1;
}

/* The outcome for the volumes of one reason. */
struct outcome {
    bool proceeds; /* some job has started, or only waits for its turn */
    struct plan_obstacle obstacle;
};

static void plan_urgency(struct planner *planner, enum work_reason reason, unsigned urgency,
                         struct outcome *outcome)
{
    const struct plan_cluster *cluster = planner->cluster;
    uint32_t first = (uint32_t)random_below(&planner->random, cluster->volume_count);
    uint32_t failures = 0;
    for (uint32_t i = 0; i < cluster->volume_count && failures < FAILURES_MAX; i++) {
        uint32_t index = (first + i) % cluster->volume_count;
        struct diagnosis diagnosis = planner->diagnoses[index];
        if (diagnosis.reason != reason || urgency_of(diagnosis) != urgency || diagnosis.has_job ||
            cluster->volumes[index].postponed)
            continue;
        if (reason == WORK_PROFILE &&
            cluster->targets[cluster->volumes[index].storage_class].may_hold_packs)
            continue;
        struct plan_obstacle obstacle;
        enum attempt attempt = jobs_plan(planner, index, &obstacle);
        failures += attempt != ATTEMPT_STARTED;
        if (attempt != ATTEMPT_BLOCKED)
            outcome->proceeds = true;
        else if (outcome->obstacle.kind == OBSTACLE_NONE ||
                 (obstacle.kind == outcome->obstacle.kind &&
                  obstacle.volume < outcome->obstacle.volume))
            outcome->obstacle = obstacle; /* the lowest id, so that the message stays the same */
    }
}

/* True if work of this reason is under way. */
static bool plan_reason(struct planner *planner, enum work_reason reason)
{
    struct plan *plan = planner->plan;
    uint32_t urgencies = 0;
    for (uint32_t i = 0; i < planner->cluster->volume_count; i++) {
        if (planner->diagnoses[i].reason == reason)
            urgencies |= 1u << urgency_of(planner->diagnoses[i]);
    }
    struct outcome outcome = {.proceeds = planner->jobs[reason] > 0};
    for (unsigned urgency = 0; urgency < SPARES; urgency++) {
        if ((urgencies >> urgency & 1) != 0)
            plan_urgency(planner, reason, urgency, &outcome);
    }
    /* Space that running jobs have reserved is no obstacle: their sources will free as much. */
    if (outcome.obstacle.kind == OBSTACLE_NONE ||
        (outcome.proceeds && outcome.obstacle.kind == OBSTACLE_SPACE))
        return outcome.proceeds;
    if (!outcome.proceeds)
        plan->blocked_reasons |= 1u << reason;
    if (plan->obstacle.kind == OBSTACLE_NONE)
        plan->obstacle = outcome.obstacle;
    return outcome.proceeds;
}

static void plan_balance(struct planner *planner, bool others_come_first)
{
    struct plan *plan = planner->plan;
    if (others_come_first) {
        plan->remaining[WORK_BALANCE].bytes += (uint64_t)balance_forecast(planner);
        return;
    }
    /* Urgent work that lacks space on some drives gets it by moving shards off them. */
    bool makes_room = plan->obstacle.kind == OBSTACLE_SPACE;
    bool is_due = planner->cluster->is_stable || makes_room;
    balance_plan(planner, is_due && (!planner->degraded || makes_room));
    if (plan->remaining[WORK_BALANCE].volumes == 0 || planner->jobs[WORK_BALANCE] > 0)
        return;
    if (planner->degraded && plan->obstacle.kind == OBSTACLE_NONE)
        plan->obstacle = (struct plan_obstacle){.kind = OBSTACLE_DEGRADED, .reason = WORK_BALANCE};
    plan->blocked_reasons |= (uint32_t)planner->degraded << WORK_BALANCE;
    plan->awaits_stability |= !is_due && !planner->degraded;
}

/* The work from `first` on waits for `kind`. */
static void report_waiting(struct planner *planner, enum work_reason first,
                           enum plan_obstacle_kind kind)
{
    struct plan *plan = planner->plan;
    balance_plan(planner, false);
    for (enum work_reason reason = first; reason < WORK_REASONS; reason++) {
        if (plan->remaining[reason].volumes == 0 || planner->jobs[reason] > 0)
            continue;
        plan->blocked_reasons |= 1u << reason;
        if (plan->obstacle.kind == OBSTACLE_NONE)
            plan->obstacle = (struct plan_obstacle){.kind = kind, .reason = reason};
    }
}

/* `earlier` has the jobs that this round starts in the other tier; it may be NULL. */
static void plan_tier(const struct plan_cluster *cluster, bool fast, const struct plan *earlier,
                      struct plan *out_plan)
{
    AUTO(planner) planner = planner_new(cluster, fast, out_plan);
    if (planner->volume_count == 0)
        return;
    for (uint32_t i = 0; earlier != NULL && i < earlier->job_count; i++)
        planner_reserve(planner, &earlier->jobs[i]);
    review_running(planner);
    bool proceeds = false;
    enum work_reason last = cluster->is_held ? WORK_SPREAD : WORK_DRAIN;
    for (enum work_reason reason = WORK_REBUILD; reason <= last; reason++) {
        if (out_plan->remaining[reason].volumes > 0)
            proceeds |= plan_reason(planner, reason);
    }
    if (cluster->is_held)
        report_waiting(planner, WORK_DRAIN, OBSTACLE_HELD);
    else if (cluster->lacks_range)
        report_waiting(planner, WORK_PROFILE, OBSTACLE_RANGE);
    if (cluster->is_held || cluster->lacks_range)
        return;
    if (out_plan->remaining[WORK_PROFILE].volumes > 0) {
        out_plan->awaits_stability = !cluster->is_stable;
        if (cluster->is_stable && !proceeds)
            proceeds = plan_reason(planner, WORK_PROFILE);
    }
    bool profile_waits = out_plan->awaits_stability && out_plan->obstacle.kind != OBSTACLE_SPACE;
    plan_balance(planner, proceeds || profile_waits);
}

/* Jobs that do not fit in are planned again by the next round. */
static void add_fast_plan(struct plan *plan, const struct plan *fast)
{
    for (uint32_t i = 0; i < fast->job_count && plan->job_count < PLAN_JOBS_MAX; i++)
        plan->jobs[plan->job_count++] = fast->jobs[i];
    for (uint32_t i = 0; i < fast->cancel_count && plan->cancel_count < PLAN_JOBS_MAX; i++)
        plan->cancels[plan->cancel_count++] = fast->cancels[i];
    for (unsigned reason = 0; reason < WORK_REASONS; reason++) {
        plan->remaining[reason].volumes += fast->remaining[reason].volumes;
        plan->remaining[reason].bytes += fast->remaining[reason].bytes;
    }
    if (plan->obstacle.kind == OBSTACLE_NONE ||
        (fast->obstacle.kind != OBSTACLE_NONE && fast->obstacle.reason < plan->obstacle.reason))
        plan->obstacle = fast->obstacle;
    plan->blocked_reasons |= fast->blocked_reasons;
    plan->awaits_stability |= fast->awaits_stability;
    plan->stages[true] = fast->stages[true];
}

/* The packer moves them, but the work is not done before it has. */
static void add_weak_packs(const struct plan_cluster *cluster, struct plan *plan)
{
    bool remain = false;
    for (unsigned id = 0; id < STORAGE_CLASS_COUNT; id++)
        remain |= cluster->targets[id].may_hold_packs;
    if (remain && plan->remaining[WORK_PROFILE].volumes == 0)
        plan->remaining[WORK_PROFILE].volumes = 1;
    if (remain && cluster->has_stuck_pack && plan->obstacle.kind == OBSTACLE_NONE) {
        plan->obstacle = (struct plan_obstacle){.kind = OBSTACLE_PACKS, .reason = WORK_PROFILE};
        plan->blocked_reasons |= 1u << WORK_PROFILE;
    }
}

void plan_round(const struct plan_cluster *cluster, struct plan *out_plan)
{
    plan_tier(cluster, false, NULL, out_plan);
    if (cluster_has_fast_tier(cluster)) {
        AUTO_FREE struct plan *fast = mem_new(struct plan);
        plan_tier(cluster, true, out_plan, fast);
        add_fast_plan(out_plan, fast);
    }
    add_weak_packs(cluster, out_plan);
}

bool plan_is_finished(const struct plan *plan)
{
    for (unsigned reason = 0; reason < WORK_REASONS; reason++) {
        if (plan->remaining[reason].volumes > 0)
            return false;
    }
    return true;
}
