/* The lost-and-found bucket. While a recovery hold is on, a background task copies the objects that
 * survive on the drives but are missing from the metadata into a bucket that only root can read and
 * no client can change. The copies outlast the hold. Call these functions on reactor 0 of any host
 * with drives; they return the errors of meta/client.h. */
#pragma once
#include "meta/types.h"
#include "runtime/io.h"

struct node;

struct lost_found_status {
    /* The search for the current recovery state has not finished. Never true without a hold, or
     * below format version 11. */
    bool is_pending;
    char bucket[64];      /* "": there is none */
    uint64_t rescued;     /* objects in the bucket */
    uint64_t not_rescued; /* found by the last search, but not copied */
    uint64_t no_space;    /* those of `not_rescued` that are intact but could not be written */
};

/* The state of the search in the whole cluster. */
enum err lost_found_find(struct io *io, struct node *node, struct lost_found_status *out_status);
/* Delete the bucket and its objects; OK if there is none. An interrupted call can be repeated.
 * ERR_PRECONDITION: a recovery hold is on. */
enum err lost_found_discard(struct io *io, struct node *node);
