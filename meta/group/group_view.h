/* Between the hosts and the plan, on the leader's host: what the heartbeats show goes into the
 * plan's view, and the plan's invitations go into the heartbeats. */
#pragma once
#include "group_core.h"
#include "group_plan.h"

/* Add the other hosts and their replicas to a view that has those of this host. */
void group_look_at_hosts(const struct meta_group *group, struct plan_view *view);
/* Ask the hosts that the plan chooses to make a replica, and no others. */
void group_invite_hosts(struct meta_group *group, const struct plan_view *view);
