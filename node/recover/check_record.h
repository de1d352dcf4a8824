/* What the metadata stores about one pass of the check (node/recovery_check.h). The layout is in
 * docs/internals/formats/recovery.md#the-check-of-all-versions. */
#pragma once
#include "node/version_audit.h"

/* The ids of SETTING_CHECK. */
enum check_row { CHECK_RESULT, CHECK_PROGRESS };

/* Reasons for a check other than a recovery; a bit each. */
enum { CHECK_FOR_KEYS = 1, CHECK_FOR_LOSSES = 2 };

enum { CHECK_NAMES_BYTES = 1200 };

/* The state of the cluster that a pass describes. */
struct check_basis {
    uint64_t recovery; /* the id of the root's last recovery */
    uint64_t hold;     /* a digest of the key ranges and catalog merges; 0: there is no hold */
    uint64_t drives;   /* a digest of the drives and hosts that are online */
    uint64_t reasons;
};

/* Zero: the result for a cluster that never needed a check. */
struct check_record {
    struct check_basis basis;
    bool is_unfinished;
    uint64_t checked, unreadable, unknown;
    uint32_t unknown_ranges;
    uint64_t restorable;           /* unreadable or unknown versions that stand against `accept` */
    char names[CHECK_NAMES_BYTES]; /* the first of those, for messages */
    /* A version that cannot be read, if possible a restorable one. While it stays so, the result
     * keeps its meaning without another pass. */
    struct version_position witness;
    struct version_position at; /* of an unfinished pass */
};

/* In both directions. Safe on any bytes. */
void check_record_walk(struct codec *codec, struct check_record *record);
