/* Storage that waits instead of failing. A stall delays no request by more than five seconds, and
 * costs no more redundancy than an outage; slow disks are waited for, and so are waking ones.
 *
 * sim_stalls [FIRST_SEED [SEEDS [STORY]]] */
#include "base/log.h"
#include "base/mem.h"
#include "runtime/sim_hardware.h"
#include "sim_admin_call.h"
#include "sim_story.h"

#include <stdio.h>
#include <stdlib.h>

enum { CLIENTS_MAX = 48, HUGE = 8 << 20, STALL_S = 40, REQUEST_S_MAX = 5 };

/* --- clients that do not retry --- */

struct client {
    struct host *host;
    const char *method;
    uint32_t key, bytes; /* the key is also the seed of the content */
    uint64_t took_ns;
    bool has_succeeded, is_done;
};

static void client_fiber(struct io *io, void *argument)
{
    struct client *client = argument;
    struct sim *sim = client->host->world->sim;
    bool is_get = strcmp(client->method, "GET") == 0;
    AUTO_STRING target = mem_format("/bucket/%u", client->key);
    AUTO(buf) buf = buf_new(client->bytes + 8);
    body_fill_dense(buf->data, client->bytes, client->key);
    struct slice content = slice_of(buf->data, client->bytes);
    struct requester requester = {.sim = sim, .node = client->host->node, .at_once = true};
    struct request request = {.method = client->method, .target = target};
    if (!is_get)
        request.body = content;
    AUTO_VALUE(memory_exchange) memory;
    unsigned status = 0;
    uint64_t begun_ns = sim_now_ns(sim);
    request_perform(io, &requester, &request, &memory, &status);
    client->took_ns = sim_now_ns(sim) - begun_ns;
    client->has_succeeded =
        status == 200 && (!is_get || slice_equal(bytes_slice(&memory.answer), content));
    log_info("client: %s %s bytes=%u status=%u ms=%u", client->method, target, client->bytes,
             status, (unsigned)(client->took_ns / IO_NS_PER_MS));
    client->is_done = true;
}

static void begin(struct client *client)
{
    CHECK(client->host->world, sim_spawn(client->host->machine, 0, client_fiber, client) == OK);
}

static bool is_done(void *client)
{
    return ((const struct client *)client)->is_done;
}

static void expect_success(struct client *client, unsigned seconds_max)
{
    wait_until(client->host->world, is_done, client);
    CHECK(client->host->world, client->has_succeeded);
    CHECK(client->host->world, client->took_ns <= seconds_max * SECOND_NS);
}

static void request(struct client client, unsigned seconds_max)
{
    begin(&client);
    expect_success(&client, seconds_max);
}

/* --- what the operator is told --- */

static const char *watched_text;
static unsigned warning_count;

static void count_warning(void *context, enum log_level level, const char *line)
{
    const struct world *world = context;
    warning_count +=
        (level == LOG_WARN || level == LOG_ERROR) && strstr(line, watched_text) != NULL;
    if (getenv("SIM_VERBOSE") != NULL)
        fprintf(stderr, "%8.3f %s\n", (double)sim_now_ns(world->sim) / SECOND_NS, line);
}

/* From now on, those that contain `text`. */
static void count_warnings(struct world *world, const char *text)
{
    watched_text = text;
    warning_count = 0;
    log_set_sink(count_warning, world);
}

static enum err expect_no_problem(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    AUTO_VALUE(admin_response)
    status = admin_call(io, host->node, host->metrics, "GET", "/cluster");
    const json_t *problems = json_object_get(status.body, "problems");
    CHECK(host->world, json_is_array(problems) && json_array_size(problems) == 0);
    return OK;
}

static void expect_no_missing_shard(struct world *world)
{
    for (struct host *host = world->hosts; host < world->hosts + world->host_count; host++)
        CHECK(world, counter_value(metrics_counter(
                         host->metrics, "shale_blocks_degraded_written_total", NULL, "")) == 0);
}

/* --- stalls --- */

static void stall(struct host *host, const char *prefix)
{
    sim_set_fault(host->machine,
                  &(struct sim_fault){.prefix = prefix, .latency_ns = STALL_S * SECOND_NS});
}

/* The seed decides which kind of write meets the stall first: one that is kept in memory, one that
 * is read back from its shards, or one that is still being received. */
static uint32_t bytes_of(const struct world *world, uint32_t key)
{
    static const uint32_t sizes[] = {LARGE, 2 << 20, HUGE, SMALL};
    return key < 4 ? sizes[(world->seed + key) % 4] : LARGE;
}

/* Through each host in turn, until after the stalled drives count as hanging. Then the objects must
 * be readable although `parity` of the healthy drives fail as well. */
static void write_during_stall(struct world *world, struct host *sick, const char *prefix,
                               uint32_t parity)
{
    enum { KEYS = 16 };
    struct host *healthy = &world->hosts[(sick - world->hosts + 1) % world->host_count];
    stall(sick, prefix);
    for (uint32_t key = 0; key < KEYS; key++) {
        struct host *host = &world->hosts[(world->seed / 4 + key) % world->host_count];
        request((struct client){host, "PUT", key, .bytes = bytes_of(world, key)}, REQUEST_S_MAX);
        request((struct client){host, "GET", key, .bytes = bytes_of(world, key)}, REQUEST_S_MAX);
        pass_time(world, SECOND_NS);
    }
    expect_no_missing_shard(world);
    for (uint32_t i = 0; i < parity; i++) {
        AUTO_STRING segments = mem_format("%s/segments", drives[world->drive_count - 1 - i]);
        sim_set_fault(healthy->machine,
                      &(struct sim_fault){.prefix = segments, .read_fails = true});
    }
    for (uint32_t key = 0; key < KEYS; key++)
        request((struct client){healthy, "GET", key, .bytes = bytes_of(world, key)}, REQUEST_S_MAX);
    sim_clear_faults(sick->machine);
    sim_clear_faults(healthy->machine);
    pass_time(world, STALL_S * SECOND_NS);
}

static struct host *any_host(struct world *world)
{
    return &world->hosts[world->seed % world->host_count];
}

static void a_host_with_four_drives_stalls(struct world *world)
{
    write_during_stall(world, any_host(world), "/d", 2);
}

static void a_host_with_one_drive_stalls(struct world *world)
{
    write_during_stall(world, any_host(world), "/d", 1);
}

static void one_of_three_drives_stalls(struct world *world)
{
    write_during_stall(world, any_host(world), drives[world->seed / 4 % 2], 1);
}

/* The reads that a stall has held are no measure of how long the next ones may take. */
static void a_drive_stalls_repeatedly(struct world *world)
{
    enum { KEYS = 4 };
    struct host *sick = any_host(world);
    for (uint32_t key = 0; key < KEYS; key++)
        request((struct client){world->hosts, "PUT", key, .bytes = HUGE}, REQUEST_S_MAX);
    for (unsigned round = 0; round < 3; round++) {
        stall(sick, "/d2/segments");
        for (uint32_t key = 0; key < KEYS; key++)
            request((struct client){world->hosts, "GET", key, .bytes = HUGE}, REQUEST_S_MAX);
        sim_clear_faults(sick->machine);
        pass_time(world, (STALL_S + 2 + round * 60) * SECOND_NS);
    }
}

static void a_remote_drive_stalls_repeatedly(struct world *world)
{
    a_drive_stalls_repeatedly(world);
}

/* The first write after a start creates a segment. */
static void a_stall_of_an_unused_drive_is_reported(struct world *world)
{
    cut_power(world->hosts);
    start(world->hosts);
    wait_until(world, is_ready, world->hosts);
    pass_time(world, 2 * SECOND_NS);
    count_warnings(world, "drive: not responding");
    stall(world->hosts, "/d3/segments");
    request((struct client){world->hosts, "PUT", 0, .bytes = LARGE}, REQUEST_S_MAX);
    pass_time(world, 10 * SECOND_NS);
    CHECK(world, warning_count == 1);
    sim_clear_faults(world->hosts[0].machine);
    pass_time(world, 4 * STALL_S * SECOND_NS);
}

/* --- what is no stall --- */

/* Giving up the shard would turn a delay into a failure. */
static void a_drive_that_is_needed_is_awaited(struct world *world)
{
    count_warnings(world, "shard is late");
    sim_set_fault(world->hosts[0].machine,
                  &(struct sim_fault){.prefix = "/d2/segments", .sync_latency_ns = 4 * SECOND_NS});
    request((struct client){world->hosts, "PUT", 0, .bytes = LARGE}, 10);
    CHECK(world, warning_count == 0);
}

static void a_drive_with_a_long_queue_is_awaited(struct world *world)
{
    struct client clients[CLIENTS_MAX];
    count_warnings(world, "shard is late");
    sim_set_disk_model(world->hosts[0].machine, "/d3",
                       (struct sim_disk_model){12 * IO_NS_PER_MS, 500000});
    for (uint32_t key = 0; key < CLIENTS_MAX; key++) {
        clients[key] = (struct client){world->hosts, "PUT", key, .bytes = LARGE};
        begin(&clients[key]);
    }
    uint64_t begun_ns = sim_now_ns(world->sim);
    for (uint32_t key = 0; key < CLIENTS_MAX; key++)
        expect_success(&clients[key], 20);
    CHECK(world, warning_count == 0);
    CHECK(world, sim_now_ns(world->sim) - begun_ns > 3 * SECOND_NS); /* the queue was that long */
    sim_set_disk_model(world->hosts[0].machine, "/d3", (struct sim_disk_model){0});
}

static void a_pause_of_the_writer_is_no_stall(struct world *world)
{
    struct client client = {world->hosts, "PUT", 0, .bytes = LARGE};
    struct sim_fault slow = {.prefix = "/d3/segments", .sync_latency_ns = 3 * SECOND_NS};
    count_warnings(world, "shard is late");
    sim_set_fault(client.host->machine, &slow);
    begin(&client);
    pass_time(world, SECOND_NS / 5);
    sim_clear_faults(client.host->machine);
    sim_pause(client.host->machine, sim_now_ns(world->sim) + 5 * SECOND_NS / 2);
    expect_success(&client, REQUEST_S_MAX);
    CHECK(world, warning_count == 0);
}

/* --- sleeping disks --- */

static void let_drives_sleep(struct host *host, struct node_options *options)
{
    (void)host;
    options->lets_drives_sleep = true;
}

/* Drive i then takes spin_up_s[i] to wake. */
static void fall_asleep(struct world *world, const uint8_t *spin_up_s)
{
    sim_set_default_disk_model(world->sim, SIM_HARD_DISK);
    pass_time(world, 5 * 60 * SECOND_NS);
    count_warnings(world, "");
    for (uint32_t i = 0; i < world->drive_count; i++)
        sim_spin_down(world->hosts[0].machine, drives[i], spin_up_s[i] * SECOND_NS);
}

/* The first request after a sleep, and one that arrives while the disks are waking. */
static void wake(struct client first, const uint8_t *spin_up_s, unsigned seconds_max)
{
    struct host *host = first.host;
    struct world *world = host->world;
    struct client second = {host, "GET", 1, .bytes = LARGE};
    fall_asleep(world, spin_up_s);
    begin(&first);
    pass_time(world, 12 * SECOND_NS);
    begin(&second);
    expect_success(&first, seconds_max);
    /* A request that had to wait has woken all drives, also those that it did not use. */
    bool has_waited = first.took_ns > SECOND_NS;
    expect_success(&second, seconds_max - (has_waited ? 12 : 0));
    pass_time(world, 2 * SECOND_NS);
    for (uint32_t key = 100; key < 100 + world->drive_count; key++)
        request((struct client){host, "PUT", key, .bytes = LARGE}, has_waited ? 1 : seconds_max);
    CHECK(world, on(host, expect_no_problem, NULL) == OK);
    expect_no_missing_shard(world);
    CHECK(world, warning_count == 0);
}

static void wake_in_all_ways(struct world *world)
{
    static const uint8_t alike[] = {15, 15, 15, 15, 15, 15, 15, 15};
    static const uint8_t slowest[] = {27, 27, 27, 27, 27, 27, 27, 27};
    static const uint8_t all_but_first[] = {0, 27, 27, 27, 27, 27, 27, 27};
    static const uint8_t staggered[] = {20, 4, 12, 8, 16, 20, 6, 10};
    static const uint8_t third_only[] = {0, 0, 15, 0, 0, 0, 0, 0};
    struct client put = {world->hosts, "PUT", 0, .bytes = bytes_of(world, 0)};
    request((struct client){world->hosts, "PUT", 1, .bytes = LARGE}, 1);
    wake((struct client){world->hosts, "GET", 1, .bytes = LARGE}, alike, 18);
    wake(put, alike, 18);
    wake(put, slowest, 30);
    wake(put, all_but_first, 30);
    wake(put, staggered, 23);
    put.bytes = LARGE;
    for (unsigned i = 0; i < 3; i++) /* such delays do not add up to a slow drive */
        wake(put, third_only, 18);
}

static void a_disk_that_does_not_wake_is_given_up(struct world *world)
{
    fall_asleep(world, (uint8_t[]){0, 0, 50});
    request((struct client){world->hosts, "PUT", 0, .bytes = LARGE}, 35);
    CHECK(world, warning_count > 0);
    pass_time(world, 30 * SECOND_NS);
}

static void three_disks_wake(struct world *world)
{
    wake_in_all_ways(world);
}

static void eight_disks_wake(struct world *world)
{
    wake_in_all_ways(world);
}

static const struct story stories[] = {
    STORY(a_host_with_four_drives_stalls, 3, 4),
    STORY(a_host_with_one_drive_stalls, 3, 1),
    CONFIGURED_STORY(one_of_three_drives_stalls, 1, 3, 2, NULL),
    STORY(a_drive_stalls_repeatedly, 1, 6),
    STORY(a_remote_drive_stalls_repeatedly, 3, 2),
    STORY(a_stall_of_an_unused_drive_is_reported, 1, 3),
    STORY(a_drive_that_is_needed_is_awaited, 1, 2),
    STORY(a_drive_with_a_long_queue_is_awaited, 1, 3),
    STORY(a_pause_of_the_writer_is_no_stall, 1, 3),
    CONFIGURED_STORY(three_disks_wake, 1, 3, 1, let_drives_sleep),
    CONFIGURED_STORY(eight_disks_wake, 1, 8, 2, let_drives_sleep),
    CONFIGURED_STORY(a_disk_that_does_not_wake_is_given_up, 1, 3, 1, let_drives_sleep),
};

int main(int argc, char **argv)
{
    return stories_main(argc, argv, stories, sizeof stories / sizeof stories[0]);
}
