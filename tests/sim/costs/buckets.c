/* Bucket leases: what they save, and that no host serves a bucket's former state (I160). */
#include "base/mem.h"
#include "config_history.h"
#include "cost.h"
#include "meta/availability.h"
#include "meta/bucket_lookup.h"
#include "meta/class_names.h"
#include "stories.h"

#include <inttypes.h>
#include <stdio.h>

#define MS_NS IO_NS_PER_MS
#define ROUND_TRIPS_NS (100 * MS_NS)
#define LEASE_WAIT_NS (1500 * MS_NS + ROUND_TRIPS_NS)
#define READS "shale_meta_leader_reads_total"
#define GRANTS "shale_meta_bucket_leases_total"

enum { SAMPLE = 256, WATCHERS_MAX = 8, WATCH_EVERY_MS = 2 };

/* --- the cluster --- */

static uint64_t total_of(const struct world *world, const char *counter)
{
    uint64_t total = 0;
    for (uint32_t i = 0; i < world->host_count; i++)
        total += counter_value(metrics_counter(world->hosts[i].metrics, counter, NULL, ""));
    return total;
}

/* The host of the root's leader, or the one so many places after it. */
static struct host *from_leader(struct world *world, uint32_t places)
{
    uint32_t i = 0;
    while (i < world->host_count && gauge_of(&world->hosts[i], "shale_meta_leader") == 0)
        i++;
    CHECK(world, i < world->host_count);
    return &world->hosts[(i + places) % world->host_count];
}

static struct host *start_gateway(struct world *world)
{
    start(&world->gateways[0]);
    wait_until(world, is_ready, &world->gateways[0]);
    return &world->gateways[0];
}

struct call {
    struct request request;
    unsigned status;
    uint32_t version; /* of the policy in the response */
};

static enum err perform(struct io *io, struct host *host, void *argument)
{
    struct call *call = argument;
    struct requester requester = {.sim = host->world->sim, .node = host->node, .at_once = true};
    struct memory_exchange memory;
    request_perform(io, &requester, &call->request, &memory, &call->status);
    call->version = call->status == 200 && memory.answer.bytes > 0
                        ? history_policy_version(bytes_slice(&memory.answer))
                        : HISTORY_REMOVAL;
    memory_exchange_deinit(&memory);
    return OK;
}

static bool succeeds(struct host *host, struct request request)
{
    struct call call = {.request = request};
    return on(host, perform, &call) == OK && call.status / 100 == 2;
}

/* --- costs --- */

static enum err add_class(struct io *io, struct host *host, void *argument)
{
    struct meta_client *meta = node_meta_client(host->node);
    struct bucket bucket;
    uint8_t id = 0;
    (void)argument;
    TRY(meta_class_add(io, meta, SLICE_LITERAL("COLD"), &id));
    TRY(meta_bucket_find(io, meta, SLICE_LITERAL("bucket"), &bucket));
    return meta_bucket_class_put(io, meta, bucket.id, id);
}

/* Each of these makes a request read more of the root's rows. */
static void configure_bucket(struct host *host)
{
    const char *policy = "{\"Version\":\"2012-10-17\",\"Statement\":[{\"Effect\":\"Allow\","
                         "\"Principal\":\"*\",\"Action\":\"s3:GetObject\","
                         "\"Resource\":\"arn:aws:s3:::bucket/*\"}]}";
    const char *versioning =
        "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
    CHECK(host->world,
          succeeds(host, (struct request){"PUT", "/bucket?policy", .body = slice_of_text(policy)}));
    CHECK(host->world, succeeds(host, (struct request){"PUT", "/bucket?versioning",
                                                       .body = slice_of_text(versioning)}));
    CHECK(host->world, on(host, add_class, NULL) == OK);
}

static void write_and_read(struct host *host, uint32_t count)
{
    send_requests(host, (struct requests){"PUT", 0, count / 2, SMALL, 1});
    send_requests(host, (struct requests){"GET", 0, count / 2, SMALL, 1});
}

/* In a fixed time, so that the periodic work is the same and every cached access key expires. */
static uint64_t root_reads_with(struct world *world, uint32_t requests_per_host)
{
    uint64_t until_ns = sim_now_ns(world->sim) + 10 * SECOND_NS;
    uint64_t before = total_of(world, READS);
    for (uint32_t i = 0; i < world->host_count; i++)
        write_and_read(&world->hosts[i], requests_per_host);
    if (world->gateways[0].running)
        write_and_read(&world->gateways[0], requests_per_host);
    CHECK(world, sim_now_ns(world->sim) < until_ns);
    pass_time(world, until_ns - sim_now_ns(world->sim));
    return total_of(world, READS) - before;
}

/* Of six hosts, one has no replica of the root. */
void the_root_does_no_work_for_keys_of_other_ranges(struct world *world)
{
    (void)start_gateway(world);
    configure_bucket(&world->hosts[0]);
    split_evenly(&world->hosts[0], 2);
    split_at(&world->hosts[0], "0");          /* leaves the root none of the keys */
    (void)root_reads_with(world, SAMPLE / 8); /* the hosts learn the ranges */
    uint64_t few = root_reads_with(world, SAMPLE / 8);
    uint64_t many = root_reads_with(world, SAMPLE / 8 + SAMPLE);
    printf("reads of the root: %" PRIu64 ", and %" PRIu64 " with %d more requests to each host\n",
           few, many, SAMPLE);
    (void)fflush(stdout); /* a failed check aborts */
    CHECK(world, many < few + SAMPLE / 4);
}

/* Periodic tasks make a single window vary by as much as one read for each range and host. */
static uint64_t mean_root_reads(struct world *world)
{
    enum { WINDOWS = 6 };
    uint64_t total = 0;
    (void)root_reads_with(world, SAMPLE / 4); /* the hosts learn the ranges */
    for (unsigned i = 0; i < WINDOWS; i++)
        total += root_reads_with(world, SAMPLE / 4);
    return total / WINDOWS;
}

/* A host learns with one query that none of its ranges is retired (I107). */
void the_root_is_not_asked_about_each_range(struct world *world)
{
    enum { FEW = 2, MANY = 16 };
    split_evenly(&world->hosts[0], FEW);
    split_at(&world->hosts[0], "0");
    uint64_t few = mean_root_reads(world);
    for (unsigned i = 1; i < MANY; i++) {
        char key[2] = {"0123456789abcdef"[i], '\0'};
        if (i != MANY / FEW)
            split_at(&world->hosts[0], key);
    }
    uint64_t many = mean_root_reads(world);
    printf("reads of the root: %" PRIu64 ", and %" PRIu64 " with %d more ranges\n", few, many,
           MANY - FEW);
    (void)fflush(stdout); /* a failed check aborts */
    CHECK(world, many < few + (MANY - FEW) * world->host_count);
}

void only_busy_hosts_hold_bucket_leases(struct world *world)
{
    struct host *follower = from_leader(world, 1);
    send_requests(follower, (struct requests){"PUT", 0, SAMPLE, SMALL, 1});
    CHECK(world, total_of(world, GRANTS) > 0);
    pass_time(world, SECOND_NS);
    uint64_t grants = total_of(world, GRANTS);
    pass_time(world, 10 * SECOND_NS);
    CHECK(world, total_of(world, GRANTS) == grants);
    /* These share one round between the bucket and the object, so a lease would save nothing. */
    send_requests(follower, (struct requests){"GET", 0, SAMPLE, SMALL, 1});
    CHECK(world, total_of(world, GRANTS) == grants);
}

/* --- revocation: hosts read the policy of /watched continuously, and check each result --- */

struct watch {
    struct world *world;
    struct config_history history;
    struct watcher {
        struct watch *watch;
        struct host *host;
        uint64_t reads; /* that succeeded */
    } watchers[WATCHERS_MAX];
    uint32_t count, running;
    bool ends;
};

/* A request may first wait for its credentials, and so give a paused host time to learn that its
 * lease has ended. */
static void check_lookup(struct io *io, struct watcher *watcher)
{
    struct watch *watch = watcher->watch;
    uint64_t floor = watch->history.floor;
    AUTO_VALUE(bucket_lookup) lookup = {0};
    if (meta_bucket_lookup(io, node_meta_client(watcher->host->node), SLICE_LITERAL("watched"),
                           slice_of(NULL, 0), BUCKET_CONFIG_BIT(BUCKET_CONFIG_POLICY),
                           &lookup) != OK)
        return;
    struct slice policy = bytes_slice(&lookup.values[BUCKET_CONFIG_POLICY]);
    if (policy.bytes > 0)
        CHECK(watch->world, history_read(&watch->history, floor, history_policy_version(policy)));
}

static void watcher_fiber(struct io *io, void *argument)
{
    struct watcher *watcher = argument;
    struct watch *watch = watcher->watch;
    while (!watch->ends && io_sleep_ms(io, WATCH_EVERY_MS) == OK) {
        struct call call = {.request = {.method = "GET", .target = "/watched?policy"}};
        (void)io_set_deadline(io, io_now_ns(io) + SECOND_NS);
        check_lookup(io, watcher);
        uint64_t floor = watch->history.floor;
        (void)perform(io, watcher->host, &call); /* see the status */
        if (call.status != 200 && call.status != 404)
            continue;
        CHECK(watch->world, history_read(&watch->history, floor, call.version));
        watcher->reads++;
    }
    watch->running--;
}

static void add_watcher(struct watch *watch, struct host *host)
{
    struct watcher *watcher = &watch->watchers[watch->count++];
    *watcher = (struct watcher){.watch = watch, .host = host};
    watch->running++;
    CHECK(watch->world, sim_spawn(host->machine, 0, watcher_fiber, watcher) == OK);
}

/* Returns how long the change took. */
static uint64_t change(struct watch *watch, struct host *host, bool deletes_bucket)
{
    char policy[HISTORY_POLICY_BYTES];
    uint32_t version = history_write_begin(&watch->history, deletes_bucket);
    struct request request = {.method = "DELETE", .target = "/watched"};
    if (!deletes_bucket)
        request =
            (struct request){"PUT", "/watched?policy", .body = history_policy(policy, version)};
    uint64_t start_ns = sim_now_ns(watch->world->sim);
    CHECK(watch->world, succeeds(host, request));
    history_note_known(&watch->history, version);
    return sim_now_ns(watch->world->sim) - start_ns;
}

/* Let the watchers acquire leases, and check that all of them read without the root. */
static void await_leases(struct watch *watch)
{
    struct world *world = watch->world;
    pass_time(world, SECOND_NS / 2 + sim_draw(world->sim, SECOND_NS / 2));
    uint64_t root_reads = total_of(world, READS);
    for (uint32_t i = 0; i < watch->count; i++)
        watch->watchers[i].reads = 0;
    pass_time(world, SECOND_NS);
    root_reads = total_of(world, READS) - root_reads;
    for (uint32_t i = 0; i < watch->count; i++)
        CHECK(world, watch->watchers[i].reads > 2 * root_reads);
}

static struct watch *watch_new(struct world *world)
{
    struct watch *watch = mem_new(struct watch);
    watch->world = world;
    CHECK(world, put(&world->hosts[0], "/watched", 0, 0));
    (void)change(watch, &world->hosts[0], false);
    return watch;
}

static bool has_no_watchers(void *watch)
{
    return ((const struct watch *)watch)->running == 0;
}

static void watch_free(struct watch *watch)
{
    watch->ends = true;
    wait_until(watch->world, has_no_watchers, watch);
    mem_free(watch);
}

void a_bucket_change_revokes_leases_in_a_round_trip(struct world *world)
{
    struct watch *watch = watch_new(world);
    struct host *gateway = start_gateway(world);
    add_watcher(watch, gateway);
    for (uint32_t i = 0; i < world->host_count; i++)
        add_watcher(watch, &world->hosts[i]);
    struct host *writers[] = {from_leader(world, 0), from_leader(world, 1), gateway};
    for (uint32_t i = 0; i < sizeof writers / sizeof writers[0]; i++) {
        await_leases(watch);
        CHECK(world, change(watch, writers[i], false) < ROUND_TRIPS_NS);
    }
    await_leases(watch);
    CHECK(world, change(watch, gateway, true) < ROUND_TRIPS_NS);
    CHECK(world, put(gateway, "/watched", 0, 0));
    await_leases(watch);
    watch_free(watch);
}

static enum err put_object(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    TRY(io_sleep_ms(io, 100));
    struct call call = {.request = {"PUT", "/bucket/meanwhile", .body = SLICE_LITERAL("bytes")}};
    uint64_t start_ns = io_now_ns(io);
    TRY(perform(io, host, &call));
    return call.status == 200 && io_now_ns(io) - start_ns < ROUND_TRIPS_NS ? OK : ERR_TIMEOUT;
}

void a_bucket_change_outwaits_an_unreachable_holder(struct world *world)
{
    struct watch *watch = watch_new(world);
    struct host *leader = from_leader(world, 0);
    struct host *holder = start_gateway(world);
    add_watcher(watch, holder);
    await_leases(watch);
    isolate(holder, true);
    struct task write = {.host = from_leader(world, 1), .run = put_object};
    task_begin(&write);
    CHECK(world, change(watch, leader, false) < LEASE_WAIT_NS);
    CHECK(world, write.done && write.err == OK); /* it has not waited behind the change */
    pass_time(world, SECOND_NS);
    isolate(holder, false);
    pass_time(world, 3 * SECOND_NS);

    await_leases(watch);
    sim_pause(holder->machine, sim_now_ns(world->sim) + 2 * SECOND_NS);
    CHECK(world, change(watch, from_leader(world, 1), false) < LEASE_WAIT_NS);
    pass_time(world, 2 * SECOND_NS);
    await_leases(watch);
    watch_free(watch);
}

static bool has_stepped_down(void *host)
{
    return gauge_of(host, "shale_meta_leader") == 0;
}

/* A leader that stops hands over at once, long before the lease that it has granted ends. */
void a_new_leader_outwaits_the_leases_of_its_predecessor(struct world *world)
{
    struct watch *watch = watch_new(world);
    struct host *leader = from_leader(world, 0);
    struct host *writer = from_leader(world, 1);
    struct host *holder = start_gateway(world);
    add_watcher(watch, holder);
    await_leases(watch);
    leader->stopping = true;
    wait_until(world, has_stepped_down, leader);
    isolate(holder, true);
    uint64_t reads = watch->watchers[0].reads;
    CHECK(world, change(watch, writer, false) < LEASE_WAIT_NS + ROUND_TRIPS_NS);
    CHECK(world, watch->watchers[0].reads > reads); /* the lease did outlast its leader */
    pass_time(world, SECOND_NS);
    isolate(holder, false);
    watch_free(watch);
}

void leases_return_after_the_proposer_of_a_change_has_crashed(struct world *world)
{
    struct watch *watch = watch_new(world);
    struct host *proposer = from_leader(world, 1);
    struct host *holder = start_gateway(world);
    add_watcher(watch, from_leader(world, 2));
    add_watcher(watch, holder);
    await_leases(watch);
    sim_pause(holder->machine, sim_now_ns(world->sim) + 2 * SECOND_NS); /* delays the change */
    char policy[HISTORY_POLICY_BYTES];
    uint32_t version = history_write_begin(&watch->history, false);
    struct call call = {
        .request = {"PUT", "/watched?policy", .body = history_policy(policy, version)}};
    struct task task = {.host = proposer, .run = perform, .argument = &call};
    task_begin(&task);
    pass_time(world, 300 * MS_NS);
    CHECK(world, !task.done);
    cut_power(proposer);
    pass_time(world, 3 * SECOND_NS);
    await_leases(watch);
    CHECK(world, change(watch, holder, false) < ROUND_TRIPS_NS);
    await_leases(watch);
    watch_free(watch);
}

/* --- commit notices --- */

void commit_notices_ride_on_other_messages(struct world *world)
{
    struct host *writer = from_leader(world, 1);
    pass_time(world, 5 * SECOND_NS);
    struct cost idle = cost_of_idle_minute(world, 10);
    struct cost start = cost_so_far(world);
    send_requests(writer, (struct requests){"PUT", 0, 2 * SAMPLE, SMALL, 1});
    double messages = cost_of_each(cost_since(world, start), idle, 2 * SAMPLE).messages;
    printf("a lone PUT: %.1f messages\n", messages);
    (void)fflush(stdout); /* a failed check aborts */
    /* To the leader and back, and an append and its response for each of the other replicas. */
    CHECK(world, messages < 2 + 2 * 3 + 0.5);

    /* No replica waits for a heartbeat, which comes every 100 ms. */
    for (uint32_t i = 0; i < 10 * world->host_count; i++) {
        send_requests(writer, (struct requests){"PUT", i, 1, SMALL, 1});
        uint64_t put_ns = sim_now_ns(world->sim);
        send_requests(&world->hosts[i % world->host_count],
                      (struct requests){"GET", i, 1, SMALL, 1});
        CHECK(world, sim_now_ns(world->sim) - put_ns < 10 * MS_NS);
    }
}
