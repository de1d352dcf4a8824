/* Hosts that must not keep a replica: those that are being removed (meta_group_set_leaving), and
 * replicaless ones. The plan treats both as leaving. */
#pragma once
#include "group_hosts.h"
#include "group_plan.h"

/* Mark the replicas of the view that are on leaving hosts. */
void group_mark_leaving(const struct meta_group *group, struct plan_view *view);
/* Start handing the leadership to `voter`, unless an attempt was made a moment ago. */
void group_transfer_leadership(struct meta_group *group, uint64_t voter, const char *why);
/* It is being removed. */
bool group_host_is_leaving(const struct meta_group *group, uint64_t host);
/* The host (NULL: this one) must not keep a replica. */
bool group_host_is_excluded(const struct meta_group *group, const struct group_host *host);
/* Every host that the cluster is to have is online, except those that are being removed. */
bool group_hears_all_hosts(const struct meta_group *group);
