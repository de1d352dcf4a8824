/* How much of the time repair works beside clients.
 *
 * What clients need is measured: how many of their reads and writes are under way in the storage,
 * on average over the last moments. A few small requests a second are next to nothing, a hundred
 * busy connections are a hundred; and since requests take longer when drives or processors are
 * short, what repair costs them shows in the same number. The more there is, the smaller the share
 * of the time in which repair works; it is never less than half, a fifth or a tenth, for blocks
 * with no shard to spare, one, or more.
 *
 * Clients of other hosts count too, since they use the same drives. Work that restores no
 * redundancy divides its share among the hosts that do it, down to a fiftieth of the time for each.
 *
 * Pure: time comes from the caller. The meter may be used from all threads, the pace from one. */
#pragma once
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* Operations under way, summed over time; zero-initialised. */
struct pace_meter {
    _Atomic uint64_t state;
};
void pace_meter_begin(struct pace_meter *meter, uint64_t now_ns);
void pace_meter_end(struct pace_meter *meter, uint64_t now_ns);
/* Whether an operation is under way. */
bool pace_meter_is_busy(const struct pace_meter *meter);

struct pace {
    uint64_t looked_ns;
    uint64_t sum_us;     /* of the meter, then */
    double demand;       /* client operations under way, on average */
    uint64_t working_ns; /* since when without a rest */
    uint64_t resting_ns; /* until when */
    uint64_t rest_begun_ns;
    /* Set by the caller. */
    double elsewhere; /* the demand on other hosts */
    uint32_t sharers; /* hosts doing work that is not urgent; 0 counts as 1 */
    double share_min; /* as the operator has raised it */
};
/* In the place of `spare`: the work restores no redundancy. */
enum { PACE_NOT_URGENT = 1000 };
/* Look at the meter; may be called at any rate. */
void pace_look(struct pace *pace, const struct pace_meter *meter, uint64_t now_ns);
/* No client did anything lately. */
bool pace_is_alone(const struct pace *pace);
/* Of the time, for blocks of which `spare` more shards may be lost. */
double pace_share(const struct pace *pace, int spare);
/* After a block that took `busy_ns`: until when to rest; `now_ns`: not at all. Those who work side
 * by side rest at the same time, so that clients have the drives for themselves. */
uint64_t pace_rest_until(struct pace *pace, uint64_t now_ns, uint64_t busy_ns, int spare);

/* A rate limit, as bytes that were written and not yet paid for with time; zero-initialised. */
struct pace_budget {
    double debt_bytes;
    uint64_t paid_ns; /* when it was last reduced */
};
/* Pay at `bytes_per_s` (0: no limit) up to now, and return when the rest will be paid at that rate;
 * `now_ns` if nothing is owed. Idle time earns at most a quarter of a second of credit. */
uint64_t pace_budget_paid_ns(struct pace_budget *budget, uint64_t now_ns, double bytes_per_s);
/* Add to the debt; negative to correct an estimate. */
void pace_budget_charge(struct pace_budget *budget, int64_t bytes);
