/* Between the hosts and the plan, on the leader's host: what the heartbeats show goes into the
 * plan's view, and the plan's invitations go into the heartbeats. */
#pragma once
#include "group_heartbeat.h"
#include "group_plan.h"

/* A replica as the plan sees it, from what its host says of it. `host` is the leader's. */
struct plan_replica group_judge_replica(const struct meta_group *group,
                                        const struct raft_membership *membership,
                                        const struct host_replica *replica);
/* The sole voter continues without the stalled learners of `view`. */
void group_note_let_go(struct reconciler *r, const struct plan_view *view);
/* Add the other hosts and their replicas to a view that has those of this host. */
void group_look_at_hosts(const struct meta_group *group, struct plan_view *view);
/* Ask the hosts that the plan chooses to make a replica, and no others. */
void group_invite_hosts(struct meta_group *group, const struct plan_view *view);
