/* How many failures something stored redundantly survives. Pure.
 *
 * A block is readable while k of its shards are; the metadata is available while a majority of its
 * voters is. Both are sets of fragments, each on a drive of its own, of which some number is
 * needed. Status, /cluster, `where`, metrics and alerts all report what is computed here. */
#pragma once
#include "meta/types.h"

enum {
    TOLERANCE_FRAGMENTS_MAX = META_SHARDS_MAX,
    TOLERANCE_HOSTS_MAX = 2 * META_HOSTS_MAX, /* replaced hosts are listed for a moment */
    TOLERANCE_UNAVAILABLE = -1,
};

/* Any `drives` drives, or any `hosts` hosts, or any `zones` zones can fail in addition to those
 * that have. TOLERANCE_UNAVAILABLE in all three: too many have failed already. */
struct tolerance {
    int32_t drives, hosts, zones;
};

enum fragment_state {
    FRAGMENT_GOOD,
    FRAGMENT_OFFLINE, /* its drive or host does not serve */
    FRAGMENT_MISSING, /* its drive serves, but the fragment is absent or damaged */
};

struct fragment {
    uint64_t host, zone; /* only compared for equality */
    enum fragment_state state;
};

/* The hosts of the cluster, offline ones included. */
struct tolerance_layout {
    uint32_t host_count;
    struct tolerance_host {
        uint64_t id, zone;
        uint32_t drives;
    } hosts[TOLERANCE_HOSTS_MAX];
};

/* The worst case over all choices of failures. 1 <= needed; count <= TOLERANCE_FRAGMENTS_MAX. */
struct tolerance tolerance_of(const struct fragment *fragments, uint32_t count, uint32_t needed);

/* The most that `count` fragments could tolerate on this layout, for each kind of failure on its
 * own. Zeros if the layout has fewer than `needed` drives. */
struct tolerance tolerance_best(const struct tolerance_layout *layout, uint32_t count,
                                uint32_t needed);

/* What the metadata is expected to tolerate. With three or more hosts each of the `voters` is on a
 * host of its own; with fewer, all are on one host. */
struct tolerance tolerance_metadata_target(const struct tolerance_layout *layout, uint32_t voters);

/* Why something is below its target; a bit each. */
enum shortfall {
    SHORTFALL_OFFLINE = 1 << 0,
    SHORTFALL_MISSING = 1 << 1,
    SHORTFALL_PLACEMENT = 1 << 2,  /* even when intact: too many fragments on one host or zone */
    SHORTFALL_PROFILE = 1 << 3,    /* however it is placed: too few redundant fragments */
    SHORTFALL_UNVERIFIED = 1 << 4, /* a drive (I421) or a recorded loss is being checked */
};

/* The numbers are the values of the metric shale_redundancy_state. */
enum redundancy_state {
    REDUNDANCY_OK = 1,
    REDUNDANCY_BELOW_TARGET = 2,
    REDUNDANCY_UNAVAILABLE = 3,
    REDUNDANCY_UNKNOWN = 4,
};

/* Zero-initialized, it is unknown and claims no tolerance. */
struct assessment {
    bool known;
    bool empty; /* nothing is stored: `tolerates` equals the target */
    struct tolerance tolerates, target;
    uint32_t shortfalls; /* enum shortfall; 0 exactly if the target is met */
    bool fast;           /* it is that of a volume of a fast class */
};

/* Compare one set of fragments with the target. */
struct assessment assessment_of(const struct fragment *fragments, uint32_t count, uint32_t needed,
                                const struct tolerance_layout *layout, struct tolerance target);

/* The assessment of nothing, from which assessment_merge starts. */
struct assessment assessment_empty(struct tolerance target);

/* The assessment of something that cannot be read. */
struct assessment assessment_lost(struct tolerance target);

/* Keep the worse of both in *worst, for each kind of failure. Storage classes have different
 * targets: the result has one that is missed, or else the lowest. */
void assessment_merge(struct assessment *worst, const struct assessment *other);

/* Unavailable is reported in preference to below target. */
enum redundancy_state assessment_state(const struct assessment *assessment);

/* "ok", "below_target", "unavailable" or "unknown". */
const char *redundancy_state_text(enum redundancy_state state);

/* What the operator should do first about blocks in this state; NULL if nothing. */
const char *assessment_data_advice(const struct assessment *data);

/* The same for the metadata. */
const char *assessment_metadata_advice(const struct assessment *metadata);
