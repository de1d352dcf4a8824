/* The stories of sim_costs, by the file that has them. */
#pragma once
#include "sim_story.h"

/* requests.c */
void requests_cost_the_same_with_more_objects(struct world *world);
void requests_cost_the_same_with_more_ranges(struct world *world);
