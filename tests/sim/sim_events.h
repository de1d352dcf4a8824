/* Event notifications under faults (I68 to I71).
 *
 * Writers share a few keys of a versioned bucket, whose versions are therefore the exact list of
 * committed writes. One target is unreliable and rejects writes when its queue is full. The other
 * is dead until the end and drops events. */
#pragma once
#include "sim_cluster.h"

struct event_counts {
    uint64_t delivered, repeated, refused_writes, dropped;
};
struct event_world;

/* Before any host starts. The workload counts as a client, and adds to `counts` when it ends. */
struct event_world *events_start(struct world *world, struct event_counts *counts);
/* After all hosts have stopped. Accepts NULL. */
void events_free(struct event_world *events);
