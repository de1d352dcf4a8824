/* What a node does after a forced recovery (meta/recovery.h): it reports the replicas that it set
 * aside, publishes the state of the hold as metrics, and reclaims space once the hold is lifted. It
 * also sets aside the key ranges that a recovery has replaced (meta/range_recovery.h).
 * Everything is called on reactor 0. */
#pragma once
#include "node_fence.h"

struct node_recovery;

/* If the metadata was ever recovered, the first report is made before this returns, so call it
 * before the storage starts to collect. *out_recovery is set in any case. ERR_CANCELED,
 * ERR_BUSY. */
enum err node_recovery_start(struct io *io, const struct node_fence *fence,
                             struct meta_client *meta, struct metrics *metrics,
                             struct node_recovery **out_recovery);
/* The storage has started. */
void node_recovery_allow_collection(struct node_recovery *recovery);
/* Whether the hold was on a moment ago. Accepts NULL. */
bool node_recovery_holds(const struct node_recovery *recovery);
/* Before the storage stops. Frees it; accepts NULL. */
void node_recovery_stop(struct io *io, struct node_recovery *recovery);
