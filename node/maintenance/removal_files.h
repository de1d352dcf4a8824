/* What a host stores on its drives about removals (docs/internals/formats/hosts.md): that
 * it was removed itself, and which other hosts were. Both are copies of what the cluster knows, so
 * a drive that fails to store them is skipped. */
#pragma once
#include "cluster/tombstones.h"
#include "node/node.h"

/* Record on every drive that this host was removed. */
void removal_marker_write(struct io *io, const struct node_options *options);
/* True if any drive has that record. */
bool removal_marker_exists(struct io *io, const struct node_options *options);
/* Log which drives can be emptied. They may have been attached to a host that is still a member. */
void removal_marker_explain(struct io *io, const struct node_options *options);

/* False: no drive took them. `tombstones` is read before the first wait. */
bool removal_tombstones_save(struct io *io, struct storage *storage,
                             const struct tombstones *tombstones);
/* The newest list on any drive; empty if there is none. */
void removal_tombstones_load(struct io *io, const struct node_options *options,
                             struct tombstones *out_tombstones);
