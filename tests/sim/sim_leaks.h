/* The oracle for leaked shards (L4). */
#pragma once
#include "sim_cluster.h"

/* With all hosts online and no client left: wait until every record in the segment files belongs to
 * a live block and is on the drive of its slot, or end the process. The hosts get no help, and the
 * wait ends long before the next pass of the scrub. */
void leaks_await_none(struct world *world);
