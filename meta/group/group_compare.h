/* Compares the state hashes of replicas on different hosts (I10).
 *
 * The hash of a state covers everything applied so far, so any index that two replicas have both
 * applied tells whether they ever diverged. Every host regularly asks the others for their hashes
 * at its own applied index, and judges only its own replicas. A replica that is outvoted stops at
 * once, is kept as `<directory>.diverged-<id>`, and is replaced by a copy. */
#pragma once
#include "group_remote.h"
#include "hash_history.h"

/* The state of one replica at the index that is compared. */
struct hash_vote {
    uint64_t hash;
    bool leads;
    bool is_voter; /* in Raft; a learner's vote counts here too */
};
enum hash_verdict {
    HASH_AGREED,    /* all votes are equal */
    HASH_PREVAILS,  /* it is the right one of several */
    HASH_OUTVOTED,  /* it is wrong */
    HASH_UNDECIDED, /* somebody is wrong, and it is not known who */
};
/* The verdict on the replica of `own`, which is among `votes`. A majority of the votes
 * decides. In a tie a learner yields to the leader, provided that `all_voted`; a voter does not,
 * because stopping the wrong one would cost the quorum and copy the damage. Pure. */
enum hash_verdict hash_judge(const struct hash_vote *votes, uint32_t count,
                             const struct hash_vote *own, bool all_voted);

/* Runs until the reconciler, its argument, stops. */
void group_compare_fiber(struct io *io, void *argument);
/* For REMOTE_HASHES. */
remote_serve_fn group_serve_hashes;
