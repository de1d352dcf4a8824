/* A switch for the simulator, which checks queries under every fault without needing hosts that
 * have no replica. */
#pragma once

struct meta_group;

/* From now on, encode every query: a follower sends it to the leader as if it had no replica, and
 * the leader decodes its own. From any reactor. */
void meta_group_encode_queries(struct meta_group *group);
