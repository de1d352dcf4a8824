/* What the cluster remembers of its forced recoveries, and the operator's consent to their loss.
 *
 * Metadata that a recovery left behind may refer to blocks that the surviving metadata does not
 * know, or has freed since. While the hold is on, no block of another incarnation is reclaimed
 * (I36). A recovery that may have lost something turns it on, and so does every diverged replica
 * that a host sets aside. Only the operator turns it off. Other errors: meta/client.h. */
#pragma once
#include "meta/client.h"

enum { META_SET_ASIDE_MAX = 24, META_SET_ASIDE_PATH_BYTES = 120 };

struct meta_recovery {
    uint64_t incarnation; /* its number; 0: the root was never recovered */
    uint64_t id;          /* of the last recovery */
    uint64_t term;        /* the first term of the incarnation */
    bool holds;
    /* Recoveries of key ranges since the hold was last turned off. What they lost was written in
     * this incarnation, so while there are any, the hold covers every block. */
    uint32_t range_count;
    uint32_t set_aside_count;
    /* Superseded replicas with entries that the cluster lacks, oldest first. When the list is full,
     * the oldest one is dropped from it. */
    struct meta_set_aside {
        uint64_t replica, host;
        uint64_t last_term, last_index;
        bool accepted;                             /* its blocks are no longer held for it */
        char directory[META_SET_ASIDE_PATH_BYTES]; /* the end of its path */
    } set_aside[META_SET_ASIDE_MAX];
};

/* A linearizable read. */
enum err meta_recovery_find(struct io *io, struct meta_client *client,
                            struct meta_recovery *out_recovery);

/* Add the superseded replicas that lie beside `directory` (DIR/meta) on `host` to the list and turn
 * the hold on. Each replica is reported once. A drive that cannot be read is skipped. */
enum err meta_recovery_report(struct io *io, struct meta_client *client, const char *directory,
                              uint64_t host);

/* Turn the hold off, provided that the record is still the one in `seen`. ERR_PRECONDITION: another
 * replica was reported, or another recovery happened, since. */
enum err meta_recovery_accept(struct io *io, struct meta_client *client,
                              const struct meta_recovery *seen);
