/* Versions, lifecycle rules and object lock in the simulated cluster. The clients' bucket keeps
 * versions, and its rules end old ones and lone delete markers: what the keys hold is not to change
 * by that. In a second bucket a client locks versions, which neither it nor rules that end
 * everything can take away. In a third, a client races lifecycle passes (sim_lifecycle.h). */
#pragma once
#include "sim_cluster.h"
#include "sim_filling.h"

/* Configure the clients' bucket, create the other two, and start the lifecycle client. */
void versions_prepare(struct io *io, struct world *world);
/* Counts in clients_running; `argument` is the world. */
void lock_client_fiber(struct io *io, void *argument);
