/* A metadata replica among others, and the seams that simulation uses.
 *
 * Messages are opaque bytes (raft/raft.h); they may be lost, late, doubled and out of order. Those
 * for a replica in the same process go straight to it. */
#pragma once
#include "meta/server.h"
#include "raft/raft.h"

struct meta_group;

/* Where a replica begins that is made from a copy of another one's state. */
struct server_seed {
    uint64_t index, term;
    struct raft_membership membership; /* in force there */
    uint64_t state_hash;
    /* Fill the empty store of the new replica, durably. */
    enum err (*fill)(struct io *io, struct server_seed *seed, struct meta_server *server);
};

struct server_seams {
    /* The first membership; used when the replica is created. NULL: this replica alone. */
    const struct raft_membership *membership;
    /* Send to a peer in another process; called on the home reactor, does not wait, borrows the
     * message. */
    void (*send)(void *context, uint64_t to, struct slice message);
    void *context;
    uint64_t retain_log_bytes;  /* always kept */
    uint64_t lag_log_bytes_max; /* kept at most for members that lag */
    struct server_seed *seed;   /* of a replica that is created; NULL: with the group's beginning */
    const char *label;          /* names the group in the log; may be NULL */
    struct lane *read_lane;     /* shared with other replicas; NULL: it has its own */
    uint64_t cache_bytes_max;   /* of applied entries; 0: RAFT_CACHE_BYTES_MAX */
    bool directory_is_made;     /* by the caller: a replica that is created makes it not again */
    bool reads_only; /* raft does not run; a scratch copy of the store takes in the whole log */
};

/* A message of a peer arrived. Home reactor; copied; dropped when too many wait. */
void meta_server_receive(struct meta_server *server, struct slice message);
/* The same without a copy: takes the memory of `message`, unless it is dropped. */
void meta_server_take(struct meta_server *server, struct bytes *message);
