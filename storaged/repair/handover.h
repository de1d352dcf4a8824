/* Records of a slot that has left their drive, whose shard the slot's present drive lacks (I112).
 *
 * A move commits without a block that it cannot read, and a recovered root can repeat a move that
 * it has missed. No metadata lists those shards, so no recovery can forget them. */
#pragma once
#include "storage.h"

/* `records` are on `drive`, the map has superseded them, and their blocks may be live. Copy the
 * missing shards to the present drives, and reorder the records: the first *out_redundant can be
 * reclaimed, and the others must be judged again later. On the home reactor. */
enum err handover_run(struct io *io, struct storage *storage, struct drive *drive,
                      struct index_record *records, uint32_t count, uint32_t *out_redundant);
