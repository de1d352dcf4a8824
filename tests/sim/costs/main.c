/* Work costs what it changes, not what is stored: sim_costs [FIRST_SEED [SEEDS [STORY]]]. */
#include "stories.h"

int main(int argc, char **argv)
{
    static const struct story stories[] = {
        STORY(requests_cost_the_same_with_more_objects, 3, 1),
        STORY(requests_cost_the_same_with_more_ranges, 3, 1),
        STORY(only_the_coordinator_asks_the_ranges_for_the_audit, 3, 1),
        STORY(an_idle_minute_costs_the_same_with_more_objects, 3, 1),
        STORY(an_idle_host_costs_the_same_with_more_hosts, 16, 1),
    };
    return stories_main(argc, argv, stories, sizeof stories / sizeof stories[0]);
}
