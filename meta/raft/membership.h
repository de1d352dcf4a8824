/* Quorum arithmetic over a membership that may be joint (Raft §6, thesis §4.3). */
#pragma once
#include "raft/raft.h"

/* Highest index that a quorum reached; match(context, id) gives each member's. With a single voter
 * the learners must have reached it too: then losing the voter loses nothing. */
uint64_t raft_membership_committed(const struct raft_membership *membership,
                                   uint64_t (*match)(const void *context, uint64_t id),
                                   const void *context);
/* Is `replica` the only voter? */
bool raft_membership_sole(const struct raft_membership *membership, uint64_t replica);
bool raft_membership_valid(const struct raft_membership *membership);
