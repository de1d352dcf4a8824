/* Hosts that are being removed, as the group sees them (meta_group_set_leaving). */
#pragma once
#include "group_plan.h"

/* How many of the group's hosts are leaving; always fewer than all. */
uint32_t group_count_leaving(const struct meta_group *group);
/* Fill in what the view says about leaving hosts. */
void group_mark_leaving(const struct meta_group *group, struct plan_view *view);
/* Start handing the leadership to `voter`, unless an attempt was made a moment ago. */
void group_transfer_from_leaving(struct meta_group *group, uint64_t voter);
