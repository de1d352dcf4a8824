/* Between the hosts and the plan, on the leader's host: what the heartbeats show goes into the
 * plan's view, and the plan's invitations go into the heartbeats. */
#pragma once
#include "group_heartbeat.h"
#include "group_plan.h"

/* The replicas of all hosts, and the leader's newest membership. */
void group_look(const struct reconciler *r, struct plan_view *out);
/* The sole voter continues without the stalled learners of `view`. */
void group_note_let_go(struct reconciler *r, const struct plan_view *view);
/* Ask the hosts that the plan chooses to make a replica, and no others. */
void group_invite_hosts(struct meta_group *group, const struct plan_view *view);
