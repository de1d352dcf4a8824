/* See sim_story.h. */
#include "sim_story.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/host_list.h"
#include "meta/recovery.h"
#include "node/fencing.h"
#include "sim_ending.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

void check(const struct world *world, bool holds, const char *text, int line)
{
    if (holds)
        return;
    fprintf(stderr, "%s, seed %" PRIu64 ", line %d: %s\n", world->story, world->seed, line, text);
    abort();
}

/* --- hosts --- */

/* As cli/server.c does. */
static void host_fiber(struct io *io, void *argument)
{
    struct host *host = argument;
    const struct world *world = host->world;
    struct host_list list = {.count = world->host_count};
    char reason[HOST_REASON_BYTES] = "";
    for (uint32_t i = 0; i < list.count; i++)
        snprintf(list.hosts[i], sizeof list.hosts[i], "%s:9100", world->hosts[i].name);
    if (!host->is_gateway)
        CHECK(world, host_list_find_own(&list, NULL, host->name, reason) == OK);
    struct node_cluster_options cluster = {
        .hosts = &list, .secret = SLICE_LITERAL(STORY_SECRET), .plain = true};
    struct node_options options =
        sim_node_options(drives, world->drive_count, host->stores, host->metrics);
    options.pack = world->pack;
    options.day_ms = world->day_ms;
    options.abandons_seal_key = world->abandons_seal_key;
    options.cluster = world->host_count > 1 ? &cluster : NULL;
    if (host->is_gateway)
        sim_make_gateway(&options, &list, host->name);
    if (world->configure != NULL)
        world->configure(host, &options);
    host->directories = options.directories;
    host->directory_count = options.directory_count;
    (void)io_set_deadline(io, UINT64_MAX);
    while (!host->stopping && !io_canceled(io)) {
        struct node *node = NULL;
        CHECK(world, node_start(io, &options, &node) == OK || io_canceled(io) || host->may_fail);
        if (node == NULL)
            break;
        host->node = node;
        while ((host->busy || (!host->stopping && !node_must_restart(node))) &&
               io_sleep_ms(io, 10) == OK)
            ;
        host->node = NULL;
        host->restarts += node_must_restart(node);
        if (host->busy)
            fiber_group_wait(io, &host->tasks);
        node_stop(io, node);
    }
    host->running = false;
}

void start(struct host *host)
{
    host->running = true;
    host->stopping = false;
    CHECK(host->world, sim_spawn(host->machine, 0, host_fiber, host) == OK);
}

static uint64_t oldest(void *context, uint64_t bound)
{
    (void)context, (void)bound;
    return 0;
}

void cut_power(struct host *host)
{
    sim_power_cut(host->machine);
    kv_memory_crash(host->stores, oldest, NULL);
    sim_power_on(host->machine);
}

void wait_until(struct world *world, bool (*done)(void *context), void *context)
{
    CHECK(world,
          sim_run(world->sim, done, context, sim_now_ns(world->sim) + PATIENCE_S * SECOND_NS));
}

static bool never(void *context)
{
    (void)context;
    return false;
}

void pass_time(struct world *world, uint64_t ns)
{
    (void)sim_run(world->sim, never, NULL, sim_now_ns(world->sim) + ns);
}

bool is_ready(void *context)
{
    const struct host *host = context;
    return host->node != NULL && node_ready(host->node);
}

bool has_ended(void *context)
{
    return !((const struct host *)context)->running;
}

int64_t gauge_of(const struct host *host, const char *name)
{
    return gauge_value(metrics_gauge(host->metrics, name, NULL, ""));
}

bool is_united(void *context)
{
    struct world *world = context;
    for (uint32_t i = 0; i < world->host_count; i++) {
        if (!is_ready(&world->hosts[i]) ||
            meta_incarnation_compare(meta_group_incarnation(node_meta(world->hosts[0].node)),
                                     meta_group_incarnation(node_meta(world->hosts[i].node))) !=
                META_INCARNATION_SAME)
            return false;
    }
    return true;
}

void isolate(struct host *host, bool isolated)
{
    struct sim_link link = {.cut_until_ns = isolated ? UINT64_MAX : 0};
    sim_set_link(host->machine, NULL, &link);
    sim_set_link(NULL, host->machine, &link);
}

/* --- work on a host's machine --- */

static void task_fiber(struct io *io, void *argument)
{
    struct task *task = argument;
    (void)io_set_deadline(io, io_now_ns(io) + 20 * SECOND_NS);
    fiber_group_enter(&task->host->tasks);
    task->err = task->run(io, task->host, task->argument);
    fiber_group_leave(io, &task->host->tasks);
    task->host->busy = false;
    task->done = true;
}

static bool is_done(void *context)
{
    return ((const struct task *)context)->done;
}

void task_begin(struct task *task)
{
    task->host->busy = true;
    CHECK(task->host->world, sim_spawn(task->host->machine, 0, task_fiber, task) == OK);
}

enum err on(struct host *host, enum err (*run)(struct io *, struct host *, void *), void *argument)
{
    struct task task = {.host = host, .run = run, .argument = argument};
    task_begin(&task);
    wait_until(host->world, is_done, &task);
    return task.err;
}

/* --- clients --- */

struct call {
    struct request request;
    struct slice expected; /* of a GET */
    unsigned status;       /* 0: no response, or not the expected bytes */
};

static enum err perform(struct io *io, struct host *host, void *argument)
{
    struct call *call = argument;
    struct requester requester = {.sim = host->world->sim, .node = host->node, .at_once = true};
    struct memory_exchange memory;
    if (host->node == NULL)
        return OK;
    request_perform(io, &requester, &call->request, &memory, &call->status);
    if (call->status == 200 && call->expected.bytes > 0 &&
        !slice_equal(bytes_slice(&memory.answer), call->expected))
        call->status = 0;
    memory_exchange_deinit(&memory);
    return OK;
}

unsigned call_s3_once(struct host *host, const char *method, const char *target, uint64_t seed,
                      uint32_t bytes)
{
    uint8_t *content = mem_alloc(bytes + 8);
    (host->world->varies_bodies ? body_fill_distinct : body_fill_dense)(content, bytes, seed);
    struct call call = {.request = {.method = method, .target = target}};
    *(strcmp(method, "GET") == 0 ? &call.expected : &call.request.body) = slice_of(content, bytes);
    CHECK(host->world, on(host, perform, &call) == OK);
    mem_free(content);
    return call.status;
}

unsigned call_s3(struct host *host, const char *method, const char *target, uint64_t seed,
                 uint32_t bytes)
{
    unsigned status = 0;
    for (unsigned i = 0; i < 30 && (i == 0 || status >= 500); i++) {
        pass_time(host->world, i == 0 ? 0 : SECOND_NS);
        wait_until(host->world, is_ready, host);
        status = call_s3_once(host, method, target, seed, bytes);
    }
    return status;
}

bool put(struct host *host, const char *target, uint64_t seed, uint32_t bytes)
{
    return call_s3(host, "PUT", target, seed, bytes) == 200;
}

bool has(struct host *host, const char *target, uint64_t seed, uint32_t bytes)
{
    return call_s3(host, "GET", target, seed, bytes) == 200;
}

bool lacks(struct host *host, const char *target)
{
    return call_s3(host, "GET", target, 0, 0) == 404;
}

/* --- the operator --- */

static struct meta_recover_options operator_options(const struct host *host)
{
    return (struct meta_recover_options){.directories = replicas,
                                         .count = host->world->drive_count,
                                         .kv = kv_memory_provider(host->stores),
                                         .accept_loss = true};
}

enum err recover(struct io *io, struct host *host, void *argument)
{
    struct meta_recover_options options = operator_options(host);
    (void)argument;
    return meta_recover(io, &options);
}

enum err reset_register(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    return node_register_reset(io, drives, host->world->drive_count, false);
}

enum err set_aside(struct io *io, struct host *host, void *argument)
{
    struct meta_recover_options options = operator_options(host);
    (void)argument;
    return meta_set_aside(io, &options);
}

enum err wipe(struct io *io, struct host *host, void *argument)
{
    (void)host, (void)argument;
    TRY(io_remove_tree(io, drives[0]));
    return io_sync_directory(io, "/");
}

enum err find_record(struct io *io, struct host *host, void *record)
{
    return meta_recovery_find(io, node_meta_client(host->node), record);
}

enum err accept_loss(struct io *io, struct host *host, void *record)
{
    return meta_recovery_accept(io, node_meta_client(host->node), record);
}

enum err collect(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    return storage_collect(io, node_storage(host->node));
}

uint64_t count_reclaimed(struct world *world)
{
    uint64_t count = 0;
    pass_time(world, 60 * SECOND_NS); /* stale leases are closed */
    for (uint32_t i = 0; i < world->host_count; i++)
        CHECK(world, on(&world->hosts[i], collect, NULL) == OK);
    for (uint32_t i = 0; i < world->host_count; i++)
        count += counter_value(metrics_counter(world->hosts[i].metrics,
                                               "shale_storage_shards_punched_total", NULL, ""));
    return count;
}

bool has_superseded_replica(struct host *host)
{
    AUTO_VALUE(bytes) disk = {.max = 1 << 20};
    sim_describe_disk(host->machine, &disk);
    bytes_append_byte(&disk, 0);
    return strstr((const char *)disk.data, "meta.superseded-") != NULL;
}

bool has_run_out(void *context)
{
    const struct countdown *countdown = context;
    return countdown->task->done ||
           sim_event_count(countdown->task->host->world->sim) >= countdown->until_event;
}

/* --- the ending --- */

static void stop_for_ending(void *context, bool is_clean)
{
    struct host *host = context;
    host->stopping = true;
    if (is_clean && host->node != NULL)
        wait_until(host->world, has_ended, host);
    else
        cut_power(host);
}

static void start_for_ending(void *host)
{
    start(host);
}

static struct node *acquire_node(struct io *io, void *context)
{
    struct host *host = context;
    (void)io;
    if (host->node != NULL) {
        fiber_group_enter(&host->tasks);
        host->busy = true;
    }
    return host->node;
}

static void release_node(struct io *io, void *context)
{
    struct host *host = context;
    fiber_group_leave(io, &host->tasks);
    host->busy = host->tasks.running > 0;
}

void world_end(struct world *world, void (*verify)(void *context), void *context)
{
    struct ending_host hosts[HOSTS_MAX + GATEWAYS_MAX];
    struct ending ending = {.sim = world->sim,
                            .story = world->story,
                            .seed = world->seed,
                            .hosts = hosts,
                            .encrypts = world->encrypts,
                            .has_lost_data = world->has_lost_data,
                            .takes_census = world->takes_census,
                            .stop = stop_for_ending,
                            .start = start_for_ending,
                            .acquire = acquire_node,
                            .release = release_node,
                            .verify = verify,
                            .context = context};
    for (uint32_t i = 0; i < world->machine_count + GATEWAYS_MAX; i++) {
        struct host *host = i < world->machine_count ? &world->hosts[i]
                                                     : &world->gateways[i - world->machine_count];
        if (host->running && !host->stopping)
            hosts[ending.host_count++] =
                (struct ending_host){.context = host,
                                     .machine = host->machine,
                                     .metrics = host->metrics,
                                     .node = &host->node,
                                     .directories = host->directories,
                                     .directory_count = host->directory_count};
    }
    CHECK(world, ending.host_count > 0);
    ending_run(&ending);
}

/* --- the world --- */

static void log_line(void *context, enum log_level level, const char *line)
{
    const struct world *world = context;
    (void)level;
    if (getenv("SIM_VERBOSE") != NULL)
        fprintf(stderr, "%8.3f %s %s\n", (double)sim_now_ns(world->sim) / SECOND_NS,
                sim_running_names(world->sim), line);
}

static void init_host(struct world *world, struct host *host, char letter, uint32_t number)
{
    *host = (struct host){
        .world = world,
        .machine = sim_machine_new(world->sim, world->reactor_count > 0 ? world->reactor_count : 1),
        .stores = kv_memory_world_new(),
        .metrics = metrics_new(),
        .is_gateway = letter == 'g'};
    fiber_group_init(&host->tasks);
    snprintf(host->name, sizeof host->name, "%c%u", letter, (uint8_t)(number + 1));
    sim_machine_set_names(host->machine, host->name);
}

static void stop_hosts(struct world *world, struct host *hosts, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        hosts[i].stopping = true;
    for (uint32_t i = 0; i < count; i++)
        wait_until(world, has_ended, &hosts[i]);
}

static void deinit_hosts(struct host *hosts, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        kv_memory_world_free(hosts[i].stores);
        metrics_free(hosts[i].metrics);
    }
}

void world_init(struct world *world, uint32_t machine_count)
{
    world->sim =
        sim_new(&(struct sim_options){.seed = world->seed, .disk_bytes = world->disk_bytes});
    world->machine_count = machine_count;
    log_set_sink(log_line, world);
    for (uint32_t i = 0; i < machine_count; i++)
        init_host(world, &world->hosts[i], 'h', i);
    for (uint32_t i = 0; i < GATEWAYS_MAX; i++)
        init_host(world, &world->gateways[i], 'g', i);
}

void world_begin(struct world *world, uint32_t machine_count)
{
    world_init(world, machine_count);
    for (uint32_t i = 0; i < world->host_count; i++)
        start(&world->hosts[i]);
    wait_until(world, is_united, world);
    pass_time(world, 5 * SECOND_NS);
    CHECK(world, put(&world->hosts[0], "/bucket", 0, 0));
    CHECK(world, put(&world->hosts[0], "/bucket/small", 1, SMALL));
    CHECK(world, put(&world->hosts[0], "/bucket/large", 2, LARGE));
    pass_time(world, SECOND_NS);
}

void world_deinit(struct world *world)
{
    stop_hosts(world, world->gateways, GATEWAYS_MAX);
    stop_hosts(world, world->hosts, world->host_count);
    sim_free(world->sim);
    deinit_hosts(world->hosts, world->machine_count);
    deinit_hosts(world->gateways, GATEWAYS_MAX);
    log_set_sink(NULL, NULL);
}

enum { MACHINES_MIN = 7 }; /* a story can add hosts up to this number */

/* What any story may leave behind. It repairs other faults itself. */
static void repair(struct world *world)
{
    for (uint32_t i = 0; i < world->machine_count; i++) {
        struct host *host = &world->hosts[i];
        sim_clear_faults(host->machine);
        sim_set_clock_offset(host->machine, 0);
        isolate(host, false);
        if (host->is_gone)
            cut_power(host);
        else if (i < world->host_count && !host->running)
            start(host);
    }
    for (uint32_t i = 0; i < GATEWAYS_MAX; i++) {
        sim_set_clock_offset(world->gateways[i].machine, 0);
        isolate(&world->gateways[i], false);
    }
}

static void live(const struct story *story, uint64_t seed, bool has_ending)
{
    struct world world = {.seed = seed,
                          .story = story->name,
                          .host_count = story->hosts,
                          .drive_count = story->drives,
                          .reactor_count = story->reactors,
                          .disk_bytes = story->disk_bytes,
                          .configure = story->configure};
    uint32_t hosts_max = story->hosts_max > story->hosts ? story->hosts_max : story->hosts;
    uint32_t machine_count = hosts_max > MACHINES_MIN ? hosts_max : MACHINES_MIN;
    fprintf(stderr, "seed %" PRIu64 "\r", seed);
    world_begin(&world, machine_count);
    story->tell(&world);
    if (has_ending && world.lacks_ending == NULL) {
        repair(&world);
        world_end(&world, NULL, NULL);
    }
    world_deinit(&world);
}

static int tell_all(int argc, char **argv, const struct story *stories, size_t story_count,
                    bool has_ending)
{
    uint64_t first = 1;
    uint64_t count = 1;
    if ((argc > 1 && text_parse_u64(slice_of_text(argv[1]), UINT32_MAX, &first) != OK) ||
        (argc > 2 && text_parse_u64(slice_of_text(argv[2]), UINT32_MAX, &count) != OK)) {
        fprintf(stderr, "usage: %s [FIRST_SEED [SEEDS [STORY]]]\n", argv[0]);
        return 2;
    }
    unsigned told = 0;
    for (size_t i = 0; i < story_count; i++) {
        if (argc > 3 && strstr(stories[i].name, argv[3]) == NULL)
            continue;
        for (uint64_t seed = first; seed < first + count; seed++, told++)
            live(&stories[i], seed, has_ending);
        printf("%s: ok\n", stories[i].name);
    }
    return told > 0 ? 0 : 2;
}

int stories_main(int argc, char **argv, const struct story *stories, size_t story_count)
{
    return tell_all(argc, argv, stories, story_count, true);
}

int measurements_main(int argc, char **argv, const struct story *stories, size_t story_count)
{
    return tell_all(argc, argv, stories, story_count, false);
}
