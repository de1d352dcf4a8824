/* The leader's view of how far all replicas that could be recovered have come (I115).
 *
 * Raft knows the progress of the members. A former member may survive on any host or drive that is
 * away, so after a removal nothing counts as replicated until all of them have been seen without
 * it. The removal is recorded in the state, where new leaders and children find it. */
#pragma once
#include "meta/group.h"
#include "state_replaced.h"

struct group_holds {
    uint64_t group;
    struct replaced_summary replaced;
    uint64_t replicated_through; /* for HOLDS_RELEASE_REPLACED */
    uint64_t lagging_host;       /* that limits it; 0: not known, or there are no other hosts */
};

/* Examine the group at `position` among those of this host, without a message. On the home reactor.
 * ERR_NOT_LEADER: it is not led here. ERR_NOT_FOUND: there are no more groups. */
enum err group_holds_find(struct io *io, struct meta_group *root, uint32_t position,
                          struct group_holds *out_holds);
/* Whether a drive of this host may have a replica of the group that does not run. */
bool group_lacks_drive(const struct meta_group *group);
