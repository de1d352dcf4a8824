/* One host's traffic of the last hour. Intervals are counted back from the moment of the question
 * on the monotonic clock, so those of several hosts can be added whatever their dates are. Pure. */
#pragma once
#include "base/codec.h"
#include "base/mem.h"
#include "gateway/traffic.h"

enum {
    HISTORY_INTERVAL_S = 15,
    HISTORY_INTERVALS = 3600 / HISTORY_INTERVAL_S,
    HISTORY_SAMPLE_S = 10,
    HISTORY_SAMPLES = 3600 / HISTORY_SAMPLE_S + 1,
};

enum history_counter {
    HISTORY_REQUESTS,
    HISTORY_CLIENT_ERRORS,
    HISTORY_SERVER_ERRORS,
    HISTORY_RECEIVED_BYTES,
    HISTORY_SENT_BYTES,
    HISTORY_LATENCY, /* the first bucket of the histogram */
    HISTORY_COUNTERS = HISTORY_LATENCY + HISTOGRAM_BOUNDS + 1,
};

struct traffic_sample {
    uint64_t at_ns;
    uint64_t counters[HISTORY_COUNTERS];
};

/* All zero is empty. */
struct traffic_history {
    uint64_t count; /* ever added */
    struct traffic_sample ring[HISTORY_SAMPLES];
};

/* The increase of the counters in each interval, the latest first. */
struct traffic_intervals {
    uint32_t count;
    uint64_t of[HISTORY_INTERVALS][HISTORY_COUNTERS];
};
DEFINE_AUTO(traffic_intervals, mem_free)

/* At the start, and then at most every HISTORY_SAMPLE_S. */
void traffic_history_add(struct traffic_history *history, uint64_t now_ns,
                         const struct traffic *totals);
/* The intervals that overlap the time since the first sample. */
void traffic_history_read(const struct traffic_history *history, uint64_t now_ns,
                          const struct traffic *totals, struct traffic_intervals *out_intervals);
void traffic_intervals_code(struct codec *codec, struct traffic_intervals *intervals);
