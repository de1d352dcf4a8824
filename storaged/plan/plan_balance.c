/* Evens out the fill of the drives. See planner.h, and enum plan_stage for the three stages.
 *
 * Balancing begins when a drive is START_PERCENT off its share and goes on to STOP_PERCENT, so that
 * ordinary writes and deletions do not keep it running. Every job shifts bytes from a fuller drive
 * to one that is clearly emptier, which bounds the number of jobs (I58).
 *
 * Shares follow the capacity, but other files or the metadata can fill a drive that stores no more
 * than its share. Such a drive counts as the fullest until it has space again. No job returns
 * enough to fill it anew, because a destination must keep a larger margin. */
#include "planner.h"

#include "base/compare.h"

enum {
    START_PERCENT = 5,
    STOP_PERCENT = 2,
    SPLIT_PERCENT = 7,  /* a split writes k + m shards in order to shift one */
    MARGIN_PERCENT = 5, /* of a destination's capacity stays free */
    FULL_PERCENT = 2,   /* with less than this free above its reserve, a drive is full */
    NOISE_DIVISOR = 8,  /* differences below this part of the smallest slot are ignored */
    VOLUMES_EXAMINED_MAX = 4096,
    BUSY_MAX = 64,
};

static_assert(FULL_PERCENT < MARGIN_PERCENT);

/* --- drives --- */

static double capacity_of(const struct planner *planner, uint32_t drive)
{
    return (double)planner->cluster->drives[drive].capacity_bytes;
}

static bool is_full(const struct planner *planner, uint32_t drive)
{
    const struct plan_drive *facts = &planner->cluster->drives[drive];
    return drive_is_usable(facts) && facts->room_bytes < facts->capacity_bytes / 100 * FULL_PERCENT;
}

static double fill_of(const struct planner *planner, uint32_t drive)
{
    return is_full(planner, drive) ? 1 : planner->loads[drive].stored / capacity_of(planner, drive);
}

static double excess_of(const struct planner *planner, uint32_t drive)
{
    return planner->loads[drive].stored - planner->loads[drive].share;
}

static double noise_bytes(const struct planner *planner)
{
    return (double)planner->cluster->slot_bytes_min / (double)NOISE_DIVISOR;
}

static bool is_off(const struct planner *planner, uint32_t drive, unsigned percent)
{
    double excess = excess_of(planner, drive);
    double deviation = excess < 0 ? -excess : excess;
    return is_full(planner, drive) || (deviation > planner->loads[drive].share * percent / 100 &&
                                       deviation > noise_bytes(planner));
}

static bool any_is_off(const struct planner *planner, unsigned percent)
{
    for (uint32_t i = 0; i < planner->cluster->drive_count; i++) {
        if (drive_is_usable(&planner->cluster->drives[i]) && is_off(planner, i, percent))
            return true;
    }
    return false;
}

/* The bytes that would give both drives the same fill. */
static double leveling_bytes(const struct planner *planner, uint32_t from, uint32_t to)
{
    return (fill_of(planner, from) - fill_of(planner, to)) /
           (1 / capacity_of(planner, from) + 1 / capacity_of(planner, to));
}

/* --- one volume --- */

/* True if the stage shifts bytes between these drives, given a slot of `slot_bytes`. */
static bool is_worthwhile(const struct planner *planner, enum plan_stage stage, uint32_t from,
                          uint32_t to, double slot_bytes)
{
    /* A slot of twice the leveling bytes would only make the drives change places. */
    double leveling = leveling_bytes(planner, from, to);
    bool slot_helps = slot_bytes < 1.5 * leveling;
    /* Where large blocks cause the difference, every small write would be moved, and in vain. */
    double small = planner->loads[from].small;
    if (slot_bytes < noise_bytes(planner) && small < noise_bytes(planner) && 4 * small < leveling &&
        leveling > 2 * noise_bytes(planner))
        return false;
    if (stage == BALANCE_DIRECT)
        return slot_helps && excess_of(planner, from) >= slot_bytes / 2 &&
               -excess_of(planner, to) >= slot_bytes / 2 &&
               (is_off(planner, from, STOP_PERCENT) || is_off(planner, to, STOP_PERCENT));
    unsigned percent = stage == BALANCE_SPLIT ? SPLIT_PERCENT : START_PERCENT;
    return (slot_helps || stage == BALANCE_SPLIT) && 2 * leveling > noise_bytes(planner) &&
           fill_of(planner, to) < fill_of(planner, from) * (100 - percent) / 100 &&
           (is_off(planner, from, percent) || is_off(planner, to, percent));
}

/* Turn the move of one slot into a re-encoding of a part of the volume. False: no part helps. */
static bool make_split(const struct planner *planner, uint32_t from, uint32_t to,
                       struct plan_job *job)
{
    const struct plan_volume *volume = &planner->cluster->volumes[job->volume];
    struct redundancy profile = volume->placement.profile;
    double leveling = leveling_bytes(planner, from, to);
    double most = (double)jobs_slot_bytes(planner);
    uint64_t least = jobs_range_min(volume);
    job->action = PLAN_REENCODE;
    job->slots = all_slots(profile);
    job->bytes = jobs_range_for(volume, leveling < most ? leveling : most, profile);
    job->bytes = job->bytes > least ? job->bytes : least;
    struct demand demand = {.room_bytes = jobs_room_needed(volume, job->bytes, profile),
                            .margin_percent = MARGIN_PERCENT};
    job->room_bytes = MAX((uint64_t)(1.5 * leveling), demand.room_bytes);
    if (job->bytes >= volume->bytes || slot_space(volume, job->bytes, profile) > 1.5 * leveling)
        return false;
    for (unsigned slot = 0; slot < plan_width(profile); slot++) {
        if (!place_accepts(planner, &demand, job->placement.drives[slot]))
            return false;
    }
    return true;
}

/* New blocks avoid such a host, and balancing must not send it the same bytes by another way. */
static bool writes_to_saturated(const struct planner *planner, const struct plan_job *job)
{
    for (uint32_t slots = job->slots; slots != 0; slots &= slots - 1) {
        if (planner->cluster->drives[job->placement.drives[__builtin_ctz(slots)]].is_saturated)
            return true;
    }
    return false;
}

/* The best job found for one volume so far. */
struct offer {
    struct plan_job job;
    double gap; /* between the fills of its drives; 0: there is none */
    bool is_busy;
    bool awaits_host; /* a job was passed over because of a saturated host */
};

static void consider_slot(const struct planner *planner, enum plan_stage stage, uint32_t index,
                          unsigned slot, struct survival floor, struct offer *best)
{
    const struct plan_cluster *cluster = planner->cluster;
    const struct plan_volume *volume = &cluster->volumes[index];
    struct redundancy profile = volume->placement.profile;
    uint32_t from = volume->placement.drives[slot];
    double slot_bytes = slot_space(volume, volume->bytes, profile);
    struct demand demand = {.room_bytes = jobs_room_needed(volume, volume->bytes, profile),
                            .margin_percent = MARGIN_PERCENT,
                            .avoided = &volume->placement};
    if (stage == BALANCE_SPLIT)
        demand.room_bytes = 0; /* make_split checks it */
    bool unsafe_hosts[PLAN_SITES_MAX] = {false};
    for (uint32_t to = 0; to < cluster->drive_count; to++) {
        uint64_t host = cluster->drives[to].site.host;
        if (unsafe_hosts[host] || !drive_is_usable(&cluster->drives[to]))
            continue;
        struct offer offer = {.gap = fill_of(planner, from) - fill_of(planner, to)};
        if (offer.gap <= (best->is_busy ? 0 : best->gap) ||
            !is_worthwhile(planner, stage, from, to, slot_bytes) ||
            !place_accepts(planner, &demand, to))
            continue;
        offer.job = (struct plan_job){.action = PLAN_MOVE,
                                      .reason = WORK_BALANCE,
                                      .volume = index,
                                      .placement = volume->placement,
                                      .slots = 1u << slot,
                                      .bytes = volume->bytes};
        offer.job.placement.drives[slot] = (uint16_t)to;
        if (!survival_covers(place_survival(cluster, &offer.job.placement), floor)) {
            unsafe_hosts[host] = true;
            continue;
        }
        if (stage == BALANCE_SPLIT && !make_split(planner, from, to, &offer.job))
            continue;
        if (writes_to_saturated(planner, &offer.job)) {
            best->awaits_host = true;
            continue;
        }
        offer.is_busy = planner_is_busy(planner, &offer.job);
        if (!offer.is_busy || best->gap == 0)
            *best = offer;
    }
}

/* A volume with an offline drive cannot move yet, but it is work that remains. Otherwise the
 * rebalance would seem finished whenever a host restarts. */
static bool is_candidate(const struct planner *planner, enum plan_stage stage, uint32_t index,
                         bool may_start)
{
    const struct plan_volume *volume = &planner->cluster->volumes[index];
    struct diagnosis diagnosis = planner->diagnoses[index];
    if (volume->bytes == 0 || volume->blocks == 0 || diagnosis.has_job || volume->postponed ||
        volume->has_unreadable)
        return false;
    if (stage == BALANCE_SPLIT &&
        (volume->blocks < 2 || volume->cannot_reencode || diagnosis.reason != WORK_BALANCE))
        return false;
    bool has_donor = stage != BALANCE_DIRECT;
    for (unsigned slot = 0; slot < plan_width(volume->placement.profile); slot++) {
        uint32_t drive = volume->placement.drives[slot];
        const struct plan_drive *facts = &planner->cluster->drives[drive];
        if (may_start ? !drive_is_usable(facts) : facts->standing != DRIVE_IN_SERVICE)
            return false;
        has_donor = has_donor || excess_of(planner, drive) > 0;
    }
    return has_donor;
}

/* --- one stage --- */

/* True if the stage has something to do. Sets *awaits_host if a saturated host prevents a job. The
 * work is bounded: a large cluster is sampled. */
static bool run_stage(struct planner *planner, enum plan_stage stage, bool may_start,
                      bool *awaits_host)
{
    const struct plan_cluster *cluster = planner->cluster;
    /* A prime above any number of volumes visits each of them once, old and new ones mixed. */
    const uint64_t stride = 1000000007;
    uint64_t first = random_below(&planner->random, stride);
    uint32_t examined = 0;
    uint32_t busy = 0;
    bool found = false;
    for (uint32_t i = 0;
         i < cluster->volume_count && examined < VOLUMES_EXAMINED_MAX && busy < BUSY_MAX; i++) {
        uint32_t index = (uint32_t)((first + i * stride) % cluster->volume_count);
        if (!is_candidate(planner, stage, index, may_start))
            continue;
        examined++;
        const struct plan_placement *placement = &cluster->volumes[index].placement;
        struct survival floor = place_survival(cluster, placement);
        struct offer best = {.gap = 0};
        for (unsigned slot = 0; slot < plan_width(placement->profile); slot++)
            consider_slot(planner, stage, index, slot, floor, &best);
        *awaits_host = *awaits_host || best.awaits_host;
        if (best.gap == 0)
            continue;
        if (!may_start)
            return true;
        found = true;
        busy += planner_start(planner, &best.job) == ATTEMPT_BUSY;
    }
    return found;
}

/* Work is reported without headers and padding, as rates are. */
static double payload_of(const struct planner *planner, double space)
{
    return planner->final_bytes > 0 ? space * planner->final_payload_bytes / planner->final_bytes
                                    : 0;
}

double balance_forecast(struct planner *planner)
{
    shares_assign(planner, planner->final_bytes);
    double bytes = 0;
    for (uint32_t i = 0; i < planner->cluster->drive_count; i++) {
        const struct drive_load *load = &planner->loads[i];
        if (planner->cluster->drives[i].standing == DRIVE_IN_SERVICE &&
            load->kept - load->share >
                load->share * (double)START_PERCENT / 100 + noise_bytes(planner))
            bytes += load->kept - load->share;
    }
    return payload_of(planner, bytes);
}

/* The bytes above the shares, at least one. */
static double sum_excess(const struct planner *planner)
{
    double bytes = 1;
    for (uint32_t i = 0; i < planner->cluster->drive_count; i++) {
        if (drive_is_usable(&planner->cluster->drives[i]) && excess_of(planner, i) > 0)
            bytes += excess_of(planner, i);
    }
    return bytes;
}

static void sum_small_slots(struct planner *planner)
{
    for (uint32_t i = 0; i < planner->cluster->volume_count; i++) {
        const struct plan_volume *volume = &planner->cluster->volumes[i];
        double bytes = slot_space(volume, volume->bytes, volume->placement.profile);
        if (bytes >= noise_bytes(planner))
            continue;
        for (unsigned slot = 0; slot < plan_width(volume->placement.profile); slot++)
            planner->loads[volume->placement.drives[slot]].small += bytes;
    }
}

void balance_plan(struct planner *planner, bool may_start)
{
    const struct plan_cluster *cluster = planner->cluster;
    struct plan *plan = planner->plan;
    enum plan_stage reached = cluster->stages[planner->fast];
    double total = 0;
    for (uint32_t i = 0; i < cluster->drive_count; i++)
        total += cluster->drives[i].standing == DRIVE_IN_SERVICE ? planner->loads[i].stored : 0;
    shares_assign(planner, total);
    bool is_running = planner->jobs[WORK_BALANCE] > 0;
    plan->stages[planner->fast] = is_running ? reached : BALANCE_IDLE;
    if (!any_is_off(planner, reached == BALANCE_IDLE ? START_PERCENT : STOP_PERCENT))
        return;

    sum_small_slots(planner);
    /* A cheaper stage may have more to do once the running jobs release their volumes. */
    enum plan_stage last = !is_running               ? BALANCE_SPLIT
                           : reached == BALANCE_IDLE ? BALANCE_DIRECT
                                                     : reached;
    double excess = sum_excess(planner);
    bool found = false;
    bool awaits_host = false;
    /* Waiting for a saturated host is no reason for a split, which writes much more. */
    for (enum plan_stage stage = BALANCE_DIRECT;
         stage <= last && !found && !(awaits_host && stage == BALANCE_SPLIT); stage++) {
        found = run_stage(planner, stage, may_start, &awaits_host);
        if (found && may_start)
            plan->stages[planner->fast] = stage;
    }
    if (awaits_host && may_start && !found && !is_running) {
        plan->blocked_reasons |= 1u << WORK_BALANCE;
        if (plan->obstacle.kind == OBSTACLE_NONE)
            plan->obstacle =
                (struct plan_obstacle){.kind = OBSTACLE_SATURATED, .reason = WORK_BALANCE};
    }
    found = found || awaits_host;
    if (!found && !is_running)
        return;
    double slot_bytes = planner->limits.drive / planner->volume_count;
    uint64_t volumes = found ? 1 + (uint64_t)(excess / (slot_bytes + 1)) : 0;
    plan->remaining[WORK_BALANCE].bytes += 1 + (uint64_t)payload_of(planner, excess);
    plan->remaining[WORK_BALANCE].volumes +=
        volumes < planner->volume_count ? volumes : planner->volume_count;
}
