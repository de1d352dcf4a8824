/* The stories of sim_costs, by the file that has them. */
#pragma once
#include "sim_story.h"

/* collection.c */
void deletions_cost_the_same_with_more_objects(struct world *world);
void deletions_cost_the_same_with_16_ranges(struct world *world);
void deletions_cost_the_same_with_256_ranges(struct world *world);
void idling_costs_the_same_with_more_blocks(struct world *world);
void a_single_host_idles_as_cheaply_with_more_blocks(struct world *world);
void a_full_search_costs_the_same_with_more_ranges(struct world *world);
void an_orphan_goes_when_its_lease_has_closed(struct world *world);
void an_orphan_is_found_again_after_a_crash(struct world *world);
void a_partitioned_drive_catches_up(struct world *world);
void a_shared_block_is_freed_as_promptly_as_others(struct world *world);

/* idle.c */
void idle_writes_are_the_same_with_16_ranges(struct world *world);
void idle_writes_are_the_same_with_256_ranges(struct world *world);
void idle_writes_are_the_same_with_more_objects(struct world *world);

/* requests.c */
void requests_cost_the_same_with_more_objects(struct world *world);
void requests_cost_the_same_with_more_ranges(struct world *world);

/* status.c */
void only_the_coordinator_asks_the_ranges_for_the_audit(struct world *world);
void an_idle_minute_costs_the_same_with_more_objects(struct world *world);
void an_idle_host_costs_the_same_with_more_hosts(struct world *world);
