/* How a recovered incarnation takes over the register: seal, wait, replace (rules 13 to 15). */
#pragma once
#include "meta/incarnation.h"
#include "proposer.h"

struct succession {
    uint64_t incarnation; /* the new one */
    uint32_t predecessor_count;
    uint64_t predecessors[META_LINEAGE_MAX + 1]; /* any of which it may replace */
    struct register_value known;                 /* a chosen value */
    /* Zero at first. */
    uint64_t sealed_id; /* the sealed value whose leases have ended by `wait_end_ns` */
    uint64_t wait_end_ns;
};

/* The succession of `incarnation` to any of its ancestors. One more predecessor can be added. */
struct succession succession_of(const struct meta_incarnation *incarnation);
/* Whether `incarnation` is one of the predecessors. */
bool succession_may_replace(const struct succession *succession, uint64_t incarnation);

/* Run the next step, which takes a few seconds at most.
 * OK               the register names the new incarnation, in `known`
 * ERR_WOULD_BLOCK  it is sealed; call again at `wait_end_ns`
 * ERR_EXISTS       another recovery has won
 * ERR_STALE        the cluster has retired the register
 * After an error of proposer_change, call again. */
enum err succession_step(struct io *io, struct succession *succession, struct proposer *proposer);
