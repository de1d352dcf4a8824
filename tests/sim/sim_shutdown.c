/* What reaches a host while it shuts down.
 *
 * sim_shutdown [FIRST_SEED [SEEDS [STORY]]] */
#include "sim_story.h"

enum { LATENCY_MS = 500, RESTART_MS = 200 };

/* Each start of a host changes the member table, which the others save on their drives. Slow drives
 * prolong the shutdown, so that changes arrive at each of its steps. */
static void members_change_while_the_drives_close(struct world *world)
{
    struct host *stopping = &world->hosts[0];
    struct host *restarting = &world->hosts[2];
    sim_set_fault(stopping->machine,
                  &(struct sim_fault){.prefix = "", .latency_ns = LATENCY_MS * IO_NS_PER_MS});
    stopping->stopping = true;
    unsigned restarts = 0;
    for (; !has_ended(stopping); restarts++) {
        CHECK(world, restarts < PATIENCE_S * 1000 / RESTART_MS);
        cut_power(restarting);
        start(restarting);
        pass_time(world, RESTART_MS * IO_NS_PER_MS);
    }
    CHECK(world, restarts > 1);
    sim_clear_faults(stopping->machine);
    start(stopping);
    wait_until(world, is_united, world);
    CHECK(world, has(stopping, "/bucket/large", 2, LARGE));
}

int main(int argc, char **argv)
{
    static const struct story stories[] = {STORY(members_change_while_the_drives_close, 3, 2)};
    return stories_main(argc, argv, stories, sizeof stories / sizeof stories[0]);
}
