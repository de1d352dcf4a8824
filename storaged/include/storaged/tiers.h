/* The ordinary and the fast drives are two tiers, each placed like a cluster of its own (I640).
 * This is what the status needs to know about them, besides the capacities of estimate.h and the
 * tolerances of audit.h. */
#pragma once
#include "runtime/io.h"

struct storage;

enum { TIER_COUNT = 2 }; /* arrays are indexed by `fast` */

/* The masks have a bit for each fast class. */
struct tier_state {
    uint64_t full_classes;        /* their profile needs fast drives that are nearly full */
    uint64_t unplaceable_classes; /* too few fast drives are online for their parity */
    /* Of the above, those whose new blocks go to STANDARD's volumes, and those whose writes fail.
     * The rest use up the fast drives, because STANDARD is full or tolerates fewer failures. */
    uint64_t overflowing_classes, refusing_classes;
    /* Even with all drives online, the tier cannot give them the tolerance that they were promised,
     * or that of STANDARD. */
    uint64_t unprotected_classes;
    uint64_t overflowed_blocks; /* by this process since it started */
    /* Volumes with a slot outside their class's tier, by that tier. The backlog counts their return
     * as WORK_PROFILE, and says what blocks it. */
    uint64_t misplaced_volumes[TIER_COUNT];
};

/* By the last poll of the drives. Does not wait. From reactor 0. */
struct tier_state storage_tier_state(struct io *io, const struct storage *storage);
