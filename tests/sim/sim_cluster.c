/* A cluster in the simulator: several whole nodes, each with disks, a clock and a network of its
 * own, and S3 clients that ask any of them. Hosts are killed, lose power, stand still, stop in
 * order, are cut off one way or both, lose a drive or a sector, have a drive swapped while they
 * run, and are emptied, one at a time while all others are whole. In the end everything is whole,
 * and every host gives every object bit for bit. Then comes the common ending (sim_ending.h),
 * before which the small drives of some seeds are filled (sim_filling.h).
 *
 * sim_cluster [--seeds N] [--base SEED] [--hosts N] [--faults N] [--versions] [--verbose]
 *             [--promise SCENARIO,...] [--growth] [--events] [--encrypt] [--roles] [--gateways]
 *             [--pack] [--splits] [--renames] [--snapshots] [--slow] [--fast] [--outage]
 *             [--accounts]
 *
 * With --promise the layouts and faults come from the documented promise instead, and --faults is
 * the number of scenarios per seed (sim_scenarios.h). With --growth the cluster grows, shrinks and
 * changes its profiles, and --faults is the number of such steps (sim_growth.h).
 * --events adds event notifications to the random faults (sim_events.h).
 * --accounts adds teams to the random faults (sim_teams.h).
 * --roles gives the random faults three meta hosts, three storage hosts, and in some seeds a host
 * with all roles. Clients use the internal gateway of any of them.
 * --gateways adds two gateways to the random faults. The slow reader then uses one of them.
 * --pack packs small objects after a second (sim_packing.h). --promise writes none.
 * --renames adds racing renames and appends to the random faults (sim_renames.h).
 * --splits splits and moves key ranges during any of these (sim_splits.h).
 * --snapshots takes, reads and restores snapshots, except with --promise (sim_snapshots.h).
 * --fast adds fast drives to the random faults, as some seeds do anyway (sim_cluster_tiers.h).
 * --outage precedes the random faults with a long outage of one of three hosts, as in some seeds.
 * --slow draws hard disks and long, narrow links (runtime/sim_hardware.h).
 *
 * Each key belongs to one client, so it holds the last acknowledged content, or one whose outcome
 * nobody was told: that may still be on its way between two hosts, and takes effect once.
 * Under the random faults, another client changes a bucket (sim_buckets.h). */
#include "sim_cluster.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "meta/query_mode.h"
#include "runtime/sim_hardware.h"
#include "sim_buckets.h"
#include "sim_cluster_teams.h"
#include "sim_cluster_tiers.h"
#include "sim_events.h"
#include "sim_growth.h"
#include "sim_leaks.h"
#include "sim_long_outage.h"
#include "sim_marks.h"
#include "sim_packing.h"
#include "sim_renames.h"
#include "sim_scenarios.h"
#include "sim_sectors.h"
#include "sim_snapshots.h"
#include "sim_splits.h"
#include "sim_teams.h"
#include "sim_versions.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define SECRET "a secret of at least thirty-two characters"
#define SECOND_NS IO_NS_PER_S

static const char *const fault_names[FAULT_COUNT] = {
    "cut-off", "cut-one-way", "pause", "stop", "kill", "power", "drive", "sector", "swap", "empty"};

/* The first one is 1 when all is well, the others 0. */
static const char *const gauges[] = {"shale_writes_state", "shale_volumes_repairing",
                                     "shale_blocks_degraded", "shale_blocks_unreadable"};
enum { GAUGES = sizeof gauges / sizeof gauges[0] };

const char *const sim_directories[DRIVES_MAX] = {"/d1", "/d2", "/d3", "/d4"};

int64_t gauge_of(const struct host *host, const char *name)
{
    return gauge_value(metrics_gauge(host->metrics, name, NULL, ""));
}

int64_t redundancy_state_of(const struct host *host, const char *subject)
{
    char labels[32];
    snprintf(labels, sizeof labels, "subject=\"%s\"", subject);
    return gauge_value(metrics_gauge(host->metrics, "shale_redundancy_state", labels, ""));
}

_Noreturn void die(const struct world *world, const char *what, const char *of)
{
    fprintf(stderr, "sim_cluster: %s %s seed=%" PRIu64 " hosts=%u scenario=%s now_ns=%" PRIu64 "\n",
            what, of, world->seed, world->host_count,
            world->scenario != NULL ? world->scenario : "none", sim_now_ns(world->sim));
    for (unsigned i = 0; i < world->host_count; i++) {
        const struct host *host = &world->hosts[i];
        fprintf(stderr, "  %s drives=%u zone=%u redundancy=%u+%u on=%d running=%d serves=%d",
                host->name, host->drive_count, host->zone, host->redundancy.data_shards,
                host->redundancy.parity_shards, sim_is_on(host->machine), host->running,
                host->node != NULL);
        for (unsigned j = 0; j < GAUGES; j++)
            fprintf(stderr, " %s=%" PRId64, gauges[j], gauge_of(host, gauges[j]));
        fprintf(stderr, " metadata_state=%" PRId64 "\n", redundancy_state_of(host, "metadata"));
    }
    abort();
}

uint64_t draw(struct world *world, uint64_t bound)
{
    return sim_draw(world->sim, bound);
}

/* --- a host --- */

struct node *host_acquire_node(struct io *io, struct host *host)
{
    if (host->node != NULL)
        fiber_group_enter(&host->requests[io_reactor_index(io)]);
    return host->node;
}

void host_release_node(struct io *io, struct host *host)
{
    fiber_group_leave(io, &host->requests[io_reactor_index(io)]);
}

static void wait_for_requests(struct io *io, void *argument)
{
    struct host *host = argument;
    fiber_group_wait(io, &host->requests[io_reactor_index(io)]);
}

/* I78 */
static void check_roles(struct io *io, const struct host *host, struct node *node)
{
    struct drive_status drives[DRIVES_MAX];
    uint32_t count = storage_drives(io, node_storage(node), drives, DRIVES_MAX);
    for (uint32_t i = 0; i < count; i++) {
        if (drives[i].slots > 0 || drives[i].record_count > 0)
            die(host->world, "a meta host has shards:", host->name);
    }
}

static void serve(struct io *io, struct host *host, struct node *node)
{
    if (host->world->seed % 3 == 0)
        meta_group_encode_queries(node_meta(node));
    host->node = node;
    marks_check(io, node);
    while (!host->stopping && !node_must_restart(node) && !node_was_removed(node) &&
           io_sleep_ms(io, 10) == OK)
        ;
    if (host->roles == HOST_ROLE_META && host->stopping)
        check_roles(io, host, node);
    host->has_left |= node_was_removed(node);
    host->node = NULL;
    for (unsigned i = 0; i < REACTORS; i++)
        io_call(io, sim_machine_io(host->machine, i), wait_for_requests, host);
    node_stop(io, node);
}

static void host_fiber(struct io *io, void *argument)
{
    struct host *host = argument;
    const struct world *world = host->world;
    struct host_list list = world->list;
    char reason[HOST_REASON_BYTES] = "";
    struct node *node = NULL;
    (void)io_set_deadline(io, UINT64_MAX);
    bool is_gateway = host->roles == HOST_ROLE_GATEWAY;
    if (!is_gateway && host_list_find_own(&list, NULL, host->name, reason) != OK)
        die(world, reason, host->name);
    struct node_cluster_options cluster = {.hosts = &list, .secret = SLICE_LITERAL(SECRET)};
    cluster.plain = world->seed % 2 == 0;
    struct node_options options =
        sim_node_options(sim_directories, host->drive_count, host->stores, host->metrics);
    options.redundancy = host->redundancy;
    options.roles = host->roles;
    options.fast_drives = host->fast_drives;
    if (world->has_tiers)
        options.rebalance_delay_s = 5;
    if (world->seed % 3 == 0)
        options.body_budget_bytes = SIM_SCARCE_BODY_BYTES;
    if (host->zone != 0)
        snprintf(options.location.zone, sizeof options.location.zone, "zone-%u", host->zone);
    if (world->log_segment_bytes != 0)
        options.log_segment_bytes = world->log_segment_bytes;
    if (world->disk_bytes != 0)
        options.log_segment_bytes = 0; /* by the size of the drive */
    options.checks_mounts = true;
    options.out_s = options.out_no_spare_s = OUT_SECONDS;
    options.cluster = host->is_alone ? NULL : &cluster;
    options.day_ms = world->versions || world->disk_bytes != 0 ? SIM_DAY_MS : world->day_ms;
    if (is_gateway)
        sim_make_gateway(&options, &list, host->name);
    if (world->packs)
        options.pack = packing_options(world);
    if (world->configure != NULL)
        world->configure(world->context, host, &options);
    enum err err = OK;
    do { /* as the server does when a recovery has superseded its metadata */
        err = node_start(io, &options, &node);
        if (err == OK)
            serve(io, host, node);
    } while (err == OK && !host->stopping && !io_canceled(io));
    if (err != OK && !io_canceled(io) && !host->hurt)
        die(world, "host does not start:", err_text(err));
    host->running = false;
}

void host_start(struct host *host)
{
    host->running = true;
    host->stopping = false;
    for (unsigned i = 0; i < REACTORS; i++)
        fiber_group_init(&host->requests[i]);
    if (sim_spawn(host->machine, 0, host_fiber, host) != OK)
        die(host->world, "no fiber", host->name);
}

static void make_stores(struct host *host)
{
    host->stores = kv_memory_world_new();
    if (host->world->disk_bytes != 0)
        filling_charge_stores(host->stores, host->machine);
}

static uint64_t oldest(void *context, uint64_t bound)
{
    (void)context, (void)bound;
    return 0;
}

void host_end(struct host *host, bool with_power)
{
    if (with_power)
        sim_power_cut(host->machine);
    else
        sim_kill(host->machine);
    host->node = NULL;
    kv_memory_crash(host->stores, oldest, NULL);
    sim_power_on(host->machine);
}

/* --- clients --- */

/* The caller frees it. */
static uint8_t *body_of(const struct content *content)
{
    uint8_t *body = mem_alloc(content->bytes + 8);
    (content->is_named ? body_fill : body_fill_distinct)(body, content->bytes, content->seed);
    return body;
}

static bool has_content(const struct content *content, const struct memory_exchange *memory)
{
    struct slice body = bytes_slice(&memory->answer);
    if (content->seed == 0 || content->bytes != body.bytes ||
        write_of_response(memory) != (content->is_named ? content->seed : 0))
        return false;
    AUTO_FREE uint8_t *expected = body_of(content);
    return body.bytes == 0 || memcmp(expected, body.data, body.bytes) == 0;
}

static void look_for_content(struct operation *operation, const struct memory_exchange *memory)
{
    struct slice body = bytes_slice(&memory->answer);
    bool whole = !memory->answer.overflow && memory->exchange.content_bytes == memory->answer_bytes;
    operation->found = 0;
    if (!whole)
        operation->status = 0; /* cut off under way, as the client sees */
    if (operation->out_body != NULL) {
        AUTO_STRING label =
            slice_to_text(memory_exchange_answer_header(memory, "x-amz-meta-label"));
        operation->label = (uint32_t)strtoul(label, NULL, 10);
        bytes_append(operation->out_body, body);
    }
    while (operation->found < operation->expected_count &&
           !has_content(&operation->expected[operation->found], memory))
        operation->found++;
}

static void perform(struct io *io, void *argument)
{
    struct operation *operation = argument;
    struct host *host = operation->host;
    struct requester requester = {.sim = host->world->sim,
                                  .node = host_acquire_node(io, host),
                                  .is_timed = host->world->is_timed,
                                  .encrypts = host->world->encrypts,
                                  .verbose = host->world->verbose,
                                  .send_delay_ns = operation->send_delay_ns};
    struct memory_exchange memory;
    operation->status = 0;
    if (requester.node == NULL)
        return;
    (void)io_set_deadline(
        io, io_now_ns(io) + (operation->timeout_ns != 0 ? operation->timeout_ns : 20 * SECOND_NS));
    request_perform(io, &requester, &operation->request, &memory, &operation->status);
    if (operation->status == 200 && (operation->expected_count > 0 || operation->out_body != NULL))
        look_for_content(operation, &memory);
    if (host->world->inspect != NULL && !operation->is_uninspected)
        host->world->inspect(operation, &memory);
    memory_exchange_deinit(&memory);
    host_release_node(io, host);
}

void operation_run(struct io *io, struct operation *operation)
{
    struct world *world = operation->host->world;
    io_call(io, sim_machine_io(operation->host->machine, (unsigned)draw(world, REACTORS)), perform,
            operation);
}

void client_await_work(struct io *io, const struct world *world)
{
    while (world->is_idle)
        (void)io_sleep_ms(io, 500); /* never canceled here */
}

struct host *some_host(struct world *world)
{
    return &world->hosts[draw(world, world->host_count)];
}

void request_insist(struct io *io, struct world *world, const struct request *request)
{
    struct operation operation = {.request = *request};
    while (operation.status != 200 && operation.status != 409) { /* 409: the bucket exists */
        operation.host = some_host(world);
        operation_run(io, &operation);
        (void)io_sleep_ms(io, 50); /* never canceled here */
    }
}

/* Success, certainly no effect, or nobody knows. */
bool key_note_outcome(struct world *world, struct key *key, unsigned status, struct content content)
{
    if (status >= 200 && status < 300) {
        world->acknowledged++;
        key->content = content;
        return true;
    }
    if ((status >= 400 && status < 500) || status == 503 || status == 507) {
        world->refused++;
        return false;
    }
    world->unknown++;
    if (key->unknown_count == UNKNOWN_MAX)
        die(world, "too many unknown outcomes", key->target);
    key->unknown[key->unknown_count++] = content;
    return false;
}

bool key_write(struct io *io, struct host *host, struct key *key, struct content content)
{
    struct world *world = host->world;
    uint8_t *body = body_of(&content);
    AUTO_STRING write = content.is_named ? mem_format("%" PRIu64, content.seed) : NULL;
    struct operation operation = {.host = host,
                                  .request = {.method = content.seed != 0 ? "PUT" : "DELETE",
                                              .target = key->target,
                                              .headers = {{WRITE_HEADER, write}}}};
    if (content.seed != 0)
        operation.request.body = slice_of(body, content.bytes);
    operation.request.is_stream = content.seed % 4 == 1;
    if (operation.host->node != NULL)
        operation_run(io, &operation);
    else
        operation.status = 503; /* nobody answers there */
    mem_free(body);
    if (operation.status == 404)
        die(world, "acknowledged bucket lost", key->target);
    return key_note_outcome(world, key, operation.status, content);
}

static bool write_key(struct io *io, struct world *world, struct key *key)
{
    struct content content = {0};
    if (draw(world, 6) > 0)
        content = (struct content){.seed = ++world->next_seed, .is_named = true};
    static const uint32_t bytes_max[] = {100, 100, 20000, 40000, 40000, 200000, 900000, 1500000};
    if (content.seed != 0)
        content.bytes = body_length((uint32_t)draw(world, bytes_max[draw(world, 8)]), content.seed);
    if (content.seed != 0 && body_run_is_small(world->seed)) {
        content.seed = world->next_seed = body_next_compressible(content.seed);
        content.bytes = BODY_SMALL_BYTES_MIN +
                        (uint32_t)draw(world, BODY_SMALL_BYTES_MAX - BODY_SMALL_BYTES_MIN);
    }
    return key_write(io, some_host(world), key, content);
}

static void take_unknown(struct key *key, uint32_t at)
{
    key->content = key->unknown[at];
    key->unknown[at] = key->unknown[--key->unknown_count];
}

bool key_read(struct io *io, struct host *host, struct key *key)
{
    struct world *world = host->world;
    struct content expected[UNKNOWN_MAX + 1];
    uint32_t count = key->unknown_count + 1;
    expected[0] = key->content;
    memcpy(expected + 1, key->unknown, key->unknown_count * sizeof *expected);
    struct operation operation = {.host = host,
                                  .request = {.method = "GET", .target = key->target},
                                  .expected = expected,
                                  .expected_count = count};
    operation_run(io, &operation);
    if (operation.status == 404) {
        operation.found = 0;
        while (operation.found < count && expected[operation.found].seed != 0)
            operation.found++;
    } else if (operation.status != 200) {
        return false;
    }
    if (operation.found == count)
        die(world, operation.status == 404 ? "acknowledged object lost" : "wrong bytes",
            key->target);
    if (operation.found > 0)
        take_unknown(key, operation.found - 1);
    world->verified++;
    return true;
}

struct client {
    struct world *world;
    struct key *keys;
};

static void client_fiber(struct io *io, void *argument)
{
    struct client client = *(const struct client *)argument; /* the spawner's */
    struct world *world = client.world;
    while (!world->clients_end) {
        struct key *key = &client.keys[draw(world, KEYS_PER_CLIENT)];
        bool reads = key->unknown_count == UNKNOWN_MAX || draw(world, 2) == 0;
        bool served = reads ? key_read(io, some_host(world), key) : write_key(io, world, key);
        (void)io_sleep_ms(io, draw(world, served ? 1000 : 300)); /* never canceled here */
        client_await_work(io, world);
    }
    world->clients_running--;
}

/* --- a slow reader --- */

enum { SLOW_BYTES = 3000000 };

static struct content slow_content(const struct world *world)
{
    return (struct content){.seed = world->seed + 1, .bytes = SLOW_BYTES};
}

static void slow_read_fiber(struct io *io, void *argument)
{
    struct world *world = argument;
    struct content expected = slow_content(world);
    struct operation operation = {.host = &world->hosts[world->host_count - 1],
                                  .request = {.method = "GET", .target = "/bucket/slow"},
                                  .expected = &expected,
                                  .expected_count = 1,
                                  .send_delay_ns = 2 * SECOND_NS};
    operation_run(io, &operation);
    if (operation.status != 200 || operation.found != 0)
        die(world, "an object was deleted under its reader", operation.request.target);
}

/* All is whole: who began to read an object gets all of it, also when it is deleted meanwhile and
 * another host punches it. */
static void read_slowly_fiber(struct io *io, void *argument)
{
    struct world *world = argument;
    struct fiber_group reader;
    struct content content = slow_content(world);
    uint8_t *body = body_of(&content);
    struct operation put = {
        .host = &world->hosts[0],
        .request = {.method = "PUT", .target = "/bucket/slow", .body = slice_of(body, SLOW_BYTES)}};
    while (put.status != 200)
        operation_run(io, &put);
    mem_free(body);
    fiber_group_init(&reader);
    if (fiber_group_spawn(io, &reader, slow_read_fiber, world) != OK)
        die(world, "no fiber", "");
    (void)io_sleep_ms(io, 1000); /* never canceled here */
    struct operation delete = {.host = some_host(world),
                               .request = {.method = "DELETE", .target = "/bucket/slow"}};
    while (delete.status != 204)
        operation_run(io, &delete);
    fiber_group_wait(io, &reader);
    world->read_slowly = true;
}

static bool has_read_slowly(void *context)
{
    return ((struct world *)context)->read_slowly;
}

static void clients_fiber(struct io *io, void *argument)
{
    struct world *world = argument;
    while (!world->bucket_made) {
        struct operation operation = {.host = some_host(world),
                                      .request = {.method = "PUT", .target = "/bucket"}};
        operation_run(io, &operation);
        world->bucket_made = operation.status == 200 || operation.status == 409;
        (void)io_sleep_ms(io, 50);
    }
    if (world->versions) {
        versions_prepare(io, world);
        world->clients_running++;
        if (io_spawn(io, lock_client_fiber, world) != OK)
            die(world, "no fiber", "");
    }
    world->clients_running++;
    if (io_spawn(io, bucket_client_fiber, world) != OK)
        die(world, "no fiber", "");
    world->clients_running += world->packs;
    if (world->packs && io_spawn(io, packing_client_fiber, world) != OK)
        die(world, "no fiber", "");
    world->clients_running += world->has_tiers;
    if (world->has_tiers && io_spawn(io, cluster_tiers_fiber, world) != OK)
        die(world, "no fiber", "");
    world->clients_running += world->team_counts != NULL;
    if (world->team_counts != NULL && io_spawn(io, cluster_teams_fiber, world) != OK)
        die(world, "no fiber", "");
    world->clients_running += world->races;
    if (world->races && io_spawn(io, renames_client_fiber, world) != OK)
        die(world, "no fiber", "");
    for (unsigned i = 0; i < CLIENTS; i++) {
        struct client client = {world, &world->keys[i * KEYS_PER_CLIENT]};
        if (io_spawn(io, client_fiber, &client) != OK)
            die(world, "no fiber", "");
    }
}

/* --- waiting --- */

static void run_until(struct world *world, bool (*done)(void *context), uint64_t seconds,
                      const char *what)
{
    if (!sim_run(world->sim, done, world, sim_now_ns(world->sim) + seconds * SECOND_NS))
        die(world, what, "");
}

static bool has_bucket(void *context)
{
    return ((struct world *)context)->bucket_made;
}

static bool clients_ended(void *context)
{
    return ((struct world *)context)->clients_running == 0;
}

static bool hosts_ended(void *context)
{
    const struct world *world = context;
    bool running = false;
    for (unsigned i = 0; i < world->host_count; i++)
        running |= world->hosts[i].running;
    return !running;
}

bool host_is_whole(const struct host *host)
{
    bool whole = host->node != NULL && node_ready(host->node) && gauge_of(host, gauges[0]) == 1;
    for (unsigned i = 1; whole && i < GAUGES; i++)
        whole = gauge_of(host, gauges[i]) == 0;
    return whole;
}

/* Of every key range. A missing voter can outlast the repair of all blocks, because a range keeps
 * its voters while it splits (I95). */
static bool metadata_is_at_target(const struct host *host)
{
    return redundancy_state_of(host, "metadata") == STATE_OK;
}

/* Looked at once a second, and true some times in a row: due work takes a moment to show. */
static void wait_until_whole(struct world *world, const char *what)
{
    enum { SECONDS_MAX = 900, GOOD = 8 };
    for (unsigned i = 0, good = 0; good < GOOD; i++) {
        (void)sim_run(world->sim, clients_ended, world, sim_now_ns(world->sim) + SECOND_NS);
        bool whole = true;
        for (unsigned j = 0; j < world->host_count; j++) {
            if (!world->hosts[j].running)
                host_start(&world->hosts[j]);
            whole = whole && sim_now_ns(world->sim) >= world->hosts[j].paused_until_ns &&
                    host_is_whole(&world->hosts[j]) && metadata_is_at_target(&world->hosts[j]);
        }
        good = whole ? good + 1 : 0;
        if (i == SECONDS_MAX)
            die(world, "the cluster does not become whole", what);
    }
}

/* --- faults --- */

static void cut_links(struct world *world, const struct host *host, bool one_way)
{
    struct sim_link link = {.cut_until_ns = sim_now_ns(world->sim) + draw(world, 30 * SECOND_NS)};
    for (unsigned i = 0; i < world->host_count; i++) {
        if (&world->hosts[i] == host)
            continue;
        sim_set_link(host->machine, world->hosts[i].machine, &link);
        if (!one_way)
            sim_set_link(world->hosts[i].machine, host->machine, &link);
    }
}

static void pause_host(struct host *host, uint64_t until_ns)
{
    sim_pause(host->machine, until_ns);
    if (until_ns > host->paused_until_ns)
        host->paused_until_ns = until_ns;
}

struct wipe {
    bool done;
};

static void wipe_fiber(struct io *io, void *argument)
{
    struct wipe *wipe = argument;
    for (unsigned i = 0; i < DRIVES_MAX; i++) {
        if (io_remove_tree(io, sim_directories[i]) != OK)
            abort();
    }
    wipe->done = true;
}

static bool is_wiped(void *context)
{
    return ((const struct wipe *)context)->done;
}

void host_empty(struct host *host)
{
    struct world *world = host->world;
    struct wipe wipe = {0};
    host_end(host, true);
    kv_memory_world_free(host->stores);
    make_stores(host);
    if (sim_spawn(host->machine, 0, wipe_fiber, &wipe) != OK ||
        !sim_run(world->sim, is_wiped, &wipe, sim_now_ns(world->sim) + SECOND_NS))
        die(world, "drives are not emptied", host->name);
}

/* One drive gives errors until the next start. */
static void fail_drive(struct world *world, struct host *host)
{
    host->hurt = true;
    sim_set_fault(host->machine, &(struct sim_fault){.prefix = "/d1", .write_fails = true});
    (void)sim_run(world->sim, clients_ended, world,
                  sim_now_ns(world->sim) + draw(world, 60 * SECOND_NS));
    host_end(host, false);
    sim_clear_faults(host->machine);
}

struct scrub {
    struct host *host;
    bool is_done;
};

static void scrub_fiber(struct io *io, void *argument)
{
    struct scrub *scrub = argument;
    struct node *node = host_acquire_node(io, scrub->host);
    if (node == NULL || sectors_scrub(io, node) != OK)
        die(scrub->host->world, "cannot scrub", scrub->host->name);
    host_release_node(io, scrub->host);
    scrub->is_done = true;
}

static bool is_scrubbed(void *scrub)
{
    return ((const struct scrub *)scrub)->is_done;
}

/* A start and a scrub find the damage, so that none is left for the next loss. */
static void spoil_sector(struct world *world, struct host *host)
{
    if (host->drive_count == 0)
        return;
    bool is_sole_replica = world->list.count == 2 && host->number == 0;
    const char *drive = sim_directories[draw(world, host->drive_count)];
    host->has_bad_data |=
        sector_spoil(world->sim, host->machine, drive,
                     SECTOR_DATA | (is_sole_replica ? 0 : SECTOR_METADATA)) == SECTOR_DATA;
    (void)sim_run(world->sim, clients_ended, world,
                  sim_now_ns(world->sim) + draw(world, 10 * SECOND_NS));
    host_end(host, draw(world, 2) == 0);
    host_start(host);
    wait_until_whole(world, "after a bad sector");
    struct scrub scrub = {.host = host};
    if (sim_spawn(host->machine, 0, scrub_fiber, &scrub) != OK ||
        !sim_run(world->sim, is_scrubbed, &scrub, sim_now_ns(world->sim) + 300 * SECOND_NS))
        die(world, "the scrub does not end on", host->name);
    sim_clear_faults(host->machine);
}

struct swap {
    struct host *host;
    const char *directory;
    bool done;
};

/* As `umount -l` and `mount` do: the server keeps the files that it has open. */
static void swap_fiber(struct io *io, void *argument)
{
    struct swap *swap = argument;
    struct sim_machine *machine = swap->host->machine;
    if (io_make_directory(io, "/new") != OK ||
        sim_move_directory(machine, swap->directory, "/old") != OK ||
        sim_move_directory(machine, "/new", swap->directory) != OK ||
        io_remove_tree(io, "/old") != OK || io_sync_directory(io, "/") != OK)
        die(swap->host->world, "drive is not swapped", swap->host->name);
    swap->done = true;
}

static bool is_swapped(void *swap)
{
    return ((const struct swap *)swap)->done;
}

/* One drive of a running host, or every drive of the cluster in turn. */
static void swap_drives(struct world *world, struct host *host)
{
    bool swaps_all = world->list.count > 2 && world->list.count <= 4 && draw(world, 3) == 0;
    unsigned count = swaps_all ? world->list.count * world->hosts[0].drive_count : 1;
    for (unsigned i = 0; i < count; i++) {
        unsigned drive = i / world->list.count;
        struct swap swap = {.host = host, .directory = sim_directories[drive]};
        if (swaps_all)
            swap.host = &world->hosts[(host->number + i) % world->list.count];
        if (i > 0)
            wait_until_whole(world, "between swaps");
        if (drive < swap.host->drive_count &&
            (sim_spawn(swap.host->machine, 0, swap_fiber, &swap) != OK ||
             !sim_run(world->sim, is_swapped, &swap, sim_now_ns(world->sim) + 60 * SECOND_NS)))
            die(world, "drive is not swapped", swap.host->name);
    }
}

static void leave_idle(struct world *world)
{
    world->is_idle = true;
    (void)sim_run(world->sim, clients_ended, world,
                  sim_now_ns(world->sim) + SIM_IDLE_MS * IO_NS_PER_MS);
    world->is_idle = false;
}

static void strike(struct world *world, struct host *host, enum fault fault)
{
    switch (fault) {
    case FAULT_CUT_OFF:
    case FAULT_CUT_ONE_WAY:
        cut_links(world, host, fault == FAULT_CUT_ONE_WAY);
        return;
    case FAULT_PAUSE:
        pause_host(host, sim_now_ns(world->sim) + draw(world, 20 * SECOND_NS));
        return;
    case FAULT_STOP:
        host->stopping = true;
        return;
    case FAULT_KILL:
    case FAULT_POWER:
        host_end(host, fault == FAULT_POWER);
        break;
    case FAULT_DRIVE:
        fail_drive(world, host);
        break;
    case FAULT_SECTOR:
        spoil_sector(world, host);
        return;
    case FAULT_SWAP:
        swap_drives(world, host);
        return;
    case FAULT_EMPTY:
    case FAULT_COUNT:
        host_empty(host);
        break;
    }
    (void)sim_run(world->sim, clients_ended, world,
                  sim_now_ns(world->sim) + draw(world, 10 * SECOND_NS));
    host_start(host);
    host->hurt = false;
}

static void grow_log_fiber(struct io *io, void *argument)
{
    struct host *host = argument;
    if (outage_grow_log(io, host_acquire_node(io, host)) != OK)
        die(host->world, "two hosts do not commit:", host->name);
    host_release_node(io, host);
}

static bool is_serving(void *host)
{
    return ((const struct host *)host)->node != NULL;
}

/* A host stays away until the others have cut their logs, and returns as a second one is lost. The
 * power may fail again while it catches up (I700). */
static void outlast_logs(struct world *world)
{
    struct host *late = &world->hosts[world->seed % 3];
    struct host *lost = &world->hosts[(late->number + 1 + draw(world, 2)) % 3];
    struct counter *copies =
        metrics_counter(late->metrics, "shale_meta_replicas_rebuilt_total", NULL, "");
    wait_until_whole(world, "before an outage");
    uint64_t former_copies = counter_value(copies);
    host_end(late, true);
    if (sim_spawn(lost->machine, 0, grow_log_fiber, lost) != OK)
        die(world, "no fiber", "");
    (void)sim_run(world->sim, clients_ended, world, sim_now_ns(world->sim) + OUTAGE_S * SECOND_NS);
    host_end(lost, true);
    host_start(late);
    bool is_cut = draw(world, 2) == 0;
    if (is_cut) {
        (void)sim_run(world->sim, clients_ended, world,
                      sim_now_ns(world->sim) + draw(world, 5 * SECOND_NS));
        host_end(late, true);
        host_start(late);
    }
    if (!sim_run(world->sim, is_serving, late, sim_now_ns(world->sim) + 60 * SECOND_NS))
        die(world, "a majority does not serve after the outage of", late->name);
    world->outages += counter_value(copies) > former_copies;
    host_start(lost);
}

/* What costs a host its data comes while nothing else is missing; the rest at any time. */
static void inject(struct world *world)
{
    enum fault fault = (enum fault)draw(world, FAULT_COUNT);
    struct host *host = some_host(world);
    /* Of two hosts the first has the voters: without it the operator decides. */
    if (world->list.count == 2 && host->number == 0 && fault >= FAULT_DRIVE &&
        fault != FAULT_SECTOR)
        fault = FAULT_POWER;
    if (fault >= FAULT_DRIVE)
        wait_until_whole(world, "before a loss");
    else if (fault >= FAULT_KILL && draw(world, 3) == 0)
        leave_idle(world);
    world->faults[fault]++;
    if (world->verbose)
        fprintf(stderr, "%" PRIu64 " -- %s %s\n", sim_now_ns(world->sim), fault_names[fault],
                host->name);
    strike(world, host, fault);
}

/* --- a seed --- */

static void write_line(void *context, enum log_level level, const char *line)
{
    const struct world *world = context;
    bool of_sim = level == LOG_ERROR && strncmp(line, "sim: ", 5) == 0; /* before it aborts */
    if (world->verbose || of_sim)
        fprintf(stderr, "%" PRIu64 " %s %s\n", sim_now_ns(world->sim),
                sim_running_names(world->sim), line);
}

struct host *world_add_host(struct world *world)
{
    unsigned number = world->host_count++;
    struct host *host = &world->hosts[number];
    char address[24];
    *host = (struct host){.world = world, .number = number};
    snprintf(host->name, sizeof host->name, "s%u", number + 1);
    snprintf(address, sizeof address, "s%u:9100", number + 1);
    if (host_list_add(&world->list, slice_of_text(address)) != OK)
        die(world, "address", address);
    host->machine = sim_machine_new(world->sim, REACTORS);
    sim_machine_set_names(host->machine, host->name);
    make_stores(host);
    host->metrics = metrics_new();
    return host;
}

static void make_world(struct world *world)
{
    world->sim =
        sim_new(&(struct sim_options){.seed = world->seed, .disk_bytes = world->disk_bytes});
    log_set_sink(write_line, world);
    world->outside = sim_machine_new(world->sim, 1);
    world->clients_running = CLIENTS;
    for (unsigned i = 0; i < KEYS; i++)
        snprintf(world->keys[i].target, sizeof world->keys[i].target, "/bucket/client%u/key%u",
                 i / KEYS_PER_CLIENT, i % KEYS_PER_CLIENT);
}

static void free_world(struct world *world)
{
    for (unsigned i = 0; i < world->host_count; i++)
        world->hosts[i].stopping = true;
    run_until(world, hosts_ended, 100, "the hosts do not stop");
    for (unsigned i = 0; i < world->host_count; i++) { /* I454 */
        struct metrics *metrics = world->hosts[i].metrics;
        if (counter_value(metrics_counter(metrics, "shale_storage_corrupt_cells_total", NULL, "")) >
                0 &&
            !world->hosts[i].has_bad_data)
            die(world, "a host has counted damage that nothing caused", "");
    }
    for (unsigned i = 0; i < world->host_count; i++) {
        kv_memory_world_free(world->hosts[i].stores);
        metrics_free(world->hosts[i].metrics);
    }
    sim_free(world->sim);
    log_set_sink(NULL, NULL);
}

enum { HOSTS_WITH_ONE_ROLE = 6, GATEWAYS = 2 };

static void read_keys_fiber(struct io *io, void *argument)
{
    struct world *world = argument;
    uint64_t until_ns = io_now_ns(io) + 60 * SECOND_NS;
    for (unsigned i = 0; i < KEYS * world->host_count;) {
        if (key_read(io, &world->hosts[i / KEYS], &world->keys[i % KEYS])) {
            until_ns = io_now_ns(io) + 60 * SECOND_NS;
            i++;
        } else if (io_now_ns(io) > until_ns) {
            die(world, "object cannot be read", world->keys[i % KEYS].target);
        } else {
            (void)io_sleep_ms(io, 50); /* never canceled here */
        }
    }
    world->clients_running--;
}

/* By every host. */
static void verify_keys(void *context)
{
    struct world *world = context;
    world->clients_running++;
    if (sim_spawn(world->outside, 0, read_keys_fiber, world) != OK)
        die(world, "no fiber", "");
    run_until(world, clients_ended, 300, "the keys are not read");
}

static void live(struct world *world, unsigned hosts, unsigned faults, bool has_roles,
                 bool has_gateways)
{
    for (unsigned i = 0; i < hosts; i++)
        world_add_host(world)->drive_count = 1 + world->seed / 2 % 2;
    for (unsigned i = 0; has_roles && i < HOSTS_WITH_ONE_ROLE; i++)
        world->hosts[i].roles = (i + world->seed) % 2 == 0 ? HOST_ROLE_META : HOST_ROLE_STORAGE;
    for (unsigned i = 0; has_gateways && i < GATEWAYS; i++)
        world_add_host(world)->roles = HOST_ROLE_GATEWAY;
    world->list.count = hosts; /* the members */
    if (world->has_tiers)
        cluster_tiers_add_drives(world);
    for (unsigned i = 0; i < world->host_count; i++)
        host_start(&world->hosts[i]);
    if (sim_spawn(world->outside, 0, clients_fiber, world) != OK)
        die(world, "no fiber", "");
    run_until(world, has_bucket, 100, "no bucket can be made");
    if (world->has_outage)
        outlast_logs(world);
    for (unsigned i = 0; i < faults; i++) {
        (void)sim_run(world->sim, clients_ended, world,
                      sim_now_ns(world->sim) + draw(world, 15 * SECOND_NS));
        inject(world);
    }
    wait_until_whole(world, "in the end");
    if (sim_spawn(world->outside, 0, read_slowly_fiber, world) != OK)
        die(world, "no fiber", "");
    run_until(world, has_read_slowly, 100, "a slow reader does not end");
    world->clients_end = true;
    run_until(world, clients_ended, 300, "clients do not end");
    verify_keys(world);
    if (world->has_tiers)
        cluster_tiers_await_rest(world);
    (void)splits_finish(world); /* until then, foreign rows keep freed blocks */
    uint64_t emptied_id = snapshots_finish(world);
    leaks_await_none(world);
    leaks_await_bucket_freed(world, emptied_id);
    world_finish(world, UINT32_MAX, verify_keys, world);
}

static uint64_t number(const char *text)
{
    uint64_t value = 0;
    if (text == NULL || text_parse_u64(slice_of_text(text), UINT64_MAX, &value) != OK) {
        fprintf(stderr, "sim_cluster: a number is missing; see the opening comment\n");
        exit(2);
    }
    return value;
}

/* Three hosts are what most people have. */
static unsigned hosts_of_seed(uint64_t seed)
{
    static const unsigned char counts[] = {3, 3, 4, 3, 2, 3, 6, 3, 3, 5};
    return counts[seed % (sizeof counts / sizeof counts[0])];
}

struct arguments {
    uint64_t seeds, base, hosts, faults;
    uint32_t scenarios; /* 0: random faults under load */
    bool encrypts, packs, verbose, versions, growth, events, roles, gateways, splits, renames;
    bool snapshots, is_slow, has_fast_drives, has_outage, accounts;
};

/* These have layouts, lifecycle rules or expectations of classes of their own. */
static bool excludes_tiers(const struct arguments *given)
{
    return given->growth || given->scenarios != 0 || given->roles || given->versions ||
           given->events || given->snapshots;
}

static struct arguments parse_arguments(int argc, char **argv)
{
    struct arguments given = {.seeds = 5, .base = 1, .faults = FAULTS};
    for (int i = 1; i < argc; i++) {
        const char *next = i + 1 < argc ? argv[i + 1] : NULL;
        bool *flag = strcmp(argv[i], "--verbose") == 0     ? &given.verbose
                     : strcmp(argv[i], "--encrypt") == 0   ? &given.encrypts
                     : strcmp(argv[i], "--pack") == 0      ? &given.packs
                     : strcmp(argv[i], "--slow") == 0      ? &given.is_slow
                     : strcmp(argv[i], "--fast") == 0      ? &given.has_fast_drives
                     : strcmp(argv[i], "--outage") == 0    ? &given.has_outage
                     : strcmp(argv[i], "--splits") == 0    ? &given.splits
                     : strcmp(argv[i], "--renames") == 0   ? &given.renames
                     : strcmp(argv[i], "--snapshots") == 0 ? &given.snapshots
                     : strcmp(argv[i], "--versions") == 0  ? &given.versions
                     : strcmp(argv[i], "--events") == 0    ? &given.events
                     : strcmp(argv[i], "--growth") == 0    ? &given.growth
                     : strcmp(argv[i], "--accounts") == 0  ? &given.accounts
                     : strcmp(argv[i], "--roles") == 0     ? &given.roles
                     : strcmp(argv[i], "--gateways") == 0  ? &given.gateways
                                                           : NULL;
        if (flag != NULL) {
            *flag = true;
            continue;
        }
        if (strcmp(argv[i], "--promise") == 0) {
            if (!scenarios_parse(next != NULL ? next : "", &given.scenarios))
                exit(2);
            i++;
            continue;
        }
        uint64_t *value = strcmp(argv[i], "--seeds") == 0    ? &given.seeds
                          : strcmp(argv[i], "--base") == 0   ? &given.base
                          : strcmp(argv[i], "--hosts") == 0  ? &given.hosts
                          : strcmp(argv[i], "--faults") == 0 ? &given.faults
                                                             : NULL;
        if (value == NULL) {
            puts("sim_cluster [--seeds N] [--base SEED] [--hosts N] [--faults N] [--versions] "
                 "[--encrypt] [--verbose] [--promise SCENARIO,...] [--growth] [--events] [--roles] "
                 "[--gateways] [--pack] [--splits] [--renames] [--snapshots] [--slow] [--fast] "
                 "[--outage] [--accounts]");
            exit(strcmp(argv[i], "--help") == 0 ? 0 : 2);
        }
        *value = number(next), i++;
    }
    if ((given.hosts == 1 && !given.growth) || given.hosts > PROMISE_HOSTS_MAX ||
        given.versions + given.growth + (given.scenarios != 0) > 1) {
        fprintf(stderr,
                "sim_cluster: give 2 to %d hosts (or 1 with --growth), and at most one of "
                "--versions, --promise and --growth\n",
                PROMISE_HOSTS_MAX);
        exit(2);
    }
    if ((given.events || given.gateways || given.renames || given.accounts) &&
        (given.growth || given.scenarios != 0)) {
        fprintf(stderr, "sim_cluster: --events, --gateways, --renames and --accounts cannot be "
                        "combined with --promise or --growth\n");
        exit(2);
    }
    if (given.snapshots && given.scenarios != 0) {
        fprintf(stderr, "sim_cluster: --snapshots cannot be combined with --promise\n");
        exit(2);
    }
    if (given.roles && (given.growth || given.scenarios != 0 || given.hosts != 0)) {
        fprintf(stderr,
                "sim_cluster: --roles cannot be combined with --promise, --growth or --hosts\n");
        exit(2);
    }
    if (given.has_outage && (given.growth || given.scenarios != 0 || given.roles || given.hosts)) {
        fprintf(stderr, "sim_cluster: --outage cannot be combined with --promise, --growth, "
                        "--roles or --hosts\n");
        exit(2);
    }
    if (given.has_fast_drives && excludes_tiers(&given)) {
        fprintf(stderr, "sim_cluster: --fast cannot be combined with --promise, --growth, --roles, "
                        "--versions, --events or --snapshots\n");
        exit(2);
    }
    return given;
}

/* Adds the counts of the seed to those of `totals`. */
static void run_seed(const struct arguments *given, uint64_t seed, struct world *totals,
                     struct growth_counts *growth, struct event_counts *event_counts,
                     struct split_counts *split_counts, struct snapshot_counts *snapshot_counts)
{
    struct world *world = mem_new(struct world);
    bool has_outage =
        given->has_outage || (seed % 10 == 8 && given->hosts == 0 && !excludes_tiers(given));
    unsigned hosts = has_outage ? 3 : (unsigned)given->hosts;
    *world = (struct world){.seed = seed,
                            .next_seed = seed << 20,
                            .versions = given->versions,
                            .encrypts = given->encrypts,
                            .packs = given->packs,
                            .races = given->renames,
                            .team_counts = totals->team_counts,
                            .is_timed = given->scenarios != 0 || given->growth,
                            .has_outage = has_outage,
                            .log_segment_bytes = has_outage ? OUTAGE_SEGMENT_BYTES : 0,
                            .verbose = given->verbose};
    /* The random faults wait for a cluster that accepts writes, so they must not fill it. */
    bool needs_space =
        world->is_timed || given->splits || given->versions || given->snapshots || has_outage;
    world->has_tiers =
        given->has_fast_drives || (!excludes_tiers(given) && seed % 7 >= 5 && seed % 8 != 5);
    if (world->has_tiers)
        world->day_ms = 10 * SIM_DAY_MS;
    else if (!needs_space && seed % 8 == 5) /* such hosts have one drive */
        world->disk_bytes = (seed % 16 == 5 ? UINT64_C(64) : 128) << 20;
    make_world(world);
    if (given->is_slow)
        sim_draw_slow_hardware(world->sim);
    struct event_world *events = given->events ? events_start(world, event_counts) : NULL;
    if (given->splits)
        splits_start(world, split_counts);
    if (given->snapshots)
        snapshots_start(world, snapshot_counts);
    if (given->growth)
        growth_run(world, hosts, (unsigned)given->faults, growth);
    else if (given->scenarios != 0)
        scenarios_run(world, given->scenarios, hosts, (unsigned)given->faults);
    else if (given->roles)
        live(world, HOSTS_WITH_ONE_ROLE + (seed % 5 < 2), (unsigned)given->faults, true,
             given->gateways);
    else
        live(world, hosts != 0 ? hosts : hosts_of_seed(seed), (unsigned)given->faults, false,
             given->gateways);
    totals->packed += packing_count(world);
    free_world(world);
    events_free(events);
    totals->acknowledged += world->acknowledged;
    totals->outages += world->outages;
    totals->renames += world->renames;
    totals->directory_renames += world->directory_renames;
    totals->appends += world->appends;
    totals->unknown += world->unknown;
    totals->refused += world->refused;
    totals->verified += world->verified;
    totals->claims_checked += world->claims_checked;
    for (unsigned i = 0; i < FAULT_COUNT; i++)
        totals->faults[i] += world->faults[i];
    for (unsigned i = 0; i < SCENARIOS_MAX; i++)
        totals->scenarios[i] += world->scenarios[i];
    mem_free(world);
}

int main(int argc, char **argv)
{
    struct arguments given = parse_arguments(argc, argv);
    struct world *totals = mem_new(struct world);
    struct growth_counts growth = {0};
    struct event_counts events = {0};
    struct split_counts splits = {0};
    struct snapshot_counts snapshots = {0};
    uint64_t teams[TEAM_COUNTS] = {0};
    totals->team_counts = given.accounts ? teams : NULL;
    log_set_level(given.verbose ? LOG_INFO : LOG_ERROR);
    for (uint64_t seed = given.base; seed < given.base + given.seeds; seed++) {
        fprintf(stderr, "seed %" PRIu64 "\r", seed);
        run_seed(&given, seed, totals, &growth, &events, &splits, &snapshots);
    }
    printf("sim_cluster: %" PRIu64 " seeds, %" PRIu64 " writes acknowledged, %" PRIu64
           " unknown, %" PRIu64 " refused, %" PRIu64 " reads verified,",
           given.seeds, totals->acknowledged, totals->unknown, totals->refused, totals->verified);
    if (given.has_outage || totals->outages > 0)
        printf(" %" PRIu64 " outages that needed a copy,", totals->outages);
    if (given.packs)
        printf(" %" PRIu64 " versions packed,", totals->packed);
    if (given.renames)
        printf(" %" PRIu64 " renames, %" PRIu64 " of directories, %" PRIu64 " appends,",
               totals->renames, totals->directory_renames, totals->appends);
    if (given.splits)
        printf(" %" PRIu64 " splits, %" PRIu64 " hints, %" PRIu64 " listings verified,",
               splits.splits, splits.hints, splits.listings);
    if (given.snapshots)
        printf(" %" PRIu64 " snapshots, %" PRIu64 " reads of snapshots, %" PRIu64 " keys restored,",
               snapshots.taken, snapshots.reads, snapshots.restores);
    if (given.accounts) {
#define X(name, text) printf(" %" PRIu64 " " text ",", teams[TEAM_COUNT_##name]);
        TEAM_COUNT_LIST(X)
#undef X
    }
    if (given.events)
        printf(" %" PRIu64 " events delivered, %" PRIu64 " repeated, %" PRIu64 " dropped, %" PRIu64
               " writes with 503,",
               events.delivered, events.repeated, events.dropped, events.refused_writes);
    if (given.growth) {
        growth_print(&growth);
    } else if (given.scenarios != 0) {
        printf(" %" PRIu64 " reported tolerances tested, scenarios:", totals->claims_checked);
        scenarios_print(totals->scenarios);
    } else {
        printf(" faults:");
        for (unsigned i = 0; i < FAULT_COUNT; i++)
            printf(" %s %" PRIu64, fault_names[i], totals->faults[i]);
    }
    puts("");
    mem_free(totals);
    return 0;
}
