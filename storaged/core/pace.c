/* See pace.h. */
#include "pace.h"

#include "runtime/io.h"

enum {
    LOOK_MS = 200,
    STRETCH_MS = 50, /* of work between two rests, at least */
    REST_MS_MAX = 5000,
    COUNT_BITS = 20,
};
#define SUM_MASK (UINT64_MAX >> COUNT_BITS)
static const double DEMAND_WEIGHT = 4; /* of one operation under way against all of repair */
static const double LIGHT_DEMAND_WEIGHT = 0.6;
static const double DEMAND_MIN = 1e-4; /* less is left of requests that ended seconds ago */
static const double SHARE_MIN = 0.02;
static const double CREDIT_S_MAX = 0.25;
static const double WAIT_S_MAX = 1e6; /* keeps the result in range at any rate */

/* One word, so that a look never sees half of a change: below the number of operations under way,
 * above the microseconds at which they ended less those at which they began. With the operations
 * that still run, each counted up to now, that is the sum of all their time, modulo 2^44. */
void pace_meter_begin(struct pace_meter *meter, uint64_t now_ns)
{
    atomic_fetch_sub_explicit(&meter->state, (now_ns / 1000 << COUNT_BITS) - 1,
                              memory_order_relaxed);
}

void pace_meter_end(struct pace_meter *meter, uint64_t now_ns)
{
    atomic_fetch_add_explicit(&meter->state, (now_ns / 1000 << COUNT_BITS) - 1,
                              memory_order_relaxed);
}

bool pace_meter_is_busy(const struct pace_meter *meter)
{
    return (atomic_load(&meter->state) & ((UINT64_C(1) << COUNT_BITS) - 1)) != 0;
}

static uint64_t sum_us(const struct pace_meter *meter, uint64_t now_ns)
{
    uint64_t state = atomic_load_explicit(&meter->state, memory_order_relaxed);
    uint64_t running = state & ((UINT64_C(1) << COUNT_BITS) - 1);
    return ((state >> COUNT_BITS) + running * (now_ns / 1000)) & SUM_MASK;
}

void pace_look(struct pace *pace, const struct pace_meter *meter, uint64_t now_ns)
{
    uint64_t passed_ns = now_ns - pace->looked_ns;
    if (passed_ns < LOOK_MS * IO_NS_PER_MS)
        return;
    uint64_t sum = sum_us(meter, now_ns);
    uint64_t grown_us = (sum - pace->sum_us) & SUM_MASK;
    if (grown_us > SUM_MASK / 2) /* clocks of two reactors may differ a little */
        grown_us = 0;
    double demand = 1000 * (double)grown_us / (double)passed_ns;
    /* What was long ago says nothing; the sum over a long time says little. */
    bool anew = passed_ns > 10 * LOOK_MS * IO_NS_PER_MS;
    pace->demand = anew ? demand : (pace->demand + demand) / 2;
    pace->looked_ns = now_ns;
    pace->sum_us = sum;
}

bool pace_is_alone(const struct pace *pace)
{
    return pace->demand + pace->elsewhere < DEMAND_MIN;
}

double pace_share(const struct pace *pace, int spare)
{
    double least = spare <= 0 ? 0.5 : spare == 1 ? 0.2 : 0.1;
    double sharers = spare == PACE_NOT_URGENT && pace->sharers > 1 ? pace->sharers : 1;
    least = least / sharers > SHARE_MIN ? least / sharers : SHARE_MIN;
    least = least > pace->share_min ? least : pace->share_min;
    double demand = pace->demand + pace->elsewhere;
    double weight = DEMAND_WEIGHT;
    /* On hard disks, a few requests a second already keep one under way for much of the time. Lost
     * redundancy yields fully only when requests queue. */
    if (spare != PACE_NOT_URGENT && demand < DEMAND_WEIGHT)
        weight = demand > LIGHT_DEMAND_WEIGHT ? demand : LIGHT_DEMAND_WEIGHT;
    double share = 1 / (1 + weight * demand * sharers);
    return share > least ? share : least;
}

uint64_t pace_rest_until(struct pace *pace, uint64_t now_ns, uint64_t busy_ns, int spare)
{
    /* Work that ends during a rest delayed it, so the rest begins anew for the whole stretch. */
    bool is_late = now_ns < pace->resting_ns;
    if (is_late && busy_ns < now_ns - pace->rest_begun_ns)
        return pace->resting_ns;
    if (!is_late) {
        pace->working_ns =
            pace->working_ns > pace->resting_ns ? pace->working_ns : pace->resting_ns;
        /* Nothing was done before the block, or a stretch of others. */
        uint64_t most_ns = busy_ns + STRETCH_MS * IO_NS_PER_MS;
        if (now_ns - pace->working_ns > most_ns)
            pace->working_ns = now_ns - most_ns;
    }
    uint64_t worked_ns = now_ns - pace->working_ns;
    if (worked_ns < STRETCH_MS * IO_NS_PER_MS)
        return now_ns;
    double share = pace_share(pace, spare);
    double rest_ns = (double)worked_ns * (1 - share) / share;
    double rest_ns_max = (double)(REST_MS_MAX * IO_NS_PER_MS);
    pace->resting_ns = now_ns + (uint64_t)(rest_ns < rest_ns_max ? rest_ns : rest_ns_max);
    pace->rest_begun_ns = now_ns;
    return pace->resting_ns;
}

uint64_t pace_budget_paid_ns(struct pace_budget *budget, uint64_t now_ns, double bytes_per_s)
{
    double least = -CREDIT_S_MAX * bytes_per_s;
    double debt =
        budget->debt_bytes - bytes_per_s * (double)(now_ns - budget->paid_ns) / IO_NS_PER_S;
    budget->debt_bytes = bytes_per_s > 0 && debt > least ? debt : least;
    budget->paid_ns = now_ns;
    if (budget->debt_bytes <= 0)
        return now_ns;
    double wait_s = budget->debt_bytes / bytes_per_s;
    return now_ns + (uint64_t)((wait_s < WAIT_S_MAX ? wait_s : WAIT_S_MAX) * IO_NS_PER_S);
}

void pace_budget_charge(struct pace_budget *budget, int64_t bytes)
{
    budget->debt_bytes += (double)bytes;
}
