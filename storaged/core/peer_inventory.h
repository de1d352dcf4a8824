/* Telling other hosts which drives lack shards (inventory.h). */
#pragma once
#include "storage.h"

/* The RPC kind: no arguments, returns the ids of the host's drives that lack shards. */
enum { WIRE_LACKING = 0x221 };

/* Append the response to WIRE_LACKING. */
void inventory_encode(const struct storage *storage, struct bytes *out);

/* Update `lacks_shards` of another host's drives. Without a response they stay as they are. */
enum err inventory_ask(struct io *io, const struct storage *storage, uint64_t host);
