/* For a leader that may not hear its successor in time. */
#pragma once
#include "raft/raft.h"

/* After raft_transfer_leader: if every entry has been sent to the target, let it campaign without
 * waiting for its acknowledgement. That is safe, because it needs a majority like any candidate. If
 * it lacks entries, an ordinary election follows. */
void raft_urge_transfer(struct raft *raft);
