/* Three hosts that keep in touch, on the simulator's network. */
#include "base/mem.h"
#include "cluster/connections.h"
#include "runtime/sim.h"
#include "runtime/sync.h"
#include "seeds.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

enum { HOSTS = 3, KIND_WHO = 1, KIND_HANG = 2 };
static const struct sim_link cut = {.cut_until_ns = UINT64_MAX};
static const struct sim_link open = {0};
static const char *const names[HOSTS] = {"a", "b", "c"};

struct host {
    uint64_t node_id;
    struct sim_machine *machine;
    struct connections *connections; /* NULL: it is off */
    struct members members;
    bool changed; /* to be followed */
    bool ending;
};

struct world {
    struct sim *sim;
    struct host hosts[HOSTS];
};

/* --- a host --- */

static enum err let_in(struct io *io, void *context, struct rpc_identity *peer,
                       struct bytes *out_reason)
{
    (void)io, (void)context, (void)peer, (void)out_reason;
    return OK;
}

static enum err say_who(struct io *io, void *context, const struct rpc_arrival *arrival,
                        struct rpc_answer *answer)
{
    (void)io, (void)arrival;
    const struct host *host = context;
    bytes_append(&answer->head, slice_of(&host->node_id, sizeof host->node_id));
    return OK;
}

static enum err hang(struct io *io, void *context, const struct rpc_arrival *arrival,
                     struct rpc_answer *answer)
{
    (void)context, (void)arrival, (void)answer;
    return io_sleep_ms(io, 60000);
}

static void follow_until_end(struct io *io, struct host *host)
{
    (void)io_set_deadline(io, UINT64_MAX);
    while (!host->ending && io_sleep_ms(io, 5) == OK) {
        if (host->changed)
            connections_follow(io, host->connections, &host->members, host->node_id);
        host->changed = false;
    }
}

static void be_host(struct io *io, void *argument)
{
    struct host *host = argument;
    struct buf_pool *pool = buf_pool_new(1 << 20);
    struct metrics *metrics = metrics_new();
    struct rpc_options options = {.listen = ":9100", .judge = let_in, .pool = pool};
    struct rpc *rpc = NULL;
    assert_int_equal(rpc_new(io, &options, &rpc), OK);
    rpc_handle(rpc, KIND_WHO, say_who, host);
    rpc_handle(rpc, KIND_HANG, hang, host);
    assert_int_equal(connections_new(io, rpc, metrics, &host->connections), OK);
    follow_until_end(io, host);
    rpc_stop(io, rpc);
    connections_free(io, host->connections);
    host->connections = NULL;
    rpc_free(io, rpc);
    metrics_free(metrics);
    buf_pool_free(pool);
}

static void switch_on(struct host *host)
{
    host->changed = true;
    host->ending = false;
    assert_int_equal(sim_spawn(host->machine, 0, be_host, host), OK);
}

/* --- three of them --- */

static struct member member_of(uint64_t node_id, const char *name)
{
    struct member member = {.node_id = node_id};
    (void)snprintf(member.address, sizeof member.address, "%s:9100", name);
    return member;
}

static struct world world_new(uint64_t seed)
{
    struct world world = {.sim = sim_new(&(struct sim_options){.seed = seed})};
    struct members members = {.count = HOSTS};
    for (uint32_t i = 0; i < HOSTS; i++)
        members.of[i] = member_of(i + 1, names[i]);
    for (uint32_t i = 0; i < HOSTS; i++) {
        struct sim_machine *machine = sim_machine_new(world.sim, 2);
        sim_machine_set_names(machine, names[i]);
        world.hosts[i] = (struct host){.node_id = i + 1, .machine = machine, .members = members};
    }
    return world;
}

static bool is_off(void *context)
{
    const struct world *world = context;
    for (uint32_t i = 0; i < HOSTS; i++) {
        if (world->hosts[i].connections != NULL)
            return false;
    }
    return true;
}

static void world_free(struct world *world)
{
    for (uint32_t i = 0; i < HOSTS; i++)
        world->hosts[i].ending = true;
    assert_true(sim_run(world->sim, is_off, world, sim_now_ns(world->sim) + 60 * IO_NS_PER_S));
    sim_free(world->sim);
}

/* What a host thinks of another, or of none. */
struct opinion {
    struct host *host;
    uint64_t about;
    bool here;
};

static bool has_opinion(void *context)
{
    const struct opinion *opinion = context;
    struct host_state states[CLUSTER_HOSTS_MAX];
    if (opinion->host->connections == NULL)
        return false;
    uint32_t count = connections_show(opinion->host->connections, states);
    for (uint32_t i = 0; i < count; i++) {
        if (states[i].node_id == opinion->about)
            return states[i].here == opinion->here;
    }
    return false;
}

static void wait_for_opinion(struct world *world, unsigned host, unsigned about, bool here,
                             uint64_t seconds)
{
    struct opinion opinion = {&world->hosts[host], about + 1, here};
    assert_true(
        sim_run(world->sim, has_opinion, &opinion, sim_now_ns(world->sim) + seconds * IO_NS_PER_S));
}

static void switch_all_on(struct world *world)
{
    for (uint32_t i = 0; i < HOSTS; i++)
        switch_on(&world->hosts[i]);
    for (unsigned i = 0; i < HOSTS; i++) {
        for (unsigned j = 0; j < HOSTS; j++)
            if (i != j)
                wait_for_opinion(world, i, j, true, 5);
    }
}

/* --- calls --- */

struct caller {
    struct host *host;
    uint64_t id;
    uint16_t kind;
    uint64_t who; /* answered */
    enum err result;
    bool done;
};

static void call(struct io *io, void *argument)
{
    struct caller *caller = argument;
    struct rpc_request request = {.kind = caller->kind};
    AUTO_VALUE(rpc_answer) answer = {0};
    struct rpc_peer *peer = connections_find(io, caller->host->connections, caller->id);
    caller->result = peer == NULL ? ERR_NOT_FOUND : rpc_call(io, peer, &request, &answer);
    if (caller->result == OK)
        memcpy(&caller->who, answer.head.data, sizeof caller->who);
    caller->done = true;
}

static bool is_called(void *context)
{
    const struct caller *caller = context;
    return caller->done;
}

static enum err who_is(struct world *world, struct host *host, uint64_t id, uint64_t *out_who)
{
    struct caller caller = {.host = host, .id = id, .kind = KIND_WHO};
    assert_int_equal(sim_spawn(caller.host->machine, 1, call, &caller), OK);
    assert_true(sim_run(world->sim, is_called, &caller, sim_now_ns(world->sim) + 10 * IO_NS_PER_S));
    *out_who = caller.who;
    return caller.result;
}

static void hosts_are_found_by_id(void **state)
{
    (void)state;
    struct world world = world_new(1);
    switch_all_on(&world);
    uint64_t who = 0;
    struct host *a = &world.hosts[0];
    assert_int_equal(who_is(&world, a, 2, &who), OK);
    assert_int_equal(who, 2);
    assert_int_equal(who_is(&world, a, 1, &who), ERR_NOT_FOUND);
    assert_int_equal(who_is(&world, a, 9, &who), ERR_NOT_FOUND);
    world_free(&world);
}

/* --- hosts that go and come --- */

static void lose_one(uint64_t seed)
{
    struct world world = world_new(seed);
    switch_all_on(&world);
    struct host *c = &world.hosts[2];
    if (seed % 2 == 0)
        sim_power_cut(c->machine);
    else
        sim_kill(c->machine);
    wait_for_opinion(&world, 0, 2, false, 5);
    wait_for_opinion(&world, 1, 2, false, 5);
    wait_for_opinion(&world, 0, 1, true, 1);
    sim_power_on(c->machine);
    switch_on(c);
    wait_for_opinion(&world, 0, 2, true, 15);
    wait_for_opinion(&world, 1, 2, true, 15);
    wait_for_opinion(&world, 2, 0, true, 5);
    world_free(&world);
}

static void a_host_that_is_gone_is_away_until_it_is_back(void **state)
{
    (void)state;
    SEEDS_EACH (seed, 20)
        lose_one(seed);
}

static void cut_one_off(uint64_t seed)
{
    struct world world = world_new(seed);
    switch_all_on(&world);
    sim_set_link(world.hosts[2].machine, NULL, &cut); /* it hears and is not heard */
    wait_for_opinion(&world, 0, 2, false, 6);
    wait_for_opinion(&world, 2, 0, false, 30);
    sim_set_link(world.hosts[2].machine, NULL, &open);
    wait_for_opinion(&world, 0, 2, true, 10);
    wait_for_opinion(&world, 2, 0, true, 10);
    world_free(&world);
}

static void a_host_that_is_cut_off_one_way_is_away_for_both(void **state)
{
    (void)state;
    SEEDS_EACH (seed, 20)
        cut_one_off(seed);
}

/* --- tables that change --- */

static bool has_followed(void *context)
{
    const struct host *host = context;
    return !host->changed;
}

static void change(struct world *world, struct host *host)
{
    host->changed = true;
    assert_true(sim_run(world->sim, has_followed, host, sim_now_ns(world->sim) + 10 * IO_NS_PER_S));
}

static void calls_to_who_leaves_end(void **state)
{
    (void)state;
    struct world world = world_new(1);
    switch_all_on(&world);
    struct host *a = &world.hosts[0];
    struct caller caller = {.host = a, .id = 3, .kind = KIND_HANG};
    assert_int_equal(sim_spawn(a->machine, 1, call, &caller), OK);
    a->members.count = 2;
    change(&world, a);
    assert_true(caller.done);
    assert_int_equal(caller.result, ERR_CLOSED);
    uint64_t who = 0;
    assert_int_equal(who_is(&world, a, 3, &who), ERR_NOT_FOUND);
    assert_int_equal(who_is(&world, a, 2, &who), OK);
    struct host_state states[CLUSTER_HOSTS_MAX];
    assert_int_equal(connections_show(a->connections, states), 1);
    assert_int_equal(states[0].node_id, 2);
    assert_true(states[0].latency_ns > 0);
    assert_string_equal(states[0].trouble, "");
    world_free(&world);
}

static void a_host_is_found_where_it_moved(void **state)
{
    (void)state;
    struct world world = world_new(1);
    switch_all_on(&world);
    struct host *a = &world.hosts[0], *c = &world.hosts[2];
    sim_kill(c->machine);
    sim_machine_set_names(c->machine, "moved");
    sim_power_on(c->machine);
    switch_on(c);
    wait_for_opinion(&world, 0, 2, false, 5);
    a->members.of[2] = member_of(3, "moved");
    change(&world, a);
    wait_for_opinion(&world, 0, 2, true, 5);
    uint64_t who = 0;
    assert_int_equal(who_is(&world, a, 3, &who), OK);
    assert_int_equal(who, 3);
    world_free(&world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hosts_are_found_by_id),
        cmocka_unit_test(a_host_that_is_gone_is_away_until_it_is_back),
        cmocka_unit_test(a_host_that_is_cut_off_one_way_is_away_for_both),
        cmocka_unit_test(calls_to_who_leaves_end),
        cmocka_unit_test(a_host_is_found_where_it_moved),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
