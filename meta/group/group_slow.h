/* The group's side of meta/slow_replicas.h. */
#pragma once
#include "group_core.h"

/* Of this group alone. */
struct slow_replica group_find_slow_replica(const struct meta_group *group);
bool group_avoids_host(const struct meta_group *group, uint64_t host);
/* Whether the voter, here or elsewhere, would delay every request as the leader. */
bool group_voter_is_slow(const struct meta_group *group, uint64_t voter);
/* On each tick of a leader: if it is slow, hand over to a voter that is not. */
void group_leave_slow_leader(struct meta_server *leader);
/* On each tick of a replica: replace a leader that should have handed over and has not, because it
 * does not hear the diagnosis (I532). */
void group_replace_slow_leader(struct meta_server *server, uint64_t now_ns);
/* On each tick of a replica. A former leader learns the results of its proposals by applying them.
 * If its log hangs, they are repeated at the new leader, and the session keeps them unique. */
void group_forward_stuck_proposals(struct meta_server *server, uint64_t now_ns);
