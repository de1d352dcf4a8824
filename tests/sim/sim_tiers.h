/* A fast class in a simulation, and the oracle for where its blocks are (I640). The oracle reads
 * the volumes and drives from the metadata, and counts for itself. From the node's reactor 0. */
#pragma once
#include "meta/storage_class.h"
#include "node/node.h"

enum { FAST_CLASS = STORAGE_CLASS_EXPRESS_ONEZONE };

/* A rule that moves the objects below a prefix to STANDARD_IA at the next pass. */
#define COOLING_RULES(prefix)                                                                      \
    "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter><And><Prefix>" prefix           \
    "</Prefix><ObjectSizeGreaterThan>0</ObjectSizeGreaterThan></And></Filter><Transition>"         \
    "<Date>1971-01-01T00:00:00Z</Date><StorageClass>STANDARD_IA</StorageClass>"                    \
    "</Transition></Rule></LifecycleConfiguration>"

/* Put FAST_CLASS on a tier, whatever state the drives are in. */
enum err tiers_set_class(struct io *io, struct node *node, struct redundancy profile, bool fast);

/* Make FAST_CLASS the default of a bucket. False: try again. */
bool tiers_set_bucket(struct io *io, struct node *node, struct metrics *metrics,
                      const char *bucket);

/* Drain up to `count_max` of this host's fast drives. Returns how many were accepted. */
uint32_t tiers_drain(struct io *io, struct node *node, uint32_t count_max);
/* Cancel the drains of all fast drives of the cluster. */
enum err tiers_undrain(struct io *io, struct node *node);

/* The failures that the blocks of a tier must survive while all drives are online. */
struct tier_promise {
    unsigned drives, hosts;
};

enum tiers_state {
    TIERS_MOVING,  /* or unknown, because this host is not the coordinator or cannot tell */
    TIERS_BLOCKED, /* some blocks cannot be moved, and the status says why */
    TIERS_AT_REST,
};

/* Aborts if the backlog is settled although a block is outside its tier, or if the status claims
 * more tolerance for a tier than its volumes have. `promises` has the ordinary tier's and the fast
 * one's, and may be NULL; unless they are kept, nothing is at rest. The class must not be changing.
 */
enum tiers_state tiers_inspect(struct io *io, struct node *node,
                               const struct tier_promise *promises);
