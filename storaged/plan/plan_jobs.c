/* Finds the next job for a volume that has a reason to move. See planner.h. */
#include "planner.h"

#include "base/compare.h"
#include "open_set.h"
#include <assert.h>
#include <stdio.h>

/* One volume, and what stands in its way. */
struct task {
    struct planner *planner;
    uint32_t index;
    const struct plan_volume *volume;
    const struct plan_target *target;
    struct diagnosis diagnosis;
    struct survival before;
    struct plan_obstacle *obstacle;
};

static struct task task_of(struct planner *planner, uint32_t index, struct plan_obstacle *obstacle)
{
    const struct plan_cluster *cluster = planner->cluster;
    const struct plan_volume *volume = &cluster->volumes[index];
    return (struct task){.planner = planner,
                         .index = index,
                         .volume = volume,
                         .target = &cluster->targets[volume->storage_class],
                         .diagnosis = planner->diagnoses[index],
                         .before = place_survival(cluster, &volume->placement),
                         .obstacle = obstacle};
}

/* --- sizes --- */

uint64_t jobs_slot_bytes(const struct planner *planner)
{
    const struct plan_cluster *cluster = planner->cluster;
    double total = 0;
    uint64_t smallest = UINT64_MAX;
    for (uint32_t i = 0; i < cluster->drive_count; i++) {
        if (!drive_is_usable(&cluster->drives[i]))
            continue;
        total += (double)cluster->drives[i].capacity_bytes;
        if (cluster->drives[i].capacity_bytes < smallest)
            smallest = cluster->drives[i].capacity_bytes;
    }
    if (total == 0)
        return cluster->slot_bytes_min;
    uint64_t stored = (uint64_t)(planner->final_bytes / total * (double)smallest);
    return open_set_seal_bytes(stored, smallest, cluster->slot_bytes_min);
}

uint64_t jobs_range_for(const struct plan_volume *volume, double space, struct redundancy profile)
{
    assert(volume->bytes > 0);
    return (uint64_t)(space / slot_space(volume, volume->bytes, profile) * (double)volume->bytes);
}

uint64_t jobs_room_needed(const struct plan_volume *volume, uint64_t bytes,
                          struct redundancy profile)
{
    if (volume->bytes == 0)
        return 0;
    uint64_t as_one_block = footprint_of_block(bytes, profile).slot_bytes_max;
    if (bytes <= volume->first_block_bytes)
        return as_one_block;
    double part = (double)bytes / (double)volume->bytes;
    double room = (double)plan_footprint(volume, profile).slot_bytes_max * part;
    return MAX((uint64_t)room, as_one_block);
}

uint64_t jobs_range_min(const struct plan_volume *volume)
{
    assert(volume->blocks > 0);
    uint64_t bytes = volume->first_block_bytes > 0
                         ? volume->first_block_bytes
                         : (volume->bytes + volume->blocks - 1) / volume->blocks;
    return bytes < volume->bytes ? bytes : volume->bytes;
}

/* The part of each destination that a job must leave free, if it would usually leave `percent`.
 * Data that enters the fast tier stops where new blocks do, and borrowing leaves room for clients.
 */
static unsigned margin_of(const struct task *task, unsigned percent)
{
    const struct planner *planner = task->planner;
    if (planner->cluster == planner->whole)
        return GROWTH_MARGIN_PERCENT;
    if (task->diagnosis.reason == WORK_REBUILD ||
        planner_foreign_slots(planner, &task->volume->placement) == 0)
        return percent;
    return planner->fast ? FAST_MARGIN_PERCENT : GROWTH_MARGIN_PERCENT;
}

/* --- obstacles --- */

/* A lack of space says more than a lack of drives, and the smaller need is the easier to meet. */
static void note_no_space(struct task *task, const struct demand *demand, struct redundancy profile,
                          uint32_t drives)
{
    const struct plan_cluster *cluster = task->planner->cluster;
    struct plan_obstacle obstacle = *task->obstacle;
    obstacle.kind = OBSTACLE_SPACE;
    obstacle.profile = profile;
    obstacle.drives = drives;
    obstacle.drives_with_room = 0;
    uint64_t capacity = 0;
    const struct plan_drive *fullest = NULL;
    for (uint32_t i = 0; i < cluster->drive_count; i++) {
        bool has_room = place_accepts(task->planner, demand, i);
        obstacle.drives_with_room += has_room;
        const struct plan_drive *drive = &cluster->drives[i];
        if (has_room || !drive_is_usable(drive))
            continue;
        capacity = drive->capacity_bytes > capacity ? drive->capacity_bytes : capacity;
        if ((demand->avoided == NULL || !place_uses(demand->avoided, i)) &&
            (fullest == NULL || drive->room_bytes < fullest->room_bytes))
            fullest = drive;
    }
    (void)snprintf(obstacle.fullest, sizeof obstacle.fullest, "%s", /* the end may be cut off */
                   fullest != NULL && fullest->name != NULL ? fullest->name : "");
    obstacle.room_bytes = demand->room_bytes + capacity / 100 * demand->margin_percent;
    if (task->obstacle->kind != OBSTACLE_SPACE || obstacle.room_bytes < task->obstacle->room_bytes)
        *task->obstacle = obstacle;
}

static struct demand without_space(struct demand demand)
{
    demand.room_bytes = 0;
    return demand;
}

/* --- moves --- */

/* A missing shard is worse than a badly placed one, so the rule need not hold. A host still takes
 * no more than m shards, unless it had the shard before. */
static bool is_tolerable_replacement(const struct task *task,
                                     const struct plan_placement *placement, unsigned slot)
{
    const struct plan_drive *drives = task->planner->cluster->drives;
    uint64_t host = drives[placement->drives[slot]].site.host;
    unsigned on_host = 0;
    for (unsigned i = 0; i < plan_width(placement->profile); i++)
        on_host += drives[placement->drives[i]].standing != DRIVE_LOST &&
                   drives[placement->drives[i]].site.host == host;
    return planner_rule(task->planner, task->volume).host_failures == 0 ||
           on_host <= placement->profile.parity_shards ||
           host == drives[task->volume->placement.drives[slot]].site.host;
}

/* Replace as many of `slots` as possible. */
static uint32_t replace_each(struct task *task, struct demand demand, uint32_t slots,
                             struct plan_placement *placement)
{
    uint32_t replaced = 0;
    for (; slots != 0; slots &= slots - 1) {
        unsigned slot = (unsigned)__builtin_ctz(slots);
        struct plan_placement next = *placement;
        bool found = place_slots(task->planner, &demand, 1u << slot, &next) != 0 &&
                     is_tolerable_replacement(task, &next, slot);
        if (!found && demand.rule.domain != DOMAIN_NONE) {
            /* The only zone with room may have no host with room. */
            struct demand anywhere = demand;
            anywhere.rule.domain = DOMAIN_NONE;
            found = place_slots(task->planner, &anywhere, 1u << slot, &next) != 0 &&
                    is_tolerable_replacement(task, &next, slot);
        }
        if (found) {
            *placement = next;
            replaced |= 1u << slot;
        }
    }
    return replaced;
}

/* Move draining slots, all of them or else one, without going below the promised tolerance. */
static uint32_t replace_draining(struct task *task, struct demand demand, uint32_t slots,
                                 struct plan_placement *placement)
{
    struct survival floor = survival_promised(task->before, task->target);
    const uint32_t tries[] = {slots, slots & -slots};
    for (unsigned i = 0; i < 2; i++) {
        struct plan_placement next = *placement;
        if (place_slots(task->planner, &demand, tries[i], &next) != tries[i] ||
            !survival_covers(place_survival(task->planner->cluster, &next), floor))
            continue;
        place_refine(task->planner, &demand, tries[i], &next);
        *placement = next;
        return tries[i];
    }
    return 0;
}

static uint32_t relocate(struct task *task, struct demand demand, struct plan_placement *placement)
{
    struct plan_placement next = *placement;
    if (task->diagnosis.spare < next.profile.parity_shards)
        return 0; /* copying needs every drive; an offline one is soon back or given up */
    uint32_t moving = place_relocate(task->planner, &demand, &next);
    if (moving == 0 ||
        !survival_covers(place_survival(task->planner->cluster, &next), task->before))
        return 0;
    place_refine(task->planner, &demand, moving, &next);
    *placement = next;
    return moving;
}

/* Returns the slots to move, and their new drives in `out_placement`. */
static uint32_t find_move(struct task *task, struct demand demand,
                          struct plan_placement *out_placement)
{
    struct planner *planner = task->planner;
    *out_placement = task->volume->placement;
    uint32_t lost = planner_slots(planner, out_placement, DRIVE_LOST);
    uint32_t draining = planner_slots(planner, out_placement, DRIVE_DRAINING);
    if (lost != 0)
        return replace_each(task, demand, lost, out_placement);
    /* A re-encoding takes the whole volume to its tier. */
    if (draining == 0 && !task->diagnosis.reencodes)
        draining = planner_foreign_slots(planner, out_placement);
    if (draining != 0)
        return replace_draining(task, demand, draining, out_placement);
    return task->diagnosis.reason == WORK_PROFILE ? 0 : relocate(task, demand, out_placement);
}

static enum attempt try_move(struct task *task)
{
    const struct plan_volume *volume = task->volume;
    struct redundancy profile = volume->placement.profile;
    struct demand demand = {.rule = planner_rule(task->planner, volume),
                            .slot_space = slot_space(volume, volume->bytes, profile),
                            .room_bytes = jobs_room_needed(volume, volume->bytes, profile),
                            .is_rebuild = task->diagnosis.reason == WORK_REBUILD,
                            .shunned_host = volume->shunned_host,
                            .avoided = &volume->placement};
    demand.margin_percent = margin_of(task, demand.is_rebuild ? 0 : GROWTH_MARGIN_PERCENT);
    struct plan_job job = {.action = PLAN_MOVE,
                           .reason = task->diagnosis.reason,
                           .volume = task->index,
                           .bytes = volume->bytes};
    job.slots = find_move(task, demand, &job.placement);
    if (job.slots != 0)
        return planner_start(task->planner, &job);
    uint32_t slots = find_move(task, without_space(demand), &job.placement);
    if (slots != 0)
        note_no_space(task, &demand, profile, (uint32_t)__builtin_popcount(slots));
    return ATTEMPT_BLOCKED;
}

/* I642: a shard on an ordinary drive is better than none. */
static enum attempt try_borrow(struct task *task)
{
    struct planner *planner = task->planner;
    planner->cluster = planner->whole;
    enum attempt attempt = try_move(task);
    planner->cluster = &planner->tier;
    return attempt;
}

bool jobs_can_replace(struct planner *planner, uint32_t volume, unsigned slot)
{
    struct task task = {.planner = planner, .volume = &planner->cluster->volumes[volume]};
    struct plan_placement placement = task.volume->placement;
    struct demand demand = {.rule = planner_rule(planner, task.volume),
                            .room_bytes = 1,
                            .avoided = &task.volume->placement};
    planner->cluster = planner->fast ? planner->whole : &planner->tier;
    bool can = replace_each(&task, demand, 1u << slot, &placement) != 0;
    planner->cluster = &planner->tier;
    return can;
}

/* --- re-encoding --- */

static bool find_placement(struct task *task, const struct demand *demand,
                           struct plan_placement *placement)
{
    uint32_t slots = all_slots(placement->profile);
    if (place_slots(task->planner, demand, slots, placement) != slots)
        return false;
    struct survival after = place_survival(task->planner->cluster, placement);
    return survival_satisfies(after, demand->rule) &&
           survival_covers(after, survival_promised(task->before, task->target));
}

/* Reads use the data slots, which must not always be on the emptiest drives. */
static void shuffle(struct planner *planner, struct plan_placement *placement)
{
    for (unsigned i = plan_width(placement->profile); i > 1; i--) {
        uint64_t other = random_below(&planner->random, i);
        uint16_t drive = placement->drives[i - 1];
        placement->drives[i - 1] = placement->drives[other];
        placement->drives[other] = drive;
    }
}

static uint64_t room_for_each_slot(const struct planner *planner, const struct demand *demand,
                                   const struct plan_placement *placement)
{
    uint64_t room = UINT64_MAX;
    for (unsigned slot = 0; slot < plan_width(placement->profile); slot++) {
        uint32_t drive = placement->drives[slot];
        unsigned sharers = 1;
        for (unsigned other = 0; other < plan_width(placement->profile); other++)
            sharers += other != slot &&
                       drives_share_space(planner->cluster, drive, placement->drives[other]);
        room = MIN(place_room(planner, demand, drive) / sharers, room);
    }
    return room;
}

static enum attempt start_reencoding(struct task *task, const struct demand *demand,
                                     struct plan_job *job)
{
    struct planner *planner = task->planner;
    place_refine(planner, demand, job->slots, &job->placement);
    shuffle(planner, &job->placement);
    struct survival after = place_survival(planner->cluster, &job->placement);
    assert(survival_satisfies(after, demand->rule));                               /* I26 */
    assert(survival_covers(after, survival_promised(task->before, task->target))); /* I57 */
    /* If a shared file system cannot take even one block, its budget refuses the writes. */
    uint64_t least =
        jobs_room_needed(task->volume, jobs_range_min(task->volume), job->placement.profile);
    job->room_bytes = MAX(room_for_each_slot(planner, demand, &job->placement), least);
    return planner_start(planner, job);
}

/* The largest range that the drives have room for, down to a single block. */
static enum attempt try_profile(struct task *task, struct redundancy profile)
{
    const struct plan_volume *volume = task->volume;
    struct redundancy old = volume->placement.profile;
    bool shrinks = plan_footprint(volume, profile).bytes < plan_footprint(volume, old).bytes;
    bool is_rebuild = task->diagnosis.reason == WORK_REBUILD;
    struct demand demand = {.rule = task->target->rule,
                            .shunned_host = volume->shunned_host,
                            .margin_percent =
                                margin_of(task, shrinks || is_rebuild ? 0 : GROWTH_MARGIN_PERCENT)};
    struct plan_job job = {
        .action = PLAN_REENCODE,
        .reason = task->diagnosis.reason,
        .volume = task->index,
        .placement = {.profile = profile},
        .slots = all_slots(profile),
        .bytes = jobs_range_for(volume, (double)jobs_slot_bytes(task->planner), profile)};
    if (!find_placement(task, &demand, &job.placement))
        return ATTEMPT_BLOCKED;
    if (volume->bytes <= job.bytes + job.bytes / 2)
        job.bytes = volume->bytes; /* leave no small remainder */
    for (uint64_t least = jobs_range_min(volume);; job.bytes /= 4) {
        job.bytes = job.bytes > least ? job.bytes : least;
        demand.slot_space = slot_space(volume, job.bytes, profile);
        demand.room_bytes = jobs_room_needed(volume, job.bytes, profile);
        if (find_placement(task, &demand, &job.placement))
            return start_reencoding(task, &demand, &job);
        if (job.bytes == least)
            break;
    }
    note_no_space(task, &demand, profile, plan_width(profile));
    return ATTEMPT_BLOCKED;
}

/* {0, 0}: the volume cannot be re-encoded. */
static struct redundancy choose_profile(const struct task *task)
{
    const struct plan_volume *volume = task->volume;
    struct redundancy old = volume->placement.profile;
    struct redundancy goal = planner_goal(task->planner, volume->storage_class)->profile;
    struct redundancy none = {0, 0};
    if (volume->bytes == 0 || volume->blocks == 0 || volume->cannot_reencode)
        return none;
    if (task->diagnosis.spare < 0)
        return volume->is_restorable ? goal : none;
    if (task->diagnosis.reencodes)
        return goal;
    /* With the same profile, re-encoding divides slots that no single drive has room for, or
     * separates the readable blocks from the others. */
    return profile_equal(old, goal) || volume->has_unreadable ? old : none;
}

bool jobs_can_reencode(struct planner *planner, uint32_t volume)
{
    struct task task = task_of(planner, volume, NULL);
    struct plan_placement placement = {.profile = choose_profile(&task)};
    if (placement.profile.data_shards == 0)
        return false;
    struct demand demand = {
        .rule = task.target->rule,
        .room_bytes = jobs_room_needed(task.volume, jobs_range_min(task.volume), placement.profile),
        .margin_percent = GROWTH_MARGIN_PERCENT};
    return find_placement(&task, &demand, &placement);
}

static enum attempt try_reencode(struct task *task)
{
    struct redundancy old = task->volume->placement.profile;
    struct redundancy goal = choose_profile(task);
    if (goal.data_shards == 0)
        return ATTEMPT_BLOCKED;
    enum attempt attempt = try_profile(task, goal);
    /* Data that lacks parity gets it now on the drives that there are, and is widened later. */
    while (attempt == ATTEMPT_BLOCKED && old.parity_shards < goal.parity_shards &&
           goal.data_shards > old.data_shards) {
        struct plan_obstacle obstacle = *task->obstacle;
        goal.data_shards--;
        attempt = try_profile(task, goal);
        if (obstacle.kind == OBSTACLE_SPACE)
            *task->obstacle = obstacle;
    }
    return attempt;
}

/* --- choosing between them --- */

/* Offline shards may come back. If all are gone for good, a move finishes without the unreadable
 * blocks and so releases the lost drives. */
static bool awaits_drives(const struct task *task)
{
    const struct plan_cluster *cluster = task->planner->cluster;
    const struct plan_placement *placement = &task->volume->placement;
    if (task->diagnosis.spare >= 0 || task->volume->blocks == 0)
        return false;
    for (unsigned slot = 0; slot < plan_width(placement->profile); slot++) {
        const struct plan_drive *drive = &cluster->drives[placement->drives[slot]];
        if (drive->standing == DRIVE_LOST ? drive->may_return && task->volume->blocks > 0
                                          : !drive->online)
            return true;
    }
    return false;
}

/* A rebuild of lost slots finishes without such a block, because it deletes nothing (I112). */
bool jobs_avoid_move(const struct planner *planner, uint32_t volume)
{
    const struct plan_volume *facts = &planner->cluster->volumes[volume];
    return facts->is_restorable ||
           (facts->has_unreadable && planner_slots(planner, &facts->placement, DRIVE_LOST) == 0);
}

static bool prefers_move(struct task *task)
{
    if (jobs_avoid_move(task->planner, task->index))
        return false;
    if (!task->diagnosis.reencodes)
        return true;
    /* A rebuild writes one shard per block, and so restores redundancy sooner. */
    return task->diagnosis.reason == WORK_REBUILD &&
           planner_fits(task->planner, planner_rule(task->planner, task->volume),
                        task->volume->placement.profile);
}

static void explain_lack_of_drives(struct task *task)
{
    struct plan_obstacle *obstacle = task->obstacle;
    struct redundancy old = task->volume->placement.profile;
    struct redundancy goal = planner_goal(task->planner, task->volume->storage_class)->profile;
    bool only_narrower = !task->diagnosis.reencodes && goal.data_shards > 0 &&
                         goal.data_shards < old.data_shards &&
                         goal.parity_shards >= old.parity_shards;
    if (task->volume->cannot_reencode) {
        obstacle->kind = OBSTACLE_STRANDED;
        return;
    }
    for (unsigned slot = 0; slot < plan_width(old); slot++) {
        if (task->planner->cluster->drives[task->volume->placement.drives[slot]].may_return) {
            obstacle->kind = OBSTACLE_HOST;
            return;
        }
    }
    obstacle->kind = only_narrower ? OBSTACLE_NARROWER : OBSTACLE_DRIVES;
    obstacle->profile = task->diagnosis.reencodes || only_narrower ? goal : old;
    obstacle->drives = plan_width(task->diagnosis.reencodes ? goal : old);
}

enum attempt jobs_plan(struct planner *planner, uint32_t volume, struct plan_obstacle *out_obstacle)
{
    const struct plan_cluster *cluster = planner->cluster;
    struct task task = task_of(planner, volume, out_obstacle);
    *out_obstacle = (struct plan_obstacle){
        .reason = task.diagnosis.reason,
        .volume = task.volume->id,
        .fast = planner->fast,
        .changes_tier = task.diagnosis.reason == WORK_PROFILE &&
                        planner_foreign_slots(planner, &task.volume->placement) != 0};
    if (task.volume->is_restorable && jobs_can_reencode(planner, volume))
        return try_reencode(&task);
    if (awaits_drives(&task)) {
        out_obstacle->kind = OBSTACLE_UNREADABLE;
        out_obstacle->profile = task.volume->placement.profile;
        out_obstacle->drives = (uint32_t)-task.diagnosis.spare;
        return ATTEMPT_BLOCKED;
    }
    bool moves_first = prefers_move(&task);
    enum attempt attempt = moves_first ? try_move(&task) : try_reencode(&task);
    if (attempt == ATTEMPT_BLOCKED)
        attempt = moves_first ? try_reencode(&task) : try_move(&task);
    if (attempt == ATTEMPT_BLOCKED && task.volume->blocks > 0 &&
        planner_may_borrow(planner, task.volume))
        attempt = try_borrow(&task);
    bool retires = attempt == ATTEMPT_BLOCKED && task.volume->blocks == 0;
    if (retires && cluster->is_held) { /* the commit would refuse it (I51) */
        out_obstacle->kind = OBSTACLE_HELD;
        return ATTEMPT_BLOCKED;
    }
    /* Only the unavailable range can tell whether the volume may retire, or what it holds. */
    if (attempt == ATTEMPT_BLOCKED && cluster->lacks_range && task.volume->bytes == 0) {
        out_obstacle->kind = OBSTACLE_RANGE;
        return ATTEMPT_BLOCKED;
    }
    if (retires)
        return planner_start(planner, &(struct plan_job){.action = PLAN_RETIRE,
                                                         .reason = task.diagnosis.reason,
                                                         .volume = volume,
                                                         .placement = task.volume->placement});
    if (attempt == ATTEMPT_BLOCKED && out_obstacle->kind == OBSTACLE_NONE)
        explain_lack_of_drives(&task);
    return attempt;
}
