/* Work costs what it changes, not what is stored: sim_costs [FIRST_SEED [SEEDS [STORY]]]. */
#include "stories.h"

int main(int argc, char **argv)
{
    static const struct story stories[] = {
        STORY(requests_cost_the_same_with_more_objects, 3, 1),
        STORY(requests_cost_the_same_with_more_ranges, 3, 1),
    };
    return stories_main(argc, argv, stories, sizeof stories / sizeof stories[0]);
}
