/* See write_speed.h. */
#include "write_speed.h"

enum {
    BYTES_PER_FLUSH = 4 << 20,
    SLOW_NS_MIN = 80 * 1000 * 1000, /* a healthy hard disk needs less */
    SLOW_FACTOR = 4,
    RECOVERED_FACTOR = 2,
    SLOW_SAMPLES = 6,
    WEIGHT_MAX = 3, /* so that one stall is never enough */
    NS_PER_S = 1000 * 1000 * 1000,
    RECOVERED_SAMPLES = 10,
    RELAPSES_MAX = 5,
    TRIAL_TICKS = 600,
};

static void judge_healthy(struct write_speed *speed, uint64_t sample_ns, struct write_peers peers)
{
    if (sample_ns <= SLOW_NS_MIN || sample_ns <= SLOW_FACTOR * peers.service_ns) {
        speed->evidence -= speed->evidence > 0;
        return;
    }
    /* A very slow drive yields few samples, so each counts for the seconds that it spans. */
    uint64_t weight = 1 + sample_ns / NS_PER_S;
    if (speed->evidence < SLOW_SAMPLES)
        speed->evidence += weight < WEIGHT_MAX ? (uint32_t)weight : WEIGHT_MAX;
    if (speed->evidence < SLOW_SAMPLES || (peers.service_ns == 0 && !peers.is_host_saturated))
        return;
    speed->is_slow = true;
    speed->evidence = 0;
    speed->relapses =
        speed->trial_ticks == 0 ? 0 : speed->relapses + (speed->relapses < RELAPSES_MAX);
}

/* A drive that is slow only under load passes its test writes, so relapses back off. */
static void judge_slow(struct write_speed *speed, uint64_t sample_ns, struct write_peers peers)
{
    if (sample_ns > SLOW_NS_MIN && sample_ns > RECOVERED_FACTOR * peers.service_ns) {
        speed->evidence -= speed->evidence > 0;
    } else if (++speed->evidence == (uint32_t)RECOVERED_SAMPLES << speed->relapses) {
        speed->is_slow = false;
        speed->evidence = 0;
        speed->trial_ticks = TRIAL_TICKS;
    }
}

void write_speed_update(struct write_speed *speed, struct write_totals totals,
                        struct write_peers peers)
{
    speed->trial_ticks -= speed->trial_ticks > 0;
    uint64_t flushes = totals.flush_count - speed->sampled.flush_count;
    if (flushes == 0)
        return;
    uint64_t bytes = totals.bytes - speed->sampled.bytes;
    double work = (double)flushes + (double)bytes / (double)BYTES_PER_FLUSH;
    uint64_t sample_ns = 1 + (uint64_t)((double)(totals.busy_ns - speed->sampled.busy_ns) / work);
    speed->sampled = totals;
    speed->service_ns = speed->service_ns == 0 ? sample_ns : (speed->service_ns + sample_ns) / 2;
    if (speed->is_slow)
        judge_slow(speed, sample_ns, peers);
    else if (bytes > 0) /* a test write may have had to wake the drive */
        judge_healthy(speed, sample_ns, peers);
}
