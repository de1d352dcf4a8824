/* Hosts that found a cluster, join it, come back, and are refused, on the simulator's network. What
 * stands on their drives is kept here. */
#include "base/mem.h"
#include "cluster/cluster.h"
#include "cluster/sightings.h"
#include "kept.h"
#include "runtime/sim.h"
#include "runtime/sync.h"
#include "seeds.h"
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { LARGE = 18, HOSTS_MAX = LARGE + 1 };
#define SECRET "a secret of at least thirty-two characters"

struct drives {
    uint8_t cluster_id[CLUSTER_ID_BYTES];
    uint64_t node_id;
    uint8_t kept[CLUSTER_KEPT_BYTES_MAX];
    size_t kept_bytes;
    bool settled;
};

struct host {
    struct world *world;
    char name[8];
    struct sim_machine *machine;
    struct drives drives;
    const char *secret;
    struct cluster *cluster;
    bool running, stopping;
    bool differs; /* from the world in `plain` */
    bool is_held; /* between meeting and joining */
    enum err result;
    const char *failure; /* that it reports */
};

struct world {
    struct sim *sim;
    struct host_list list;
    struct host hosts[HOSTS_MAX];
    uint32_t count;
    uint64_t seed;
    bool plain;
};

static enum err keep(struct io *io, void *context, struct slice text)
{
    struct drives *drives = &((struct host *)context)->drives;
    enum err err = io_sleep_ms(io, 1);
    if (err != OK)
        return err;
    memcpy(drives->kept, text.data, text.bytes);
    drives->kept_bytes = text.bytes;
    return OK;
}

/* sim_hosts tests that this list outlasts a restart. */
static enum err keep_replaced(struct io *io, void *context, struct slice text)
{
    (void)context, (void)text;
    return io_sleep_ms(io, 1);
}

static bool is_set(const uint8_t *id)
{
    static const uint8_t none[CLUSTER_ID_BYTES];
    return memcmp(id, none, sizeof none) != 0;
}

/* As a node does: the drives are made between meeting and joining. */
static enum err take_part(struct io *io, struct host *host)
{
    struct drives *drives = &host->drives;
    uint8_t id[CLUSTER_ID_BYTES];
    enum err err = cluster_meet(io, host->cluster);
    if (err != OK)
        return err;
    memcpy(id, cluster_id_of(host->cluster), sizeof id);
    if (!is_set(id))
        io_random(io, id, sizeof id);
    do
        err = io_sleep_ms(io, 5);
    while (err == OK && host->is_held);
    if (err != OK)
        return err;
    memcpy(drives->cluster_id, id, sizeof id);
    if (drives->node_id == 0)
        io_random(io, &drives->node_id, sizeof drives->node_id);
    err = cluster_join(io, host->cluster, id, drives->node_id);
    if (err == OK)
        err = io_sleep_ms(io, 5);
    if (err != OK)
        return err;
    drives->settled = true;
    cluster_settle(host->cluster);
    while (!host->stopping && err == OK)
        err = io_sleep_ms(io, 10);
    return err;
}

static void host_fiber(struct io *io, void *argument)
{
    struct host *host = argument;
    struct metrics *metrics = metrics_new();
    struct host_list list = host->world->list;
    char reason[HOST_REASON_BYTES] = "";
    (void)io_set_deadline(io, UINT64_MAX);
    assert_int_equal(host_list_find_own(&list, NULL, host->name, reason), OK);
    struct cluster_options options = {
        .list = &list,
        .secret = slice_of_text(host->secret),
        .node_id = host->drives.node_id,
        .kept = slice_of(host->drives.kept, host->drives.kept_bytes),
        .settled = host->drives.settled,
        .metrics = metrics,
        .keep = keep,
        .keep_replaced = keep_replaced,
        .context = host,
        .plain = host->world->plain != host->differs,
    };
    memcpy(options.cluster_id, host->drives.cluster_id, sizeof options.cluster_id);
    host->result = cluster_open(io, &options, &host->cluster);
    if (host->result == OK)
        host->result = take_part(io, host);
    cluster_free(io, TAKE(host->cluster));
    metrics_free(metrics);
    host->running = false;
}

static void start(struct host *host)
{
    host->running = true;
    host->stopping = false;
    assert_int_equal(sim_spawn(host->machine, 0, host_fiber, host), OK);
}

static void world_add(struct world *world)
{
    struct host *host = &world->hosts[world->count++];
    *host = (struct host){.world = world, .secret = SECRET};
    snprintf(host->name, sizeof host->name, "s%u", (unsigned)world->count);
    host->machine = sim_machine_new(world->sim, 2);
    sim_machine_set_names(host->machine, host->name);
}

static struct world *world_new(uint64_t seed, uint32_t listed)
{
    struct world *world = mem_new(struct world);
    world->sim = sim_new(&(struct sim_options){.seed = seed});
    world->seed = seed;
    for (uint32_t i = 0; i < listed; i++) {
        char address[32];
        snprintf(address, sizeof address, "s%u:9100", (unsigned)(i + 1));
        assert_int_equal(host_list_add(&world->list, slice_of_text(address)), OK);
        world_add(world);
    }
    return world;
}

static bool none_runs(void *context)
{
    const struct world *world = context;
    for (uint32_t i = 0; i < world->count; i++)
        if (world->hosts[i].running)
            return false;
    return true;
}

static void run_until(struct world *world, bool (*done)(void *context), uint64_t seconds)
{
    if (!sim_run(world->sim, done, world, sim_now_ns(world->sim) + seconds * IO_NS_PER_S)) {
        fprintf(stderr, "seed=%" PRIu64 "\n", world->seed);
        fail();
    }
}

static void world_free(struct world *world)
{
    for (uint32_t i = 0; i < world->count; i++)
        world->hosts[i].stopping = true;
    run_until(world, none_runs, 60);
    sim_free(world->sim);
    mem_free(world);
}

/* All are connected to all. */
static bool is_whole(void *context)
{
    const struct world *world = context;
    struct host_state states[CLUSTER_HOSTS_MAX];
    for (uint32_t i = 0; i < world->count; i++) {
        const struct host *host = &world->hosts[i];
        uint32_t here = 0;
        if (!host->running || !host->drives.settled || host->cluster == NULL)
            return false;
        uint32_t count = connections_show(cluster_connections(host->cluster), states);
        for (uint32_t j = 0; j < count; j++)
            here += states[j].here;
        if (here != world->count - 1 || count != world->count - 1)
            return false;
    }
    return true;
}

static void check_one_cluster(const struct world *world)
{
    for (uint32_t i = 1; i < world->count; i++)
        assert_memory_equal(world->hosts[i].drives.cluster_id, world->hosts[0].drives.cluster_id,
                            CLUSTER_ID_BYTES);
}

static void run_for(struct world *world, uint64_t ns)
{
    (void)sim_run(world->sim, none_runs, world, sim_now_ns(world->sim) + ns);
}

/* --- --- */

static void hosts_started_in_any_order_are_one_cluster(void **state)
{
    (void)state;
    SEEDS_EACH (seed, 40) {
        struct world *world = world_new(seed, 2 + seed % 4);
        uint32_t first = (uint32_t)sim_draw(world->sim, world->count);
        for (uint32_t i = 0; i < world->count; i++) {
            start(&world->hosts[(first + i) % world->count]);
            run_for(world, sim_draw(world->sim, 2) * sim_draw(world->sim, IO_NS_PER_S));
        }
        for (uint32_t i = 0; i < 6; i++) { /* cut off at any moment, some with empty drives */
            struct host *host = &world->hosts[sim_draw(world->sim, world->count)];
            run_for(world, sim_draw(world->sim, IO_NS_PER_S));
            sim_kill(host->machine);
            sim_power_on(host->machine);
            if (i % 3 == 2 && host->drives.settled) {
                start(host);
                run_until(world, is_whole, 60);
                sim_kill(host->machine);
                sim_power_on(host->machine);
                host->drives = (struct drives){0};
            }
            start(host);
        }
        run_until(world, is_whole, 60);
        check_one_cluster(world);
        world_free(world);
    }
}

static void restart_with_other_transport(struct host *host)
{
    sim_kill(host->machine);
    sim_power_on(host->machine);
    host->cluster = NULL;
    host->differs = !host->differs;
    start(host);
}

static void encryption_is_turned_off_and_on(void **state)
{
    (void)state;
    SEEDS_EACH (seed, 4) {
        struct world *world = world_new(seed, 3);
        world->plain = seed % 2 == 0;
        for (uint32_t i = 0; i < 3; i++)
            start(&world->hosts[i]);
        run_until(world, is_whole, 60);
        for (uint32_t i = 0; i < 4 * 3; i++) { /* twice host by host, then twice all at once */
            restart_with_other_transport(&world->hosts[i % 3]);
            if (i >= 2 * 3 && i % 3 != 2)
                continue;
            run_for(world, 10 * IO_NS_PER_S);
            assert_true(is_whole(world));
        }
        world_free(world);
    }
}

static void more_hosts_join_by_the_same_list(void **state)
{
    (void)state;
    struct world *world = world_new(1, 3);
    for (uint32_t i = 0; i < 3; i++)
        start(&world->hosts[i]);
    run_until(world, is_whole, 60);
    while (world->count <= CONNECTIONS_LARGE_MIN) {
        world_add(world);
        start(&world->hosts[world->count - 1]);
    }
    run_until(world, is_whole, 60);
    check_one_cluster(world);
    world_free(world);
}

/* --- large clusters --- */

static struct world *large_world_new(uint64_t seed, uint32_t count)
{
    struct world *world = world_new(seed, 3);
    world->plain = true;
    while (world->count < count)
        world_add(world);
    for (uint32_t i = 0; i < count; i++)
        start(&world->hosts[i]);
    run_for(world, 20 * IO_NS_PER_S);
    assert_true(is_whole(world));
    return world;
}

/* The host with the `rank`th lowest node id. Ranks below MONITORS_MAX are the monitors. */
static struct host *host_of_rank(struct world *world, uint32_t rank)
{
    for (uint32_t i = 0;; i++) {
        uint32_t lower = 0;
        for (uint32_t j = 0; j < world->count; j++)
            lower += world->hosts[j].drives.node_id < world->hosts[i].drives.node_id;
        if (lower == rank)
            return &world->hosts[i];
    }
}

static uint32_t count_connections(const struct host *host)
{
    struct io *io = sim_machine_io(host->machine, 0);
    const struct connections *connections = cluster_connections(host->cluster);
    uint64_t ids[CLUSTER_HOSTS_MAX];
    uint32_t total = 0;
    for (uint32_t i = connections_list(io, connections, ids); i > 0; i--) {
        struct rpc_peer_state peer;
        rpc_peer_get_state(connections_find(io, connections, ids[i - 1]), &peer);
        total += peer.connections;
    }
    return total;
}

static void expect_only_monitors_connected(struct world *world)
{
    for (uint32_t rank = 0; rank < world->count; rank++)
        assert_int_equal(count_connections(host_of_rank(world, rank)),
                         rank < MONITORS_MAX ? world->count - 1 : MONITORS_MAX);
}

/* Every running host has the other running ones online, and with `exactly` no others. */
static void expect_states(const struct world *world, bool exactly)
{
    struct host_state states[CLUSTER_HOSTS_MAX];
    for (uint32_t i = 0; i < world->count; i++) {
        if (!world->hosts[i].running)
            continue;
        uint32_t count = connections_show(cluster_connections(world->hosts[i].cluster), states);
        for (uint32_t j = 0; j < count; j++) {
            const struct host *other = &world->hosts[atoi(states[j].address + 1) - 1];
            if (other->running || exactly)
                assert_int_equal(states[j].here, other->running);
        }
    }
}

static void link_host(struct host *host, bool is_cut)
{
    struct sim_link link = {.cut_until_ns = is_cut ? UINT64_MAX : 0};
    sim_set_link(host->machine, NULL, &link);
    sim_set_link(NULL, host->machine, &link);
}

static void failures_are_noticed_through_three_connections(void **state)
{
    (void)state;
    /* A killed process refuses connections; a host without power is silent for four seconds. */
    static const struct {
        uint32_t first_rank, count;
        bool is_silent;
        uint32_t within_ms;
    } cases[] = {{7, 2, false, 1500}, {7, 2, true, 5250}, {0, 4, false, 1500}, {0, 4, true, 5250}};
    struct world *world = large_world_new(seeds_first(), LARGE);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        expect_only_monitors_connected(world);
        for (uint32_t j = 0; j < cases[i].count; j++) {
            struct host *host = host_of_rank(world, cases[i].first_rank + j);
            link_host(host, cases[i].is_silent);
            sim_kill(host->machine);
            sim_power_on(host->machine);
            host->running = false;
        }
        for (uint32_t ms = 0; ms < 7000; ms += 250) {
            expect_states(world, ms >= cases[i].within_ms);
            run_for(world, 250 * IO_NS_PER_MS);
        }
        for (uint32_t j = 0; j < cases[i].count; j++) {
            link_host(host_of_rank(world, cases[i].first_rank + j), false);
            start(host_of_rank(world, cases[i].first_rank + j));
        }
        run_for(world, 25 * IO_NS_PER_S);
        expect_states(world, true);
    }
    world_free(world);
}

static void a_new_member_becomes_known_to_hosts_that_it_cannot_reach(void **state)
{
    (void)state;
    struct world *world = large_world_new(seeds_first(), LARGE);
    struct host *remote = host_of_rank(world, LARGE - 1);
    world_add(world);
    struct host *added = &world->hosts[LARGE];
    sim_set_link(added->machine, remote->machine, &(struct sim_link){.cut_until_ns = UINT64_MAX});
    start(added);
    run_for(world, 15 * IO_NS_PER_S);
    assert_int_equal(cluster_members(remote->cluster)->count, LARGE + 1);
    world_free(world);
}

static void strangers_are_refused(void **state)
{
    (void)state;
    struct world *world = world_new(1, 3);
    world->hosts[2].secret = "another secret of thirty-two characters";
    for (uint32_t i = 0; i < 3; i++)
        start(&world->hosts[i]);
    run_for(world, 30 * IO_NS_PER_S);
    assert_int_equal(world->hosts[0].drives.node_id, 0); /* nobody founds without the third one */
    assert_int_equal(world->hosts[2].drives.node_id, 0);
    world->hosts[2].stopping = true;
    sim_kill(world->hosts[2].machine);
    sim_power_on(world->hosts[2].machine);
    world->hosts[2].secret = SECRET;
    start(&world->hosts[2]);
    run_until(world, is_whole, 60);
    struct drives older = world->hosts[1].drives;
    for (unsigned i = 0; i < 2; i++) { /* it comes back, then with a copy that is older */
        sim_kill(world->hosts[1].machine);
        sim_power_on(world->hosts[1].machine);
        if (i == 1)
            world->hosts[1].drives = older;
        start(&world->hosts[1]);
        run_for(world, 20 * IO_NS_PER_S);
        assert_int_equal(is_whole(world), i == 0);
    }
    world_free(world);
}

static void restart_with(struct host *host, const struct drives *drives)
{
    sim_kill(host->machine);
    sim_power_on(host->machine);
    host->drives = *drives;
    start(host);
    run_for(host->world, 10 * IO_NS_PER_S);
}

static void a_replaced_host_rejoins_at_its_own_or_a_new_address(void **state)
{
    (void)state;
    struct world *world = world_new(seeds_first(), 3);
    struct host *host = &world->hosts[1];
    for (uint32_t i = 0; i < 3; i++)
        start(&world->hosts[i]);
    run_for(world, 10 * IO_NS_PER_S);
    struct drives original = host->drives;
    restart_with(host, &(struct drives){0});
    struct drives replacement = host->drives;
    struct drives outdated = original;
    for (unsigned i = 0; i < 2; i++) { /* the second start has the table that the first saved */
        restart_with(host, &original);
        assert_true(is_whole(world));
        original = host->drives;
    }
    restart_with(host, &replacement);
    assert_true(is_whole(world));
    world_add(world);
    restart_with(&world->hosts[3], &outdated);
    assert_int_equal(world->hosts[3].result, ERR_STALE);
    for (unsigned i = 0; i < 2; i++) {
        restart_with(&world->hosts[3], &original);
        assert_true(is_whole(world));
        original = world->hosts[3].drives;
    }
    world_free(world);
}

/* What format version 10 leaves on the drives of a replaced host that has returned once: its
 * replacement in its place. After a second start, it has taken the seat back. */
static void return_with_format_10(struct drives *drives, const struct drives *replacement,
                                  bool starts_again)
{
    struct kept *own = mem_new(struct kept);
    struct kept *other = mem_new(struct kept);
    assert_int_equal(kept_decode(slice_of(drives->kept, drives->kept_bytes), own), OK);
    assert_int_equal(kept_decode(slice_of(replacement->kept, replacement->kept_bytes), other), OK);
    struct member *entry = members_find(&own->members, drives->node_id);
    const struct member *successor = members_find(&other->members, replacement->node_id);
    own->starts += 1 + starts_again;
    entry->number = successor->number + 1;
    entry->changes = 0;
    if (!starts_again)
        *entry = *successor;
    AUTO_VALUE(bytes) text = {.max = CLUSTER_KEPT_BYTES_MAX};
    assert_int_equal(kept_encode(own, &text), OK);
    memcpy(drives->kept, text.data, text.bytes);
    drives->kept_bytes = text.bytes;
    mem_free(own);
    mem_free(other);
}

static bool lists(const struct host *host, uint64_t node_id)
{
    struct members members = *cluster_members(host->cluster);
    return members_find(&members, node_id) != NULL;
}

/* The cases: the first or a later holder of the seat, after one or two starts with the earlier
 * release, at the address of its replacement or at a new one. */
static void an_earlier_release_does_not_lock_its_replacement_out(void **state)
{
    (void)state;
    for (unsigned variant = 0; variant < 8; variant++) {
        struct world *world = world_new(seeds_first(), 3);
        struct host *host = &world->hosts[1];
        for (uint32_t i = 0; i < 3; i++)
            start(&world->hosts[i]);
        run_until(world, is_whole, 60);
        if ((variant & 1) != 0)
            restart_with(host, &(struct drives){0});
        struct drives original = host->drives;
        restart_with(host, &(struct drives){0});
        struct drives replacement = host->drives;
        return_with_format_10(&original, &replacement, (variant & 2) != 0);
        if ((variant & 4) != 0)
            world_add(world);
        restart_with((variant & 4) != 0 ? &world->hosts[3] : host, &original);
        /* It returns in place of the stopped replacement, unless its entry is doubtful. */
        uint64_t holder = variant < 3 ? original.node_id : replacement.node_id;
        assert_true(lists(&world->hosts[0], holder));
        assert_true(lists(&world->hosts[2], holder));
        restart_with(host, &replacement);
        assert_false(cluster_is_displaced(host->cluster));
        assert_true(lists(&world->hosts[0], replacement.node_id));
        world_free(world);
    }
}

static void crash(struct host *host)
{
    sim_kill(host->machine);
    sim_power_on(host->machine);
}

/* The replaced host is the first of the list. In the second case, no other member runs while the
 * new host joins, so that one cannot know better. */
static void a_joining_host_does_not_spread_the_claim_of_a_replaced_one(void **state)
{
    (void)state;
    for (unsigned is_alone = 0; is_alone < 2; is_alone++) {
        struct world *world = world_new(seeds_first(), 3);
        struct host *host = &world->hosts[0];
        for (uint32_t i = 0; i < 3; i++)
            start(&world->hosts[i]);
        run_until(world, is_whole, 60);
        restart_with(host, &(struct drives){0});
        struct drives original = host->drives;
        restart_with(host, &(struct drives){0});
        uint64_t replacement = host->drives.node_id;
        return_with_format_10(&original, &host->drives, true);
        for (uint32_t i = 1; is_alone && i < 3; i++)
            crash(&world->hosts[i]);
        restart_with(host, &original);
        world_add(world);
        restart_with(&world->hosts[3], &(struct drives){0});
        run_for(world, 20 * IO_NS_PER_S);
        assert_true(lists(&world->hosts[3], is_alone ? original.node_id : replacement));
        for (uint32_t i = 1; is_alone && i < 3; i++)
            start(&world->hosts[i]);
        run_for(world, 20 * IO_NS_PER_S);
        assert_true(lists(&world->hosts[1], replacement) && lists(&world->hosts[2], replacement));
        world_free(world);
    }
}

static bool second_lists_itself(void *context)
{
    const struct host *second = &((const struct world *)context)->hosts[1];
    return lists(second, second->drives.node_id);
}

/* Two hosts are replaced, and the faster one passes the table on to the other. That one accepts it
 * because an interrupted start has already written the cluster's id to its drives. */
static void an_empty_host_that_is_sent_a_table_before_it_joins_takes_its_seat(void **state)
{
    (void)state;
    struct world *world = world_new(seeds_first(), 3);
    struct host *slow = &world->hosts[1];
    for (uint32_t i = 0; i < 3; i++)
        start(&world->hosts[i]);
    run_until(world, is_whole, 60);
    restart_with(slow, &(struct drives){0}); /* a seat's first holder would yield to any claim */
    struct members before = *cluster_members(slow->cluster);
    const struct member *predecessor = members_find(&before, slow->drives.node_id);
    slow->is_held = true;
    struct drives formatted = {.node_id = slow->drives.node_id + 1};
    memcpy(formatted.cluster_id, slow->drives.cluster_id, CLUSTER_ID_BYTES);
    restart_with(slow, &formatted);
    restart_with(&world->hosts[2], &(struct drives){0});
    assert_true(cluster_members(slow->cluster)->count > 0);
    slow->is_held = false;

    /* A host that took itself for a former member would enter behind its predecessor. */
    run_until(world, second_lists_itself, 10);
    struct members joined = *cluster_members(slow->cluster);
    assert_true(member_precedes(predecessor, members_find(&joined, slow->drives.node_id)));
    run_for(world, 10 * IO_NS_PER_S);
    assert_false(cluster_is_displaced(slow->cluster));
    assert_true(lists(&world->hosts[0], slow->drives.node_id));
    assert_true(is_whole(world));
    world_free(world);
}

/* --- machines that were replaced --- */

static uint32_t count_sightings(const struct host *host, enum sighting_kind kind)
{
    struct io *io = sim_machine_io(host->machine, 0);
    uint32_t count = 0;
    for (uint32_t cursor = 0; sightings_next(io, host->cluster, kind, &cursor) != NULL;)
        count++;
    return count;
}

static void expect_holder(const struct world *world, const struct host *holder)
{
    assert_true(lists(&world->hosts[0], holder->drives.node_id));
    assert_true(lists(&world->hosts[1], holder->drives.node_id));
}

/* What 0.13.0 leaves on the drives of a replaced host that has resumed: it has taken its seat back
 * in its own table. */
static void resume_with_0_13(struct drives *drives, const struct host *witness, uint64_t successor)
{
    struct kept *own = mem_new(struct kept);
    struct members members = *cluster_members(witness->cluster);
    assert_int_equal(kept_decode(slice_of(drives->kept, drives->kept_bytes), own), OK);
    member_take_seat_back(members_find(&own->members, drives->node_id),
                          members_find(&members, successor), 0);
    AUTO_VALUE(bytes) text = {.max = CLUSTER_KEPT_BYTES_MAX};
    assert_int_equal(kept_encode(own, &text), OK);
    memcpy(drives->kept, text.data, text.bytes);
    drives->kept_bytes = text.bytes;
    mem_free(own);
}

/* It resumes or reboots, beside its replacement or while that is down, perhaps after all other
 * hosts have restarted. A start that nobody can refuse is made behind a cut link. */
static void a_replaced_machine_returns_only_with_its_name(void **state)
{
    (void)state;
    enum { RESUMES, REBOOTS, REBOOTS_UNSEEN, REBOOTS_UNSEEN_AFTER_0_13, WAYS };
    for (unsigned variant = 0; variant < 4 * WAYS; variant++) {
        unsigned way = variant / 4;
        struct world *world = world_new(seeds_first() + variant, 3);
        struct host *old = &world->hosts[2], *new = &world->hosts[3];
        for (uint32_t i = 0; i < 3; i++)
            start(&world->hosts[i]);
        run_for(world, 5 * IO_NS_PER_S);
        world_add(world);
        link_host(old, true);
        sim_machine_set_names(old->machine, "");
        memcpy(new->name, old->name, sizeof new->name);
        sim_machine_set_names(new->machine, new->name);
        restart_with(new, &(struct drives){0});
        expect_holder(world, new);
        assert_int_equal(count_sightings(&world->hosts[0], SIGHTING_REPLACED), 0);

        if (way == REBOOTS_UNSEEN_AFTER_0_13)
            resume_with_0_13(&old->drives, &world->hosts[0], new->drives.node_id);
        if (way >= REBOOTS_UNSEEN)
            restart_with(old, &old->drives);
        if ((variant & 1) != 0)
            crash(new);
        for (uint32_t i = 0; i < 2 && (variant & 2) != 0; i++)
            restart_with(&world->hosts[i], &world->hosts[i].drives);
        link_host(old, false);
        struct drives before = old->drives;
        if (way == REBOOTS)
            restart_with(old, &before);
        run_for(world, 20 * IO_NS_PER_S);
        expect_holder(world, new);
        assert_int_equal(count_sightings(&world->hosts[0], SIGHTING_REPLACED), 1);
        if (way == REBOOTS) {
            assert_int_equal(old->result, ERR_MISMATCH);
            assert_memory_equal(old->drives.kept, before.kept, sizeof before.kept);
        } else {
            assert_true(cluster_is_displaced(old->cluster));
        }

        crash(new);
        run_for(world, 30 * IO_NS_PER_S);
        expect_holder(world, new);
        restart_with(new, &new->drives);
        assert_true(new->running);
        expect_holder(world, new);
        crash(old);
        run_for(world, 60 * IO_NS_PER_S);
        assert_int_equal(count_sightings(&world->hosts[0], SIGHTING_REPLACED), 0);

        crash(new);
        new->running = false;
        sim_machine_set_names(new->machine, "");
        sim_machine_set_names(old->machine, old->name);
        restart_with(old, &old->drives);
        expect_holder(world, old);
        assert_int_equal(count_sightings(&world->hosts[0], SIGHTING_REPLACED), 0);
        world_free(world);
    }
}

/* --- failed starts --- */

static void report_fiber(struct io *io, void *argument)
{
    const struct host *host = argument;
    struct host_list list = host->world->list;
    char reason[HOST_REASON_BYTES] = "";
    list.count = 1; /* it must learn of the others */
    assert_int_equal(host_list_find_own(&list, NULL, host->name, reason), OK);
    struct cluster_options options = {
        .list = &list, .secret = slice_of_text(host->secret), .metrics = metrics_new()};
    sightings_report_failed_start(io, &options, host->failure);
    metrics_free(options.metrics);
}

static void fail_to_start(struct host *host, const char *failure)
{
    host->failure = failure;
    assert_int_equal(sim_spawn(host->machine, 0, report_fiber, host), OK);
    run_for(host->world, 6 * IO_NS_PER_S);
}

static const char *failure_at(const struct host *witness)
{
    const char *failure =
        sightings_start_failure(sim_machine_io(witness->machine, 0), witness->cluster, "s3:9100");
    return failure != NULL ? failure : "none";
}

static void a_failed_start_is_known_until_the_host_is_back(void **state)
{
    (void)state;
    struct world *world = world_new(seeds_first(), 3);
    struct host *witness = &world->hosts[1], *host = &world->hosts[2];
    for (uint32_t i = 0; i < 3; i++)
        start(&world->hosts[i]);
    run_until(world, is_whole, 60);
    fail_to_start(host, "a second process");
    assert_int_equal(count_sightings(witness, SIGHTING_OUTSIDER), 1);
    crash(host);
    run_for(world, 60 * IO_NS_PER_S);
    assert_int_equal(count_sightings(witness, SIGHTING_OUTSIDER), 0);
    assert_string_equal(failure_at(witness), "none");

    host->secret = "another secret of thirty-two characters";
    fail_to_start(host, "a stranger");
    assert_string_equal(failure_at(witness), "none");
    host->secret = SECRET;
    char overlong[2 * START_FAILURE_BYTES] = "";
    memset(overlong, 'x', sizeof overlong - 1);
    fail_to_start(host, overlong);
    assert_int_equal(strlen(failure_at(witness)), START_FAILURE_BYTES - 1);
    fail_to_start(host, "100%s\n\x1b[2J\xff");
    run_for(world, 600 * IO_NS_PER_S);
    assert_string_equal(failure_at(witness), "100%s??[2J?");

    restart_with(host, &host->drives);
    crash(host);
    host->running = false;
    run_for(world, 5 * IO_NS_PER_S);
    assert_string_equal(failure_at(witness), "none");
    world_free(world);
}

static void keys_go_under_the_secret(void **state)
{
    (void)state;
    struct world *world = world_new(1, 1);
    struct host *host = &world->hosts[0];
    start(host);
    run_until(world, is_whole, 60);
    uint8_t key[32] = {1, 2, 3}, opened[32];
    struct io *io = sim_machine_io(host->machine, 0);
    AUTO_VALUE(bytes) sealed = {.max = 128};
    AUTO_VALUE(bytes) again = {.max = 128};
    cluster_seal(io, host->cluster, key, &sealed);
    cluster_seal(io, host->cluster, key, &again);
    assert_false(slice_equal(bytes_slice(&sealed), bytes_slice(&again))); /* a fresh nonce */
    assert_int_equal(cluster_unseal(host->cluster, bytes_slice(&sealed), opened), OK);
    assert_memory_equal(key, opened, sizeof key);
    for (unsigned i = 0; i < sealed.bytes; i++) {
        sealed.data[i] ^= 1;
        assert_int_equal(cluster_unseal(host->cluster, bytes_slice(&sealed), opened), ERR_CORRUPT);
        sealed.data[i] ^= 1;
    }
    world_free(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hosts_started_in_any_order_are_one_cluster),
        cmocka_unit_test(encryption_is_turned_off_and_on),
        cmocka_unit_test(more_hosts_join_by_the_same_list),
        cmocka_unit_test(failures_are_noticed_through_three_connections),
        cmocka_unit_test(a_new_member_becomes_known_to_hosts_that_it_cannot_reach),
        cmocka_unit_test(strangers_are_refused),
        cmocka_unit_test(a_replaced_host_rejoins_at_its_own_or_a_new_address),
        cmocka_unit_test(a_joining_host_does_not_spread_the_claim_of_a_replaced_one),
        cmocka_unit_test(an_earlier_release_does_not_lock_its_replacement_out),
        cmocka_unit_test(an_empty_host_that_is_sent_a_table_before_it_joins_takes_its_seat),
        cmocka_unit_test(a_replaced_machine_returns_only_with_its_name),
        cmocka_unit_test(a_failed_start_is_known_until_the_host_is_back),
        cmocka_unit_test(keys_go_under_the_secret),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
