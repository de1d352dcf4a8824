/* Which profile new volumes get: pure decisions. spread.h chooses their drives. */
#pragma once
#include "meta/types.h"
#include "storaged/server.h"

enum {
    LADDER_DATA_SHARDS_MAX = 4,   /* by itself; more only by option */
    LADDER_PERCENT_USED_MAX = 90, /* fuller drives get new slots only when needed */
    LADDER_DRIVES_MAX = STORAGE_CLUSTER_DRIVES_MAX,
    LADDER_VOLUMES_MAX = 64, /* of one rung for a choice; more only to reach every drive */
};

/* The widest profile that `drives` distinct drives can hold with at least `floor` parity shards:
 * `wanted` where it fits, else narrower with the same parity. {0, 0}: none. */
struct redundancy ladder_rung(uint32_t drives, struct redundancy wanted, uint8_t floor);

/* What a drive is to new volumes, from best to worst. */
enum ladder_standing {
    LADDER_GOOD,
    LADDER_SLOW,   /* reads go around it, or its host is saturated */
    LADDER_SCARCE, /* more than LADDER_PERCENT_USED_MAX percent of it are used */
    LADDER_TIGHT,  /* about to reach its reserve long before the others, or on an avoided host */
    LADDER_FULL,   /* below its reserve: takes nothing new */
    LADDER_AWAY,   /* missing, failed, hanging, or to be emptied */
    LADDER_STANDINGS,
};
struct ladder_choice {
    struct redundancy rung;     /* {0, 0}: none */
    enum ladder_standing worst; /* drives up to this standing take part; of a rung */
    bool lacks_space;           /* no rung, but there would be one if full drives had space */
};
/* Choose among `rungs`: for each standing, the profile that the drives up to it can hold. Slow and
 * scarce drives take part where the profile would be narrower without them, tight drives only where
 * it would have less parity, and full drives never. */
struct ladder_choice ladder_choose(const struct redundancy rungs[LADDER_AWAY]);
/* How many open volumes of one rung make a choice between two of them worth something, and spread
 * data and parity over the drives. */
uint32_t ladder_volumes(uint32_t drives, struct redundancy rung);

static inline uint64_t random_below(uint64_t *state, uint64_t bound)
{
    uint64_t x = *state;
    x ^= x << 13;
    x ^= x >> 7;
    x ^= x << 17;
    *state = x;
    return x % bound;
}
