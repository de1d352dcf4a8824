/* Uploads, downloads and a rebuild fill the links. That slows them, and has no other effect. */
#include "cost.h"
#include "stories.h"

#include "base/log.h"
#include "base/mem.h"
#include "storaged/write_state.h"

#include <stdio.h>
#include <stdlib.h>

enum { MIB = 1 << 20, STORED_OBJECTS = 4, STREAMS_PER_HOST = 8 };
enum { SAMPLES = 32, DOWNLOAD_ROUNDS = 24 };

struct load {
    struct world *world;
    struct slice content;
    uint32_t started_count, running_count, failed_count;
    uint32_t outage_count, election_count;
    uint32_t avoided_count; /* reports of slow drives of other hosts */
    const struct host *leader;
    uint64_t small_ns_max;
};

static void watch_log(void *context, enum log_level level, const char *line)
{
    static const char *const outages[] = {"offline",   "online",     "unreachable",
                                          "not ready", "slow drive", "very slowly"};
    struct load *load = context;
    (void)level;
    for (size_t i = 0; i < sizeof outages / sizeof outages[0]; i++)
        load->outage_count += strstr(line, outages[i]) != NULL;
    load->avoided_count += strstr(line, "reads will avoid it directory=h") != NULL;
    if (getenv("SIM_VERBOSE") != NULL)
        fprintf(stderr, "%8.3f %s %s\n", (double)sim_now_ns(load->world->sim) / SECOND_NS,
                sim_running_names(load->world->sim), line);
}

static void ignore_log(void *context, enum log_level level, const char *line)
{
    (void)context, (void)level, (void)line;
}

/* Without retries. */
static void transfer(struct io *io, struct load *load, const struct host *host, bool uploads,
                     const char *target, struct slice content)
{
    struct requester requester = {.sim = load->world->sim, .node = host->node, .at_once = true};
    struct request request = {.method = uploads ? "PUT" : "GET", .target = target};
    if (uploads)
        request.body = content;
    AUTO_VALUE(memory_exchange) memory;
    unsigned status = 0;
    request_perform(io, &requester, &request, &memory, &status);
    if (status == 200 && (uploads || slice_equal(bytes_slice(&memory.answer), content)))
        return;
    printf("%s %s: status %u, %zu bytes\n", request.method, target, status, memory.answer.bytes);
    load->failed_count++;
}

struct client {
    struct load *load;
    const struct host *host;
};

static void run_stream(struct io *io, void *argument)
{
    const struct client *client = argument;
    struct load *load = client->load;
    uint32_t number = load->started_count++;
    bool uploads = number % 2 == 0;
    char target[OBJECT_TARGET_BYTES];
    object_target(target, uploads ? STORED_OBJECTS + number : 0);
    transfer(io, load, client->host, uploads, target, load->content);
    load->running_count--;
}

static void run_small_requests(struct io *io, void *argument)
{
    const struct client *client = argument;
    struct load *load = client->load;
    for (unsigned i = 0; load->running_count > 1 && io_sleep_ms(io, 100) == OK; i++) {
        uint64_t start_ns = io_now_ns(io);
        struct slice content = slice_first(load->content, i % 4 < 2 ? SMALL : LARGE);
        transfer(io, load, client->host, i % 2 == 0, "/bucket/probe", content);
        if (io_now_ns(io) - start_ns > load->small_ns_max)
            load->small_ns_max = io_now_ns(io) - start_ns;
    }
    load->running_count--;
}

static double sum_of(const struct world *world, const char *counter)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < world->host_count; i++)
        sum += counter_value(metrics_counter(world->hosts[i].metrics, counter, NULL, ""));
    return (double)sum;
}

static struct host *find_leader(struct world *world)
{
    for (uint32_t i = 0; i < world->host_count; i++) {
        if (gauge_of(&world->hosts[i], "shale_meta_leader") == 1)
            return &world->hosts[i];
    }
    return NULL;
}

static void watch_seconds(struct load *load, unsigned seconds)
{
    for (unsigned i = 0; i < 100 * seconds; i++) {
        pass_time(load->world, SECOND_NS / 100);
        load->election_count += find_leader(load->world) != load->leader;
        load->leader = find_leader(load->world);
    }
}

static enum err empty_second_drive(struct io *io, struct host *host, void *argument)
{
    (void)host, (void)argument;
    TRY(io_remove_tree(io, drives[1]));
    TRY(io_make_directory(io, drives[1]));
    return io_sync_directory(io, "/");
}

static bool is_rebuilding(void *world)
{
    return sum_of(world, "shale_repair_bytes_total") > 0;
}

static enum err await_all_drives(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    const struct world *world = host->world;
    for (unsigned polls = 0; polls < 10 * PATIENCE_S; polls++) {
        struct write_state writes = storage_write_state(io, node_storage(host->node));
        if (writes.drives == world->host_count * world->drive_count && writes.offline_drives == 0)
            return OK;
        TRY(io_sleep_ms(io, 100));
    }
    return ERR_TIMEOUT;
}

/* Returns once all hosts have noticed the restart, so that any later report is due to the load. */
static void start_rebuild(struct world *world, struct host *host)
{
    host->stopping = true;
    wait_until(world, has_ended, host);
    CHECK(world, on(host, empty_second_drive, NULL) == OK);
    start(host);
    wait_until(world, is_united, world);
    wait_until(world, is_rebuilding, world);
    for (uint32_t i = 0; i < world->host_count; i++)
        CHECK(world, on(&world->hosts[i], await_all_drives, NULL) == OK);
}

static void configure_host(struct host *host, struct node_options *options)
{
    (void)host;
    options->storage_segment_bytes = (uint64_t)128 * MIB;
    options->body_budget_bytes = (size_t)2048 * MIB;
}

static void saturate(struct world *world, uint64_t mbit_per_s, uint32_t object_bytes)
{
    world_deinit(world);
    world->configure = configure_host;
    world_begin(world, world->host_count);
    send_requests(&world->hosts[0], (struct requests){"PUT", 0, STORED_OBJECTS, object_bytes, 1});
    struct sim_network_model network = {2 * IO_NS_PER_MS, mbit_per_s * 1000000 / 8};
    sim_set_network_model(world->sim, network);
    start_rebuild(world, &world->hosts[find_leader(world) == &world->hosts[0]]);
    double rebuilt_bytes = sum_of(world, "shale_repair_bytes_total");

    AUTO(buf) content = buf_new(object_bytes);
    body_fill_dense(content->data, object_bytes, 0);
    struct load load = {.world = world,
                        .content = buf_slice(content, 0, object_bytes),
                        .running_count = world->host_count * STREAMS_PER_HOST + 1,
                        .leader = find_leader(world)};
    struct client clients[HOSTS_MAX];
    struct cost before = cost_so_far(world);
    log_set_sink(watch_log, &load);
    for (uint32_t i = 0; i < world->host_count; i++) {
        /* With odd seeds, all clients use one host. */
        clients[i] = (struct client){
            &load, &world->hosts[world->seed % 2 == 0 ? i : world->seed / 2 % world->host_count]};
        for (unsigned j = 0; j < STREAMS_PER_HOST; j++)
            CHECK(world, sim_spawn(clients[i].host->machine, 0, run_stream, &clients[i]) == OK);
    }
    CHECK(world, sim_spawn(clients[0].host->machine, 0, run_small_requests, &clients[0]) == OK);
    for (unsigned seconds = 0; load.running_count > 0; seconds++) {
        CHECK(world, seconds < 1000);
        watch_seconds(&load, 1);
    }
    struct cost cost = cost_since(world, before);
    rebuilt_bytes = sum_of(world, "shale_repair_bytes_total") - rebuilt_bytes;
    watch_seconds(&load, 5);
    printf("%.1f MiB rebuilt during the load\n", rebuilt_bytes / (double)MIB);
    printf("%.0f s, %.0f MiB sent, slowest small request %.1f s, %.0f hedged reads\n", cost.seconds,
           cost.bytes_sent / (double)MIB, (double)load.small_ns_max / SECOND_NS,
           sum_of(world, "shale_reads_hedged_total"));
    expect_at_most(world, "failed requests", load.failed_count, 0);
    expect_at_most(world, "reports of hosts or drives", load.outage_count, 0);
    expect_at_most(world, "changes of the leader", load.election_count, 0);
    expect_at_most(world, "degraded writes", sum_of(world, "shale_blocks_degraded_written_total"),
                   0);

    /* Controls: a link was full, the rebuild went on, and a real outage is seen. */
    CHECK(world, cost.bytes_sent > cost.seconds * (double)network.bytes_per_s);
    CHECK(world, rebuilt_bytes > 0);
    struct host *leader = find_leader(world);
    isolate(leader, true);
    watch_seconds(&load, 10);
    isolate(leader, false);
    CHECK(world, load.outage_count > 0 && load.election_count > 0);
    log_set_sink(ignore_log, NULL);
}

void links_of_100_mbit_are_only_slow(struct world *world)
{
    saturate(world, 100, 16 * MIB);
}

void links_of_10_mbit_are_only_slow(struct world *world)
{
    saturate(world, 10, 8 * MIB);
}

static double slowest_small_seconds(struct world *world, struct slice content)
{
    enum { STREAMS = 4 };
    struct load load = {.world = world, .content = content, .running_count = STREAMS + 1};
    struct client client = {&load, &world->hosts[0]};
    for (unsigned i = 0; i <= STREAMS; i++)
        CHECK(world, sim_spawn(client.host->machine, 0,
                               i < STREAMS ? run_stream : run_small_requests, &client) == OK);
    for (unsigned seconds = 0; load.running_count > 0; seconds++) {
        CHECK(world, seconds < 1000);
        pass_time(world, SECOND_NS);
    }
    CHECK(world, load.small_ns_max > 0 && load.failed_count == 0);
    return (double)load.small_ns_max / SECOND_NS;
}

static int compare_seconds(const void *left, const void *right)
{
    double a = *(const double *)left, b = *(const double *)right;
    return (a > b) - (a < b);
}

/* The slowest request of one round varies by half with the schedule, so judge the median round. */
void small_requests_pass_large_transfers(struct world *world)
{
    enum { OBJECT_BYTES = 16 * MIB, MBIT_PER_S = 50, ROUNDS = 5 };
    world_deinit(world);
    world->configure = configure_host;
    world_begin(world, world->host_count);
    send_requests(&world->hosts[0], (struct requests){"PUT", 0, 1, OBJECT_BYTES, 1});
    sim_set_network_model(world->sim,
                          (struct sim_network_model){2 * IO_NS_PER_MS, MBIT_PER_S * 1000000 / 8});
    AUTO(buf) content = buf_new(OBJECT_BYTES);
    body_fill_dense(content->data, OBJECT_BYTES, 0);
    double seconds[ROUNDS];
    for (unsigned round = 0; round < ROUNDS; round++)
        seconds[round] = slowest_small_seconds(world, buf_slice(content, 0, OBJECT_BYTES));
    qsort(seconds, ROUNDS, sizeof seconds[0], compare_seconds);
    expect_at_most(world, "seconds for the slowest small request", seconds[ROUNDS / 2], 0.4);
}

/* Which hosts need the shards of `source` depends on the placement. */
static void download_through_others(struct world *world, const struct host *source)
{
    for (unsigned round = 0; round < DOWNLOAD_ROUNDS; round++) {
        for (uint32_t i = 0; i < world->host_count; i++) {
            if (&world->hosts[i] != source)
                send_requests(&world->hosts[i], (struct requests){"GET", 0, SAMPLES, LARGE, 32});
        }
        pass_time(world, SECOND_NS / 4);
    }
}

/* The same delay of reads, first in a router's queue and then at the drive. */
void a_queue_on_one_link_makes_no_drive_slow(struct world *world)
{
    const uint64_t delay_ns = 400 * IO_NS_PER_MS;
    struct host *source = voting_follower(world);
    struct load load = {.world = world};
    sim_set_network_model(world->sim, (struct sim_network_model){.round_trip_ns = IO_NS_PER_MS});
    send_requests(source, (struct requests){"PUT", 0, SAMPLES, LARGE, 8});
    log_set_sink(watch_log, &load);

    sim_set_link(source->machine, NULL, &(struct sim_link){.latency_ns = delay_ns});
    download_through_others(world, source);
    sim_set_link(source->machine, NULL, &(struct sim_link){0});
    pass_time(world, 70 * SECOND_NS); /* until the latency of the drive counts again */
    expect_at_most(world, "reports of hosts or drives", load.outage_count, 0);

    sim_set_fault(source->machine,
                  &(struct sim_fault){.prefix = "/d1/segments", .latency_ns = delay_ns});
    download_through_others(world, source);
    CHECK(world, load.avoided_count > 0);
    sim_clear_faults(source->machine);
    log_set_sink(ignore_log, NULL);
}
