/* Finds out what is wrong with each volume, and keeps the accounts of a round. See planner.h. */
#include "planner.h"

#include "base/mem.h"
#include <assert.h>

enum {
    DRIVE_JOBS = 2,
    /* A small job spends most of its time waiting for the metadata, so more of them may overlap. */
    DRIVE_SMALL_JOBS = 8,
    DRIVE_SMALL_BYTES = 64 << 20,
    UNREADABLE_JOBS_MAX = 32, /* they occupy no drive, but a place in their worker's queue */
};

/* --- goals --- */

/* The drives in service. Free `drives` afterwards. */
struct service_pool {
    struct spread_drive *drives;
    uint16_t indexes[LADDER_DRIVES_MAX];
    uint32_t count;
};

static struct spread_pool list_in_service(const struct plan_cluster *cluster,
                                          struct service_pool *out)
{
    out->drives = mem_alloc_array(LADDER_DRIVES_MAX, sizeof *out->drives);
    out->count = 0;
    for (uint32_t i = 0; i < cluster->drive_count && out->count < LADDER_DRIVES_MAX; i++) {
        if (cluster->drives[i].standing != DRIVE_IN_SERVICE)
            continue;
        out->indexes[out->count] = (uint16_t)i;
        out->drives[out->count++] = (struct spread_drive){.site = cluster->drives[i].site};
    }
    return (struct spread_pool){out->drives, out->count};
}

static uint8_t widest_fit(struct planner *planner, struct spread_rule rule, uint8_t parity)
{
    assert(rule.host_failures <= HOST_FAILURES_MAX);
    assert(parity <= CODEC_PARITY_SHARDS_MAX);
    uint8_t *widest = &planner->widest[rule.host_failures][rule.domain][parity];
    if (*widest == 0) {
        struct service_pool pool;
        struct redundancy wanted = {CODEC_DATA_SHARDS_MAX, parity};
        struct redundancy fit =
            spread_profile(rule, wanted, parity, list_in_service(planner->cluster, &pool));
        mem_free(pool.drives);
        *widest = fit.data_shards + 1;
    }
    return *widest - 1;
}

bool planner_fits(struct planner *planner, struct spread_rule rule, struct redundancy profile)
{
    return profile.data_shards <= widest_fit(planner, rule, profile.parity_shards);
}

const struct goal *planner_goal(struct planner *planner, uint8_t storage_class)
{
    assert(storage_class < STORAGE_CLASS_COUNT);
    struct goal *goal = &planner->goals[storage_class];
    if (goal->known)
        return goal;
    goal->known = true;
    const struct plan_target *target = &planner->cluster->targets[storage_class];
    struct plan_placement placement = {.profile = target->profile};
    uint8_t widest = widest_fit(planner, target->rule, target->profile.parity_shards);
    if (placement.profile.data_shards > widest)
        placement.profile.data_shards = widest;
    if (placement.profile.data_shards == 0)
        return goal;

    struct service_pool pool;
    uint32_t chosen[META_SHARDS_MAX];
    bool drawn = spread_draw(target->rule, placement.profile,
                             list_in_service(planner->cluster, &pool), &planner->random, chosen);
    mem_free(pool.drives);
    if (!drawn)
        return goal;
    for (unsigned slot = 0; slot < plan_width(placement.profile); slot++)
        placement.drives[slot] = pool.indexes[chosen[slot]];
    goal->profile = placement.profile;
    goal->survives = place_survival(planner->cluster, &placement);
    return goal;
}

/* --- diagnosis --- */

struct spread_rule planner_rule(const struct planner *planner, const struct plan_volume *volume)
{
    struct spread_rule rule = planner->cluster->targets[volume->storage_class].rule;
    uint8_t parity = volume->placement.profile.parity_shards;
    return (struct spread_rule){rule.host_failures < parity ? rule.host_failures : parity,
                                parity > 0 ? rule.domain : DOMAIN_NONE};
}

bool planner_owns(const struct planner *planner, uint32_t volume)
{
    const struct plan_cluster *cluster = planner->cluster;
    return cluster->targets[cluster->volumes[volume].storage_class].fast == planner->fast;
}

uint32_t planner_slots(const struct planner *planner, const struct plan_placement *placement,
                       enum drive_standing standing)
{
    uint32_t slots = 0;
    for (unsigned slot = 0; slot < plan_width(placement->profile); slot++)
        slots |= (uint32_t)(planner->whole->drives[placement->drives[slot]].standing == standing)
                 << slot;
    return slots;
}

uint32_t planner_foreign_slots(const struct planner *planner,
                               const struct plan_placement *placement)
{
    uint32_t slots = 0;
    for (unsigned slot = 0; slot < plan_width(placement->profile); slot++) {
        const struct plan_drive *drive = &planner->whole->drives[placement->drives[slot]];
        slots |= (uint32_t)(drive->fast != planner->fast && drive->standing == DRIVE_IN_SERVICE)
                 << slot;
    }
    return slots;
}

bool planner_may_borrow(const struct planner *planner, const struct plan_volume *volume)
{
    return planner->fast && planner_slots(planner, &volume->placement, DRIVE_IN_SERVICE) !=
                                all_slots(volume->placement.profile);
}

static bool has_known_blocks(const struct planner *planner, const struct plan_volume *volume)
{
    return planner->cluster->lacks_range ? volume->bytes > 0 : volume->blocks > 0;
}

static bool should_reencode(struct planner *planner, const struct plan_volume *volume)
{
    const struct plan_target *target = &planner->cluster->targets[volume->storage_class];
    struct redundancy now = volume->placement.profile;
    struct redundancy goal = planner_goal(planner, volume->storage_class)->profile;
    if (!has_known_blocks(planner, volume) || volume->cannot_reencode || goal.data_shards == 0 ||
        profile_equal(now, goal))
        return false;
    if (target->may_hold_packs && goal.parity_shards < now.parity_shards)
        return false;
    /* Lost drives can lower the profile of new blocks. Stored blocks do not follow. */
    return (goal.parity_shards >= now.parity_shards || goal.parity_shards >= target->parity_min) &&
           (goal.data_shards >= now.data_shards || goal.data_shards >= target->data_shards_min);
}

/* Nobody waits for an offline drive that is being removed, so its shards are as good as lost. */
static bool drains_offline(const struct planner *planner, const struct plan_placement *placement)
{
    for (unsigned slot = 0; slot < plan_width(placement->profile); slot++) {
        const struct plan_drive *drive = &planner->whole->drives[placement->drives[slot]];
        if (drive->standing == DRIVE_DRAINING && !drive->online)
            return true;
    }
    return false;
}

static enum work_reason find_reason(struct planner *planner, const struct plan_volume *volume,
                                    struct survival survives, bool reencodes)
{
    const struct plan_placement *placement = &volume->placement;
    if (planner_slots(planner, placement, DRIVE_LOST) != 0 || drains_offline(planner, placement) ||
        volume->is_restorable)
        return WORK_REBUILD;
    if (reencodes && placement->profile.parity_shards <
                         planner_goal(planner, volume->storage_class)->profile.parity_shards)
        return WORK_TOLERANCE;
    bool drains = planner_slots(planner, placement, DRIVE_DRAINING) != 0;
    struct spread_rule rule = planner_rule(planner, volume);
    /* An empty volume puts nothing at risk, and during a hold it cannot be retired. */
    bool is_idle = planner->cluster->is_held && volume->blocks == 0;
    if (!is_idle && !survival_satisfies(survives, rule))
        return reencodes && !planner_fits(planner, rule, placement->profile) ? WORK_TOLERANCE
                                                                             : WORK_SPREAD;
    if (!drains && volume->cannot_reencode && has_known_blocks(planner, volume))
        return WORK_TOLERANCE; /* no job can help, but the work is not done either */
    if (drains)
        return WORK_DRAIN;
    return reencodes || planner_foreign_slots(planner, placement) != 0 ? WORK_PROFILE
                                                                       : WORK_BALANCE;
}

static int8_t count_spare(const struct plan_cluster *cluster,
                          const struct plan_placement *placement)
{
    int spare = -placement->profile.data_shards;
    for (unsigned slot = 0; slot < plan_width(placement->profile); slot++) {
        const struct plan_drive *drive = &cluster->drives[placement->drives[slot]];
        spare += drive->online && drive->standing != DRIVE_LOST;
    }
    return (int8_t)spare;
}

/* How many slots will move. For a badly spread volume this is an estimate. */
static unsigned count_moving(const struct planner *planner, const struct plan_volume *volume,
                             enum work_reason reason)
{
    const struct plan_placement *placement = &volume->placement;
    uint32_t slots = planner_slots(planner, placement, DRIVE_LOST) |
                     planner_slots(planner, placement, DRIVE_DRAINING) |
                     planner_foreign_slots(planner, placement);
    bool has_slot[PLAN_SITES_MAX] = {false};
    for (unsigned slot = 0; reason == WORK_SPREAD && slot < plan_width(placement->profile);
         slot++) {
        uint64_t host = planner->cluster->drives[placement->drives[slot]].site.host;
        slots |= (uint32_t)has_slot[host] << slot;
        has_slot[host] = true;
    }
    return slots != 0 ? (unsigned)__builtin_popcount(slots) : 1;
}

static void survey_volume(struct planner *planner, uint32_t index)
{
    const struct plan_volume *volume = &planner->cluster->volumes[index];
    const struct plan_placement *placement = &volume->placement;
    const struct goal *goal = planner_goal(planner, volume->storage_class);
    struct survival survives = place_survival(planner->cluster, placement);
    bool reencodes = should_reencode(planner, volume);
    enum work_reason reason = find_reason(planner, volume, survives, reencodes);
    int8_t spare = count_spare(planner->cluster, placement);
    planner->diagnoses[index] =
        (struct diagnosis){.reason = (uint8_t)reason, .spare = spare, .reencodes = reencodes};
    planner->degraded |= volume->blocks > 0 && spare < placement->profile.parity_shards;

    double slot_bytes = slot_space(volume, volume->bytes, placement->profile);
    for (unsigned slot = 0; slot < plan_width(placement->profile); slot++) {
        planner->loads[placement->drives[slot]].stored += slot_bytes;
        planner->loads[placement->drives[slot]].kept += reencodes ? 0 : slot_bytes;
    }

    struct redundancy final = reencodes ? goal->profile : placement->profile;
    struct footprint final_space = plan_footprint(volume, final);
    double final_slot_bytes = (double)final_space.slot_bytes;
    double final_payload_bytes = (double)shard_bytes(volume->bytes, final) * plan_width(final);
    bool ends_as_goal = reason != WORK_BALANCE && profile_equal(final, goal->profile);
    limits_add(&planner->limits, final, ends_as_goal ? goal->survives : survives, final_slot_bytes);
    planner->final_bytes += final_slot_bytes * plan_width(final);
    planner->doubt_bytes += reencodes ? (double)(final_space.bytes_max - final_space.bytes) : 0;
    planner->final_payload_bytes += final_payload_bytes;
    if (reason == WORK_BALANCE)
        return;

    bool moves =
        !reencodes || (reason == WORK_REBUILD &&
                       planner_fits(planner, planner_rule(planner, volume), placement->profile));
    double bytes = moves ? (double)shard_bytes(volume->bytes, placement->profile) *
                               count_moving(planner, volume, reason)
                         : final_payload_bytes;
    *(moves ? &planner->move_bytes : &planner->reencode_bytes) += bytes;
    planner->plan->remaining[reason].volumes++;
    planner->plan->remaining[reason].bytes += (uint64_t)bytes;
}

bool cluster_has_fast_tier(const struct plan_cluster *cluster)
{
    bool has = false;
    for (uint32_t i = 0; i < cluster->drive_count; i++)
        has |= cluster->drives[i].fast;
    for (unsigned id = 0; id < STORAGE_CLASS_COUNT; id++)
        has |= cluster->targets[id].fast;
    return has;
}

static struct plan_cluster view_of_tier(struct plan_cluster cluster, bool fast)
{
    struct plan_drive *drives = mem_alloc_array(cluster.drive_count + 1, sizeof *drives);
    for (uint32_t i = 0; i < cluster.drive_count; i++) {
        drives[i] = cluster.drives[i];
        if (drives[i].fast != fast && drives[i].standing == DRIVE_IN_SERVICE)
            drives[i].standing = DRIVE_DRAINING;
    }
    cluster.drives = drives;
    return cluster;
}

struct planner *planner_new(const struct plan_cluster *cluster, bool fast, struct plan *plan)
{
    assert(cluster->drive_count <= PLAN_DRIVES_MAX);
    assert(cluster->slot_bytes_min > 0);
    struct planner *planner = mem_new(struct planner);
    *plan = (struct plan){.job_count = 0};
    planner->whole = cluster;
    planner->tier = view_of_tier(*cluster, fast);
    planner->cluster = &planner->tier;
    planner->fast = fast;
    planner->plan = plan;
    planner->random = cluster->seed * UINT64_C(0x9e3779b97f4a7c15) | 1;
    planner->diagnoses = mem_alloc_array(cluster->volume_count + 1, sizeof *planner->diagnoses);
    for (uint32_t i = 0; i < cluster->drive_count; i++) {
        struct spread_site site = cluster->drives[i].site;
        assert((site.host | site.zone | site.rack) < PLAN_SITES_MAX);
        planner->loads[i].room_bytes = cluster->drives[i].room_bytes;
    }
    for (uint32_t i = 0; i < cluster->volume_count; i++) {
        planner->volume_count += planner_owns(planner, i);
        if (planner_owns(planner, i))
            survey_volume(planner, i);
        else
            planner->diagnoses[i] = (struct diagnosis){.reason = WORK_REASONS, .has_job = true};
    }
    return planner;
}

void planner_free(struct planner *planner)
{
    if (planner == NULL)
        return;
    mem_free(planner->diagnoses);
    mem_free((void *)(uintptr_t)planner->tier.drives);
    mem_free(planner);
}

/* --- jobs --- */

static unsigned queue_of(const struct planner *planner, const struct plan_job *job)
{
    struct diagnosis diagnosis = planner->diagnoses[job->volume];
    if (job->reason != WORK_REBUILD)
        return QUEUE_OTHER;
    return diagnosis.spare >= 0 && diagnosis.spare < QUEUE_OTHER ? (unsigned)diagnosis.spare
                                                                 : QUEUE_OTHER - 1;
}

static bool is_occupied(const struct drive_load *load, unsigned queue)
{
    uint32_t jobs = 0;
    float bytes = 0;
    for (unsigned i = queue == QUEUE_OTHER ? queue : 0; i <= queue; i++) {
        jobs += load->jobs[i];
        bytes += load->job_bytes[i];
    }
    return jobs >= (bytes < (float)DRIVE_SMALL_BYTES ? DRIVE_SMALL_JOBS : DRIVE_JOBS);
}

/* The drives whose job slots a job occupies: those it writes to and, for a copy, those it reads. A
 * rebuild reads k drives, so limiting its destinations limits its sources as well. */
static unsigned list_occupied(const struct planner *planner, const struct plan_job *job,
                              uint16_t out_drives[2 * META_SHARDS_MAX])
{
    const struct plan_placement *source = &planner->cluster->volumes[job->volume].placement;
    unsigned count = 0;
    for (unsigned slot = 0; slot < META_SHARDS_MAX; slot++) {
        if ((job->slots >> slot & 1) == 0)
            continue;
        out_drives[count++] = job->placement.drives[slot];
        if (job->action == PLAN_MOVE && planner->cluster->drives[source->drives[slot]].online)
            out_drives[count++] = source->drives[slot];
    }
    return count;
}

void planner_reserve(struct planner *planner, const struct plan_job *job)
{
    uint64_t room = jobs_room_needed(&planner->cluster->volumes[job->volume], job->bytes,
                                     job->placement.profile);
    for (uint32_t slots = job->slots; slots != 0; slots &= slots - 1) {
        uint32_t drive = job->placement.drives[__builtin_ctz(slots)];
        for (uint32_t i = 0; i < planner->cluster->drive_count; i++) {
            struct drive_load *load = &planner->loads[i];
            if (drives_share_space(planner->cluster, drive, i))
                load->room_bytes -= room < load->room_bytes ? room : load->room_bytes;
        }
    }
}

static void shift_loads(struct planner *planner, const struct plan_job *job)
{
    const struct plan_volume *volume = &planner->cluster->volumes[job->volume];
    const struct plan_placement *source = &volume->placement;
    bool is_kept = !planner->diagnoses[job->volume].reencodes;
    uint32_t vacated = job->action == PLAN_MOVE ? job->slots : all_slots(source->profile);
    double removed = slot_space(volume, job->bytes, source->profile);
    double added = slot_space(volume, job->bytes, job->placement.profile);
    planner_reserve(planner, job);
    for (unsigned slot = 0; slot < META_SHARDS_MAX; slot++) {
        if ((vacated >> slot & 1) != 0) {
            planner->loads[source->drives[slot]].stored -= removed;
            planner->loads[source->drives[slot]].kept -= is_kept ? removed : 0;
        }
        if ((job->slots >> slot & 1) != 0) {
            struct drive_load *load = &planner->loads[job->placement.drives[slot]];
            load->stored += added;
            load->kept += is_kept || job->action == PLAN_REENCODE ? added : 0;
        }
    }
}

void planner_account(struct planner *planner, const struct plan_job *job)
{
    planner->diagnoses[job->volume].has_job = true;
    planner->unreadable_jobs += planner->diagnoses[job->volume].spare < 0;
    if (job->action != PLAN_RETIRE)
        shift_loads(planner, job);
    if (job->stalled)
        return;
    planner->jobs[job->reason]++;
    uint16_t drives[2 * META_SHARDS_MAX];
    unsigned count = list_occupied(planner, job, drives);
    for (unsigned i = 0; i < count; i++) {
        struct drive_load *load = &planner->loads[drives[i]];
        load->jobs[queue_of(planner, job)]++;
        load->job_bytes[queue_of(planner, job)] +=
            (float)shard_bytes(job->bytes, job->placement.profile);
        planner->host_rebuilds[planner->cluster->drives[drives[i]].site.host] +=
            job->reason == WORK_REBUILD && job->bytes > 0;
    }
}

bool planner_is_busy(const struct planner *planner, const struct plan_job *job)
{
    if (planner->plan->job_count == PLAN_JOBS_MAX ||
        (planner->diagnoses[job->volume].spare < 0 &&
         planner->unreadable_jobs >= UNREADABLE_JOBS_MAX))
        return true;
    /* The coordinator of an older cluster runs every job itself. */
    uint16_t drives[2 * META_SHARDS_MAX];
    unsigned count = list_occupied(planner, job, drives);
    for (unsigned i = 0; i < count; i++) {
        if (is_occupied(&planner->loads[drives[i]], queue_of(planner, job)))
            return true;
    }
    return false;
}

static void assert_job_is_safe(const struct plan_cluster *cluster, const struct plan_job *job)
{
    const struct plan_placement *source = &cluster->volumes[job->volume].placement;
    for (uint32_t slots = job->slots; slots != 0; slots &= slots - 1) {
        uint16_t drive = job->placement.drives[__builtin_ctz(slots)];
        assert(drive_is_usable(&cluster->drives[drive]));               /* I24, I78 */
        assert(job->action != PLAN_MOVE || !place_uses(source, drive)); /* I25 */
    }
    if (job->reason == WORK_BALANCE) {
        struct survival after = place_survival(cluster, &job->placement);
        assert(survival_covers(after, place_survival(cluster, source))); /* I57 */
    }
}

enum attempt planner_start(struct planner *planner, const struct plan_job *job)
{
    assert_job_is_safe(planner->cluster, job);
    if (planner_is_busy(planner, job))
        return ATTEMPT_BUSY;
    planner->plan->jobs[planner->plan->job_count++] = *job;
    planner_account(planner, job);
    return ATTEMPT_STARTED;
}
