/* Telling other hosts which drives lack shards (inventory.h). */
#pragma once
#include "storage.h"

/* The RPC kind: no arguments, returns the ids of the host's drives that lack shards. If any are
 * unverified, an id of zeros and theirs follow. */
enum { WIRE_LACKING = 0x221 };

/* Append the response to WIRE_LACKING. */
void inventory_encode(const struct storage *storage, struct bytes *out);

/* Update `lacks_shards` and `is_unverified` of another host's drives, if it responds. */
enum err inventory_ask(struct io *io, const struct storage *storage, uint64_t host);

/* An online drive of any host that is unverified, or NULL. */
const struct target *inventory_find_unverified(const struct storage *storage);
