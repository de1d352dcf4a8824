/* The oracle for the figures of the status. It counts the records in the simulated segment files,
 * and takes from the metadata only which blocks are live, and which drive a reader would ask for a
 * shard. It uses none of the product's arithmetic. The functions abort if a check fails. */
#pragma once
#include "sim_ending.h"

/* The worst case for some blocks. -1 in both: one of them is unreadable. */
struct survival {
    int drives, hosts;
};

/* What a block tolerates that needs `needed` of these shards, each given by its host. */
struct survival survival_of(const uint64_t *hosts, unsigned count, unsigned needed);

/* Wait until no data moves, and the status reports the counted tolerance and space. While it says
 * "ok", each class must also tolerate what the list of classes reports for it.
 *
 * If fast drives have shards, then drain those of one host, or one of a single server. They must
 * become empty, no class may tolerate less than before, and the status must agree again. */
void census_check_status(const struct ending *ending);
