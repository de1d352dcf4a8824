/* A follower on a full drive may have no space to log the deletions that would free it, or to
 * compact afterwards. Its replica is then made anew. */
#pragma once
#include "group_core.h"

struct group_drive;

/* At the leader: give the replica up, so that its host makes a new one. Its files stay until that
 * one exists or needs their space. ERR_PRECONDITION, ERR_NOT_LEADER: not now, because the group
 * needs its vote or the state is larger than `bytes_max`. */
enum err group_remake(struct meta_group *group, uint64_t replica, uint64_t bytes_max,
                      const char *why);
/* Ask the leader for that if a replica here is stuck. Call it at each look; it may wait. */
void group_ask_for_remake(struct io *io, struct meta_group *group);
/* The leader confirms that the closed replicas on `drive` may be deleted before they are replaced:
 * a majority of at least three voters has all that is committed, or a sole voter's store would fit
 * in their place. False while this host follows with an open replica. Waits. */
bool group_does_without_closed(struct io *io, struct meta_group *group, struct group_drive *drive);
/* For REMOTE_REMAKE. ERR_PRECONDITION: not yet. */
enum err group_serve_remake(struct io *io, struct meta_group *group, struct slice fields,
                            struct bytes *out_fields);
