/* See traffic_history.h. */
#include "traffic_history.h"

static struct traffic_sample sample_of(uint64_t now_ns, const struct traffic *totals)
{
    struct traffic_sample sample = {now_ns,
                                    {totals->requests, totals->client_errors, totals->server_errors,
                                     totals->received_bytes, totals->sent_bytes}};
    memcpy(&sample.counters[HISTORY_LATENCY], totals->latency.counts,
           sizeof totals->latency.counts);
    return sample;
}

void traffic_history_add(struct traffic_history *history, uint64_t now_ns,
                         const struct traffic *totals)
{
    history->ring[history->count++ % HISTORY_SAMPLES] = sample_of(now_ns, totals);
}

/* Move the cursor back towards an earlier sample, and add what it passes to `increase`. */
static void rewind_to(struct traffic_sample *cursor, const struct traffic_sample *earlier,
                      uint64_t at_ns, uint64_t increase[HISTORY_COUNTERS])
{
    assert(earlier->at_ns <= at_ns);
    assert(at_ns <= cursor->at_ns);
    double share = at_ns == earlier->at_ns
                       ? 1
                       : (double)(cursor->at_ns - at_ns) / (double)(cursor->at_ns - earlier->at_ns);
    for (unsigned i = 0; i < HISTORY_COUNTERS; i++) {
        uint64_t part = (uint64_t)(share * (double)(cursor->counters[i] - earlier->counters[i]));
        increase[i] += part;
        cursor->counters[i] -= part;
    }
    cursor->at_ns = at_ns;
}

void traffic_history_read(const struct traffic_history *history, uint64_t now_ns,
                          const struct traffic *totals, struct traffic_intervals *out_intervals)
{
    const uint64_t interval_ns = HISTORY_INTERVAL_S * IO_NS_PER_S;
    struct traffic_sample cursor = sample_of(now_ns, totals);
    uint64_t oldest = history->count > HISTORY_SAMPLES ? history->count - HISTORY_SAMPLES : 0;
    uint64_t next = history->count;
    memset(out_intervals, 0, sizeof *out_intervals);
    while (next > oldest && out_intervals->count < HISTORY_INTERVALS) {
        uint64_t *increase = out_intervals->of[out_intervals->count++];
        uint64_t start_ns = cursor.at_ns > interval_ns ? cursor.at_ns - interval_ns : 0;
        for (; next > oldest; next--) {
            const struct traffic_sample *earlier = &history->ring[(next - 1) % HISTORY_SAMPLES];
            bool is_inside = earlier->at_ns >= start_ns;
            rewind_to(&cursor, earlier, is_inside ? earlier->at_ns : start_ns, increase);
            if (!is_inside)
                break;
        }
    }
}

void traffic_intervals_code(struct codec *codec, struct traffic_intervals *intervals)
{
    codec_count(codec, &intervals->count, HISTORY_INTERVALS, HISTORY_COUNTERS);
    for (uint32_t i = 0; i < intervals->count; i++)
        for (unsigned k = 0; k < HISTORY_COUNTERS; k++)
            codec_number(codec, &intervals->of[i][k], UINT64_MAX);
}
