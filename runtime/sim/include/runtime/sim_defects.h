/* Simulated links that work, but badly. */
#pragma once
#include "runtime/sim.h"

enum { SIM_SEGMENT_BYTES = 1460 };

/* Zeros: none. */
struct sim_link_defects {
    /* A send of more than SIM_SEGMENT_BYTES holds up its connection, as with a wrong MTU. */
    bool drops_large_packets;
    uint32_t loss_ppm;    /* of segments, which TCP repeats */
    uint64_t bytes_per_s; /* that other traffic leaves to each connection; 0: no limit */
};
/* In one direction, until changed. */
void sim_set_link_defects(struct sim_machine *from, struct sim_machine *to,
                          struct sim_link_defects defects);
