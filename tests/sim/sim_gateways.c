/* Gateways in the simulator (I80 to I82). Each story can run under any seed. `sim_cluster
 * --gateways` subjects them to random faults.
 *
 * sim_gateways [FIRST_SEED [SEEDS [STORY]]] */
#include "base/mem.h"
#include "cluster/cluster.h"
#include "meta/gateways.h"
#include "meta/settings.h"
#include "node/traffic.h"
#include "rpc/gateway_id.h"
#include "sim_story.h"
#include "storaged/client.h"

enum { SLOW_BYTES = 3000000, SLOW_SEED = 7 };

static uint64_t id_of(const struct host *host)
{
    return storage_identity_of(node_storage(host->node))->node_id;
}

static struct host *start_gateway(struct world *world, unsigned number)
{
    struct host *gateway = &world->gateways[number];
    start(gateway);
    wait_until(world, is_ready, gateway);
    return gateway;
}

static struct host *leader_of(struct world *world)
{
    uint64_t leader = meta_group_leading_host(node_meta(world->hosts[0].node));
    uint32_t i = 0;
    while (i + 1 < world->host_count && id_of(&world->hosts[i]) != leader)
        i++;
    return &world->hosts[i];
}

/* --- what the metadata holds --- */

struct row_count {
    enum setting_kind kind;
    uint32_t count;
};

static enum err count_rows(struct io *io, struct host *host, void *argument)
{
    struct row_count *rows = argument;
    AUTO(setting_page) page = NULL;
    TRY(meta_setting_list(io, node_meta_client(host->node), rows->kind, 0, &page));
    rows->count = page->count;
    return OK;
}

static uint32_t rows_of(struct world *world, enum setting_kind kind)
{
    struct row_count rows = {.kind = kind};
    CHECK(world, on(&world->hosts[0], count_rows, &rows) == OK);
    return rows.count;
}

/* A block that is written and never committed. */
struct unfinished {
    struct storage_client *client;
    struct block_writer *writer;
    struct block_id id;
    enum block_status status;
};

static enum err begin_block(struct io *io, struct host *host, void *argument)
{
    struct unfinished *block = argument;
    struct block_hint hint = {.bucket_name = SLICE_LITERAL("bucket"), .key = SLICE_LITERAL("key")};
    AUTO(buf) buf = buf_new(LARGE + 8);
    struct block_ref ref;
    struct lease lease;
    body_fill_dense(buf->data, LARGE, 1);
    block->client = storage_client_new(node_storage(host->node));
    TRY(block_writer_open(io, block->client, &hint, LARGE, &block->writer));
    TRY(block_writer_append(io, block->writer, buf, 0, LARGE));
    TRY(block_writer_finish(io, block->writer, &ref, &lease));
    block->id = ref.id;
    return OK;
}

static enum err abandon_block(struct io *io, struct host *host, void *argument)
{
    struct unfinished *block = argument;
    (void)io, (void)host;
    block_writer_free(block->writer);
    storage_client_free(block->client);
    return OK;
}

static enum err find_status(struct io *io, struct host *host, void *argument)
{
    struct unfinished *block = argument;
    return meta_block_status(io, node_meta_client(host->node), &block->id, 1, &block->status);
}

static bool has_open_lease(struct world *world, struct unfinished *block)
{
    CHECK(world, on(&world->hosts[0], find_status, block) == OK);
    return block->status == BLOCK_UNKNOWN;
}

/* --- stories --- */

static void a_gateway_leaves_no_trace(struct world *world)
{
    struct unfinished block;
    AUTO_VALUE(bytes) before = {.max = 1 << 20};
    AUTO_VALUE(bytes) after = {.max = 1 << 20};
    sim_describe_disk(world->gateways[0].machine, &before);
    struct host *gateway = start_gateway(world, 0);
    CHECK(world,
          has(gateway, "/bucket/small", 1, SMALL) && has(gateway, "/bucket/large", 2, LARGE));
    CHECK(world, put(gateway, "/bucket/new", 3, LARGE));
    CHECK(world,
          on(gateway, begin_block, &block) == OK && on(gateway, abandon_block, &block) == OK);
    pass_time(world, 20 * SECOND_NS);
    CHECK(world, rows_of(world, SETTING_GATEWAY) == 1 && has_open_lease(world, &block));
    for (uint32_t i = 0; i < world->host_count; i++)
        CHECK(world,
              cluster_members(node_cluster(world->hosts[i].node))->count == world->host_count);

    gateway->stopping = true;
    wait_until(world, has_ended, gateway);
    CHECK(world, rows_of(world, SETTING_GATEWAY) == 0 && !has_open_lease(world, &block));
    CHECK(world, rows_of(world, SETTING_HOST) == world->host_count);
    CHECK(world, rows_of(world, SETTING_KMS_HOST) == world->host_count);
    CHECK(world, has(&world->hosts[1], "/bucket/new", 3, LARGE));
    sim_describe_disk(gateway->machine, &after);
    CHECK(world, slice_equal(bytes_slice(&before), bytes_slice(&after)) && gateway->restarts == 0);
}

static enum err sum_requests(struct io *io, struct host *host, void *argument)
{
    uint64_t *sum = argument;
    struct host_traffic *reports = mem_alloc_array(NODE_TRAFFIC_HOSTS_MAX, sizeof *reports);
    uint32_t count = node_traffic_collect(io, host->node, reports);
    *sum = 0;
    for (uint32_t i = 0; i < count; i++)
        *sum += reports[i].traffic.requests;
    mem_free(reports);
    return count == host->world->host_count + GATEWAYS_MAX ? OK : ERR_NOT_FOUND;
}

static void every_process_sees_the_traffic_of_the_gateways(struct world *world)
{
    struct host *askers[] = {start_gateway(world, 0), start_gateway(world, 1), &world->hosts[0],
                             &world->hosts[1], &world->hosts[2]};
    uint64_t before = 0;
    uint64_t after = 0;
    CHECK(world, on(askers[0], sum_requests, &before) == OK);
    for (unsigned i = 0; i < GATEWAYS_MAX; i++)
        CHECK(world, call_s3_once(askers[i], "GET", "/bucket/small", 1, SMALL) == 200);
    for (unsigned i = 0; i < sizeof askers / sizeof askers[0]; i++)
        CHECK(world, on(askers[i], sum_requests, &after) == OK && after == before + GATEWAYS_MAX);
}

static enum err read_slowly(struct io *io, struct host *host, void *argument)
{
    struct requester requester = {
        .sim = host->world->sim, .node = host->node, .send_delay_ns = 10 * SECOND_NS};
    struct memory_exchange memory;
    unsigned status = 0;
    (void)argument;
    (void)io_set_deadline(io, 0);
    request_perform(io, &requester, &(struct request){.method = "GET", .target = "/bucket/slow"},
                    &memory, &status);
    uint8_t *content = mem_alloc(SLOW_BYTES + 8);
    body_fill_dense(content, SLOW_BYTES, SLOW_SEED);
    bool is_whole = slice_equal(bytes_slice(&memory.answer), slice_of(content, SLOW_BYTES));
    mem_free(content);
    memory_exchange_deinit(&memory);
    return status == 200 && is_whole ? OK : ERR_CORRUPT;
}

static bool has_finished(void *context)
{
    return ((const struct task *)context)->done;
}

static void begin_download_and_delete(struct world *world, struct task *download)
{
    CHECK(world, put(&world->hosts[0], "/bucket/slow", SLOW_SEED, SLOW_BYTES));
    *download = (struct task){.host = start_gateway(world, 0), .run = read_slowly};
    task_begin(download);
    pass_time(world, SECOND_NS);
    CHECK(world, call_s3(&world->hosts[1], "DELETE", "/bucket/slow", 0, 0) == 204);
}

/* Under odd seeds the coordinator changes meanwhile. */
static void a_download_keeps_its_blocks(struct world *world)
{
    struct task download;
    begin_download_and_delete(world, &download);
    if (world->seed % 2 == 1) {
        struct host *leader = leader_of(world);
        cut_power(leader);
        pass_time(world, 3 * SECOND_NS);
        start(leader);
    }
    wait_until(world, has_finished, &download);
    CHECK(world, download.err == OK);
    CHECK(world, count_reclaimed(world) == 3);
}

static void a_vanished_gateway_holds_nothing_up(struct world *world)
{
    struct task download;
    struct unfinished block;
    begin_download_and_delete(world, &download);
    struct host *writer = start_gateway(world, 1);
    CHECK(world, on(writer, begin_block, &block) == OK && on(writer, abandon_block, &block) == OK);
    cut_power(download.host);
    cut_power(writer);
    pass_time(world, 25 * SECOND_NS);
    CHECK(world, rows_of(world, SETTING_GATEWAY) == 0 && !has_open_lease(world, &block));
    CHECK(world, rows_of(world, SETTING_KMS_HOST) == world->host_count);
    CHECK(world, count_reclaimed(world) == 3 + 3);
}

static void a_gateway_that_is_cut_off_stops_before_it_expires(struct world *world)
{
    struct host *gateway = start_gateway(world, 0);
    uint64_t id = id_of(gateway);
    pass_time(world, sim_draw(world->sim, 5 * SECOND_NS));
    isolate(gateway, true);
    for (unsigned i = 0; rows_of(world, SETTING_GATEWAY) > 0; i++) {
        CHECK(world, i < 100);
        pass_time(world, SECOND_NS / 4);
    }
    uint64_t asked_ns = sim_now_ns(world->sim);
    CHECK(world,
          !is_ready(gateway) && call_s3_once(gateway, "GET", "/bucket/small", 1, SMALL) == 503);
    CHECK(world, sim_now_ns(world->sim) - asked_ns < SECOND_NS);
    isolate(gateway, false);
    CHECK(world, put(gateway, "/bucket/new", 3, LARGE));
    CHECK(world, gateway->restarts == 1 && id_of(gateway) != id);
}

static void cut_links(struct host *gateway, struct host *host)
{
    struct sim_link link = {.cut_until_ns = UINT64_MAX};
    sim_set_link(gateway->machine, host->machine, &link);
    sim_set_link(host->machine, gateway->machine, &link);
}

/* Four hosts tolerate the loss of one. The gateway is not a fifth. */
static void a_gateway_that_misses_two_of_four_hosts_is_not_ready(struct world *world)
{
    struct host *gateway = start_gateway(world, 0);
    uint32_t leader = (uint32_t)(leader_of(world) - world->hosts);
    cut_links(gateway, &world->hosts[(leader + 1) % 4]);
    pass_time(world, 15 * SECOND_NS);
    CHECK(world, is_ready(gateway));
    cut_links(gateway, &world->hosts[(leader + 2) % 4]);
    pass_time(world, 15 * SECOND_NS);
    CHECK(world, !is_ready(gateway));
}

/* Settings may use the space that is reserved for deletions, as renewals do. */
static enum err fill_log(struct io *io, struct host *host, void *argument)
{
    static const uint8_t filler[META_SETTING_BYTES_MAX];
    (void)argument;
    for (size_t bytes = sizeof filler; bytes > 0;) {
        (void)io_set_deadline(io, io_now_ns(io) + 5 * SECOND_NS);
        enum err err = meta_setting_put(io, node_meta_client(host->node), SETTING_ROOT_VARIABLES, 2,
                                        NULL, slice_of(filler, bytes));
        if (err == ERR_NO_SPACE)
            bytes /= 2;
        else
            TRY(err);
    }
    return OK;
}

static void a_gateway_serves_reads_while_the_log_is_full(struct world *world)
{
    struct host *gateway = start_gateway(world, 0);
    struct host *host = leader_of(world);
    for (uint32_t i = 0; i < world->host_count; i++)
        sim_set_fault(world->hosts[i].machine, &(struct sim_fault){.prefix = "", .full = true});
    CHECK(world, on(host, fill_log, NULL) == OK);
    pass_time(world, 40 * SECOND_NS);
    CHECK(world, call_s3_once(gateway, "DELETE", "/bucket/small", 0, 0) == 507);
    CHECK(world, has(host, "/bucket/large", 2, LARGE) && has(gateway, "/bucket/large", 2, LARGE));
    for (uint32_t i = 0; i < world->host_count; i++)
        sim_clear_faults(world->hosts[i].machine);
    pass_time(world, 30 * SECOND_NS);
    CHECK(world, put(gateway, "/bucket/new", 3, LARGE) && gateway->restarts == 0);
}

static void an_outage_of_the_cluster_expires_no_gateway(struct world *world)
{
    struct host *gateway = start_gateway(world, 0);
    for (uint32_t i = 0; i < world->host_count; i++)
        cut_power(&world->hosts[i]);
    start(&world->gateways[1]);
    pass_time(world, 40 * SECOND_NS);
    CHECK(world, !is_ready(gateway) && !is_ready(&world->gateways[1]));
    for (uint32_t i = 0; i < world->host_count; i++)
        start(&world->hosts[i]);
    CHECK(world, put(gateway, "/bucket/new", 3, LARGE) && gateway->restarts == 0);
    CHECK(world, has(&world->gateways[1], "/bucket/new", 3, LARGE));
}

/* The last host comes back empty, so every volume is repaired. */
static void a_repair_waits_for_the_uploads_of_a_gateway(struct world *world)
{
    struct host *gateway = start_gateway(world, 0);
    struct host *emptied = &world->hosts[2];
    struct unfinished block;
    CHECK(world, on(gateway, begin_block, &block) == OK);
    cut_power(emptied);
    CHECK(world, on(emptied, wipe, NULL) == OK);
    kv_memory_world_free(emptied->stores);
    emptied->stores = kv_memory_world_new();
    start(emptied);
    for (unsigned i = 0; gauge_of(leader_of(world), "shale_volumes_repairing") == 0; i++) {
        CHECK(world, i < 900);
        pass_time(world, SECOND_NS);
        wait_until(world, is_united, world);
    }
    pass_time(world, 20 * SECOND_NS);
    CHECK(world, has_open_lease(world, &block));
    CHECK(world, on(gateway, abandon_block, &block) == OK);
    pass_time(world, 40 * SECOND_NS);
    CHECK(world, !has_open_lease(world, &block));
    CHECK(world, gauge_of(leader_of(world), "shale_volumes_repairing") == 0);
}

static void a_gateway_follows_a_recovery(struct world *world)
{
    struct host *gateway = start_gateway(world, 0);
    struct host *third = &world->hosts[2];
    for (uint32_t i = 0; i < world->host_count; i++)
        cut_power(&world->hosts[i]);
    CHECK(world, on(third, recover, NULL) == OK);
    start(third);
    CHECK(world, put(third, "/bucket/small", 10, SMALL));
    CHECK(world, has(gateway, "/bucket/small", 10, SMALL) && gateway->restarts > 0);
    CHECK(world, has(start_gateway(world, 1), "/bucket/small", 10, SMALL));
}

static enum err lose_seal_key(struct io *io, struct host *host, void *argument)
{
    (void)host, (void)argument;
    TRY(io_remove_tree(io, "/d1/seal-key"));
    return io_sync_directory(io, "/d1");
}

/* The hosts then create another key, and store the root credentials of their variables again. */
static void a_gateway_follows_a_new_seal_key(struct world *world)
{
    struct host *gateway = start_gateway(world, 0);
    for (uint32_t i = 0; i < world->host_count; i++) {
        cut_power(&world->hosts[i]);
        CHECK(world, on(&world->hosts[i], lose_seal_key, NULL) == OK);
    }
    world->abandons_seal_key = true;
    start(&world->hosts[0]);
    wait_until(world, is_ready, &world->hosts[0]);
    start(&world->hosts[1]);
    pass_time(world, 20 * SECOND_NS);
    CHECK(world, has(gateway, "/bucket/large", 2, LARGE) && gateway->restarts == 1);
}

static enum err read_clock(struct io *io, struct host *host, void *out_ms)
{
    (void)host;
    *(uint64_t *)out_ms = io_wall_ms(io);
    return OK;
}

/* If its own clock counted, two of three would be an hour ahead. */
static void the_clock_of_a_gateway_has_no_vote(struct world *world)
{
    struct host *gateway = start_gateway(world, 0);
    uint64_t right_ms = 0;
    uint64_t gateway_ms = 0;
    sim_set_clock_offset(gateway->machine, 3600000);
    sim_set_clock_offset(world->hosts[1].machine, 3600000);
    pass_time(world, 20 * SECOND_NS);
    CHECK(world, on(&world->hosts[0], read_clock, &right_ms) == OK);
    CHECK(world, on(gateway, read_clock, &gateway_ms) == OK);
    CHECK(world, gateway_ms < right_ms + 10000 && !is_ready(gateway));
}

static enum err race_for_a_record(struct io *io, struct host *host, void *argument)
{
    struct world *world = host->world;
    struct meta_client *meta = node_meta_client(host->node);
    struct gateway_record seen = {.id = gateway_id_from(2), .name = "first"};
    struct gateway_record next = {.id = gateway_id_from(4), .name = "second"};
    (void)argument;
    TRY(meta_gateway_register(io, meta, &seen));
    TRY(meta_gateway_renew(io, meta, &seen));
    CHECK(world, meta_gateway_expire(io, meta, &seen) == ERR_PRECONDITION);
    seen.renewals++;
    TRY(meta_gateway_expire(io, meta, &seen));
    CHECK(world, meta_gateway_renew(io, meta, &seen) == ERR_STALE);
    TRY(meta_gateway_release(io, meta, &seen));
    TRY(meta_gateway_register(io, meta, &next));
    CHECK(world, next.slot == seen.slot && meta_gateway_renew(io, meta, &seen) == ERR_STALE);
    TRY(meta_gateway_release(io, meta, &seen)); /* late, from an earlier coordinator */
    return meta_gateway_renew(io, meta, &next);
}

static void renewal_and_expiry_exclude_each_other(struct world *world)
{
    CHECK(world, on(&world->hosts[0], race_for_a_record, NULL) == OK);
}

static enum err fill_registry(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    for (uint64_t i = 0; i <= META_GATEWAYS_MAX; i++) {
        struct gateway_record record = {.id = gateway_id_from(2 * i)};
        TRY(meta_gateway_register(io, node_meta_client(host->node), &record));
    }
    return OK;
}

static void a_gateway_waits_for_a_free_slot(struct world *world)
{
    CHECK(world, on(leader_of(world), fill_registry, NULL) == ERR_LIMIT);
    CHECK(world, rows_of(world, SETTING_GATEWAY) == META_GATEWAYS_MAX);
    start(&world->gateways[0]);
    pass_time(world, 2 * SECOND_NS);
    CHECK(world, !is_ready(&world->gateways[0]));
    CHECK(world, has(&world->gateways[0], "/bucket/large", 2, LARGE));
}

static const struct story stories[] = {
    STORY(a_gateway_leaves_no_trace, 3, 1),
    STORY(every_process_sees_the_traffic_of_the_gateways, 3, 1),
    STORY(a_download_keeps_its_blocks, 3, 1),
    STORY(a_vanished_gateway_holds_nothing_up, 3, 1),
    STORY(a_gateway_that_is_cut_off_stops_before_it_expires, 3, 1),
    STORY(a_gateway_that_misses_two_of_four_hosts_is_not_ready, 4, 1),
    STORY(a_gateway_serves_reads_while_the_log_is_full, 3, 1),
    STORY(an_outage_of_the_cluster_expires_no_gateway, 3, 1),
    STORY(a_repair_waits_for_the_uploads_of_a_gateway, 3, 1),
    STORY(a_gateway_follows_a_recovery, 3, 1),
    STORY(a_gateway_follows_a_new_seal_key, 2, 1),
    STORY(the_clock_of_a_gateway_has_no_vote, 2, 1),
    STORY(renewal_and_expiry_exclude_each_other, 3, 1),
    STORY(a_gateway_waits_for_a_free_slot, 3, 1),
};

int main(int argc, char **argv)
{
    return stories_main(argc, argv, stories, sizeof stories / sizeof stories[0]);
}
