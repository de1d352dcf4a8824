/* Decides which versions of a key exist, given what the drives of an erasure set say. Pure.
 *
 * MinIO acknowledges a write once it is on as many drives as it has data shards, and on more than
 * half of the set. A drive that was offline keeps versions that have been deleted since, and lacks
 * newer ones. So a version is
 *
 *   - readable if as many drives as it has data shards describe it alike. Healing does not repair
 *     tags and locks, so a drive that differs only in those counts if half of the set outvotes it;
 *   - a remnant of a deletion or a failed write if so many drives lack it that the others would not
 *     have been enough for an acknowledgment;
 *   - lost otherwise: it may exist, but cannot be read. */
#pragma once
#include "xl_meta.h"

/* What one drive says about a key. */
struct xl_vote {
    /* False: the drive is missing or being rebuilt, or its file is damaged, so it proves nothing
     * about the versions that it lacks. */
    bool is_complete;
    struct xl_meta meta;
};

struct xl_choice {
    const struct xl_version *version;
    bool is_lost;
    /* By shard: the drive that has it and that drive's entry, or NULL. */
    const struct xl_vote *votes[XL_SHARDS_MAX];
    const struct xl_version *entries[XL_SHARDS_MAX];
    bool is_outvoted[XL_SHARDS_MAX]; /* the entry has other metadata than `version` */
};

/* Starts zeroed, and borrows from the votes. */
struct xl_choices {
    struct xl_choice *versions;
    size_t count;
    size_t remnants;
};

/* Add the versions of one set. ERR_CORRUPT: so few votes are complete that a version could be on
 * none of those drives. */
enum err xl_choices_add(struct xl_choices *choices, const struct xl_vote *votes,
                        uint32_t drive_count);
/* After the sets of all pools: keep the newest version of each id, and sort them oldest first. */
void xl_choices_finish(struct xl_choices *choices);
void xl_choices_deinit(struct xl_choices *choices);
