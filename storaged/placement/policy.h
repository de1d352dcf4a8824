/* Derives the redundancy policy of a cluster from its layout. Pure: hosts that see the same layout
 * get the same policy. docs/reference/placement.md states the result for operators. */
#pragma once
#include "base/codec.h"
#include "meta/storage_class.h"
#include "spread.h"
#include "storaged/tolerance.h"

/* The tiers in which a host is meant to have drives, even if none of them serves. The numbers are
 * stored. */
enum host_tiers { HOST_ORDINARY, HOST_MIXED, HOST_FAST };

/* What a host publishes about itself (SETTING_HOST). */
struct host_flags {
    struct host_location location;
    struct redundancy redundancy; /* {0, 0}: no --redundancy */
    uint32_t roles;               /* of enum host_role; 0: all */
    enum host_tiers tiers;
};
/* Encode or decode; decoding is safe on any bytes. */
void host_flags_walk(struct codec *codec, struct host_flags *flags);

struct layout_host {
    uint64_t id;
    struct host_flags flags;
    uint32_t drives;      /* online or not, but not given up; at most STORAGE_DRIVES_MAX */
    uint32_t fast_drives; /* of `drives` */
    bool leaving;         /* it is being removed: it has a site, but the policy does not count it */
};

/* What a storage class has been promised besides its parity. The policy keeps to it when drives or
 * hosts leave the class's tier, and only an operator lowers it (I643). */
struct class_promise {
    uint8_t host_failures;
    bool spans_domains; /* a fast class tolerates the loss of a zone or rack, if STANDARD does */
    bool accepts_less;  /* an operator has agreed that a fast class tolerates less than STANDARD */
};

/* All members, including those that are offline or whose drives were given up. */
struct layout {
    struct layout_host hosts[META_HOSTS_MAX];
    uint32_t host_count;
    uint8_t parity_committed; /* the most parity that the cluster has promised so far */
    /* What an operator has set for each class. It overrides the flags and `parity_committed`.
     * {0, 0}: class 0 follows those, and any other class follows class 0. */
    struct redundancy profiles[STORAGE_CLASS_COUNT];
    /* The class uses the fast drives. Never class 0, and only a class with its own profile. */
    bool fast[STORAGE_CLASS_COUNT];
    uint8_t compression[STORAGE_CLASS_COUNT]; /* of enum compression */
    bool predates_compression;                /* storage_keep_uncompressed */
    bool has_small_blocks;                    /* storage_set_small_blocks */
    /* Of class 0, and of the classes with their own profile. */
    struct class_promise promises[STORAGE_CLASS_COUNT];
};

/* NULL: not a member. */
const struct layout_host *layout_find(const struct layout *layout, uint64_t id);

/* False only for a member that is known to lack the storage role. */
bool layout_stores_shards(const struct layout *layout, uint64_t id);

/* The hosts that have `role` (any role for HOST_ROLES_ALL) and are not leaving. Zones and racks
 * are numbered differently in the result. */
struct layout layout_remaining(const struct layout *layout, uint32_t role);

/* The storage hosts that remain, as if the drives of the other tier did not exist (I640). */
struct layout layout_of_tier(const struct layout *layout, bool fast);

static inline uint32_t layout_host_drives(const struct layout_host *host, bool fast)
{
    return fast ? host->fast_drives : host->drives - host->fast_drives;
}

/* True if the host stores shards, and has or should have drives in the tier. */
bool layout_host_is_in_tier(const struct layout_host *host, bool fast);

/* Count one more drive, unless the host has the maximum. */
void layout_host_add_drive(struct layout_host *host, bool fast);

/* The site of a host; its zone and rack are 0 if it is not a member. Hosts without a label share
 * one zone or rack. */
struct spread_site layout_site(const struct layout *layout, uint64_t id);

/* The policy of the storage hosts that remain. Its profile is {0, 0} if their drives cannot hold
 * any block with the required parity. */
struct storage_policy policy_derive(const struct layout *layout);

/* The same for the volumes of one storage class, on its tier; policy_derive is that of class 0. */
struct storage_policy policy_derive_class(const struct layout *layout, uint8_t storage_class);

/* The promise of a class, raised to what its tier now provides. */
struct class_promise policy_raise_promise(const struct layout *layout, uint8_t storage_class);

/* Replace the promise of a class with just what its tier provides, as an operator may agree to. */
void policy_renew_promise(struct layout *layout, uint8_t storage_class);

/* The rule of a fast class if it tolerated what STANDARD does, as far as its parity allows. */
struct spread_rule policy_standard_rule(const struct layout *layout, uint8_t storage_class);

/* True if the fast drives are in too few hosts or zones for that rule, as after a growth by hosts
 * without any, and no operator has accepted it. The policy of the class stays what they provide,
 * because STANDARD may have too little parity to take its writes. */
bool policy_falls_short(const struct layout *layout, uint8_t storage_class);

/* False while no host has fast drives and no class asks for them. */
bool layout_has_fast_tier(const struct layout *layout);

/* The parity that a removal asks for. Drives that were lost on the other hosts count as present,
 * because the operator has accepted only the loss of the leaving ones (I57). */
uint8_t policy_parity_after_removal(struct layout layout, const struct drive_record *drives,
                                    uint32_t count);

/* The level over which the voters are spread and assessed: that of `policy`, or if the data is
 * protected at none, the one that the hosts with the meta role allow. */
enum failure_domain policy_metadata_domain(const struct layout *layout,
                                           struct storage_policy policy);

/* What the metadata tolerates once its voters are spread over the hosts with the meta role that
 * remain. A host without drives counts as failed. Of two hosts either may hold the voters, so the
 * worse case applies. */
struct tolerance policy_metadata_tolerance(const struct layout *layout);

/* The profile that an operator has set for the class or for class 0. {0, 0}: there is none. */
struct redundancy layout_profile(const struct layout *layout, uint8_t storage_class);

static inline struct spread_rule policy_rule(struct storage_policy policy)
{
    return (struct spread_rule){policy.host_failures, policy.domain};
}

/* Describe the flags that `policy` does not honor; an empty string if there are none. */
void policy_explain(const struct layout *layout, struct storage_policy policy,
                    char out_text[STORAGE_POLICY_WARNING_BYTES]);

/* The part of that which concerns a stored profile of class 0: `profile` is in effect instead of
 * it, or it overrides a host's `flag`. Otherwise the text is left as it is. */
void policy_explain_setting(struct redundancy setting, struct redundancy flag,
                            struct redundancy profile, char out_text[STORAGE_POLICY_WARNING_BYTES]);
