/* See cost.h. */
#include "cost.h"

#include "base/mem.h"
#include "meta/voters.h"

#include <inttypes.h>
#include <stdio.h>

/* --- counts --- */

static void add_hosts(struct cost *cost, const struct host *hosts, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        struct kv_memory_totals totals = kv_memory_totals(hosts[i].stores);
        cost->reads += (double)totals.reads;
        cost->bytes_written += (double)totals.bytes_written;
        cost->flushes += (double)totals.flushes;
        struct sim_disk_totals disks = sim_disk_totals(hosts[i].machine, NULL);
        cost->disk_reads += (double)disks.reads;
        cost->disk_flushes += (double)disks.flushes;
        cost->seeks += (double)disks.seeks;
    }
}

struct cost cost_so_far(const struct world *world)
{
    struct sim_totals totals = sim_totals(world->sim);
    struct cost cost = {.seconds = (double)sim_now_ns(world->sim) / SECOND_NS,
                        .messages = (double)totals.sends,
                        .bytes_sent = (double)totals.bytes_sent,
                        .bytes_written = (double)totals.bytes_written};
    add_hosts(&cost, world->hosts, world->machine_count);
    return cost;
}

/* x * a + y * b */
static struct cost combine(double x, struct cost a, double y, struct cost b)
{
    return (struct cost){.seconds = x * a.seconds + y * b.seconds,
                         .messages = x * a.messages + y * b.messages,
                         .bytes_sent = x * a.bytes_sent + y * b.bytes_sent,
                         .reads = x * a.reads + y * b.reads,
                         .bytes_written = x * a.bytes_written + y * b.bytes_written,
                         .flushes = x * a.flushes + y * b.flushes,
                         .disk_reads = x * a.disk_reads + y * b.disk_reads,
                         .disk_flushes = x * a.disk_flushes + y * b.disk_flushes,
                         .seeks = x * a.seeks + y * b.seeks};
}

struct cost cost_since(const struct world *world, struct cost start)
{
    return combine(1, cost_so_far(world), -1, start);
}

struct cost cost_of_idle_minute(struct world *world, unsigned seconds)
{
    struct cost start = cost_so_far(world);
    for (unsigned i = 0; i < seconds; i++)
        pass_time(world, SECOND_NS);
    return combine(60.0 / seconds, cost_so_far(world), -60.0 / seconds, start);
}

struct cost cost_of_each(struct cost total, struct cost idle_minute, uint64_t count)
{
    double share = 1.0 / (double)count;
    struct cost each = combine(share, total, -share * total.seconds / 60, idle_minute);
    each.seconds = share * total.seconds;
    return each;
}

static void print_cost(const char *what, const char *scale, struct cost cost)
{
    printf("%s, %s: %.1f messages, %.0f bytes sent, %.1f reads, %.0f bytes written\n", what, scale,
           cost.messages, cost.bytes_sent, cost.reads, cost.bytes_written);
    (void)fflush(stdout); /* a failed check aborts */
}

void expect_cost_within(const struct world *world, const char *what, struct cost small,
                        struct cost large, double factor)
{
    print_cost(what, "small", small);
    print_cost(what, "large", large);
    /* Subtracting the idle cost leaves a remainder, which matters if the work itself is free. */
    const struct cost floor = {.messages = 1, .reads = 1, .bytes_written = 256};
    CHECK(world, large.messages <= factor * small.messages || large.messages <= floor.messages);
    CHECK(world, large.reads <= factor * small.reads || large.reads <= floor.reads);
    CHECK(world, large.bytes_written <= factor * small.bytes_written ||
                     large.bytes_written <= floor.bytes_written);
}

void expect_at_most(const struct world *world, const char *what, double count, double limit)
{
    printf("%s: %.2f, at most %g\n", what, count, limit);
    (void)fflush(stdout); /* a failed check aborts */
    CHECK(world, count <= limit);
}

static bool is_voting_follower(struct host *host)
{
    struct meta_voters voters;
    meta_group_voters(node_meta(host->node), &voters);
    for (uint32_t i = 0; i < voters.current.count; i++) {
        if (voters.current.of[i].host == 0) /* this one */
            return gauge_of(host, "shale_meta_leader") == 0;
    }
    return false;
}

struct host *voting_follower(struct world *world)
{
    for (uint32_t i = 0;; i++) {
        CHECK(world, i < world->host_count);
        if (is_voting_follower(&world->hosts[i]))
            return &world->hosts[i];
    }
}

static uint64_t median_duration(struct host *host, uint64_t round_trip_ns,
                                void (*work)(struct host *host, void *argument), void *argument)
{
    struct sim *sim = host->world->sim;
    sim_set_network_model(sim, (struct sim_network_model){.round_trip_ns = round_trip_ns});
    uint64_t sum = 0, least = UINT64_MAX, most = 0;
    for (unsigned i = 0; i < 3; i++) {
        uint64_t start_ns = sim_now_ns(sim);
        work(host, argument);
        uint64_t ns = sim_now_ns(sim) - start_ns;
        sum += ns;
        least = ns < least ? ns : least;
        most = ns > most ? ns : most;
    }
    return sum - least - most;
}

double count_round_trips(struct host *host, void (*work)(struct host *host, void *argument),
                         void *argument)
{
    const uint64_t round_trip_ns = 100 * IO_NS_PER_MS;
    uint64_t far_ns = median_duration(host, round_trip_ns, work, argument);
    uint64_t near_ns = median_duration(host, 0, work, argument);
    /* To a tenth, or the jitter of the disks would make five round trips exceed a limit of five. */
    const int64_t tenth_ns = (int64_t)(round_trip_ns / 10);
    int64_t tenths = ((int64_t)far_ns - (int64_t)near_ns + tenth_ns / 2) / tenth_ns;
    return (double)tenths / 10;
}

/* --- work --- */

void object_target(char out[OBJECT_TARGET_BYTES], uint32_t number)
{
    /* Fibonacci hashing: a permutation that keeps consecutive numbers far apart. */
    snprintf(out, OBJECT_TARGET_BYTES, "/bucket/%08" PRIx32, number * UINT32_C(2654435769));
}

struct client {
    struct host *host;
    struct requests left;
    uint32_t running;
};

static void send_request(struct io *io, const struct client *client, uint32_t number)
{
    struct world *world = client->host->world;
    struct requester requester = {.sim = world->sim, .node = client->host->node, .at_once = true};
    char target[OBJECT_TARGET_BYTES];
    object_target(target, number);
    uint8_t *content = mem_alloc(client->left.bytes + 8);
    body_fill_dense(content, client->left.bytes, number);
    struct slice body = slice_of(content, client->left.bytes);
    struct request request = {.method = client->left.method, .target = target};
    if (strcmp(request.method, "PUT") == 0)
        request.body = body;
    struct memory_exchange memory;
    unsigned status = 0;
    (void)io_set_deadline(io, io_now_ns(io) + 20 * SECOND_NS);
    request_perform(io, &requester, &request, &memory, &status);
    CHECK(world, status / 100 == 2);
    if (strcmp(request.method, "GET") == 0)
        CHECK(world, slice_equal(bytes_slice(&memory.answer), body));
    memory_exchange_deinit(&memory);
    mem_free(content);
}

static void run_connection(struct io *io, void *argument)
{
    struct client *client = argument;
    while (client->left.count > 0) {
        client->left.count--;
        send_request(io, client, client->left.first++);
    }
    client->running--;
}

static bool has_finished(void *client)
{
    return ((const struct client *)client)->running == 0;
}

void send_requests(struct host *host, struct requests requests)
{
    uint32_t connections = requests.concurrency > 0 ? requests.concurrency : 1;
    struct client client = {.host = host, .left = requests, .running = connections};
    wait_until(host->world, is_ready, host);
    for (uint32_t i = 0; i < connections; i++)
        CHECK(host->world, sim_spawn(host->machine, 0, run_connection, &client) == OK);
    wait_until(host->world, has_finished, &client);
}

static void send_given_requests(struct host *host, void *requests)
{
    send_requests(host, *(const struct requests *)requests);
}

double round_trips_of(struct host *host, struct requests requests)
{
    return count_round_trips(host, send_given_requests, &requests);
}

void split_evenly(struct host *host, uint32_t count)
{
    for (uint32_t present = count_ranges(host); present < count; present *= 2) {
        for (uint64_t i = 0; i < present; i++) {
            char key[OBJECT_TARGET_BYTES];
            snprintf(key, sizeof key, "%08" PRIx64, ((2 * i + 1) << 31) / present);
            begin_split_at(host, key);
        }
        settle_ranges(host);
    }
    CHECK(host->world, count_ranges(host) == count);
}
