/* The status of a cluster with separate roles while its hosts start for the first time. One
 * host is late. A process that reports full health must know all hosts, and allow splits. Then a
 * host with empty drives restarts before it could read the metadata.
 *
 * sim_first_start [FIRST_SEED [SEEDS]] */
#include "base/text.h"
#include "cluster/cluster.h"
#include "meta/voters.h"
#include "node/health.h"
#include "sim_story.h"

#include <inttypes.h>
#include <stdio.h>

enum { META_HOSTS = 3, HOSTS = 6, STEP_MS = 100, STEPS = 100, LATE_STEPS = 40 };

static void configure(struct host *host, struct node_options *options)
{
    if (!host->is_gateway)
        options->roles =
            host < &host->world->hosts[META_HOSTS] ? HOST_ROLE_META : HOST_ROLE_STORAGE;
}

static enum err check_status(struct io *io, struct host *host, void *is_healthy)
{
    struct node_health health = node_health(io, host->node);
    *(bool *)is_healthy = node_health_state(&health) == REDUNDANCY_OK;
    if (!*(bool *)is_healthy)
        return OK;
    CHECK(host->world, cluster_members(node_cluster(host->node))->count == HOSTS);
    CHECK(host->world, meta_group_eligible_hosts(node_meta(host->node)) == META_HOSTS);
    CHECK(host->world, health.metadata.tolerates.hosts == 1);
    return OK;
}

static struct host *process_of(struct world *world, unsigned number)
{
    return number < HOSTS ? &world->hosts[number] : &world->gateways[0];
}

/* The founder leads. It creates a replica on the replacement, but has lost its majority. */
static void restart_unfinished_replacement(struct world *world)
{
    struct host *absent = &world->hosts[1], *replaced = &world->hosts[2];
    cut_power(absent);
    cut_power(replaced);
    CHECK(world, on(replaced, wipe, NULL) == OK);
    start(replaced);
    pass_time(world, 8 * SECOND_NS);
    cut_power(replaced);
    start(replaced);
    start(absent);
    wait_until(world, is_united, world);
}

static void run_seed(uint64_t seed)
{
    struct world world = {.seed = seed,
                          .story = "sim_first_start",
                          .host_count = HOSTS,
                          .drive_count = 1,
                          .configure = configure};
    unsigned start_steps[HOSTS + 1];
    bool is_healthy[HOSTS + 1] = {false};
    world_init(&world, HOSTS);
    for (unsigned i = 0; i <= HOSTS; i++)
        start_steps[i] = i == seed % HOSTS ? LATE_STEPS : (unsigned)sim_draw(world.sim, 5);
    for (unsigned step = 0; step < STEPS; step++) {
        for (unsigned i = 0; i <= HOSTS; i++) {
            struct host *host = process_of(&world, i);
            if (step == start_steps[i])
                start(host);
            if (host->node != NULL)
                CHECK(&world, on(host, check_status, &is_healthy[i]) == OK);
        }
        pass_time(&world, STEP_MS * IO_NS_PER_MS);
    }
    for (unsigned i = 0; i <= HOSTS; i++)
        CHECK(&world, is_healthy[i]);
    restart_unfinished_replacement(&world);
    world_end(&world, NULL, NULL);
    world_deinit(&world);
}

int main(int argc, char **argv)
{
    uint64_t first = 1;
    uint64_t count = 1;
    if ((argc > 1 && text_parse_u64(slice_of_text(argv[1]), UINT32_MAX, &first) != OK) ||
        (argc > 2 && text_parse_u64(slice_of_text(argv[2]), UINT32_MAX, &count) != OK)) {
        fprintf(stderr, "usage: %s [FIRST_SEED [SEEDS]]\n", argv[0]);
        return 2;
    }
    for (uint64_t seed = first; seed < first + count; seed++) {
        fprintf(stderr, "seed %" PRIu64 "\r", seed);
        run_seed(seed);
    }
    return 0;
}
