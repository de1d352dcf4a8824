/* Clusters that are too large for every host to observe every other (cluster/monitors.h):
 * sim_scale [FIRST_SEED [SEEDS [STORY]]]. */
#include "cluster/cluster.h"
#include "sim_story.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    /* To the monitors and the coordinator. Only monitors and voters have more. */
    IDLE_CONNECTIONS_MAX = MONITORS_MAX + 1,
    VOTERS_MAX = 5,
    NOTICE_S = 6,
};

struct census {
    uint64_t node_id, leader;
    uint32_t online, connections;
};

static enum err count_here(struct io *io, struct host *host, void *argument)
{
    struct census *census = argument;
    struct connections *connections = cluster_connections(node_cluster(host->node));
    struct host_state states[CLUSTER_HOSTS_MAX];
    uint32_t count = connections_show(connections, states);
    *census = (struct census){.node_id = storage_identity_of(node_storage(host->node))->node_id,
                              .leader = meta_group_leading_host(node_meta(host->node))};
    for (uint32_t i = 0; i < count; i++) {
        struct rpc_peer_state peer;
        rpc_peer_get_state(connections_find(io, connections, states[i].node_id), &peer);
        census->online += states[i].here;
        census->connections += peer.connections;
    }
    return OK;
}

static struct census census_of(struct host *host)
{
    struct census census = {0};
    CHECK(host->world, on(host, count_here, &census) == OK);
    return census;
}

/* The host with the lowest node id above `after`; the first ones are the monitors. */
static struct host *next_by_id(struct world *world, const struct host *after)
{
    uint64_t floor = after != NULL ? storage_identity_of(node_storage(after->node))->node_id : 0;
    uint64_t lowest = UINT64_MAX;
    struct host *next = NULL;
    for (uint32_t i = 0; i < world->host_count; i++) {
        uint64_t id = storage_identity_of(node_storage(world->hosts[i].node))->node_id;
        if (id > floor && id <= lowest) {
            lowest = id;
            next = &world->hosts[i];
        }
    }
    return next;
}

static struct host *leader_of(struct world *world)
{
    uint64_t leader = census_of(&world->hosts[0]).leader;
    struct host *host = world->hosts;
    while (host < &world->hosts[world->host_count - 1] && census_of(host).node_id != leader)
        host++;
    CHECK(world, census_of(host).node_id == leader);
    return host;
}

static struct host *any_but(struct world *world, const struct host *a, const struct host *b)
{
    struct host *host = NULL;
    do
        host = &world->hosts[sim_draw(world->sim, world->host_count)];
    while (host == a || host == b);
    return host;
}

/* Messages flow only on open connections, at a fixed rate on each. Returns the simulator's events
 * per host and second, which include them. */
static uint64_t expect_quiet(struct world *world)
{
    pass_time(world, 65 * SECOND_NS);
    uint32_t busy = 0;
    for (uint32_t i = 0; i < world->host_count; i++) {
        struct census census = census_of(&world->hosts[i]);
        CHECK(world, census.online == world->host_count - 1);
        busy += census.connections > IDLE_CONNECTIONS_MAX;
    }
    CHECK(world, busy <= MONITORS_MAX + VOTERS_MAX);
    uint64_t before = sim_event_count(world->sim);
    pass_time(world, 10 * SECOND_NS);
    return (sim_event_count(world->sim) - before) / 10 / world->host_count;
}

static void name_object(char out[32], uint32_t number)
{
    snprintf(out, 32, "/bucket/%" PRIu32, number);
}

/* `written` objects exist, with their numbers as seeds; a few more do afterwards. */
static void expect_service(struct world *world, const struct host *a, const struct host *b,
                           uint32_t *written)
{
    char target[32];
    for (uint32_t end = *written + world->host_count / 2; *written < end; ++*written) {
        name_object(target, *written);
        CHECK(world, put(any_but(world, a, b), target, *written, LARGE));
    }
    for (uint32_t number = 0; number < *written; number++) {
        name_object(target, number);
        CHECK(world, has(any_but(world, a, b), target, number, LARGE));
    }
    CHECK(world, has(any_but(world, a, b), "/bucket/small", 1, SMALL));
}

/* One host refuses connections, and the other falls silent. */
static void lose(struct world *world, struct host *a, struct host *b, uint32_t *written)
{
    isolate(b, true);
    cut_power(a);
    cut_power(b);
    a->node = b->node = NULL;
    uint64_t noticed_ns = sim_now_ns(world->sim) + NOTICE_S * SECOND_NS;
    CHECK(world, has(any_but(world, a, b), "/bucket/large", 2, LARGE));
    if (sim_now_ns(world->sim) < noticed_ns)
        pass_time(world, noticed_ns - sim_now_ns(world->sim));
    for (uint32_t i = 0; i < world->host_count; i++) {
        struct host *host = &world->hosts[i];
        CHECK(world, host == a || host == b || census_of(host).online == world->host_count - 3);
    }
    expect_service(world, a, b, written);
    isolate(b, false);
    start(a);
    start(b);
    wait_until(world, is_united, world);
    pass_time(world, 10 * SECOND_NS);
}

static void any_two_are_lost(struct world *world)
{
    printf("%" PRIu32 " idle hosts: %" PRIu64 " events per host and second\n", world->host_count,
           expect_quiet(world));
    uint32_t written = 0;
    expect_service(world, NULL, NULL, &written);
    struct host *monitor = next_by_id(world, NULL);
    lose(world, monitor, next_by_id(world, monitor), &written);
    struct host *leader = leader_of(world);
    lose(world, leader != monitor ? monitor : next_by_id(world, monitor), leader, &written);
    struct host *other = any_but(world, NULL, NULL);
    lose(world, other, any_but(world, other, NULL), &written);
}

int main(int argc, char **argv)
{
    static const struct story stories[] = {{"sixteen", any_two_are_lost, 16, 2, 0},
                                           {"fifty", any_two_are_lost, 50, 1, 0}};
    return stories_main(argc, argv, stories, sizeof stories / sizeof stories[0]);
}
