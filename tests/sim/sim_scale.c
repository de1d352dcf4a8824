/* Failure detection (cluster/monitors.h) and status, in clusters of every size:
 * sim_scale [FIRST_SEED [SEEDS [STORY]]]. */
#include "base/mem.h"
#include "cluster/cluster.h"
#include "node/health.h"
#include "node/removal.h"
#include "sim_story_ranges.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    /* To the monitors and the coordinator. Only monitors and voters have more. */
    IDLE_CONNECTIONS_MAX = MONITORS_MAX + 1,
    VOTERS_MAX = 5,
    NOTICE_S = 6,
    AUDIT_S = 2, /* between two updates of the gauges */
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

static enum err count_skipping(struct io *io, struct host *host, void *out_count)
{
    struct process_ids ids = connections_list_with(
        io, cluster_connections(node_cluster(host->node)), HOST_SKIPPED_ITEMS);
    uint32_t *count = out_count;
    *count = gauge_value(node_provision_gauge(host->metrics)) > 0;
    for (uint32_t i = 0; i < ids.count; i++)
        *count += ids.of[i] != storage_identity_of(node_storage(host->node))->node_id;
    return OK;
}

static void expect_skipping(struct world *world, uint32_t expected)
{
    pass_time(world, 4 * SECOND_NS);
    for (uint32_t i = 0; i < world->host_count; i++) {
        uint32_t count = 0;
        CHECK(world, on(&world->hosts[i], count_skipping, &count) == OK && count == expected);
    }
}

static void skipped_provisioning_is_known_everywhere(struct world *world)
{
    struct host *monitor = next_by_id(world, NULL);
    struct host *processes[] = {monitor, any_but(world, monitor, NULL), &world->gateways[0]};
    start(&world->gateways[0]);
    wait_until(world, is_ready, &world->gateways[0]);
    for (unsigned i = 0; i < 3; i++)
        gauge_set(node_provision_gauge(processes[i]->metrics), 2);
    expect_skipping(world, 3);
    gauge_set(node_provision_gauge(processes[1]->metrics), 0);
    world->gateways[0].stopping = true;
    wait_until(world, has_ended, &world->gateways[0]);
    expect_skipping(world, 1);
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

/* --- status --- */

static int64_t shown_state(const struct host *host)
{
    return gauge_value(
        metrics_gauge(host->metrics, "shale_redundancy_state", "subject=\"data\"", ""));
}

static enum err ask_state(struct io *io, struct host *host, void *out_state)
{
    struct node_health health = node_health(io, host->node);
    *(enum redundancy_state *)out_state = assessment_state(&health.data);
    return OK;
}

/* Of the data, as `shale admin status` reports it. */
static enum redundancy_state state_of(struct host *host)
{
    enum redundancy_state state = REDUNDANCY_UNKNOWN;
    CHECK(host->world, on(host, ask_state, &state) == OK);
    return state;
}

static bool all_show(const struct world *world, enum redundancy_state state)
{
    for (uint32_t i = 0; i < world->host_count; i++) {
        if (world->hosts[i].node != NULL && shown_state(&world->hosts[i]) != state)
            return false;
    }
    return true;
}

static bool all_show_ok(void *world)
{
    return all_show(world, REDUNDANCY_OK);
}

static bool shows_unknown(void *host)
{
    return shown_state(host) == REDUNDANCY_UNKNOWN;
}

static void cut_link(struct host *from, struct host *to, bool is_cut)
{
    sim_set_link(from->machine, to->machine,
                 &(struct sim_link){.cut_until_ns = is_cut ? UINT64_MAX : 0});
}

/* Every block has a shard on every host. The coordinator sees no failure, so its audit must not
 * stand in for that of the two hosts. No request uses the link. */
static void a_link_fails_in_one_direction(struct world *world)
{
    struct host *leader = leader_of(world);
    struct host *last = NULL;
    struct host *before_last = NULL; /* in a large cluster, neither would be a monitor */
    for (struct host *host = NULL; (host = next_by_id(world, host)) != NULL;) {
        before_last = host != leader ? last : before_last;
        last = host != leader ? host : last;
    }
    wait_until(world, all_show_ok, world);
    pass_time(world, sim_draw(world->sim, SECOND_NS));
    cut_link(last, before_last, true);
    pass_time(world, 4 * SECOND_NS);
    CHECK(world, state_of(last) == REDUNDANCY_BELOW_TARGET);
    CHECK(world, state_of(before_last) == REDUNDANCY_BELOW_TARGET);
    pass_time(world, AUDIT_S * SECOND_NS + SECOND_NS / 2);
    CHECK(world, shown_state(leader) == REDUNDANCY_OK); /* the link is not diagnosed yet */
    for (unsigned second = 0; second < 10; second++) {
        CHECK(world, shown_state(last) == REDUNDANCY_BELOW_TARGET);
        CHECK(world, shown_state(before_last) == REDUNDANCY_BELOW_TARGET);
        pass_time(world, SECOND_NS);
    }
    CHECK(world, all_show(world, REDUNDANCY_BELOW_TARGET)); /* by the diagnosis (I531) */
    cut_link(last, before_last, false);
    wait_until(world, all_show_ok, world);

    cut_link(last, leader, true);
    uint64_t cut_ns = sim_now_ns(world->sim);
    wait_until(world, shows_unknown, last);
    CHECK(world, sim_now_ns(world->sim) - cut_ns < (AUDIT_S + NOTICE_S) * SECOND_NS);
    cut_link(last, leader, false);
}

static enum err remove_host(struct io *io, struct host *host, void *name)
{
    struct removal_request request = {.names = {slice_of_text(name)}, .name_count = 1};
    struct removal_outcome *outcome = mem_new(struct removal_outcome);
    enum err err = node_remove_hosts(io, host->node, &request, outcome);
    if (err != OK)
        fprintf(stderr, "cannot remove %s: %s %s\n", (char *)name, err_text(err), outcome->refusal);
    mem_free(outcome);
    return err;
}

static bool all_have_one_member_less(void *context)
{
    const struct world *world = context;
    for (uint32_t i = 0; i < world->host_count; i++) {
        struct node *node = world->hosts[i].node;
        if (node != NULL && cluster_members(node_cluster(node))->count != world->host_count - 1)
            return false;
    }
    return true;
}

/* wait_until tests its condition after every event, which is too slow for all hosts. */
static void poll_until(struct world *world, bool (*done)(void *context))
{
    for (unsigned second = 0; !done(world); second++) {
        CHECK(world, second < PATIENCE_S);
        pass_time(world, SECOND_NS);
    }
}

/* The lost host is a monitor. */
static void a_dead_host_is_removed(struct world *world)
{
    static const char *const bounds[] = {"2", "4", "6"};
    uint32_t written = 0;
    for (size_t i = 0; i < sizeof bounds / sizeof bounds[0]; i++)
        split_at(&world->hosts[0], bounds[i]);
    expect_service(world, NULL, NULL, &written);
    poll_until(world, all_show_ok);
    CHECK(world, state_of(any_but(world, NULL, NULL)) == REDUNDANCY_OK);

    struct host *dead = next_by_id(world, NULL);
    isolate(dead, true);
    cut_power(dead);
    dead->node = NULL;
    pass_time(world, (NOTICE_S + 3 * AUDIT_S) * SECOND_NS);
    struct host *asked = any_but(world, dead, NULL);
    enum redundancy_state state = state_of(asked); /* the host may have had no shard */
    CHECK(world, state == REDUNDANCY_OK || state == REDUNDANCY_BELOW_TARGET);
    CHECK(world, all_show(world, state));
    printf("%" PRIu32 " hosts, one dead: the data is %s\n", world->host_count,
           redundancy_state_text(state));
    CHECK(world, on(asked, remove_host, dead->name) == OK);
    expect_service(world, dead, NULL, &written);
    poll_until(world, all_have_one_member_less);
    poll_until(world, all_show_ok);
    CHECK(world, state_of(asked) == REDUNDANCY_OK);
    expect_service(world, dead, NULL, &written);
    dead->is_gone = true;
}

int main(int argc, char **argv)
{
    static const struct story stories[] = {
        {"sixteen", any_two_are_lost, 16, 2, 0, 1, NULL, 0},
        {"fifty", any_two_are_lost, 50, 1, 0, 1, NULL, 0},
        STORY(a_link_fails_in_one_direction, 6, 1),
        {"skipped_among_4", skipped_provisioning_is_known_everywhere, 4, 1, 0, 1, NULL, 0},
        {"skipped_among_16", skipped_provisioning_is_known_everywhere, 16, 1, 0, 1, NULL, 0},
        {"removal_of_16", a_dead_host_is_removed, 16, 1, 0, 1, NULL, 0},
        {"removal_of_128", a_dead_host_is_removed, 128, 1, 0, 1, NULL, 0}};
    return stories_main(argc, argv, stories, sizeof stories / sizeof stories[0]);
}
