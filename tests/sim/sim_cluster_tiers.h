/* Fast drives under the random faults of sim_cluster (sim_tiers.h). /bucket has a fast class, which
 * sometimes changes its tier, and lifecycle moves the objects of the first client out of it.
 * The fast drives of a host are sometimes drained. */
#pragma once
#include "sim_cluster.h"

/* Before the members start: give each a fast drive. Of four or more, the first gets none, and the
 * last has no other. */
void cluster_tiers_add_drives(struct world *world);

/* Once /bucket exists. `argument` is the world; the fiber counts in world->clients_running. */
void cluster_tiers_fiber(struct io *io, void *argument);

/* When the clients have ended and the cluster is whole: wait until every block is in its tier, and
 * tolerates what promise.h derives from that tier's drives alone. */
void cluster_tiers_await_rest(struct world *world);
