/* Keeps a host with a single role out of a cluster that is below feature level 9, where earlier
 * releases would give it shards and a replica regardless (I30).
 *
 * The check precedes joining, and so cannot read the metadata: a refused host would otherwise stay
 * behind as an offline member. It relies on format versions instead. A drive has version 9 only
 * once every member supports that level (upgrade.h). */
#pragma once
#include "node_cluster.h"

/* Respond to the checks of other hosts, until the cluster is freed. */
void node_roles_serve(struct node_cluster *cluster);

/* After cluster_meet. Waits until a host of the list responds. ERR_UNSUPPORTED, with a log line:
 * the cluster cannot have this host's roles, or its number of drives, yet. */
enum err node_roles_check_level(struct io *io, const struct node_cluster *cluster);

/* For cluster_options.check_growth; `cluster` is the struct node_cluster. */
enum err node_roles_check_growth(struct io *io, void *cluster);
