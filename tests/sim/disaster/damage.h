/* The disasters of sim_disaster. */
#pragma once
#include "run.h"

struct damage {
    bool hits_root, hits_ranges;
    bool hits_all_ranges;
    bool spares_no_root; /* needs a backup */
    /* Of the hosts that lose a replica, so many in four are lost as a whole. */
    unsigned host_quarters;
};

/* Independent of everything else that the seed draws. */
struct damage damage_draw(struct run *run);
/* Record the evidence, destroy replicas and hosts, and start the survivors and the replacements. */
void damage_strike(struct run *run, const struct damage *damage);
/* While only key ranges are down: check the other keys, and replace storage hosts one after
 * another. */
void damage_prolong(struct run *run);
