/* Chooses the drives of a job, and computes what a placement survives. See planner.h. */
#include "planner.h"

#include "base/mem.h"

/* --- tolerance --- */

/* The shards of a placement in each host, zone and rack. */
struct census {
    uint8_t shards[LEVELS][PLAN_SITES_MAX];
    uint8_t groups[LEVELS][META_SHARDS_MAX]; /* those that have any */
    uint8_t group_count[LEVELS];
    uint8_t count;
};

static void census_add(struct census *census, struct spread_site site)
{
    const uint8_t groups[LEVELS] = {(uint8_t)site.host, site.zone, site.rack};
    for (unsigned level = 0; level < LEVELS; level++) {
        if (census->shards[level][groups[level]]++ == 0)
            census->groups[level][census->group_count[level]++] = groups[level];
    }
    census->count++;
}

static void take_census(const struct plan_cluster *cluster, const struct plan_placement *placement,
                        struct census *out)
{
    *out = (struct census){.count = 0};
    for (unsigned slot = 0; slot < plan_width(placement->profile); slot++) {
        uint16_t drive = placement->drives[slot];
        if (drive != PLAN_NO_DRIVE && cluster->drives[drive].standing != DRIVE_LOST)
            census_add(out, cluster->drives[drive].site);
    }
}

/* Remove the group with the most shards, and return their number. */
static uint8_t fail_largest(struct census *census, enum level level)
{
    uint8_t *largest = &census->shards[level][census->groups[level][0]];
    for (unsigned i = 1; i < census->group_count[level]; i++) {
        uint8_t *shards = &census->shards[level][census->groups[level][i]];
        largest = *shards > *largest ? shards : largest;
    }
    uint8_t lost = *largest;
    *largest = 0;
    return lost;
}

struct survival place_survival(const struct plan_cluster *cluster,
                               const struct plan_placement *placement)
{
    struct census census;
    take_census(cluster, placement, &census);
    struct survival survival = {.drives = (int8_t)(census.count - placement->profile.data_shards)};
    for (unsigned level = 0; level < LEVELS; level++) {
        survival.largest[level] = fail_largest(&census, level);
        for (int lost = survival.largest[level]; lost <= survival.drives;
             lost += fail_largest(&census, level))
            survival.failures[level]++;
    }
    return survival;
}

bool survival_covers(struct survival a, struct survival b)
{
    bool covers = a.drives >= b.drives;
    for (unsigned level = 0; level < LEVELS; level++)
        covers = covers && a.failures[level] >= b.failures[level];
    return covers;
}

static struct survival survival_of_rule(struct spread_rule rule)
{
    return (struct survival){.failures = {[LEVEL_HOST] = rule.host_failures,
                                          [LEVEL_ZONE] = rule.domain == DOMAIN_ZONE,
                                          [LEVEL_RACK] = rule.domain == DOMAIN_RACK}};
}

bool survival_satisfies(struct survival survival, struct spread_rule rule)
{
    return survival_covers(survival, survival_of_rule(rule));
}

struct survival survival_promised(struct survival before, const struct plan_target *target)
{
    struct survival promised = survival_of_rule(target->rule);
    promised.drives =
        before.drives < target->parity_min ? before.drives : (int8_t)target->parity_min;
    for (unsigned level = 0; level < LEVELS; level++) {
        if (before.failures[level] < promised.failures[level])
            promised.failures[level] = before.failures[level];
    }
    return promised;
}

/* --- choosing drives --- */

bool place_uses(const struct plan_placement *placement, uint32_t drive)
{
    for (unsigned slot = 0; slot < plan_width(placement->profile); slot++) {
        if (placement->drives[slot] == drive)
            return true;
    }
    return false;
}

uint64_t place_room(const struct planner *planner, const struct demand *demand, uint32_t drive)
{
    const struct plan_drive *facts = &planner->cluster->drives[drive];
    uint64_t margin = facts->capacity_bytes / 100 * demand->margin_percent;
    uint64_t room = planner->loads[drive].room_bytes;
    return drive_is_usable(facts) && room > margin ? room - margin : 0;
}

bool place_accepts(const struct planner *planner, const struct demand *demand, uint32_t drive)
{
    return drive_is_usable(&planner->cluster->drives[drive]) &&
           place_room(planner, demand, drive) >= demand->room_bytes &&
           (demand->avoided == NULL || !place_uses(demand->avoided, drive));
}

/* Comparing fills halfway through the write keeps drives of unequal size in proportion. */
static double fill_with(const struct planner *planner, const struct demand *demand, uint32_t drive)
{
    return (planner->loads[drive].kept + demand->slot_space / 2) /
           (double)planner->cluster->drives[drive].capacity_bytes;
}

/* Lower is better. The order is that of spread.h, which is optimal for tolerance. The host of a
 * destination runs the job, so a rebuild then prefers the host with the fewest. */
static uint64_t rank_of(const struct planner *planner, const struct demand *demand,
                        const struct census *census, uint8_t parity, struct spread_site site)
{
    uint64_t on_host = census->shards[LEVEL_HOST][site.host];
    uint64_t in_zone = census->shards[LEVEL_ZONE][site.zone];
    uint64_t in_rack = census->shards[LEVEL_RACK][site.rack];
    uint64_t overfills = (demand->rule.domain == DOMAIN_ZONE && in_zone >= parity) ||
                         (demand->rule.domain == DOMAIN_RACK && in_rack >= parity);
    uint64_t rebuilds = demand->is_rebuild ? planner->host_rebuilds[site.host] : 0;
    uint64_t shunned = site.host != 0 && site.host == demand->shunned_host;
    return overfills << 56 | on_host << 48 | in_zone << 40 | in_rack << 32 | shunned << 31 |
           rebuilds;
}

static uint16_t choose_drive(struct planner *planner, const struct demand *demand,
                             const struct plan_placement *placement)
{
    const struct plan_cluster *cluster = planner->cluster;
    struct census census;
    take_census(cluster, placement, &census);
    uint16_t best = PLAN_NO_DRIVE;
    uint64_t best_rank = UINT64_MAX;
    uint32_t first = (uint32_t)random_below(&planner->random, cluster->drive_count);
    for (uint32_t i = 0; i < cluster->drive_count; i++) {
        uint32_t drive = (first + i) % cluster->drive_count;
        uint64_t rank = rank_of(planner, demand, &census, placement->profile.parity_shards,
                                cluster->drives[drive].site);
        if (rank > best_rank || !place_accepts(planner, demand, drive) ||
            place_uses(placement, drive))
            continue;
        if (rank < best_rank ||
            fill_with(planner, demand, drive) < fill_with(planner, demand, best)) {
            best = (uint16_t)drive;
            best_rank = rank;
        }
    }
    return best;
}

uint32_t place_slots(struct planner *planner, const struct demand *demand, uint32_t slots,
                     struct plan_placement *placement)
{
    for (uint32_t left = slots; left != 0; left &= left - 1)
        placement->drives[__builtin_ctz(left)] = PLAN_NO_DRIVE;
    uint32_t placed = 0;
    for (uint32_t left = slots; left != 0; left &= left - 1) {
        int slot = __builtin_ctz(left);
        placement->drives[slot] = choose_drive(planner, demand, placement);
        if (placement->drives[slot] == PLAN_NO_DRIVE)
            break;
        placed |= 1u << slot;
    }
    return placed;
}

void place_refine(struct planner *planner, const struct demand *demand, uint32_t slots,
                  struct plan_placement *placement)
{
    const struct plan_cluster *cluster = planner->cluster;
    struct survival floor = place_survival(cluster, placement);
    for (; slots != 0; slots &= slots - 1) {
        int slot = __builtin_ctz(slots);
        bool unsafe_hosts[PLAN_SITES_MAX] = {false};
        unsafe_hosts[demand->shunned_host] = demand->shunned_host != 0;
        for (uint32_t drive = 0; drive < cluster->drive_count; drive++) {
            uint16_t current = placement->drives[slot];
            uint64_t host = cluster->drives[drive].site.host;
            if (unsafe_hosts[host] || !place_accepts(planner, demand, drive) ||
                fill_with(planner, demand, drive) >= fill_with(planner, demand, current) ||
                place_uses(placement, drive))
                continue;
            placement->drives[slot] = (uint16_t)drive;
            if (!survival_covers(place_survival(cluster, placement), floor)) {
                placement->drives[slot] = current;
                unsafe_hosts[host] = true;
            }
        }
    }
}

uint32_t place_relocate(struct planner *planner, const struct demand *demand,
                        struct plan_placement *placement)
{
    const struct plan_cluster *cluster = planner->cluster;
    struct spread_drive *drives = mem_alloc_array(LADDER_DRIVES_MAX, sizeof *drives);
    uint16_t indexes[LADDER_DRIVES_MAX];
    uint32_t count = 0;
    for (; count < plan_width(placement->profile); count++) {
        indexes[count] = placement->drives[count];
        drives[count] =
            (struct spread_drive){.site = cluster->drives[indexes[count]].site, .preferred = true};
    }
    for (uint32_t i = 0; i < cluster->drive_count && count < LADDER_DRIVES_MAX; i++) {
        if (!place_accepts(planner, demand, i))
            continue;
        indexes[count] = (uint16_t)i;
        drives[count++] = (struct spread_drive){.site = cluster->drives[i].site,
                                                .free_bytes = planner->loads[i].room_bytes};
    }
    uint32_t chosen[META_SHARDS_MAX];
    uint32_t moving =
        spread_relocate(demand->rule, placement->profile, (struct spread_pool){drives, count},
                        &planner->random, chosen);
    mem_free(drives);
    for (uint32_t left = moving; left != 0; left &= left - 1)
        placement->drives[__builtin_ctz(left)] = indexes[chosen[__builtin_ctz(left)]];
    return moving;
}
