/* What a change of the cluster would cost, and whether it can be carried out: the arithmetic behind
 * --dry-run and behind refusals. Nothing is changed. Sizes are space on the drives, with the
 * headers and padding of records. */
#pragma once
#include "storaged/server.h"
#include "storaged/tiers.h"
#include "storaged/tolerance.h"

enum { ESTIMATE_TEXT_BYTES = 512 };

/* Zero-initialized, it changes nothing. */
struct storage_change {
    uint64_t removed_hosts[META_HOSTS_MAX]; /* node ids, in addition to hosts that are leaving */
    uint32_t removed_count;
    bool sets_profile;
    uint8_t storage_class;     /* 0 also changes the classes that have no profile of their own */
    struct redundancy profile; /* {0, 0}: automatic for class 0, otherwise the default profile */
    bool fast;                 /* with `sets_profile`: the class uses the fast drives afterwards */
    bool allows_lower_parity;
    bool ignores_outage; /* drives that were given up count as offline, unless they are gone */
};

/* The cluster once all background work is done, for one class and the drives of its tier. */
struct storage_outlook {
    uint32_t hosts, drives;
    uint32_t full_drives; /* online, with no space above the reserve */
    struct redundancy profile;
    struct tolerance tolerates; /* the data */
    struct tolerance metadata_tolerates;
    uint64_t capacity_bytes; /* of the drives: what Shale stores plus what it still may */
    uint64_t stored_bytes;   /* shards of the tier's classes, parity included */
    uint64_t usable_bytes;   /* object data that the drives hold in all with `profile` */
};

enum estimate_verdict {
    ESTIMATE_OK,
    ESTIMATE_TOO_FEW_DRIVES, /* the profile cannot be placed */
    ESTIMATE_LOWER_PARITY,   /* data would tolerate less, and the change does not allow that */
    ESTIMATE_NO_SPACE,
};

struct tier_usage {
    uint32_t drives, online_drives; /* in service */
    uint64_t size_bytes, available_bytes;
    uint64_t stored_bytes; /* shards on its drives, parity included */
};

/* The cluster as it is now. */
struct storage_usage {
    uint64_t block_bytes, saved_bytes; /* stored, and saved by compression; without parity */
    struct tier_usage tiers[TIER_COUNT];
};

static inline bool storage_usage_has_tiers(const struct storage_usage *usage)
{
    return usage->tiers[true].drives > 0 || usage->tiers[true].stored_bytes > 0;
}

struct storage_estimate {
    struct storage_outlook before, after; /* of the class that the change names */
    /* Before the change: of that class in its tier, and of the first class of the other tier, or
     * else of class 0. Fast drives count up to where they overflow. Zeros: no such tier. Here,
     * `stored_bytes` is what the tier's drives hold now, of whichever class. */
    struct storage_outlook tiers[TIER_COUNT];
    struct storage_usage usage;
    uint64_t move_bytes;     /* payload of shards copied or rebuilt on other drives */
    uint64_t reencode_bytes; /* payload of shards written with another profile */
    enum estimate_verdict verdict;
    /* "cause; remedy" with the numbers, to follow "cannot X: ". Empty for ESTIMATE_OK. */
    char refusal[ESTIMATE_TEXT_BYTES];
};

/* On reactor 0 of any host. A change that must be refused returns OK with a verdict. Errors: as in
 * meta/client.h. */
enum err storage_estimate(struct io *io, struct storage *storage,
                          const struct storage_change *change,
                          struct storage_estimate *out_estimate);
