/* Chooses the drives of a volume so that its shards are spread over failure domains (I26). Pure.
 *
 * Shards are assigned one at a time: to the host that has the fewest so far, then to the zone and
 * the rack with the fewest, and among equal drives at random, weighted by free space. Filling hosts
 * evenly minimizes the shards on any n of them, so if this order cannot satisfy a rule, no
 * placement can.
 *
 * `random` is the nonzero state of a xorshift generator. */
#pragma once
#include "ladder.h"
#include "storaged/topology.h"

enum { SPREAD_NO_DRIVE = UINT32_MAX };
enum { SPREAD_ORDER_MAX = 127 };

/* Where a drive is. Zones and racks are numbered from 1; 0 is unknown and shared with nothing. */
struct spread_site {
    uint64_t host;
    uint8_t zone, rack;
};

struct spread_drive {
    struct spread_site site;
    uint64_t free_bytes;
    uint32_t load;  /* shards being written */
    bool preferred; /* taken before the drives that spread equally well */
    uint8_t order;  /* after that, the lowest is taken; at most SPREAD_ORDER_MAX */
};

/* The drives to choose from: at most LADDER_DRIVES_MAX. */
struct spread_pool {
    const struct spread_drive *drives;
    uint32_t count;
};

/* The failures that a volume must survive: any `host_failures` hosts, or any one `domain`. */
struct spread_rule {
    uint8_t host_failures;
    enum failure_domain domain;
};

/* The part of `rule` that a volume satisfies. `sites` has one entry per slot. */
struct spread_rule spread_tolerance(struct spread_rule rule, struct redundancy profile,
                                    const struct spread_site *sites);

/* True if the volume satisfies all of `rule`. */
bool spread_satisfies(struct spread_rule rule, struct redundancy profile,
                      const struct spread_site *sites);

/* The profile closest to `wanted` that the pool can hold under `rule`. Data shards are given up
 * first; parity only when not even one data shard fits, and never below `parity_min`. {0, 0}: there
 * is none. */
struct redundancy spread_profile(struct spread_rule rule, struct redundancy wanted,
                                 uint8_t parity_min, struct spread_pool pool);

/* Choose the drives of a new volume: for each slot, an index into the pool. False if the pool
 * cannot satisfy the rule. */
bool spread_draw(struct spread_rule rule, struct redundancy profile, struct spread_pool pool,
                 uint64_t *random, uint32_t out_drives[META_SHARDS_MAX]);

/* Plan the relocation of a volume that violates `rule`. The pool starts with the volume's own
 * drives in slot order, and only those are `preferred`. Returns the slots to move, all at once.
 *
 * The result satisfies strictly more of the rule and no less of any part of it, so a volume is
 * relocated at most host_failures + 1 times for one layout. 0: no such placement exists. */
uint32_t spread_relocate(struct spread_rule rule, struct redundancy profile,
                         struct spread_pool pool, uint64_t *random,
                         uint32_t out_drives[META_SHARDS_MAX]);
