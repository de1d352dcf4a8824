/* How a replica creates its replica of a child group: rules 3 to 5 of tests/models/split.h (I94).
 *
 *     apply fiber:    pending directory, synced --> the parent's batch
 *     a fiber of its own:  flush of the parent --> the owner moves the directory into place
 *
 * A pending directory is a complete replica inside the parent's, named
 * `split-<child>-<index>-<random>`. It has never run, so it can be made again or removed. Once it
 * has left, the parent must never create it again, because it may have voted. */
#pragma once
#include "server_core.h"

#define PENDING_PREFIX "split-"

/* At most. A log keeps three segments even when it is idle, and a drive has many ranges. */
enum { RANGE_SEGMENT_BYTES = 8 << 20 };
/* The log segments of a range, given the size that is configured. For both, 0 lets them grow. */
uint64_t range_log_segment_bytes(uint64_t configured_bytes);

/* The pending directory of a child, for a parent whose store will then be at `index`. */
char *server_pending_path(const struct meta_server *parent, uint64_t child, uint64_t index);
/* Create the pending directory for `entry`, which is the next to be applied and splits off `child`.
 * Does nothing if this replica is no member at that entry. */
enum err server_split_prepare(struct io *io, struct meta_server *server, uint64_t child,
                              const struct raft_entry *entry);
/* At the start, before anything is applied: remove the pending directories of splits that the store
 * does not contain. */
enum err server_split_recover(struct io *io, struct meta_server *server);
/* After that, and after a Split was applied: hand the pending directories to the owner, in the
 * background. */
enum err server_split_hand_over(struct io *io, struct meta_server *server);

/* Rule 6, at the leader: a Split is in the log, and its SplitEnd has not been applied. */
bool server_is_splitting(const struct meta_server *server);
