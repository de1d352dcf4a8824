/* Packing under faults (I84, I85).
 *
 * One client puts, copies, deletes and reads small objects, in bursts that leave the packer time to
 * fill packs and to find them sparse. Each key must have the content that was last acknowledged,
 * also during purges. In the end both queues must become empty, and no stale pack may remain. */
#pragma once
#include "sim_cluster.h"

/* Packs everything that is older than a second. */
struct pack_options packing_options(const struct world *world);

/* A size that is mostly one that is packed. */
uint32_t packing_draw_bytes(struct world *world);

/* The client, of the world. It ends after `clients_end`, and decrements `clients_running`. */
void packing_client_fiber(struct io *io, void *argument);

/* The versions that all hosts have written into packs. */
uint64_t packing_count(const struct world *world);
