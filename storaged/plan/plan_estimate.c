/* Predicts the cluster after a change. See plan.h. */
#include "planner.h"

#include "base/compare.h"
#include "base/mem.h"
#include <assert.h>
#include <stdio.h>

enum { BISECTIONS = 50 };

/* One tier of one of the two clusters that are compared. */
struct side {
    struct plan plan;
    struct planner *planner;
    double capacities[PLAN_DRIVES_MAX]; /* what Shale stores on a drive plus what it still may */
    double stored[PLAN_DRIVES_MAX];     /* the part of that which is stored */
    uint16_t sharers[PLAN_DRIVES_MAX];
};

/* The index of the first drive on the same file system. */
static uint32_t first_sharer(const struct plan_cluster *cluster, uint32_t drive)
{
    uint32_t file_system = cluster->drives[drive].file_system;
    assert(file_system <= drive + 1);
    return file_system != 0 ? file_system - 1 : drive;
}

void plan_count_sharers(const struct plan_cluster *cluster, uint16_t out_counts[PLAN_DRIVES_MAX])
{
    for (uint32_t i = 0; i < cluster->drive_count; i++) {
        out_counts[i] = 0;
        if (cluster->drives[i].standing == DRIVE_IN_SERVICE)
            out_counts[first_sharer(cluster, i)]++;
    }
    for (uint32_t i = 0; i < cluster->drive_count; i++)
        out_counts[i] = (uint16_t)MAX(out_counts[first_sharer(cluster, i)], 1);
}

/* What one directory of a file system frees, any other can use. */
static void pool_capacities(struct side *side)
{
    const struct plan_cluster *tier = side->planner->cluster;
    struct pool {
        double bytes;
        uint32_t drives;
    };
    AUTO_FREE struct pool *pools = mem_alloc_array(tier->drive_count + 1, sizeof *pools);
    for (uint32_t i = 0; i < tier->drive_count; i++) {
        struct pool *pool = &pools[first_sharer(tier, i)];
        bool serves = tier->drives[i].standing == DRIVE_IN_SERVICE;
        pool->drives += serves;
        if (serves || tier->drives[i].online)
            pool->bytes += serves ? side->capacities[i] : side->stored[i];
    }
    for (uint32_t i = 0; i < tier->drive_count; i++) {
        const struct pool *pool = &pools[first_sharer(tier, i)];
        if (tier->drives[i].standing == DRIVE_IN_SERVICE)
            side->capacities[i] = pool->bytes / pool->drives;
    }
}

/* An offline drive does not report its free space. It is expected back, with the same part of its
 * size available as the online drives have. */
static void find_capacities(struct side *side)
{
    const struct plan_cluster *cluster = side->planner->whole;
    bool fast = side->planner->fast;
    double available = 0;
    double size = 0;
    /* By file system: the room for each of its drives, if one in this tier is online. */
    struct report {
        bool is_known;
        double room;
    };
    AUTO_FREE struct report *reports = mem_alloc_array(cluster->drive_count + 1, sizeof *reports);
    for (uint32_t i = 0; i < cluster->drive_count; i++) {
        const struct plan_drive *drive = &cluster->drives[i];
        side->capacities[i] = side->stored[i];
        if (!drive->online || drive->fast != fast)
            continue;
        uint64_t margin = fast ? drive->capacity_bytes / 100 * FAST_MARGIN_PERCENT : 0;
        double room =
            (double)(drive->room_bytes - MIN(margin, drive->room_bytes)) / side->sharers[i];
        reports[first_sharer(cluster, i)] = (struct report){true, room};
        side->capacities[i] += room;
        available += side->capacities[i];
        size += (double)drive->capacity_bytes / side->sharers[i];
    }
    double part = available < size ? available / size : 1;
    if (fast && size == 0) /* the whole tier can fail while the store serves */
        part = 0;
    for (uint32_t i = 0; i < cluster->drive_count; i++) {
        double expected = (double)cluster->drives[i].capacity_bytes / side->sharers[i] * part;
        struct report report = reports[first_sharer(cluster, i)];
        if (report.is_known)
            expected = side->capacities[i] + report.room;
        if (!cluster->drives[i].online && expected > side->capacities[i])
            side->capacities[i] = expected;
    }
    pool_capacities(side);
}

static struct side *side_new(const struct plan_cluster *cluster, bool fast)
{
    struct side *side = mem_new(struct side);
    side->planner = planner_new(cluster, fast, &side->plan);
    plan_count_sharers(cluster, side->sharers);
    for (uint32_t i = 0; i < cluster->drive_count; i++)
        side->stored[i] = side->planner->loads[i].stored;
    find_capacities(side);
    return side;
}

static void side_free(struct side *side)
{
    planner_free(side->planner);
    mem_free(side);
}
DEFINE_AUTO(side, side_free)

/* The most object data that the drives hold with the goal's profile. */
static double usable_bytes(const struct side *side, const struct goal *goal, double capacity)
{
    if (goal->profile.data_shards == 0)
        return 0;
    double width = plan_width(goal->profile);
    double low = 0;
    double high = capacity / width;
    for (unsigned i = 0; i < BISECTIONS; i++) {
        double middle = (low + high) / 2;
        struct limits limits = {0};
        limits_add(&limits, goal->profile, goal->survives, middle);
        double held = shares_capacity(side->planner->cluster, side->capacities, &limits);
        *(held >= middle * width * (1 - 1e-9) ? &low : &high) = middle;
    }
    return high * goal->profile.data_shards;
}

static struct tolerance tolerance_of_goal(const struct goal *goal, struct spread_rule rule)
{
    /* As in status, "zones" is the level that the policy protects. */
    enum level level = rule.domain == DOMAIN_RACK ? LEVEL_RACK : LEVEL_ZONE;
    return (struct tolerance){goal->survives.drives, goal->survives.failures[LEVEL_HOST],
                              rule.domain != DOMAIN_NONE ? goal->survives.failures[level] : 0};
}

static struct storage_outlook outlook_of(const struct side *side, uint8_t storage_class)
{
    const struct plan_cluster *cluster = side->planner->cluster;
    const struct goal *goal = planner_goal(side->planner, storage_class);
    struct storage_outlook outlook = {
        .profile = goal->profile,
        .tolerates = tolerance_of_goal(goal, cluster->targets[storage_class].rule),
        .stored_bytes = (uint64_t)side->planner->final_bytes};
    bool is_counted[PLAN_SITES_MAX] = {false};
    for (uint32_t i = 0; i < cluster->drive_count; i++) {
        if (cluster->drives[i].standing != DRIVE_IN_SERVICE)
            continue;
        outlook.hosts += !is_counted[cluster->drives[i].site.host];
        is_counted[cluster->drives[i].site.host] = true;
        outlook.drives++;
        outlook.full_drives += cluster->drives[i].online && cluster->drives[i].room_bytes == 0;
        outlook.capacity_bytes += (uint64_t)side->capacities[i];
    }
    outlook.usable_bytes = (uint64_t)usable_bytes(side, goal, (double)outlook.capacity_bytes);
    return outlook;
}

/* The planner goes by the class of a shard, but one that overflowed or was drained takes the space
 * of the other tier. This makes the side count by the drive, and so unfit for judging a change. */
static struct storage_outlook occupancy_of(struct side *side, uint8_t storage_class)
{
    const struct plan_cluster *cluster = side->planner->whole;
    double total = 0;
    for (uint32_t i = 0; i < cluster->drive_count; i++)
        side->stored[i] = 0;
    for (uint32_t i = 0; i < cluster->volume_count; i++) {
        const struct plan_volume *volume = &cluster->volumes[i];
        const struct plan_placement *placement = &volume->placement;
        double slot_bytes = (double)plan_footprint(volume, placement->profile).slot_bytes;
        for (unsigned slot = 0; slot < plan_width(placement->profile); slot++) {
            const struct plan_drive *drive = &cluster->drives[placement->drives[slot]];
            /* A lost shard is rebuilt in the tier of its class. */
            if (drive->standing == DRIVE_LOST ? planner_owns(side->planner, i)
                                              : drive->fast == side->planner->fast) {
                side->stored[placement->drives[slot]] += slot_bytes;
                total += slot_bytes;
            }
        }
    }
    find_capacities(side);
    struct storage_outlook outlook = outlook_of(side, storage_class);
    outlook.stored_bytes = (uint64_t)total;
    return outlook;
}

/* --- refusals; every text fits --- */

static const char *name_of(const struct plan_target *target)
{
    return target->name != NULL ? target->name : "STANDARD";
}

/* The arguments of "%u drive%s". */
#define COUNTED(count) (count), (count) == 1 ? "" : "s"
/* Those of "%u %sdrive%s". */
#define COUNTED_IN(tier, count) (count), (tier), (count) == 1 ? "" : "s"

/* The adjective of "drive". */
static const char *tier_of(const struct side *side)
{
    if (side->planner->fast)
        return "fast ";
    return cluster_has_fast_tier(side->planner->whole) ? "ordinary " : "";
}

/* The change names a profile, and only a narrower one fits. */
static void refuse_width(const struct plan_target *target, const char *tier,
                         struct redundancy wanted, struct redundancy widest,
                         struct storage_estimate *estimate)
{
    static const char *const domains[] = {
        [DOMAIN_NONE] = "", [DOMAIN_RACK] = " or of a rack", [DOMAIN_ZONE] = " or of a zone"};
    char *text = estimate->refusal;
    int used = snprintf(text, ESTIMATE_TEXT_BYTES,
                        "%u+%u needs %u drives, and there %s %u %sdrive%s on %u host%s",
                        wanted.data_shards, wanted.parity_shards, plan_width(wanted),
                        estimate->after.drives == 1 ? "is" : "are",
                        COUNTED_IN(tier, estimate->after.drives), COUNTED(estimate->after.hosts));
    if (estimate->after.drives >= plan_width(wanted))
        used += snprintf(text + used, ESTIMATE_TEXT_BYTES - (size_t)used,
                         ", but the loss of %u host%s%s would take more than %u of its shards",
                         target->rule.host_failures, target->rule.host_failures == 1 ? "" : "s",
                         domains[target->rule.domain], wanted.parity_shards);
    used += snprintf(text + used, ESTIMATE_TEXT_BYTES - (size_t)used,
                     "; add drives or hosts, or choose a narrower profile");
    if (widest.data_shards > 0)
        (void)snprintf(text + used, ESTIMATE_TEXT_BYTES - (size_t)used, " such as %u+%u",
                       widest.data_shards, widest.parity_shards);
}

static void check_profile(const struct side *after, const struct storage_change *change,
                          uint8_t storage_class, struct storage_estimate *estimate)
{
    const struct plan_target *target = &after->planner->cluster->targets[storage_class];
    struct redundancy goal = planner_goal(after->planner, storage_class)->profile;
    bool is_named = change->sets_profile && change->storage_class == storage_class &&
                    change->profile.data_shards > 0;
    /* The stored blocks of a fast class are never narrowed to fit. */
    uint8_t data_shards_min = target->fast ? target->data_shards_min : 1;
    if (is_named ? profile_equal(goal, change->profile) : goal.data_shards >= data_shards_min)
        return;
    estimate->verdict = ESTIMATE_TOO_FEW_DRIVES;
    if (is_named) {
        refuse_width(target, tier_of(after), change->profile, goal, estimate);
        return;
    }
    char *text = estimate->refusal;
    if (target->fast) {
        (void)snprintf(text, ESTIMATE_TEXT_BYTES,
                       "class %s needs %u fast drives in enough failure domains, and %u on %u "
                       "host%s would remain; add fast drives, or first give the class a narrower "
                       "profile or the ordinary drives (shale admin classes set)",
                       name_of(target), data_shards_min + target->parity_min,
                       estimate->after.drives, COUNTED(estimate->after.hosts));
        return;
    }
    int used = snprintf(text, ESTIMATE_TEXT_BYTES,
                        "the %u parity shards of class %s need at least %u drives in enough "
                        "failure domains, and %u drive%s on %u host%s would remain; add drives or "
                        "hosts",
                        target->parity_min, name_of(target), target->parity_min + 1u,
                        COUNTED(estimate->after.drives), COUNTED(estimate->after.hosts));
    bool is_default = storage_class == STORAGE_CLASS_STANDARD || change->sets_profile;
    if (target->is_set)
        (void)snprintf(text + used, ESTIMATE_TEXT_BYTES - (size_t)used,
                       ", or first set a profile with less parity (shale admin %s%s K+M)",
                       is_default ? "redundancy set" : "classes set ",
                       is_default ? "" : name_of(target));
    else if (!change->allows_lower_parity)
        (void)snprintf(text + used, ESTIMATE_TEXT_BYTES - (size_t)used,
                       ", or lower the parity with --allow-lower-parity");
}

static void check_tolerance(const struct side *before, const struct side *after,
                            uint8_t storage_class, struct storage_estimate *estimate)
{
    const struct goal *old = planner_goal(before->planner, storage_class);
    const struct goal *new = planner_goal(after->planner, storage_class);
    struct spread_rule promised = before->planner->cluster->targets[storage_class].rule;
    struct tolerance was = tolerance_of_goal(old, promised);
    struct tolerance is =
        tolerance_of_goal(new, after->planner->cluster->targets[storage_class].rule);
    /* Lost drives may have lowered the profile of new blocks, but not that of stored ones. */
    uint8_t committed = before->planner->cluster->targets[storage_class].parity_min;
    was.drives = was.drives > committed ? was.drives : committed;
    was.hosts = MAX(was.hosts, promised.host_failures);
    was.zones = MAX(was.zones, promised.domain != DOMAIN_NONE);
    if (is.drives >= was.drives && is.hosts >= was.hosts && is.zones >= was.zones)
        return;
    bool drives = is.drives < was.drives;
    bool hosts = is.hosts < was.hosts;
    estimate->verdict = ESTIMATE_LOWER_PARITY;
    (void)snprintf(estimate->refusal, ESTIMATE_TEXT_BYTES,
                   "with %u+%u on %u %sdrives of %u hosts, the number of %s failures that data "
                   "tolerates would fall from %d to %d; pass --allow-lower-parity to accept that",
                   new->profile.data_shards, new->profile.parity_shards, estimate->after.drives,
                   tier_of(after), estimate->after.hosts,
                   drives  ? "drive"
                   : hosts ? "host"
                           : "zone",
                   drives  ? was.drives
                   : hosts ? was.hosts
                           : was.zones,
                   drives  ? is.drives
                   : hosts ? is.hosts
                           : is.zones);
}

/* A profile that takes less space in total can still need a drive that is full. */
static bool exceeds_new_profile(const struct side *before, const struct side *after,
                                const struct storage_estimate *estimate)
{
    const struct plan_cluster *cluster = after->planner->cluster;
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < cluster->volume_count; i++) {
        uint8_t storage_class = cluster->volumes[i].storage_class;
        if (!planner_owns(after->planner, i))
            continue;
        struct redundancy goal = planner_goal(after->planner, storage_class)->profile;
        if (profile_equal(planner_goal(before->planner, storage_class)->profile, goal))
            continue;
        if (goal.data_shards == 0)
            goal = cluster->volumes[i].placement.profile;
        bytes += plan_footprint(&cluster->volumes[i], goal).slot_bytes * goal.data_shards;
    }
    return bytes > estimate->after.usable_bytes;
}

/* Jobs that take space stop at a margin. That of the fast tier is already deducted. */
static double capacity_for_growth(const struct side *side, uint32_t drive)
{
    const struct planner *planner = side->planner;
    uint64_t margin = planner->cluster->drives[drive].capacity_bytes / 100 * GROWTH_MARGIN_PERCENT;
    double room = side->capacities[drive] - planner->loads[drive].stored;
    if (planner->fast || room <= 0)
        return side->capacities[drive];
    double own_margin = (double)margin / side->sharers[drive];
    return side->capacities[drive] - (room < own_margin ? room : own_margin);
}

static void check_space(const struct side *before, const struct side *after,
                        struct storage_estimate *estimate)
{
    const struct planner *planner = after->planner;
    /* A change must fit even if the padding is at its worst. */
    double needed = planner->final_bytes + planner->doubt_bytes;
    double growth = planner->final_bytes > 0 ? needed / planner->final_bytes : 1;
    struct limits limits = planner->limits;
    limits.drive *= growth;
    for (unsigned level = 0; level < LEVELS; level++)
        limits.of[level] *= growth;
    bool grows = estimate->after.stored_bytes > estimate->before.stored_bytes ||
                 estimate->after.drives < estimate->before.drives;
    AUTO_FREE double *capacities =
        mem_alloc_array(planner->cluster->drive_count + 1, sizeof *capacities);
    for (uint32_t i = 0; i < planner->cluster->drive_count; i++)
        capacities[i] = grows ? capacity_for_growth(after, i) : after->capacities[i];
    double held = shares_capacity(planner->cluster, capacities, &limits);
    bool takes_space = grows || exceeds_new_profile(before, after, estimate);
    if (!takes_space || held >= needed * (1 - 1e-6))
        return;
    char sizes[3][PLANNER_TEXT_BYTES];
    estimate->verdict = ESTIMATE_NO_SPACE;
    (void)snprintf(estimate->refusal, ESTIMATE_TEXT_BYTES,
                   "the data would take %s with %u+%u, of which %u %sdrive%s on %u host%s can hold "
                   "%s; delete objects, or provide at least %s more above the drives' reserves",
                   explain_size(needed, sizes[0]), estimate->after.profile.data_shards,
                   estimate->after.profile.parity_shards,
                   COUNTED_IN(tier_of(after), estimate->after.drives),
                   COUNTED(estimate->after.hosts), explain_size(held, sizes[1]),
                   explain_size(needed - held, sizes[2]));
}

/* The class by which a tier is described. */
static uint8_t leading_class(const struct plan_cluster *cluster,
                             const struct storage_change *change, bool fast)
{
    if (cluster->targets[change->storage_class].fast == fast)
        return change->storage_class;
    for (uint8_t id = 0; id < (uint8_t)STORAGE_CLASS_COUNT; id++) {
        if (cluster->targets[id].fast == fast)
            return id;
    }
    return STORAGE_CLASS_STANDARD;
}

/* `old` has both tiers, because a class is compared with what it was in its former one. */
static struct storage_estimate estimate_tier(struct side *const old[TIER_COUNT],
                                             const struct plan_cluster *after,
                                             const struct storage_change *change, bool fast)
{
    const struct plan_cluster *before = old[fast]->planner->whole;
    AUTO(side) new = side_new(after, fast);
    uint64_t classes = UINT64_C(1) << change->storage_class;
    for (uint32_t i = 0; i < after->volume_count; i++)
        classes |= (uint64_t)(after->volumes[i].blocks > 0) << after->volumes[i].storage_class;
    struct storage_estimate estimate = {
        .before = outlook_of(old[fast], leading_class(before, change, fast)),
        .after = outlook_of(new, leading_class(after, change, fast)),
        .move_bytes = (uint64_t)(new->planner->move_bytes + balance_forecast(new->planner)),
        .reencode_bytes = (uint64_t)new->planner->reencode_bytes};

    for (; classes != 0 && estimate.verdict == ESTIMATE_OK; classes &= classes - 1) {
        uint8_t id = (uint8_t)__builtin_ctzll(classes);
        if (after->targets[id].fast != fast ||
            (change->removed_count == 0 && id != change->storage_class))
            continue;
        check_profile(new, change, id, &estimate);
        if (estimate.verdict == ESTIMATE_OK && !change->allows_lower_parity)
            check_tolerance(old[before->targets[id].fast], new, id, &estimate);
    }
    if (estimate.verdict == ESTIMATE_OK)
        check_space(old[fast], new, &estimate);
    return estimate;
}

static void estimate_tiers(const struct plan_cluster *before, const struct plan_cluster *after,
                           const struct storage_change *change,
                           struct storage_estimate *out_estimate)
{
    bool has_fast = cluster_has_fast_tier(before) || cluster_has_fast_tier(after);
    AUTO(side) ordinary = side_new(before, false);
    AUTO(side) fast = has_fast ? side_new(before, true) : NULL;
    struct side *const old[TIER_COUNT] = {ordinary, fast};
    struct storage_estimate tiers[TIER_COUNT] = {estimate_tier(old, after, change, false)};
    if (has_fast)
        tiers[true] = estimate_tier(old, after, change, true);
    *out_estimate = tiers[tiers[false].verdict == ESTIMATE_OK];
    out_estimate->before = tiers[before->targets[change->storage_class].fast].before;
    out_estimate->after = tiers[after->targets[change->storage_class].fast].after;
    out_estimate->move_bytes = tiers[false].move_bytes + tiers[true].move_bytes;
    out_estimate->reencode_bytes = tiers[false].reencode_bytes + tiers[true].reencode_bytes;
    for (unsigned tier = 0; tier <= has_fast; tier++)
        out_estimate->tiers[tier] = occupancy_of(old[tier], leading_class(before, change, tier));
}

/* A copy of the drives in which those that may share a file system do: with each other, and with
 * the first known one of their host. NULL: no drive in service may. The caller frees it. */
static struct plan_drive *join_file_systems(const struct plan_cluster *cluster,
                                            const struct plan_cluster *after)
{
    uint16_t known[PLAN_SITES_MAX] = {0}, joined[PLAN_SITES_MAX] = {0}; /* like `file_system` */
    bool matters = false;
    for (uint32_t i = 0; i < cluster->drive_count; i++) {
        const struct plan_drive *drive = &cluster->drives[i];
        matters |= drive->may_share && after->drives[i].standing == DRIVE_IN_SERVICE;
        if (!drive->may_share && drive->standing != DRIVE_LOST && known[drive->site.host] == 0)
            known[drive->site.host] = (uint16_t)(first_sharer(cluster, i) + 1);
    }
    if (!matters)
        return NULL;
    struct plan_drive *drives = mem_alloc_array(cluster->drive_count, sizeof *drives);
    for (uint32_t i = 0; i < cluster->drive_count; i++) {
        drives[i] = cluster->drives[i];
        uint64_t host = drives[i].site.host;
        if (!drives[i].may_share && first_sharer(cluster, i) + 1 != known[host])
            continue;
        if (joined[host] == 0)
            joined[host] = (uint16_t)(i + 1);
        drives[i].file_system = joined[host];
    }
    return drives;
}

/* A change must not rely on space that an offline drive may only repeat. */
static void check_unknown_space(struct plan_cluster before, struct plan_cluster after,
                                const struct storage_change *change,
                                struct storage_estimate *estimate)
{
    AUTO_FREE struct plan_drive *drives_before = join_file_systems(&before, &after);
    AUTO_FREE struct plan_drive *drives_after = join_file_systems(&after, &after);
    if (drives_after == NULL)
        return;
    struct storage_estimate worst;
    before.drives = drives_before;
    after.drives = drives_after;
    estimate_tiers(&before, &after, change, &worst);
    if (worst.verdict != ESTIMATE_NO_SPACE)
        return;
    estimate->verdict = ESTIMATE_NO_SPACE;
    (void)snprintf(estimate->refusal, ESTIMATE_TEXT_BYTES,
                   "the data fits only if the offline drives have file systems of their own, which "
                   "is unknown; bring them back or replace them first");
}

void plan_estimate(const struct plan_cluster *before, const struct plan_cluster *after,
                   const struct storage_change *change, struct storage_estimate *out_estimate)
{
    assert(before->drive_count == after->drive_count);
    assert(change->storage_class < STORAGE_CLASS_COUNT);
    estimate_tiers(before, after, change, out_estimate);
    if (out_estimate->verdict == ESTIMATE_OK && !change->ignores_outage)
        check_unknown_space(*before, *after, change, out_estimate);
}
