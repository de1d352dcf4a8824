/* The teams of sim_teams.h under the random faults. */
#pragma once
#include "sim_cluster.h"

/* `argument` is the world. It counts in `clients_running`. */
void cluster_teams_fiber(struct io *io, void *argument);
