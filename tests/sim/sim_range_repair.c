/* Repair while a key range is down or a recovery holds blocks (I110, I111). The profile is 2+1, so
 * a block survives two replaced hosts only if the first rebuild has included it.
 *
 * sim_range_repair [FIRST_SEED [SEEDS [STORY]]] */
#include "base/hash.h"
#include "base/host_role.h"
#include "base/mem.h"
#include "meta/collection.h"
#include "meta/range_recovery.h"
#include "meta/reencode.h"
#include "meta/volumes.h"
#include "meta/voters.h"
#include "node/removal.h"
#include "sim_story_ranges.h"
#include "storaged/drive_records.h"
#include "storaged/rebalance.h"

enum { REBUILD_S = 40, STRAY_BYTES = 20000, MANY = RECORD_PAGE_MAX * 3 };

static void stop(struct host *host)
{
    cut_power(host);
    host->node = NULL;
}

/* The keys from "m" on, among them /bucket/x, keep only the replica of the last host. */
static struct host *take_range_down(struct world *world)
{
    struct host *last = &world->hosts[2];
    split_at(last, "m");
    CHECK(world, put(&world->hosts[0], "/bucket/x", 3, LARGE));
    pass_time(world, SECOND_NS);
    for (uint32_t i = 0; i < 3; i++)
        stop(&world->hosts[i]);
    for (uint32_t i = 0; i < 2; i++)
        CHECK(world, on(&world->hosts[i], remove_ranges, NULL) == OK);
    for (uint32_t i = 0; i < 3; i++)
        start(&world->hosts[i]);
    wait_until(world, is_united, world);
    CHECK(world, call_s3_once(last, "GET", "/bucket/x", 3, LARGE) == 503);
    return last;
}

static void replace(struct host *host)
{
    stop(host);
    CHECK(host->world, on(host, wipe, NULL) == OK);
    start(host);
    wait_until(host->world, is_united, host->world);
    pass_time(host->world, REBUILD_S * SECOND_NS);
}

static enum err count_volumes(struct io *io, struct host *host, void *count)
{
    AUTO(volume_page) page = NULL;
    TRY(meta_volume_list(io, node_meta_client(host->node), &page));
    *(uint32_t *)count = page->count;
    return OK;
}

/* --- blocks without an object --- */

struct strays {
    uint32_t count;
    struct block_ref *refs;
    /* Runs before the shards of a block are written; may be NULL. */
    enum err (*interrupt)(struct io *io, struct host *host, struct block_id block);
    struct block_id begun; /* the first id of the last block */
    struct lease lease;    /* of the last block */
};

static enum err write_stray(struct io *io, struct host *host, struct storage_client *client,
                            struct strays *strays, uint32_t index)
{
    struct block_hint hint = {
        .bucket_name = SLICE_LITERAL("none"), .key = SLICE_LITERAL("stray"), .ordinal = 1};
    AUTO(block_writer) writer = NULL;
    AUTO(buf) buf = buf_new(STRAY_BYTES);
    body_fill_distinct(buf->data, STRAY_BYTES, index);
    TRY(block_writer_open(io, client, &hint, STRAY_BYTES, &writer));
    strays->begun = block_writer_id(writer);
    if (strays->interrupt != NULL)
        TRY(strays->interrupt(io, host, strays->begun));
    TRY(block_writer_append(io, writer, buf, 0, STRAY_BYTES));
    return block_writer_finish(io, writer, &strays->refs[index], &strays->lease);
}

static enum err write_strays(struct io *io, struct host *host, void *argument)
{
    struct strays *strays = argument;
    struct storage_client *client = storage_client_new(node_storage(host->node));
    enum err err = OK;
    for (uint32_t i = 0; err == OK && i < strays->count; i++)
        err = write_stray(io, host, client, strays, i);
    storage_client_free(client);
    return err;
}

static enum err read_strays(struct io *io, struct host *host, void *argument)
{
    const struct strays *strays = argument;
    struct storage_client *client = storage_client_new(node_storage(host->node));
    enum err err = OK;
    for (uint32_t i = 0; err == OK && i < strays->count; i++) {
        struct stray_reader *reader = stray_reader_new(client);
        AUTO(buf) buf = NULL;
        size_t at = 0;
        err = stray_read(io, reader, &strays->refs[i], 0, STRAY_BYTES, &buf, &at);
        stray_reader_free(reader);
        struct hash128 hash =
            hash128_of(err == OK ? buf_slice(buf, at, STRAY_BYTES) : (struct slice){0});
        CHECK(host->world, hash128_equal(&hash, &strays->refs[i].hash));
    }
    storage_client_free(client);
    return err;
}

/* --- stories --- */

static void hosts_are_replaced_while_a_range_is_down(struct world *world)
{
    struct host *last = take_range_down(world);
    for (uint32_t i = 0; i < 2; i++) {
        /* The host takes an open lease with it. */
        CHECK(world, put(&world->hosts[i], i == 0 ? "/bucket/a" : "/bucket/b", 4, LARGE));
        replace(&world->hosts[i]);
    }
    CHECK(world, has(last, "/bucket/large", 2, LARGE) && has(last, "/bucket/a", 4, LARGE));
    recover_range_of(last, "x");
    CHECK(world, has(last, "/bucket/x", 3, LARGE));
}

static void writes_continue_and_idle_volumes_do_not_multiply(struct world *world)
{
    struct host *last = take_range_down(world);
    uint32_t counts[4];
    for (uint32_t i = 0; i < 4; i++) {
        pass_time(world, 70 * SECOND_NS); /* idle leases are given back */
        CHECK(world, put(last, "/bucket/a", i, LARGE));
        CHECK(world, on(last, count_volumes, &counts[i]) == OK && counts[i] == counts[0]);
    }
    recover_range_of(last, "x");
}

static void rebuilds_carry_what_the_hold_keeps(struct world *world)
{
    struct host *last = take_range_down(world);
    struct strays strays = {.count = MANY, .refs = mem_alloc_array(MANY, sizeof *strays.refs)};
    CHECK(world, on(last, write_strays, &strays) == OK);
    recover_range_of(last, "x");
    settle_ranges(last);
    replace(&world->hosts[0]);
    replace(&world->hosts[1]);
    CHECK(world, on(last, read_strays, &strays) == OK);
    mem_free(strays.refs);
}

/* What a worker does if it cannot reach the writer. */
static enum err overtake_writer(struct io *io, struct host *host, struct block_id block)
{
    struct meta_client *meta = node_meta_client(host->node);
    struct volume volume;
    bool is_closed = true;
    TRY(meta_volume_find(io, meta, block.volume, &volume));
    TRY(meta_repair_start(io, meta, volume.id, 1, volume.slots, &volume));
    CHECK(host->world, meta_repair_done_closing(io, meta, volume.id, volume.repair.id, &volume) ==
                           ERR_NOT_EMPTY);
    TRY(meta_lease_close_available(io, meta, volume.id, &is_closed));
    CHECK(host->world, !is_closed);
    struct record_page *page = mem_new(struct record_page);
    for (unsigned slot = 0; slot < (unsigned)volume.data_shards + volume.parity_shards; slot++)
        CHECK(host->world, storage_list_records(io, node_storage(host->node), &volume.slots[slot],
                                                block, RECORD_PAGE_MAX, page) == OK);
    mem_free(page);
    return host->world->seed % 2 == 1
               ? OK
               : meta_repair_done_closing(io, meta, volume.id, volume.repair.id, &volume);
}

static enum err overtake_by_reencoding(struct io *io, struct host *host, struct block_id block)
{
    struct meta_client *meta = node_meta_client(host->node);
    struct volume volume;
    TRY(meta_volume_seal(io, meta, block.volume, &volume));
    struct reencode_request request = {.source = volume.id,
                                       .end = UINT64_MAX,
                                       .data_shards = 1,
                                       .parity_shards = 1,
                                       .slots = {volume.slots[0], volume.slots[1]}};
    struct volume job;
    CHECK(host->world, meta_reencode_start(io, meta, &request, &job) == ERR_NOT_EMPTY);
    TRY(meta_lease_close_available(io, meta, volume.id, &(bool){false}));
    TRY(meta_reencode_start(io, meta, &request, &job));
    struct record_page *page = mem_new(struct record_page);
    for (unsigned slot = 0; slot < (unsigned)volume.data_shards + volume.parity_shards; slot++)
        CHECK(host->world, storage_list_records(io, node_storage(host->node), &volume.slots[slot],
                                                block, RECORD_PAGE_MAX, page) == OK);
    mem_free(page);
    return OK;
}

static void a_write_that_a_reencoding_has_missed_starts_again(struct world *world)
{
    struct host *last = take_range_down(world);
    struct block_ref ref;
    struct strays strays = {.count = 1, .refs = &ref, .interrupt = overtake_by_reencoding};
    CHECK(world, on(last, write_strays, &strays) == OK);
    CHECK(world, !block_id_equal(ref.id, strays.begun));
    CHECK(world, on(last, read_strays, &strays) == OK);
    recover_range_of(last, "x");
}

static void a_write_that_a_repair_has_missed_starts_again(struct world *world)
{
    struct host *last = take_range_down(world);
    struct block_ref ref;
    struct strays strays = {.count = 1, .refs = &ref, .interrupt = overtake_writer};
    CHECK(world, on(last, write_strays, &strays) == OK);
    CHECK(world, !block_id_equal(ref.id, strays.begun));
    CHECK(world, on(last, read_strays, &strays) == OK);
    recover_range_of(last, "x");
}

/* Retries until the range responds. */
static enum err commit_stray(struct io *io, struct host *host, void *argument)
{
    struct strays *strays = argument;
    struct meta_client *meta = node_meta_client(host->node);
    struct bucket bucket;
    struct object_written written;
    enum err err = ERR_TIMEOUT;
    while (meta_err_passes(err) && io_sleep_ms(io, 1) == OK) {
        err = meta_bucket_find(io, meta, SLICE_LITERAL("bucket"), &bucket);
        if (err == OK)
            err = meta_object_put(io, meta,
                                  &(struct object_put){.bucket_id = bucket.id,
                                                       .key = SLICE_LITERAL("y"),
                                                       .bytes = STRAY_BYTES,
                                                       .blocks = strays->refs,
                                                       .leases = &strays->lease,
                                                       .block_count = 1},
                                  &written);
    }
    return err;
}

/* A slot has moved since the block was written, and every slot has its shard. */
static enum err expect_rebuilt(struct io *io, struct host *host, void *argument)
{
    const struct strays *strays = argument;
    struct block_id block = strays->refs[0].id;
    struct volume volume;
    bool has_moved = false;
    TRY(meta_volume_find(io, node_meta_client(host->node), block.volume, &volume));
    struct record_page *page = mem_new(struct record_page);
    for (unsigned slot = 0; slot < (unsigned)volume.data_shards + volume.parity_shards; slot++) {
        has_moved |= volume.slot_epochs[slot] > strays->lease.epoch;
        CHECK(host->world, storage_list_records(io, node_storage(host->node), &volume.slots[slot],
                                                block, RECORD_PAGE_MAX, page) == OK);
        CHECK(host->world, page->count > 0 && block_id_equal(page->records[0].block, block));
    }
    mem_free(page);
    return has_moved ? OK : ERR_BUSY;
}

static enum err remove_tree(struct io *io, struct host *host, void *path)
{
    (void)host;
    enum err err = io_remove_tree(io, path);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* The commit races with the refusal of its lease, so the story repeats until it has won. */
static void a_late_commit_finds_its_block_rebuilt(struct world *world)
{
    struct host *second = &world->hosts[1];
    struct host *last = &world->hosts[2];
    struct block_ref ref;
    struct strays strays = {.count = 1, .refs = &ref};
    split_at(last, "m");
    AUTO_STRING replica =
        mem_format("/d1/ranges/%016llx", (unsigned long long)group_of_key(last, "y"));
    enum err err = ERR_STALE;
    for (unsigned round = 0; err != OK; round++) {
        CHECK(world, round < 20);
        settle_ranges(last);
        CHECK(world, on(last, write_strays, &strays) == OK);
        stop(&world->hosts[0]);
        stop(second);
        CHECK(world, sim_move_directory(second->machine, replica, "/away") == OK);
        start(second);
        replace(&world->hosts[0]);
        CHECK(world, on(last, expect_rebuilt, &strays) == OK);
        CHECK(world, call_s3_once(last, "GET", "/bucket/y", 0, 0) == 503);
        stop(second);
        CHECK(world, on(second, remove_tree, replica) == OK);
        CHECK(world, sim_move_directory(second->machine, "/away", replica) == OK);
        start(second);
        err = on(last, commit_stray, &strays);
        wait_until(world, is_united, world);
    }
    (void)count_reclaimed(world); /* only to let the collectors run */
    CHECK(world, on(last, expect_rebuilt, &strays) == OK);
    stop(second);
    CHECK(world, on(last, read_strays, &strays) == OK);
}

static enum err remove_segments(struct io *io, struct host *host, void *argument)
{
    (void)host, (void)argument;
    TRY(io_remove_tree(io, "/d1/segments"));
    TRY(io_make_directory(io, "/d1/segments"));
    return io_sync_directory(io, "/d1");
}

static enum err scrub(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    struct scrub_status status = {.running = true};
    TRY(storage_scrub(io, node_storage(host->node)));
    while (storage_scrub_state(io, node_storage(host->node), &status, 1) == 1 && status.running)
        TRY(io_sleep_ms(io, 100));
    return OK;
}

static void lost_shards_are_mended_while_a_range_is_down(struct world *world)
{
    struct host *last = take_range_down(world);
    for (uint32_t i = 0; i < 2; i++) {
        struct host *host = &world->hosts[i];
        stop(host);
        CHECK(world, on(host, remove_segments, NULL) == OK);
        start(host);
        wait_until(world, is_united, world);
        if (world->seed % 2 == 0) /* otherwise the inventory finds them */
            CHECK(world, on(host, scrub, NULL) == OK);
        pass_time(world, 20 * SECOND_NS);
    }
    recover_range_of(last, "x");
    CHECK(world, has(last, "/bucket/large", 2, LARGE) && has(last, "/bucket/x", 3, LARGE));
}

static uint64_t count_of(const struct host *host, const char *name)
{
    return counter_value(metrics_counter(host->metrics, name, NULL, ""));
}

/* Without its range, such a record cannot be told from one that was punched before a crash. */
static void an_unreadable_record_of_a_down_range_is_mended_without_alarm(struct world *world)
{
    struct host *host = &world->hosts[0];
    CHECK(world, call_s3(host, "DELETE", "/bucket/large", 0, 0) == 204);
    pass_time(world, 10 * SECOND_NS);
    struct host *last = take_range_down(world);
    for (unsigned segment = 1; segment < 8; segment++) {
        AUTO_STRING path = mem_format("/d1/segments/%016x.seg", segment);
        for (uint64_t at = 20000; at < UINT64_C(2) * LARGE; at += 20000)
            (void)sim_flip_bit(host->machine, path, 8 * at); /* most files do not exist */
    }
    CHECK(world, on(host, scrub, NULL) == OK);
    pass_time(world, 20 * SECOND_NS);
    CHECK(world, count_of(host, "shale_scrub_errors_total") == 0);
    recover_range_of(last, "x");
    stop(&world->hosts[1]);
    CHECK(world, has(last, "/bucket/x", 3, LARGE));
    start(&world->hosts[1]);
    wait_until(world, is_united, world);
}

/* --- removing hosts (I133) --- */

static uint64_t id_of(const struct host *host)
{
    return storage_identity_of(node_storage(host->node))->node_id;
}

static enum err remove_host(struct io *io, struct host *host, void *leaving)
{
    AUTO_STRING address = mem_format("%s:9100", ((const struct host *)leaving)->name);
    struct removal_request request = {
        .names = {slice_of_text(address)}, .name_count = 1, .allows_lower_parity = true};
    struct removal_outcome *outcome = mem_new(struct removal_outcome);
    enum err err = node_remove_hosts(io, host->node, &request, outcome);
    mem_free(outcome);
    return err;
}

static bool has_no_removal(void *host)
{
    const struct host_removals *removals = node_removals(((const struct host *)host)->node);
    return removals->count == 0 && removals->removed_count > 0;
}

static bool may_exit(void *host)
{
    return node_was_removed(((const struct host *)host)->node);
}

static enum err expect_blocked_by_range(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    struct rebalance_status *status = mem_new(struct rebalance_status);
    enum err err = rebalance_status(io, node_storage(host->node), true, status);
    CHECK(host->world, err == OK && status->state == REBALANCE_BLOCKED);
    CHECK(host->world, strstr(status->backlog.blocked, "a key range is unavailable") != NULL);
    mem_free(status);
    return err;
}

/* The hosts after the third only store shards, and the fourth has two drives. */
static void configure_uneven(struct host *host, struct node_options *options)
{
    if (host - host->world->hosts >= 3)
        options->roles = HOST_ROLE_STORAGE;
    if (host - host->world->hosts == 3)
        options->directory_count = 2;
}

static void grow(struct world *world, uint32_t host_count)
{
    uint32_t first = world->host_count;
    world->configure = configure_uneven;
    world->host_count = host_count;
    for (uint32_t i = first; i < host_count; i++)
        start(&world->hosts[i]);
    wait_until(world, is_united, world);
    pass_time(world, REBUILD_S * SECOND_NS);
}

/* The profile no longer fits, so only a re-encoding can give the data its redundancy back. */
static void a_removal_reencodes_while_a_range_is_down(struct world *world)
{
    struct host *dead = &world->hosts[3];
    grow(world, 4);
    struct host *last = take_range_down(world);
    CHECK(world, put(last, "/bucket/a", 4, LARGE)); /* leaves a lease that cannot be closed */
    stop(dead);
    pass_time(world, 5 * SECOND_NS);
    CHECK(world, on(last, remove_host, dead) == OK);
    pass_time(world, REBUILD_S * SECOND_NS);
    CHECK(world, on(last, expect_blocked_by_range, NULL) == OK);
    stop(&world->hosts[0]);
    CHECK(world, has(last, "/bucket/large", 2, LARGE) && has(last, "/bucket/a", 4, LARGE));
    start(&world->hosts[0]);
    wait_until(world, is_ready, &world->hosts[0]);
    recover_range_of(last, "x");
    CHECK(world, has(last, "/bucket/x", 3, LARGE));
}

static void a_dead_storage_host_is_removed_while_a_range_is_down(struct world *world)
{
    struct host *dead = &world->hosts[6];
    grow(world, 7);
    struct host *last = take_range_down(world);
    CHECK(world, put(dead, "/bucket/a", 4, LARGE));
    stop(dead);
    pass_time(world, 5 * SECOND_NS);
    CHECK(world, on(last, remove_host, dead) == OK);
    wait_until(world, has_no_removal, last);
    recover_range_of(last, "x");
    stop(&world->hosts[4]);
    stop(&world->hosts[5]);
    CHECK(world, has(last, "/bucket/a", 4, LARGE) && has(last, "/bucket/x", 3, LARGE));
    dead->is_gone = true;
}

struct voter_search {
    uint64_t group, host;
    bool votes;
};

static enum err find_voter(struct io *io, struct host *host, void *argument)
{
    struct voter_search *search = argument;
    struct range_report report;
    TRY(meta_range_report(io, node_meta_client(host->node), search->group, &report));
    search->votes = false;
    for (uint32_t i = 0; i < report.voters.current.count; i++)
        search->votes |= report.voters.current.of[i].host == search->host;
    return OK;
}

static bool votes_in(struct host *host, uint64_t group)
{
    struct voter_search search = {.group = group, .host = id_of(host)};
    CHECK(host->world, on(host, find_voter, &search) == OK);
    return search.votes;
}

static enum err is_needed(struct io *io, struct host *host, void *other)
{
    return meta_group_ranges_may_need(io, node_meta(host->node), id_of(other)) ? OK : ERR_NOT_FOUND;
}

static enum err expect_no_slot(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    uint64_t volume = 0;
    return meta_removals_next_volume(io, node_meta_client(host->node), 0, &volume);
}

static void only_a_host_with_a_replica_of_the_down_range_waits(struct world *world)
{
    struct host *voters[META_VOTER_SET_MAX] = {NULL};
    struct host *other = NULL;
    uint32_t count = 0;
    split_at(&world->hosts[0], "m");
    split_at(&world->hosts[0], "t");
    pass_time(world, REBUILD_S * SECOND_NS); /* the voters are balanced */
    uint64_t healthy = group_of_key(&world->hosts[0], "n");
    uint64_t down = group_of_key(&world->hosts[0], "x");
    for (uint32_t i = 0; i < world->host_count; i++)
        *(votes_in(&world->hosts[i], down) ? &voters[count++] : &other) = &world->hosts[i];
    CHECK(world, count == 5);
    AUTO_STRING replica = mem_format("/d1/ranges/%016llx", (unsigned long long)down);
    for (uint32_t i = 0; i < 3; i++) {
        stop(voters[i]);
        CHECK(world, on(voters[i], remove_tree, replica) == OK);
    }
    /* A leader that heard of the losses before it stepped down would give `other` a replica. */
    pass_time(world, 5 * SECOND_NS);
    for (uint32_t i = 0; i < 3; i++)
        start(voters[i]);
    wait_until(world, is_united, world);
    struct host *client = voters[3];
    struct host *holder = voters[4];
    CHECK(world, call_s3_once(client, "GET", "/bucket/x", 0, 0) == 503);

    CHECK(world, on(client, remove_host, other) == OK);
    wait_until(world, may_exit, other);
    other->stopping = true;
    wait_until(world, has_no_removal, client);

    CHECK(world, on(client, remove_host, holder) == OK);
    pass_time(world, 2 * REBUILD_S * SECOND_NS);
    CHECK(world, on(client, expect_no_slot, NULL) == ERR_NOT_FOUND);
    CHECK(world, !votes_in(holder, META_ROOT_GROUP) && !votes_in(holder, healthy));
    CHECK(world, !node_removals(client->node)->of[0].stopping);
    CHECK(world, on(client, is_needed, holder) == OK);
    recover_range_of(client, "x");
    other->is_gone = holder->is_gone = true;
}

static const struct story stories[] = {
    GROWING_STORY(a_removal_reencodes_while_a_range_is_down, 3, 1, 4),
    GROWING_STORY(a_dead_storage_host_is_removed_while_a_range_is_down, 3, 1, 7),
    STORY(only_a_host_with_a_replica_of_the_down_range_waits, 8, 1),
    STORY(hosts_are_replaced_while_a_range_is_down, 3, 1),
    STORY(writes_continue_and_idle_volumes_do_not_multiply, 3, 1),
    STORY(rebuilds_carry_what_the_hold_keeps, 3, 1),
    STORY(a_write_that_a_repair_has_missed_starts_again, 3, 1),
    STORY(a_write_that_a_reencoding_has_missed_starts_again, 3, 1),
    STORY(a_late_commit_finds_its_block_rebuilt, 3, 1),
    STORY(an_unreadable_record_of_a_down_range_is_mended_without_alarm, 3, 1),
    STORY(lost_shards_are_mended_while_a_range_is_down, 3, 1),
};

int main(int argc, char **argv)
{
    return stories_main(argc, argv, stories, sizeof stories / sizeof stories[0]);
}
