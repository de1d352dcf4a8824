/* The voters on which a key range could rely at once. */
#pragma once
#include "meta/client.h"
#include "meta/voters.h"

/* Ask the group's leader, which confirms its term first. A voter `runs` only if it also keeps up
 * with the log. Hosts are named by their ids. Fails within seconds if the group has no leader. */
enum err meta_range_current_voters(struct io *io, struct meta_client *client, uint64_t group,
                                   struct meta_voters *out_voters);
