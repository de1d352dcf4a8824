/* Carries out the removal of hosts (meta/removal.h) in the background.
 *
 * Every host follows the removals in the metadata: it tells its metadata group which hosts are
 * leaving, drops removed hosts from its member table, and stops when its own turn comes. The
 * leader's host also advances the removals. All state is in the metadata, so any host continues
 * after a crash or an election. Everything runs on the home reactor. */
#pragma once
#include "meta/removal.h"
#include "node_cluster.h"

struct decommission;

/* Start watching for this host's own removal, which cancels a start of the node that is still in
 * progress. `cluster` has joined. ERR_BUSY; *out_decommission is set even then. */
enum err decommission_start(struct io *io, struct node *node, struct node_cluster *cluster,
                            struct decommission **out_decommission);
/* The metadata and the storage serve: follow the removals from now on. Accepts NULL. */
void decommission_follow(struct io *io, struct decommission *decommission);
/* The removals as last read; none for NULL. */
const struct host_removals *decommission_removals(const struct decommission *decommission);
/* Stop and free. Accepts NULL. */
void decommission_stop(struct io *io, struct decommission *decommission);
