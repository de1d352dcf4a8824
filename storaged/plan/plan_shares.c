/* Divides bytes among the drives in proportion to their capacity, as far as tolerance allows: a
 * drive holds one shard of a block, and a host, rack or zone only so many. See planner.h. */
#include "planner.h"

#include "base/mem.h"

enum { BISECTIONS = 40, DOUBLINGS_MAX = 24 };

void limits_add(struct limits *limits, struct redundancy profile, struct survival survives,
                double bytes)
{
    limits->drive += bytes;
    for (unsigned level = 0; level < LEVELS; level++) {
        unsigned failures = survives.failures[level];
        unsigned shards = failures > 0 ? profile.parity_shards / failures : plan_width(profile);
        shards = shards > survives.largest[level] ? shards : survives.largest[level];
        limits->of[level] += bytes * shards;
    }
}

static unsigned group_of(struct spread_site site, enum level level)
{
    return level == LEVEL_HOST ? (unsigned)site.host : level == LEVEL_ZONE ? site.zone : site.rack;
}

/* Fill every drive to `fill` of its capacity, and scale back what exceeds a limit. Returns the sum
 * of `out_bytes`. */
static double pour(const struct plan_cluster *cluster, const double *capacities,
                   const struct limits *limits, double fill, double *out_bytes)
{
    for (uint32_t i = 0; i < cluster->drive_count; i++) {
        double bytes = cluster->drives[i].standing == DRIVE_IN_SERVICE ? capacities[i] * fill : 0;
        out_bytes[i] = bytes < limits->drive ? bytes : limits->drive;
    }
    static const enum level inside_out[LEVELS] = {LEVEL_HOST, LEVEL_RACK, LEVEL_ZONE};
    double total = 0;
    for (unsigned step = 0; step < LEVELS; step++) {
        enum level level = inside_out[step];
        double sums[PLAN_SITES_MAX] = {0};
        for (uint32_t i = 0; i < cluster->drive_count; i++)
            sums[group_of(cluster->drives[i].site, level)] += out_bytes[i];
        total = 0;
        for (uint32_t i = 0; i < cluster->drive_count; i++) {
            double sum = sums[group_of(cluster->drives[i].site, level)];
            if (sum > limits->of[level])
                out_bytes[i] *= limits->of[level] / sum;
            total += out_bytes[i];
        }
    }
    return total;
}

double shares_capacity(const struct plan_cluster *cluster, const double *capacities,
                       const struct limits *limits)
{
    AUTO_FREE double *bytes = mem_alloc_array(cluster->drive_count + 1, sizeof *bytes);
    return pour(cluster, capacities, limits, 1, bytes);
}

void shares_assign(struct planner *planner, double total)
{
    const struct plan_cluster *cluster = planner->cluster;
    AUTO_FREE double *capacities =
        mem_alloc_array(2 * cluster->drive_count + 1, sizeof *capacities);
    double *bytes = capacities + cluster->drive_count;
    double capacity = 1;
    for (uint32_t i = 0; i < cluster->drive_count; i++) {
        capacities[i] = (double)cluster->drives[i].capacity_bytes;
        capacity += cluster->drives[i].standing == DRIVE_IN_SERVICE ? capacities[i] : 0;
    }
    /* Where the limits leave no choice they add up to the total exactly, but for rounding. */
    double enough = total * (1 - 1e-9);
    double low = total / capacity;
    double high = low;
    for (unsigned i = 0;
         i < DOUBLINGS_MAX && pour(cluster, capacities, &planner->limits, high, bytes) < enough;
         i++)
        high *= 2;
    for (unsigned i = 0; i < BISECTIONS && low < high; i++) {
        double middle = (low + high) / 2;
        *(pour(cluster, capacities, &planner->limits, middle, bytes) < enough ? &low : &high) =
            middle;
    }
    (void)pour(cluster, capacities, &planner->limits, high, bytes); /* the sum is known */
    for (uint32_t i = 0; i < cluster->drive_count; i++)
        planner->loads[i].share = bytes[i];
}
