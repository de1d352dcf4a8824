/* The lost-and-found bucket. While a recovery hold is on, a background task copies the objects that
 * survive on the drives but are missing from the metadata into a bucket that only root can read and
 * no client can change. The copies outlast the hold. Call these functions on reactor 0 of any host
 * with drives; they return the errors of meta/client.h. */
#pragma once
#include "meta/types.h"
#include "runtime/io.h"

struct node;

struct lost_found_status {
    /* The search for the current recovery state has not finished. Never true without a hold. */
    bool is_pending;
    bool ended_early;     /* the hold was lifted first, so `not_rescued` is only a lower bound */
    char bucket[64];      /* "": there is none */
    uint64_t rescued;     /* objects in the bucket */
    uint64_t not_rescued; /* found by the last search, but not copied */
    uint64_t no_space;    /* those of `not_rescued` that are intact but could not be written */
};

/* The state of the search in the whole cluster. */
enum err lost_found_find(struct io *io, struct node *node, struct lost_found_status *out_status);

struct absent_hosts {
    bool was_held; /* recovery_accept has found a hold */
    uint32_t count;
    uint64_t ids[META_HOSTS_MAX];
};
/* The members with any of these roles that are offline, and have not offered their catalogs and
 * replicas for the current recovery state. None without a hold. */
enum err lost_found_absent_hosts(struct io *io, struct node *node, uint32_t roles,
                                 struct absent_hosts *out_hosts);

/* End all searches, and delete the bucket if there is one. An interrupted call can be repeated.
 * Nothing has changed after ERR_PRECONDITION (a recovery hold is on) or ERR_BUSY (a key range is
 * unavailable). ERR_LOCKED: all but *out_locked objects were deleted; those have a legal hold, or a
 * retention that is not known to have ended (I139). */
enum err lost_found_discard(struct io *io, struct node *node, uint64_t *out_locked);
