/* The stories of sim_costs, by the file that has them. */
#pragma once
#include "sim_story.h"

/* requests.c */
void requests_cost_the_same_with_more_objects(struct world *world);
void requests_cost_the_same_with_more_ranges(struct world *world);

/* status.c */
void only_the_coordinator_asks_the_ranges_for_the_audit(struct world *world);
void an_idle_minute_costs_the_same_with_more_objects(struct world *world);
void an_idle_host_costs_the_same_with_more_hosts(struct world *world);
