/* How much object data the cluster can hold, after parity, reserves and the placement rules.
 * Offline drives count, as far as this host knows them. */
#pragma once
#include "host_health.h"
#include "storaged/estimate.h"

struct tier_capacity {
    struct redundancy profile; /* which the sizes assume; zeros if no class can use the tier */
    uint64_t usable_bytes;
    uint64_t used_bytes; /* by records, less parity; an inline object counts once it is packed */
};

struct capacity {
    /* With the profile of the standard class, and of the first class that is fast. */
    struct tier_capacity tiers[TIER_COUNT];
    struct storage_usage usage;
    bool has_fast_class;
};

/* Usually a second old, and at most 21. From reactor 0. Errors: meta/client.h. */
enum err health_capacity(struct io *io, struct host_health *self, struct capacity *out_capacity);
