/* Pure decisions about open volumes: which drives they use, and how large they grow.
 *
 * Clients write to all open volumes of a class at about the same rate, so a drive's share of the
 * new bytes is its share of their slots. That share should follow its free space. The distance from
 * this goal is the sum over the drives of slots^2 / free space, which is least when the two are
 * proportional. */
#pragma once
#include "spread.h"

enum {
    SEAL_BLOCKS_MAX = 1 << 20,
    SEAL_SLOT_BYTES_MIN = 4 << 20, /* the default */
    OPEN_SET_SHARE_VOLUMES = 64,   /* that one writer uses at a time, on average */
    OPEN_SET_ROTATION_S = 600,
};

struct open_set {
    struct spread_pool pool;
    const uint32_t *slots; /* of the open volumes, on each drive of the pool */
};

/* Whether `volume_count` volumes of the profile give writers a choice, and reach every drive. */
bool open_set_is_complete(struct open_set set, uint32_t volume_count, struct redundancy profile);

/* Whether a volume, one of `volume_count`, is in the share that a writer prefers now. Each volume
 * that a writer uses costs a lease, so the share does not grow with the cluster. Writers draw their
 * shares independently, and each volume anew after OPEN_SET_ROTATION_S, so all get equal load. */
bool open_set_is_in_share(uint64_t writer, uint64_t volume, uint32_t volume_count, uint64_t now_s);

/* As spread_draw, but among drives that spread equally well, take those without a slot, and then
 * those that are furthest below their share. */
bool open_set_draw(struct open_set set, struct spread_rule rule, struct redundancy profile,
                   uint64_t *random, uint32_t out_drives[META_SHARDS_MAX]);

/* Whether a volume on the drives `candidate` brings the set clearly closer to the goal than one on
 * `current`; the set counts neither. The margin keeps drifting free space from replacing volumes,
 * and makes a series of replacements end. */
bool open_set_improves(struct open_set set, const uint32_t *current, const uint32_t *candidate,
                       uint32_t width);

/* The slot size at which a volume is sealed, given the capacity of its smallest drive and the bytes
 * that this drive stores in a balanced cluster. Slots are the unit of balancing, so they must stay
 * small in relation to what a drive stores. Never less than `bytes_min`. */
uint64_t open_set_seal_bytes(uint64_t stored_bytes, uint64_t capacity_bytes, uint64_t bytes_min);
