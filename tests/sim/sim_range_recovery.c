/* Forced recoveries in a cluster with several key ranges (I106, I107).
 *
 * sim_range_recovery [FIRST_SEED [SEEDS [STORY]]] */
#include "meta/range_recovery.h"
#include "meta/recovery.h"
#include "node/health.h"
#include "sim_story_ranges.h"

static enum err recover_range(struct io *io, struct host *host, void *order)
{
    return meta_ranges_recover(io, node_meta_client(host->node), node_meta(host->node), order, 1,
                               NULL);
}

static enum err check_recovery(struct io *io, struct host *host, void *order)
{
    return meta_ranges_check_recovery(io, node_meta_client(host->node), node_meta(host->node),
                                      order, 1);
}

static void recover_key(struct host *host, const char *key)
{
    struct range_order attempt = {.group = group_of_key(host, key)};
    CHECK(host->world, on(host, recover_range, &attempt) == OK);
    CHECK(host->world, attempt.successor > attempt.group);
    CHECK(host->world, group_of_key(host, key) == attempt.successor);
}

static void stop(struct host *host)
{
    cut_power(host);
    host->node = NULL;
}

static void stop_all(struct world *world)
{
    for (uint32_t i = 0; i < world->host_count; i++)
        stop(&world->hosts[i]);
}

static void start_and_unite(struct world *world, uint32_t from, uint32_t to)
{
    for (uint32_t i = from; i < to; i++)
        start(&world->hosts[i]);
    wait_until(world, is_united, world);
}

static void accept_recovery(struct host *host)
{
    struct meta_recovery record;
    CHECK(host->world, on(host, find_record, &record) == OK && record.holds);
    CHECK(host->world, on(host, accept_loss, &record) == OK);
}

static enum err assess(struct io *io, struct host *host, void *assessment)
{
    *(struct assessment *)assessment = node_metadata_health(io, host->node);
    return OK;
}

/* --- stories --- */

/* The root and both ranges lose their majority. The lost hosts return with their old replicas. */
static void the_last_host_recovers_every_range(struct world *world)
{
    struct host *last = &world->hosts[2];
    split_at(last, "m");
    split_at(last, "t");
    CHECK(world, put(last, "/bucket/x", 3, LARGE));
    CHECK(world, on(last, recover_range, &(struct range_order){.group = group_of_key(last, "x")}) ==
                     ERR_EXISTS);
    pass_time(world, SECOND_NS);
    stop_all(world);
    CHECK(world, on(last, recover, NULL) == OK);
    start(last);
    CHECK(world, call_s3(last, "HEAD", "/bucket/large", 0, 0) == 200);
    CHECK(world, call_s3_once(last, "GET", "/bucket/small", 1, SMALL) == 503);

    recover_key(last, world->seed % 2 == 1 ? "x" : "small");
    recover_key(last, world->seed % 2 == 1 ? "small" : "x");
    CHECK(world, has(last, "/bucket/small", 1, SMALL) && put(last, "/bucket/y", 4, SMALL));
    start_and_unite(world, 0, 2);
    for (uint32_t i = 0; i < 3; i++) {
        struct host *host = &world->hosts[i];
        CHECK(world, has(host, "/bucket/x", 3, LARGE) && has(host, "/bucket/y", 4, SMALL));
        wait_until_aside(host, 2);
    }
    settle_ranges(last);
    split_at(last, "y");
    stop(last);
    CHECK(world, has(&world->hosts[0], "/bucket/y", 4, SMALL));
    start_and_unite(world, 2, 3);
}

/* The survivor's replica has missed a write, and that its lease was closed. Its host stored a
 * shard, so the block is in a volume that stays in use. */
static void blocks_of_lost_writes_stay_until_the_loss_is_accepted(struct world *world)
{
    struct host *first = &world->hosts[0];
    struct host *survivor = &world->hosts[2];
    split_at(first, "m");
    sim_set_fault(survivor->machine,
                  &(struct sim_fault){.prefix = "/d1/ranges", .latency_ns = 400 * SECOND_NS});
    for (unsigned i = 0; i < 16; i++) /* a power cut may keep the log writes that are in flight */
        CHECK(world, put(first, "/bucket/padding", 4, SMALL));
    CHECK(world, put(first, "/bucket/missed", 3, LARGE));
    stop(first);
    start(first);
    wait_until(world, is_ready, first);
    pass_time(world, 5 * SECOND_NS);
    stop_all(world);
    sim_clear_faults(survivor->machine);
    for (uint32_t i = 0; i < 2; i++)
        CHECK(world, on(&world->hosts[i], remove_ranges, NULL) == OK);
    start_and_unite(world, 0, 3);
    struct range_order attempt = {.group = group_of_key(first, "m")};
    CHECK(world, on(first, recover_range, &attempt) == ERR_PRECONDITION);

    recover_key(survivor, "m");
    CHECK(world, lacks(first, "/bucket/missed") && has(first, "/bucket/small", 1, SMALL));
    CHECK(world, count_reclaimed(world) == 0);
    accept_recovery(first);
    CHECK(world, count_reclaimed(world) > 0);
    CHECK(world, has(first, "/bucket/large", 2, LARGE));
}

/* The old majority returns after the group was retired, but before it was replaced. */
static void a_retired_group_never_serves_again(struct world *world)
{
    struct host *first = &world->hosts[0];
    struct host *last = &world->hosts[2];
    split_at(last, "m");
    stop_all(world);
    CHECK(world, on(last, recover, NULL) == OK);
    start(last);
    struct range_order attempt = {.group = group_of_key(last, "m")};
    struct task task = {.host = last, .run = recover_range, .argument = &attempt};
    task_begin(&task);
    pass_time(world, 10 * SECOND_NS);
    CHECK(world, !task.done);
    stop(last);
    start_and_unite(world, 0, 3);
    for (unsigned i = 0; i < 6; i++) {
        pass_time(world, 2 * SECOND_NS);
        CHECK(world, call_s3_once(&world->hosts[i % 3], "PUT", "/bucket/x", 3, SMALL) == 503);
    }
    struct assessment health;
    CHECK(world, on(first, assess, &health) == OK && health.tolerates.hosts < 0);
    recover_key(first, "m");
    CHECK(world, has(last, "/bucket/small", 1, SMALL) && lacks(last, "/bucket/x"));
}

/* The retirement cannot be undone, so the check for space comes first. */
static void a_recovery_without_space_changes_nothing(struct world *world)
{
    struct host *last = &world->hosts[2];
    split_at(last, "m");
    stop_all(world);
    CHECK(world, on(last, recover, NULL) == OK);
    start(last);
    struct range_order attempt = {.group = group_of_key(last, "m")};
    sim_set_fault(last->machine,
                  &(struct sim_fault){.prefix = "/d1", .taken_bytes = UINT64_C(1) << 50});
    CHECK(world, on(last, check_recovery, &attempt) == ERR_NO_SPACE);
    CHECK(world, on(last, recover_range, &attempt) == ERR_NO_SPACE);
    sim_clear_faults(last->machine);
    start_and_unite(world, 0, 2);
    pass_time(world, 10 * SECOND_NS);
    CHECK(world, has(&world->hosts[0], "/bucket/small", 1, SMALL));
}

/* The recovered root has missed a split of its own, one of another range, and a bucket's
 * deletion. */
static void a_recovered_root_learns_what_the_ranges_know(struct world *world)
{
    struct host *first = &world->hosts[0];
    struct host *last = &world->hosts[2];
    split_at(first, "m");
    CHECK(world, put(first, "/other", 0, 0));
    if (world->seed % 2 == 0)
        begin_split_at(last, "f");
    CHECK(world, count_ranges(last) == 2);
    isolate(last, true);
    if (world->seed % 2 == 1)
        begin_split_at(first, "f");
    begin_split_at(first, "t");
    wait_for_ranges(first, 4);
    uint64_t adopted = group_of_key(first, "g");
    uint64_t kept = group_of_key(first, "x");
    CHECK(world, put(first, "/bucket/g", 3, SMALL) && put(first, "/bucket/x", 4, LARGE));
    CHECK(world, call_s3(first, "DELETE", "/other", 0, 0) == 204);
    stop_all(world);
    isolate(last, false);

    CHECK(world, on(last, recover, NULL) == OK);
    start_and_unite(world, 0, 3);
    wait_for_ranges(first, 4);
    CHECK(world, group_of_key(last, "x") == kept && has(last, "/bucket/x", 4, LARGE));
    CHECK(world, has(first, "/bucket/large", 2, LARGE));
    CHECK(world, group_of_key(first, "g") == adopted && has(first, "/bucket/g", 3, SMALL));
    wait_until_aside(first, 0);
    pass_time(world, 5 * SECOND_NS); /* the coordinator reopens the bucket in its range */
    CHECK(world, put(last, "/other/key", 5, SMALL));
    settle_ranges(first);
    split_at(first, "c");
    CHECK(world, group_of_key(first, "c") > kept && group_of_key(first, "c") > adopted);
    accept_recovery(first);
    (void)count_reclaimed(world); /* only to let the collectors run */
    CHECK(world, has(last, "/bucket/x", 4, LARGE) && has(last, "/bucket/large", 2, LARGE));
}

static const struct story stories[] = {
    STORY(the_last_host_recovers_every_range, 3, 1),
    STORY(blocks_of_lost_writes_stay_until_the_loss_is_accepted, 3, 1),
    STORY(a_retired_group_never_serves_again, 3, 1),
    STORY(a_recovery_without_space_changes_nothing, 3, 1),
    STORY(a_recovered_root_learns_what_the_ranges_know, 3, 1),
};

int main(int argc, char **argv)
{
    return stories_main(argc, argv, stories, sizeof stories / sizeof stories[0]);
}
