/* Decides whether a replica's log is much slower than those of the others. Pure.
 *
 * About once a second, one write is timed until it is durable here, and until a majority has
 * committed it. Replicas that are all on slow or busy disks therefore do not count as slow. */
#pragma once
#include "base/evidence.h"

/* Zeros: nothing is known. */
struct log_speed {
    uint64_t sequence; /* of the write that is being timed; 0: none */
    uint64_t last_index;
    uint64_t begun_ns, committed_ns;
    uint64_t sampled_ns;
    struct evidence slowness;
};

/* A write of the entries up to `last_index` begins. */
void log_speed_note_write(struct log_speed *speed, uint64_t sequence, uint64_t last_index,
                          uint64_t now_ns);
/* Call on each tick. */
void log_speed_update(struct log_speed *speed, uint64_t durable_sequence, uint64_t commit_index,
                      uint64_t now_ns);
/* Slow, or late twice in a row. That suffices for a leader, for whose log every write waits. */
bool log_speed_is_suspect(const struct log_speed *speed, uint64_t now_ns);
