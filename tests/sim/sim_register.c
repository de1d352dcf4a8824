/* The register that fences recoveries, on whole hosts in the simulator (I87 to I89). Each story can
 * run under any seed.
 *
 * sim_register [FIRST_SEED [SEEDS [STORY]]] */
#include "base/mem.h"
#include "meta/settings.h"
#include "meta/voters.h"
#include "node/fencing.h"
#include "node/removal.h"
#include "node_register.h"
#include "sim_story.h"

/* Sets of hosts have a bit for each. */
static uint32_t bit(uint32_t host)
{
    return 1u << host;
}

static uint32_t all_hosts(const struct world *world)
{
    return bit(world->host_count) - 1;
}

static struct host *first_of(struct world *world, uint32_t set)
{
    CHECK(world, set != 0);
    return &world->hosts[__builtin_ctz(set)];
}

static uint32_t draw_hosts(struct world *world, uint32_t from, int count)
{
    uint32_t set = 0;
    while (__builtin_popcount(set) < count)
        set |= bit((uint32_t)sim_draw(world->sim, world->host_count)) & from;
    return set;
}

static void for_each(struct world *world, uint32_t set, void (*act)(struct host *host))
{
    for (; set != 0; set &= set - 1)
        act(first_of(world, set));
}

/* Cut or restore the links between `side` and all other hosts. */
static void partition(struct world *world, uint32_t side, bool is_cut)
{
    struct sim_link link = {.cut_until_ns = is_cut ? UINT64_MAX : 0};
    for (uint32_t a = 0; a < world->host_count; a++)
        for (uint32_t b = 0; b < world->host_count; b++)
            if ((side >> a & 1) != (side >> b & 1))
                sim_set_link(world->hosts[a].machine, world->hosts[b].machine, &link);
}

/* --- what the hosts report --- */

struct report {
    struct node_fencing fencing;
    struct meta_voters voters;
};

static enum err fetch_report(struct io *io, struct host *host, void *argument)
{
    struct report *report = argument;
    report->fencing = node_fencing(io, host->node);
    meta_group_voters(node_meta(host->node), &report->voters);
    return OK;
}

static struct report report_of(struct host *host)
{
    struct report report;
    wait_until(host->world, is_ready, host);
    CHECK(host->world, on(host, fetch_report, &report) == OK);
    return report;
}

static uint32_t voter_hosts(struct world *world)
{
    uint32_t set = 0;
    for (uint32_t i = 0; i < world->host_count; i++) {
        struct meta_voter_set voters = report_of(&world->hosts[i]).voters.current;
        for (uint32_t j = 0; j < voters.count; j++)
            set |= voters.of[j].host == 0 ? bit(i) : 0;
    }
    return set;
}

static uint32_t acceptor_hosts(struct world *world, uint32_t among)
{
    uint32_t set = 0;
    for (uint32_t i = 0; i < world->host_count; i++) {
        if ((among & bit(i)) == 0)
            continue;
        struct node_fencing fencing = report_of(&world->hosts[i]).fencing;
        for (uint32_t j = 0; j < fencing.acceptor_count; j++)
            set |= fencing.acceptors[j].host == 0 ? bit(i) : 0;
    }
    return set;
}

static bool has_intact_register(struct host *host, uint32_t acceptor_count)
{
    struct node_fencing fencing = report_of(host).fencing;
    bool is_intact = fencing.is_fenced && fencing.acceptor_count == acceptor_count;
    for (uint32_t i = 0; i < fencing.acceptor_count; i++)
        is_intact &= fencing.acceptors[i].is_online;
    return is_intact;
}

static void await_register(struct host *host, uint32_t acceptor_count)
{
    for (unsigned i = 0; !has_intact_register(host, acceptor_count); i++) {
        CHECK(host->world, i < PATIENCE_S);
        pass_time(host->world, SECOND_NS);
    }
}

static enum err fetch_register_id(struct io *io, struct host *host, void *argument)
{
    AUTO_VALUE(bytes) row = {.max = META_SETTING_BYTES_MAX};
    TRY(meta_setting_find(io, node_meta_client(host->node), SETTING_REGISTER, 0, &row));
    CHECK(host->world, bytes_slice(&row).bytes > sizeof(uint64_t));
    memcpy(argument, bytes_slice(&row).data + 1, sizeof(uint64_t)); /* after the version */
    return OK;
}

/* Each register that is created has another id. */
static uint64_t register_id(struct host *host)
{
    uint64_t id = 0;
    wait_until(host->world, is_ready, host);
    CHECK(host->world, on(host, fetch_register_id, &id) == OK && id != 0);
    return id;
}

/* Waits for the register, and returns the host of one voter. */
static uint32_t draw_voter(struct world *world)
{
    await_register(&world->hosts[0], 7);
    return draw_hosts(world, voter_hosts(world), 1);
}

static bool acknowledges(struct host *host, const char *target, uint64_t seed)
{
    return host->node != NULL && call_s3_once(host, "PUT", target, seed, SMALL) == 200;
}

static bool serves_reads(struct host *host)
{
    return host->node != NULL && call_s3_once(host, "GET", "/bucket/small", 1, SMALL) == 200;
}

static void replace_with_empty(struct host *host)
{
    cut_power(host);
    CHECK(host->world, on(host, wipe, NULL) == OK);
    kv_memory_world_free(host->stores);
    host->stores = kv_memory_world_new();
    start(host);
}

/* --- recoveries --- */

struct writer {
    uint64_t acknowledged_ns; /* of its last write, in true time */
    bool is_stopping;
};

/* A bare command, because an S3 request would already fail at the reads that precede its write. */
static enum err keep_writing(struct io *io, struct host *host, void *argument)
{
    struct writer *writer = argument;
    while (!writer->is_stopping) {
        (void)io_set_deadline(io, io_now_ns(io) + 5 * SECOND_NS);
        if (meta_setting_put(io, node_meta_client(host->node), SETTING_ROOT_VARIABLES, 1, NULL,
                             slice_of(NULL, 0)) == OK)
            writer->acknowledged_ns = sim_now_ns(host->world->sim);
        TRY(io_sleep_ms(io, 500));
    }
    return OK;
}

static bool is_done(void *task)
{
    return ((const struct task *)task)->done;
}

static bool has_started(void *host)
{
    return ((const struct host *)host)->node != NULL;
}

/* A majority of the voters, behind a partition, loses the acceptors and stops by itself. */
static void a_partitioned_majority_stops_before_its_successor_serves(struct world *world)
{
    await_register(&world->hosts[0], 7);
    uint32_t voters = voter_hosts(world);
    uint32_t old = draw_hosts(world, voters, 3);
    uint32_t recovered = draw_hosts(world, voters & ~old, 1);
    struct host *successor = first_of(world, recovered);
    CHECK(world, report_of(successor).fencing.survives_voters);
    struct writer writer = {0};
    struct task writing = {.host = first_of(world, old), .run = keep_writing, .argument = &writer};
    cut_power(successor);
    CHECK(world, on(successor, recover, NULL) == OK);
    task_begin(&writing);
    pass_time(world, 3 * SECOND_NS + sim_draw(world->sim, 2 * SECOND_NS));
    CHECK(world, writer.acknowledged_ns != 0);
    partition(world, old, true);
    start(successor);
    while (gauge_of(successor, "shale_meta_incarnation") == 0) /* until its first read */
        pass_time(world, SECOND_NS / 100);
    uint64_t succeeded_ns = sim_now_ns(world->sim);
    CHECK(world, put(successor, "/bucket/new", 10, SMALL));
    CHECK(world, !serves_reads(writing.host));
    pass_time(world, 10 * SECOND_NS);
    writer.is_stopping = true;
    wait_until(world, is_done, &writing);
    CHECK(world, writer.acknowledged_ns < succeeded_ns);

    partition(world, old, false);
    wait_until(world, is_united, world);
    CHECK(world, has(writing.host, "/bucket/new", 10, SMALL));
    CHECK(world, has(writing.host, "/bucket/large", 2, LARGE));
}

/* The old majority still reaches every acceptor, but never meets the recovered host. */
static void a_seal_stops_a_majority_that_reaches_the_acceptors(struct world *world)
{
    uint32_t recovered = draw_voter(world);
    uint32_t others = all_hosts(world) & ~recovered;
    struct host *successor = first_of(world, recovered);
    struct host *other = first_of(world, others);
    cut_power(successor);
    CHECK(world, on(successor, recover, NULL) == OK);
    CHECK(world, put(other, "/bucket/stray", 11, SMALL));
    start(successor);
    pass_time(world, 4 * SECOND_NS);
    cut_power(successor); /* it has sealed the register */
    pass_time(world, 13 * SECOND_NS);
    for (uint32_t rest = others; rest != 0; rest &= rest - 1) { /* none has a lease */
        struct report report;
        CHECK(world, on(first_of(world, rest), fetch_report, &report) == OK);
        CHECK(world, !report.fencing.is_fenced);
    }
    CHECK(world, !acknowledges(other, "/bucket/late", 12));
    for_each(world, others, cut_power); /* the seal is durable */
    for_each(world, others, start);
    pass_time(world, 30 * SECOND_NS);
    for (uint32_t rest = others; rest != 0; rest &= rest - 1)
        CHECK(world, !has_started(first_of(world, rest)));

    start(successor); /* any recovery can complete it */
    wait_until(world, is_united, world);
    CHECK(world, put(other, "/bucket/new", 10, SMALL));
    CHECK(world, lacks(other, "/bucket/stray"));
    await_register(successor, 7);
}

static bool one_has_ended(void *context)
{
    struct host **rivals = context;
    return has_ended(rivals[0]) || has_ended(rivals[1]);
}

/* The two never reach each other, and the old majority returns behind a partition. */
static void one_of_two_concurrent_recoveries_wins(struct world *world)
{
    await_register(&world->hosts[0], 7);
    uint32_t voters = voter_hosts(world);
    uint32_t old = draw_hosts(world, voters, 3);
    uint32_t pair = voters & ~old;
    struct host *rivals[] = {first_of(world, pair), first_of(world, pair & (pair - 1))};
    struct sim_link cut = {.cut_until_ns = UINT64_MAX};
    for_each(world, voters, cut_power);
    partition(world, old, true);
    for_each(world, old, start);
    for (unsigned i = 0; i < 2; i++) {
        sim_set_link(rivals[i]->machine, rivals[1 - i]->machine, &cut);
        CHECK(world, on(rivals[i], recover, NULL) == OK);
        rivals[i]->may_fail = true;
    }
    start(rivals[0]);
    pass_time(world, sim_draw(world->sim, (world->seed % 2 == 0 ? 20000 : 5) * IO_NS_PER_MS));
    start(rivals[1]);
    wait_until(world, one_has_ended, rivals);
    struct host *loser = rivals[has_ended(rivals[0]) ? 0 : 1];
    struct host *winner = rivals[has_ended(rivals[0]) ? 1 : 0];
    CHECK(world, gauge_of(loser, "shale_meta_incarnation") == 0); /* it never served */
    CHECK(world, put(winner, "/bucket/new", 10, SMALL));
    CHECK(world, !has_started(first_of(world, old)));
    start(loser); /* a second attempt does not unseat the winner */
    wait_until(world, has_ended, loser);
    pass_time(world, 20 * SECOND_NS);
    CHECK(world, acknowledges(winner, "/bucket/new", 10));

    CHECK(world, on(loser, set_aside, NULL) == OK);
    start(loser);
    partition(world, old, false);
    for (unsigned i = 0; i < 2; i++)
        sim_set_link(rivals[i]->machine, rivals[1 - i]->machine, &(struct sim_link){0});
    wait_until(world, is_united, world);
    CHECK(world, has(loser, "/bucket/new", 10, SMALL));
    CHECK(world, gauge_of(winner, "shale_recovery_conflict") == 0);
}

static void a_recovery_without_the_acceptors_waits_for_a_reset(struct world *world)
{
    uint32_t recovered = draw_voter(world);
    struct host *successor = first_of(world, recovered);
    struct host *other = first_of(world, all_hosts(world) & ~recovered);
    cut_power(successor);
    isolate(successor, true);
    CHECK(world, on(successor, recover, NULL) == OK);
    start(successor);
    pass_time(world, 60 * SECOND_NS);
    CHECK(world, !has_started(successor) && acknowledges(other, "/bucket/stray", 11));

    for_each(world, all_hosts(world), cut_power);
    isolate(successor, false);
    CHECK(world, on(successor, reset_register, NULL) == OK);
    start(successor);
    CHECK(world, put(successor, "/bucket/new", 10, SMALL));
    CHECK(world, !report_of(successor).fencing.is_fenced);
    for_each(world, all_hosts(world) & ~recovered, start);
    wait_until(world, is_united, world);
    await_register(successor, 7);
    CHECK(world, has(other, "/bucket/new", 10, SMALL));
}

/* The operator resets the register on a host that stays off, and then recovers another host. */
static void a_reset_does_not_outlast_the_metadata_it_was_meant_for(struct world *world)
{
    await_register(&world->hosts[0], 7);
    uint32_t pair = draw_hosts(world, voter_hosts(world), 2);
    struct host *absent = first_of(world, pair);
    struct host *successor = first_of(world, pair & (pair - 1));
    uint64_t id = register_id(successor);
    cut_power(absent);
    CHECK(world, on(absent, reset_register, NULL) == OK);
    cut_power(successor);
    CHECK(world, on(successor, recover, NULL) == OK);
    start(successor);
    CHECK(world, put(successor, "/bucket/new", 10, SMALL) && register_id(successor) == id);
    for (unsigned i = 0; i < 2; i++) { /* the second start reads the withdrawal from the drives */
        cut_power(absent);
        start(absent);
        wait_until(world, is_united, world);
        await_register(successor, 7);
        CHECK(world, register_id(successor) == id);
    }
}

static enum err forget_register(struct io *io, struct host *host, void *argument)
{
    (void)host, (void)argument;
    TRY(io_unlink(io, "/d1/register"));
    return io_sync_directory(io, "/d1");
}

static void a_host_that_had_not_stored_the_register_is_fenced_too(struct world *world)
{
    uint32_t recovered = draw_voter(world);
    struct host *successor = first_of(world, recovered);
    struct host *other = first_of(world, all_hosts(world) & ~recovered);
    cut_power(successor);
    isolate(successor, true);
    CHECK(world, on(successor, forget_register, NULL) == OK && on(successor, recover, NULL) == OK);
    start(successor);
    pass_time(world, 40 * SECOND_NS);
    CHECK(world, !has_started(successor) && acknowledges(other, "/bucket/stray", 11));
    isolate(successor, false);
    wait_until(world, is_united, world);
    CHECK(world, put(successor, "/bucket/new", 10, SMALL) && lacks(other, "/bucket/stray"));
    await_register(successor, 7);
}

/* As in format version 9: no reset, and no wait for leases. */
static void recover_alone(struct world *world)
{
    pass_time(world, 10 * SECOND_NS);
    struct host *survivor = first_of(world, draw_hosts(world, voter_hosts(world), 1));
    struct node_fencing fencing = report_of(survivor).fencing;
    CHECK(world, fencing.acceptor_count == 0 && strstr(fencing.reason, "seven servers") != NULL);
    for_each(world, all_hosts(world), cut_power);
    CHECK(world, on(survivor, recover, NULL) == OK);
    uint64_t started_ns = sim_now_ns(world->sim);
    start(survivor);
    CHECK(world, put(survivor, "/bucket/new", 10, SMALL));
    CHECK(world, sim_now_ns(world->sim) < started_ns + 15 * SECOND_NS);
}

static void one_of_three_servers_is_recovered_without_a_register(struct world *world)
{
    recover_alone(world);
}

static void one_of_six_servers_is_recovered_without_a_register(struct world *world)
{
    recover_alone(world);
}

/* --- the acceptors --- */

static enum err lose_acceptor(struct io *io, struct host *host, void *argument)
{
    (void)host, (void)argument;
    TRY(io_unlink(io, "/d1/acceptor"));
    return io_sync_directory(io, "/d1");
}

/* The reset works on any host, whichever leads, and needs no recovery. */
static void lost_acceptors_are_not_mistaken_for_new_ones(struct world *world)
{
    await_register(&world->hosts[0], 7);
    for_each(world, all_hosts(world), cut_power);
    for (uint32_t i = 0; i < 4; i++)
        CHECK(world, on(&world->hosts[i], lose_acceptor, NULL) == OK);
    for_each(world, all_hosts(world), start);
    pass_time(world, 30 * SECOND_NS);
    for (uint32_t i = 0; i < 7; i++)
        CHECK(world, !has_started(&world->hosts[i]));

    struct host *any = &world->hosts[world->seed % 7];
    cut_power(any);
    CHECK(world, on(any, reset_register, NULL) == OK);
    pass_time(world, 5 * SECOND_NS);
    start(any);
    wait_until(world, is_united, world);
    await_register(any, 7);
    CHECK(world, has(any, "/bucket/large", 2, LARGE));
    CHECK(world, gauge_of(any, "shale_meta_incarnation") == 0);
}

/* As the manual says: the next host may go as soon as the last one is ready. */
static void every_host_is_replaced_in_turn(struct world *world)
{
    await_register(&world->hosts[0], 7);
    uint64_t id = register_id(&world->hosts[0]);
    for (uint32_t i = 0; i < 7; i++) {
        struct host *host = &world->hosts[(world->seed + i) % 7];
        replace_with_empty(host);
        wait_until(world, is_ready, host);
    }
    await_register(&world->hosts[0], 7);
    CHECK(world, register_id(&world->hosts[0]) == id);
    CHECK(world, has(&world->hosts[0], "/bucket/small", 1, SMALL));
    CHECK(world, put(&world->hosts[1], "/bucket/new", 10, SMALL));
    world->has_lost_data = true; /* nobody has waited for the repair of /bucket/large */
}

/* Acceptors fail first, and the survivors then restart, so that no earlier lease helps. */
static void survive_failures(struct world *world, uint32_t acceptor_count, int failures)
{
    await_register(&world->hosts[0], acceptor_count);
    uint32_t failed = draw_hosts(world, acceptor_hosts(world, all_hosts(world)), failures);
    uint32_t survivors = all_hosts(world) & ~failed;
    struct host *client = first_of(world, draw_hosts(world, survivors, 1));
    for_each(world, failed, cut_power);
    for (unsigned i = 0; i < 10; i++) {
        pass_time(world, 2 * SECOND_NS);
        CHECK(world, acknowledges(client, "/bucket/new", 10));
    }
    for_each(world, survivors, cut_power);
    for_each(world, survivors, start);
    CHECK(world, put(client, "/bucket/new", 11, SMALL) && has(client, "/bucket/large", 2, LARGE));
    for_each(world, failed, start);
    wait_until(world, is_united, world);
    await_register(client, acceptor_count);
}

static void two_hosts_have_no_register(struct world *world)
{
    CHECK(world, !report_of(&world->hosts[0]).fencing.is_fenced);
    CHECK(world, report_of(&world->hosts[0]).fencing.acceptor_count == 0);
    cut_power(&world->hosts[1]);
    pass_time(world, 30 * SECOND_NS);
    CHECK(world, serves_reads(&world->hosts[0]));
}

static void seven_hosts_serve_without_any_two(struct world *world)
{
    survive_failures(world, 7, 2);
}

static void the_register_outlasts_the_replacement_of_a_voter(struct world *world)
{
    uint32_t lost = draw_voter(world);
    struct host *other = first_of(world, all_hosts(world) & ~lost);
    uint64_t id = register_id(other);
    for_each(world, lost, cut_power);
    pass_time(world, 150 * SECOND_NS);
    CHECK(world, register_id(other) == id);
    for_each(world, lost, start);
    wait_until(world, is_united, world);
    await_register(other, 7);
    CHECK(world, register_id(other) == id);
}

/* docs/reference/placement.md: once the votes have moved, the metadata again tolerates two
 * failures. */
static void five_survivors_of_seven_tolerate_two_more_failures(struct world *world)
{
    await_register(&world->hosts[0], 7);
    uint32_t lost = draw_hosts(world, all_hosts(world), 2);
    uint32_t rest = all_hosts(world) & ~lost;
    for_each(world, lost, cut_power);
    pass_time(world, 90 * SECOND_NS);
    await_register(first_of(world, rest), 5);
    uint32_t more = draw_hosts(world, rest, 2);
    struct host *client = first_of(world, rest & ~more);
    for_each(world, more, cut_power);
    pass_time(world, 20 * SECOND_NS);
    CHECK(world, acknowledges(client, "/bucket/new", 10));
    for_each(world, lost | more, start);
    wait_until(world, is_united, world);
    await_register(client, 7);
}

static void a_leader_without_the_acceptors_gives_way(struct world *world)
{
    await_register(&world->hosts[0], 7);
    pass_time(world, 10 * SECOND_NS);
    uint32_t voters = voter_hosts(world);
    uint32_t leader = 0;
    while (gauge_of(&world->hosts[leader], "shale_meta_leader") == 0)
        CHECK(world, ++leader < world->host_count);
    struct sim_link cut = {.cut_until_ns = UINT64_MAX};
    for (uint32_t rest = all_hosts(world) & ~voters; rest != 0; rest &= rest - 1) {
        sim_set_link(world->hosts[leader].machine, first_of(world, rest)->machine, &cut);
        sim_set_link(first_of(world, rest)->machine, world->hosts[leader].machine, &cut);
    }
    /* Its lease lasts 10 s. The diagnosis of links also moves the leader, but only by then. */
    pass_time(world, 8 * SECOND_NS);
    CHECK(world, gauge_of(&world->hosts[leader], "shale_meta_leader") == 0);
    pass_time(world, 12 * SECOND_NS);
    CHECK(world, acknowledges(first_of(world, voters & ~bit(leader)), "/bucket/new", 10));
}

/* The drive has room for the rest, so only the acceptor's own writes can reveal it. */
static void an_acceptor_that_cannot_write_counts_as_lost(struct world *world)
{
    await_register(&world->hosts[0], 7);
    struct host *full = &world->hosts[1];
    sim_set_fault(full->machine, &(struct sim_fault){.prefix = "/d1/acceptor", .full = true});
    replace_with_empty(&world->hosts[2]); /* the acceptors change */
    wait_until(world, is_united, world);
    pass_time(world, 20 * SECOND_NS);
    CHECK(world, !has_intact_register(&world->hosts[0], 7));
    sim_set_fault(full->machine, &(struct sim_fault){.prefix = "/d1/acceptor"});
    await_register(&world->hosts[0], 7);
}

/* The drive is slow only for the acceptor, so the leader keeps leading. */
static void a_stalled_probe_of_the_leader_does_not_end_the_lease(struct world *world)
{
    await_register(&world->hosts[0], 7);
    uint32_t number = 0;
    while (gauge_of(&world->hosts[number], "shale_meta_leader") == 0)
        CHECK(world, ++number < world->host_count);
    struct host *leader = &world->hosts[number];
    struct sim_fault slow = {.prefix = "/d1/acceptor.new", .sync_latency_ns = 25 * SECOND_NS};
    sim_set_fault(leader->machine, &slow);
    CHECK(world, on(leader, lose_acceptor, NULL) == OK);
    for (unsigned i = 0; i < 20; i++) {
        struct report report;
        pass_time(world, SECOND_NS);
        CHECK(world, on(leader, fetch_report, &report) == OK && report.fencing.is_fenced);
    }
    sim_set_fault(leader->machine, &(struct sim_fault){.prefix = slow.prefix});
    await_register(leader, 7);
}

static void acceptors_follow_the_hosts(struct world *world)
{
    CHECK(world, report_of(&world->hosts[0]).fencing.acceptor_count == 0);
    for (; world->host_count < 8; start(&world->hosts[world->host_count - 1]))
        world->host_count++;
    wait_until(world, is_united, world);
    await_register(&world->hosts[0], 7);
    pass_time(world, 5 * SECOND_NS);
    uint32_t lost = draw_hosts(world, acceptor_hosts(world, all_hosts(world)), 1);
    uint32_t rest = all_hosts(world) & ~lost;
    for_each(world, lost, cut_power);
    pass_time(world, 10 * SECOND_NS);
    CHECK(world, !has_intact_register(first_of(world, rest), 7));
    await_register(first_of(world, rest), 7);
    pass_time(world, 5 * SECOND_NS);
    CHECK(world, acceptor_hosts(world, rest) == rest);
}

/* --- outages --- */

/* docs/internals/failure-handling.md: a request waits up to 10 s. The lease ends before the host
 * refuses requests by itself, so some are sent in between. */
static void check_prompt_refusals(struct world *world, uint32_t lost)
{
    struct host *client = first_of(world, draw_hosts(world, all_hosts(world) & ~lost, 1));
    uint64_t until_ns = sim_now_ns(world->sim) + 25 * SECOND_NS;
    unsigned status = 0;
    for_each(world, lost, cut_power);
    while (sim_now_ns(world->sim) < until_ns) {
        uint64_t sent_ns = sim_now_ns(world->sim);
        status = call_s3_once(client, "GET", "/bucket/small", 1, SMALL);
        CHECK(world, status == 200 || status == 503);
        CHECK(world, sim_now_ns(world->sim) < sent_ns + 10 * SECOND_NS);
        pass_time(world, SECOND_NS / 10);
    }
    CHECK(world, status == 503);
    for_each(world, lost, start);
    wait_until(world, is_united, world);
    CHECK(world, put(client, "/bucket/new", 10, SMALL));
}

static void an_outage_of_the_voters_delays_no_request_for_long(struct world *world)
{
    await_register(&world->hosts[0], 7);
    check_prompt_refusals(world, draw_hosts(world, voter_hosts(world), 3));
}

static void an_outage_of_the_acceptors_delays_no_request_for_long(struct world *world)
{
    await_register(&world->hosts[0], 7);
    uint32_t voters = voter_hosts(world);
    check_prompt_refusals(world, (all_hosts(world) & ~voters) | draw_hosts(world, voters, 2));
}

static enum err write_without_deadline(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    (void)io_set_deadline(io, 0);
    return meta_setting_put(io, node_meta_client(host->node), SETTING_ROOT_VARIABLES, 1, NULL,
                            slice_of(NULL, 0));
}

/* The voters commit the write, but it cannot be acknowledged without a lease. */
static void an_outage_of_the_acceptors_leaves_a_write_unknown(struct world *world)
{
    await_register(&world->hosts[0], 7);
    uint32_t voters = voter_hosts(world);
    uint32_t lost = (all_hosts(world) & ~voters) | draw_hosts(world, voters, 2);
    for_each(world, lost, cut_power);
    pass_time(world, 11 * SECOND_NS);
    /* One of them leads, and the others forward their writes. */
    for (uint32_t left = voters & ~lost; left != 0; left &= left - 1) {
        struct host *client = first_of(world, left);
        uint64_t sent_ns = sim_now_ns(world->sim);
        CHECK(world, on(client, write_without_deadline, NULL) == ERR_OUTCOME_UNKNOWN);
        CHECK(world, sim_now_ns(world->sim) < sent_ns + 10 * SECOND_NS);
    }
}

/* --- removals --- */

static enum err remove_host(struct io *io, struct host *host, void *argument)
{
    AUTO_STRING address = mem_format("%s:9100", ((const struct host *)argument)->name);
    struct removal_request request = {
        .names = {slice_of_text(address)}, .name_count = 1, .allows_lower_parity = true};
    struct removal_outcome *outcome = mem_new(struct removal_outcome);
    enum err err = node_remove_hosts(io, host->node, &request, outcome);
    mem_free(outcome);
    return err;
}

static bool may_exit(void *host)
{
    return node_was_removed(((const struct host *)host)->node);
}

static enum err hasten_maintenance(struct io *io, struct host *host, void *argument)
{
    (void)io, (void)argument;
    host_lease_note_change(node_register_of(host->node)->lease);
    return OK;
}

/* The member table loses a removed host only some time after the metadata does. */
static void a_removed_host_does_not_count_as_the_seventh_server(struct world *world)
{
    struct host *staying = &world->hosts[0];
    struct host *leaving = &world->hosts[6];
    await_register(staying, 7);
    CHECK(world, on(staying, remove_host, leaving) == OK);
    wait_until(world, may_exit, leaving);
    leaving->stopping = true;
    wait_until(world, has_ended, leaving);
    for (unsigned i = 0; i < 50; i++) {
        CHECK(world, on(staying, hasten_maintenance, NULL) == OK);
        pass_time(world, SECOND_NS / 10);
        struct node_fencing fencing = report_of(staying).fencing;
        CHECK(world, fencing.acceptor_count == 0);
        CHECK(world, strstr(fencing.reason, "seven servers") != NULL);
    }
    CHECK(world, node_removals(staying->node)->removed_count == 1);
    leaving->is_gone = true;
}

static const struct story stories[] = {
    STORY(a_partitioned_majority_stops_before_its_successor_serves, 7, 1),
    STORY(a_seal_stops_a_majority_that_reaches_the_acceptors, 7, 1),
    STORY(one_of_two_concurrent_recoveries_wins, 9, 1),
    STORY(a_recovery_without_the_acceptors_waits_for_a_reset, 7, 1),
    STORY(a_reset_does_not_outlast_the_metadata_it_was_meant_for, 7, 1),
    STORY(a_host_that_had_not_stored_the_register_is_fenced_too, 7, 1),
    STORY(one_of_three_servers_is_recovered_without_a_register, 3, 1),
    STORY(one_of_six_servers_is_recovered_without_a_register, 6, 1),
    STORY(lost_acceptors_are_not_mistaken_for_new_ones, 7, 1),
    STORY(every_host_is_replaced_in_turn, 7, 1),
    STORY(two_hosts_have_no_register, 2, 1),
    STORY(seven_hosts_serve_without_any_two, 7, 2),
    STORY(the_register_outlasts_the_replacement_of_a_voter, 7, 1),
    STORY(five_survivors_of_seven_tolerate_two_more_failures, 7, 1),
    STORY(a_leader_without_the_acceptors_gives_way, 9, 1),
    STORY(an_acceptor_that_cannot_write_counts_as_lost, 7, 1),
    STORY(a_stalled_probe_of_the_leader_does_not_end_the_lease, 7, 1),
    STORY(a_removed_host_does_not_count_as_the_seventh_server, 7, 1),
    GROWING_STORY(acceptors_follow_the_hosts, 3, 1, 8),
    STORY(an_outage_of_the_voters_delays_no_request_for_long, 7, 1),
    STORY(an_outage_of_the_acceptors_delays_no_request_for_long, 7, 1),
    STORY(an_outage_of_the_acceptors_leaves_a_write_unknown, 7, 1),
};

int main(int argc, char **argv)
{
    return stories_main(argc, argv, stories, sizeof stories / sizeof stories[0]);
}
