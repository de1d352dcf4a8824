/* Decides whether a drive writes much more slowly than the others of its host. Pure.
 *
 * The measure is service time: how long the drive was busy for each flush, where 4 MiB count as one
 * more flush. Unlike latency, it does not grow with the queue, and no network is part of it. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

struct write_totals {
    uint64_t busy_ns, flush_count, bytes;
};

/* What a drive is compared with. */
struct write_peers {
    uint64_t service_ns; /* the median of the host's other drives; 0: there are none */
    bool is_host_saturated;
};

/* Zeros: nothing is known. */
struct write_speed {
    struct write_totals sampled;
    uint64_t service_ns;  /* moving average; 0: not known */
    uint32_t evidence;    /* samples against the present verdict */
    uint32_t relapses;    /* each doubles the samples that a recovery takes */
    uint32_t trial_ticks; /* during which a new verdict is a relapse */
    bool is_slow;
};

/* Call every second. Takes a sample if a flush has ended since the last one. */
void write_speed_update(struct write_speed *speed, struct write_totals totals,
                        struct write_peers peers);
