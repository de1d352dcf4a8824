/* sim_cluster --growth: a cluster grows, shrinks and changes its profiles under load and faults.
 *
 * A seed starts with one to six hosts and takes random steps as an operator would, with flags and
 * the admin API. Faults strike the hosts of running jobs and the coordinator (sim_room.h). Clients
 * check their history throughout (sim_workload.h), and an oracle checks every commit against the
 * drives (sim_layouts.h). When the cluster reports that no work remains, every block must be at its
 * target and the drives in balance. At the end, superseded records must be gone, and everything
 * must be readable without as many hosts as the target tolerates. */
#pragma once
#include "sim_cluster.h"

struct growth_counts {
    uint64_t steps[SCENARIOS_MAX];
    uint64_t faults, faults_in_jobs;
    uint64_t jobs, blocks_moved, blocks_reencoded, hosts_removed;
};

/* Run one seed of `steps` steps, and add to the counts. `hosts` 0 draws the initial number. All
 * hosts have stopped when it returns. */
void growth_run(struct world *world, unsigned hosts, unsigned steps, struct growth_counts *counts);

/* Continue the summary line. */
void growth_print(const struct growth_counts *counts);
