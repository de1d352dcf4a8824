/* The operator's view of the register (docs/reference/recovery-reference.md#fencing). */
#pragma once
#include "node/node.h"

enum { NODE_ACCEPTORS_MAX = 7 };

struct node_fencing {
    /* A recovery on any host goes through the register. Otherwise `reason` says why not. */
    bool is_fenced;
    const char *reason;
    /* A majority of the acceptors outlasts the loss of any bare majority of the voters. */
    bool survives_voters;
    uint32_t acceptor_count; /* 0 without a register */
    struct node_acceptor {
        uint64_t host; /* 0: this one */
        bool is_online;
    } acceptors[NODE_ACCEPTORS_MAX];
};

/* As the leader reported it within the last seconds. Does not wait. From reactor 0. */
struct node_fencing node_fencing(struct io *io, struct node *node);

/* --- on the drives of a stopped host --- */

/* The number of acceptors, a majority of which a recovery needs at its first start. 0: the drives
 * name no register, or it was reset. */
uint32_t node_register_acceptor_count(struct io *io, const char *const *directories,
                                      uint32_t count);
/* Have the next start drop the register without asking its acceptors. May be repeated.
 * ERR_NOT_FOUND: the drives are not of a cluster that can have one. */
enum err node_register_reset(struct io *io, const char *const *directories, uint32_t count,
                             bool dry_run);
