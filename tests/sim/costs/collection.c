/* Reclaiming space costs what has changed, and leaves nothing behind. The stories about leaks start
 * no pass of the collector by hand. */
#include "cost.h"
#include "stories.h"

#include "storaged/client.h"

enum {
    BLOCK_BYTES = 17000, /* just too large for the metadata */
    DELETED = 3072,
    FEW_RANGES = 16,
    FREED_WITHIN_S = 10,
    /* An idle lease closes after a minute, and the search looks at the leases every 30 s. */
    SEARCHED_WITHIN_S = 110,
};

/* --- shards --- */

static enum err add_records(struct io *io, struct host *host, void *count)
{
    struct drive_status status[2];
    uint32_t drive_count = storage_drives(io, node_storage(host->node), status, 2);
    for (uint32_t i = 0; i < drive_count; i++)
        *(uint64_t *)count += status[i].record_count;
    return OK;
}

static uint64_t count_records(struct world *world)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < world->host_count; i++)
        CHECK(world, on(&world->hosts[i], add_records, &count) == OK);
    return count;
}

/* Rows reach the index within a second. */
static uint64_t count_settled_records(struct world *world)
{
    pass_time(world, 2 * SECOND_NS);
    return count_records(world);
}

static void await_records(struct world *world, uint64_t count, unsigned seconds)
{
    uint64_t until_ns = sim_now_ns(world->sim) + seconds * SECOND_NS;
    while (count_records(world) > count) {
        CHECK(world, sim_now_ns(world->sim) < until_ns);
        pass_time(world, SECOND_NS / 10);
    }
    CHECK(world, count_records(world) == count);
}

static void put_blocks(struct host *host, uint32_t first, uint32_t count)
{
    send_requests(host, (struct requests){"PUT", first, count, BLOCK_BYTES, 64});
}

/* Until new records have been searched, which is a cost of their PUT. */
static void settle(struct world *world)
{
    pass_time(world, SEARCHED_WITHIN_S * SECOND_NS);
}

/* --- the cost of a deletion --- */

/* Each host sends a share, so that it does not matter which ones lead. With one request in flight,
 * no scale gains from group commit. */
static struct cost cost_of_deletion(struct world *world, uint32_t first, uint32_t count)
{
    uint64_t records = count_settled_records(world);
    uint32_t share = count / world->host_count;
    for (uint32_t i = 0; i < world->host_count; i++) /* which also opens its sessions */
        put_blocks(&world->hosts[i], first + i * share, share);
    pass_time(world, 5 * SECOND_NS);
    struct cost idle = cost_of_idle_minute(world, 10);
    struct cost start = cost_so_far(world);
    for (uint32_t i = 0; i < world->host_count; i++)
        send_requests(&world->hosts[i],
                      (struct requests){"DELETE", first + i * share, share, 0, 1});
    await_records(world, records, FREED_WITHIN_S);
    pass_time(world, SECOND_NS / 2); /* the free lists forget the blocks */
    return cost_of_each(cost_since(world, start), idle, count);
}

/* A new log segment is filled with zeros, which outweighs a short run. Two runs fit one segment. */
static struct cost cost_within_a_segment(struct world *world, uint32_t count)
{
    struct cost first = cost_of_deletion(world, 0, count);
    struct cost second = cost_of_deletion(world, 0, count);
    return first.bytes_written < second.bytes_written ? first : second;
}

void deletions_cost_the_same_with_more_objects(struct world *world)
{
    enum { COUNT = 300 };
    struct cost small = cost_within_a_segment(world, COUNT);
    put_blocks(&world->hosts[0], COUNT, 9 * COUNT);
    settle(world);
    expect_cost_within(world, "DELETE", small, cost_within_a_segment(world, COUNT), 1.5);
}

static void compare_deletions(struct world *world, uint32_t range_count, uint32_t count)
{
    struct cost small = cost_of_deletion(world, 0, count);
    split_evenly(&world->hosts[0], range_count);
    expect_cost_within(world, "DELETE", small, cost_of_deletion(world, 0, count), 1.5);
}

void deletions_cost_the_same_with_16_ranges(struct world *world)
{
    compare_deletions(world, FEW_RANGES, DELETED / 8);
}

void deletions_cost_the_same_with_256_ranges(struct world *world)
{
    compare_deletions(world, 256, DELETED);
}

/* --- the cost of the search for orphans --- */

static struct cost cost_of_idle_half_hour(struct world *world)
{
    settle(world);
    return cost_of_idle_minute(world, 30 * 60);
}

void idling_costs_the_same_with_more_blocks(struct world *world)
{
    enum { COUNT = 600 }; /* more than the estimate of a range's size samples */
    put_blocks(&world->hosts[0], 0, COUNT);
    struct cost small = cost_of_idle_half_hour(world);
    put_blocks(&world->hosts[0], COUNT, 9 * COUNT);
    expect_cost_within(world, "idle minute", small, cost_of_idle_half_hour(world), 1.05);
}

void a_single_host_idles_as_cheaply_with_more_blocks(struct world *world)
{
    idling_costs_the_same_with_more_blocks(world);
}

/* This is the pass that follows a restart. */
static struct cost cost_of_pass(struct world *world, uint32_t count)
{
    struct cost idle = cost_of_idle_minute(world, 5);
    struct cost start = cost_so_far(world);
    CHECK(world, on(&world->hosts[0], collect, NULL) == OK);
    return cost_of_each(cost_since(world, start), idle, count);
}

void a_full_search_costs_the_same_with_more_ranges(struct world *world)
{
    enum { COUNT = 2000 };
    put_blocks(&world->hosts[0], 0, COUNT);
    split_evenly(&world->hosts[0], 2);
    struct cost small = cost_of_pass(world, COUNT);
    split_evenly(&world->hosts[0], FEW_RANGES);
    expect_cost_within(world, "searched shard", small, cost_of_pass(world, COUNT), 1.5);
}

/* --- nothing is left behind --- */

static enum err write_orphan(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    struct storage_client *client = storage_client_new(node_storage(host->node));
    struct block_hint hint = {.bucket_name = SLICE_LITERAL("bucket"), .key = SLICE_LITERAL("lost")};
    struct block_writer *writer = NULL;
    AUTO(buf) buf = buf_new(BLOCK_BYTES);
    body_fill_dense(buf->data, BLOCK_BYTES, 1);
    enum err err = block_writer_open(io, client, &hint, BLOCK_BYTES, &writer);
    if (err == OK)
        err = block_writer_append(io, writer, buf, 0, BLOCK_BYTES);
    if (err == OK)
        err = block_writer_finish(io, writer, &(struct block_ref){0}, &(struct lease){0});
    block_writer_free(writer);
    storage_client_free(client);
    return err;
}

void an_orphan_goes_when_its_lease_has_closed(struct world *world)
{
    split_evenly(&world->hosts[0], 2);
    uint64_t records = count_settled_records(world);
    CHECK(world, on(&world->hosts[1], write_orphan, NULL) == OK);
    CHECK(world, count_settled_records(world) > records);
    await_records(world, records, SEARCHED_WITHIN_S);
}

/* Only the memory of the hosts knew of the new records. */
void an_orphan_is_found_again_after_a_crash(struct world *world)
{
    split_evenly(&world->hosts[0], 2);
    uint64_t records = count_settled_records(world);
    CHECK(world, on(&world->hosts[1], write_orphan, NULL) == OK);
    for (uint32_t i = 0; i < world->host_count; i++)
        cut_power(&world->hosts[i]);
    for (uint32_t i = 0; i < world->host_count; i++)
        start(&world->hosts[i]);
    wait_until(world, is_united, world);
    await_records(world, records, SEARCHED_WITHIN_S);
}

/* The other hosts keep running, and must notice that the writer's next start closes its lease. */
void an_orphan_goes_when_its_dead_writer_returns(struct world *world)
{
    struct host *writer = &world->hosts[1];
    CHECK(world, call_s3(writer, "DELETE", "/bucket/small", 0, 0) == 204); /* or it is packed */
    uint64_t records = count_settled_records(world);
    CHECK(world, on(writer, write_orphan, NULL) == OK);
    cut_power(writer);
    pass_time(world, 5 * 60 * SECOND_NS);
    start(writer);
    wait_until(world, is_united, world);
    await_records(world, records, SEARCHED_WITHIN_S);
}

/* The partitioned host never restarts, and those that have skipped its drive forget that. */
void a_partitioned_drive_catches_up(struct world *world)
{
    enum { COUNT = 20 };
    struct host *away = &world->hosts[2];
    uint64_t records = count_settled_records(world);
    put_blocks(&world->hosts[0], 0, COUNT);
    settle(world);
    isolate(away, true);
    pass_time(world, 20 * SECOND_NS);
    send_requests(&world->hosts[0], (struct requests){"DELETE", 0, COUNT, 0, 1});
    await_records(world, records + COUNT, 30);
    pass_time(world, 2 * SECOND_NS); /* the free list forgets the blocks */
    for (uint32_t i = 0; i < 2; i++) {
        cut_power(&world->hosts[i]);
        start(&world->hosts[i]);
    }
    isolate(away, false);
    wait_until(world, is_united, world);
    await_records(world, records, 30);
}

static enum err copy_large(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    struct requester requester = {.sim = host->world->sim, .node = host->node, .at_once = true};
    struct request request = {.method = "PUT",
                              .target = "/bucket/0",
                              .headers = {{"x-amz-copy-source", "/bucket/large"}}};
    struct memory_exchange memory;
    unsigned status = 0;
    request_perform(io, &requester, &request, &memory, &status);
    memory_exchange_deinit(&memory);
    return status == 200 ? OK : ERR_INVALID;
}

void a_shared_block_is_freed_as_promptly_as_others(struct world *world)
{
    struct host *host = &world->hosts[0];
    CHECK(world, on(host, copy_large, NULL) == OK);
    split_evenly(host, 4);
    CHECK(world, group_of_key(host, "0") != group_of_key(host, "large"));
    CHECK(world, call_s3(host, "DELETE", "/bucket/large", 0, 0) == 204);
    pass_time(world, FREED_WITHIN_S * SECOND_NS);
    CHECK(world, has(host, "/bucket/0", 2, LARGE));
    CHECK(world, call_s3(host, "DELETE", "/bucket/0", 0, 0) == 204);
    await_records(world, 0, FREED_WITHIN_S);
}
