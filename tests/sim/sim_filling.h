/* The history of a small drive that really fills up, for the ending (sim_ending.h) to get out of.
 *
 * A client fills a bucket, mostly with small objects under long keys, until it is refused. The
 * bucket may be versioned. The client may then delete the keys, or have lifecycle rules do so. */
#pragma once
#include "sim_ending.h"

/* Of lifecycle rules, on every host that is filled. */
enum { SIM_DAY_MS = 20000 };

/* Let the stores take their space from the machine's disk, as the real ones do. The process ends
 * if the product begins a flush for which it has left no room. */
void filling_charge_stores(struct kv_memory_world *stores, struct sim_machine *machine);
/* Under the conditions of ending_run. */
void filling_run(const struct ending *ending);
