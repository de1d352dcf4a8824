/* Connects the coordinator of key ranges (node/ranges) to a node. From reactor 0. */
#pragma once
#include "node/node.h"

struct range_coordinator;

/* Starts nothing on a host that never leads. */
enum err node_ranges_start(struct io *io, struct node *node, struct metrics *metrics,
                           struct range_coordinator **out_coordinator);
/* On a single host: recover the ranges that are down and can have lost nothing. A failure is only
 * logged, because the other ranges serve. `commits` may be NULL. */
void node_ranges_auto_recover(struct io *io, struct node *node, const struct meta_commits *commits);
