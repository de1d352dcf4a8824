/* Hosts that respond, but would delay requests. */
#pragma once
#include "storaged/server.h"

struct impaired_hosts {
    /* Reads go around them, and so do new blocks unless that would cost parity (I492). */
    const uint64_t *avoided;
    uint32_t avoided_count;
    /* Shards from here do not reach them, so their drives count as offline. */
    const uint64_t *blocked;
    uint32_t blocked_count;
};
/* Replaces the former lists. Does not wait. From reactor 0. */
void storage_set_impaired_hosts(struct storage *storage, struct impaired_hosts hosts);
