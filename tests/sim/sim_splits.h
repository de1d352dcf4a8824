/* Splits of key ranges beside any workload: sim_cluster --splits.
 *
 * Through random hosts, a driver splits ranges at keys that exist, advances the splits, and gives
 * hints that move voters and leaders. It also keeps a bucket whose objects never change, and checks
 * that each listing of it has every key or common prefix exactly once (I97). Like the coordinator,
 * it splits only while at least three hosts may keep a replica. */
#pragma once
#include "sim_cluster.h"

struct split_counts {
    uint64_t splits, hints, listings;
};

void splits_start(struct world *world, struct split_counts *counts);
/* Once the faults have ended: wait until every split is complete, and end the driver, if one
 * runs. Returns its counts, or NULL. */
struct split_counts *splits_finish(struct world *world);
/* What an operator does after the recovery of the root on `host`: recover each range there that has
 * no leader. */
void splits_recover_ranges(struct world *world, struct host *host);
