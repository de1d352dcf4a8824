/* Compaction returns the space of deleted blocks where punching does not: on a full drive, beside
 * readers, and with a power cut at any moment. */
#include "drives_test.h"
#include "seeds.h"

enum { STORED_MAX = 512, MIB = 1 << 20, ROOM_MIB = 76, CUTS = 8 };

enum file_system { PUNCHES, NO_PUNCH, WHOLE_EXTENTS };

struct store {
    struct node node; /* first */
    struct known_block blocks[STORED_MAX];
    uint32_t count, live_count;
    uint64_t deleted_bytes;
    bool reading;
    struct fiber_group readers;
};

static struct store *store_of(struct node *node)
{
    return (struct store *)(void *)node;
}

static uint64_t metric(struct node *node, const char *name)
{
    return counter_value(metrics_counter(node->metrics, name, NULL, ""));
}

static uint64_t compacted_bytes(struct node *node)
{
    return metric(node, "shale_storage_compacted_bytes_total");
}

/* A disk of 1 GiB, of which others have taken all but the reserve of 128 MiB and `room_mib`. */
static struct store *store_with(struct sim_options options, enum file_system kind,
                                uint64_t room_mib)
{
    struct store *store = mem_new(struct store);
    options.disk_bytes = 1024 * MIB;
    node_init(&store->node, &options, 1);
    log_set_sink(drop_line, NULL);
    sim_set_fault(store->node.machine,
                  &(struct sim_fault){.prefix = "",
                                      .taken_bytes = (1024 - 128 - room_mib) * MIB,
                                      .punch_unsupported = kind == NO_PUNCH,
                                      .frees_whole_extents = kind == WHOLE_EXTENTS});
    return store;
}

static struct store *store_new(uint64_t seed, enum file_system kind)
{
    return store_with((struct sim_options){.seed = seed}, kind, ROOM_MIB);
}

static void store_free(struct store *store)
{
    node_deinit(&store->node);
    mem_free(store);
}

/* Short, long and streamed records, until the drive is full. Returns the bytes written. */
static uint64_t fill(struct io *io, struct node *node)
{
    static const uint32_t sizes[] = {20000, 900000, 100000, 20000, 1300000};
    struct store *store = store_of(node);
    uint64_t bytes = 0;
    assert_int_equal(io_sleep_ms(io, 2000), OK); /* until the drive has measured its space */
    for (;; store->count++, store->live_count++) {
        struct known_block *block = &store->blocks[store->count];
        struct lease lease;
        assert_true(store->count < STORED_MAX);
        enum err err = write_one(io, node, store->count, sizes[store->count % 5], block, &lease);
        if (err == ERR_NO_SPACE)
            return bytes;
        assert_int_equal(err, OK);
        bytes += block->ref.bytes;
    }
}

static void delete_every_second(struct store *store)
{
    for (uint32_t i = 0; i < store->count; i += 2) {
        fake_meta_delete(store->node.server, store->blocks[i].ref.id);
        store->blocks[i].deleted = true;
        store->deleted_bytes += store->blocks[i].ref.bytes;
        store->live_count--;
    }
}

static void check_live(struct io *io, struct node *node)
{
    struct store *store = store_of(node);
    for (uint32_t i = 0; i < store->count; i++) {
        if (!store->blocks[i].deleted)
            assert_int_equal(check_block(io, node->client, &store->blocks[i], node->pool), OK);
    }
}

/* --- a full drive --- */

static void refill(struct io *io, struct node *node)
{
    struct store *store = store_of(node);
    assert_int_equal(io_sleep_ms(io, 60000), OK);
    assert_true(fill(io, node) > store->deleted_bytes * 8 / 10);
    check_live(io, node);
    node_stop(io, node);
}

static void fill_delete_and_refill(struct io *io, struct node *node)
{
    assert_int_equal(node_start(io, node), OK);
    assert_true(fill(io, node) > 0);
    delete_every_second(store_of(node));
    refill(io, node);
}

static void a_full_drive_that_cannot_punch_gets_its_space_back(void **state)
{
    (void)state;
    struct store *store = store_new(1, NO_PUNCH);
    node_run(&store->node, fill_delete_and_refill);
    /* As much is live as was deleted, and it was copied once. */
    assert_true(compacted_bytes(&store->node) < store->deleted_bytes * 11 / 10);
    store_free(store);
}

static void nothing_is_copied_where_punching_works(void **state)
{
    (void)state;
    struct store *store = store_new(2, PUNCHES);
    node_run(&store->node, fill_delete_and_refill);
    assert_int_equal(compacted_bytes(&store->node), 0);
    store_free(store);
}

/* After the restart no punch is due that would reveal the file system's limitation. */
static void delete_restart_and_refill(struct io *io, struct node *node)
{
    assert_int_equal(node_start(io, node), OK);
    assert_true(fill(io, node) > 0);
    node_stop(io, node);
    delete_every_second(store_of(node));
    assert_int_equal(node_start(io, node), OK);
    assert_int_equal(storage_collect(io, node->storage), OK);
    node_stop(io, node);
    assert_int_equal(compacted_bytes(node), 0);
    assert_int_equal(node_start(io, node), OK);
    refill(io, node);
}

static void segments_that_were_sparse_before_the_start_are_compacted(void **state)
{
    (void)state;
    struct store *store = store_new(3, NO_PUNCH);
    node_run(&store->node, delete_restart_and_refill);
    store_free(store);
}

/* --- readers --- */

static void read_at_random(struct io *io, void *argument)
{
    struct store *store = argument;
    struct node *node = &store->node;
    while (store->reading) {
        const struct known_block *block = &store->blocks[sim_draw(node->sim, store->count)];
        if (!block->deleted)
            assert_int_equal(check_range(io, node->client, block, 0, 20000, node->pool), OK);
    }
}

static void read_during_compaction(struct io *io, struct node *node)
{
    struct store *store = store_of(node);
    assert_int_equal(node_start(io, node), OK);
    assert_true(fill(io, node) > 0);
    delete_every_second(store);
    while (compacted_bytes(node) == 0)
        assert_int_equal(io_sleep_ms(io, 1), OK);
    store->reading = true;
    fiber_group_init(&store->readers);
    for (unsigned i = 0; i < 16; i++)
        assert_int_equal(fiber_group_spawn(io, &store->readers, read_at_random, store), OK);
    assert_int_equal(io_sleep_ms(io, 20000), OK);
    store->reading = false;
    fiber_group_wait(io, &store->readers);
    assert_true(compacted_bytes(node) > store->deleted_bytes / 2);
    assert_int_equal(metric(node, "shale_storage_corrupt_cells_total"), 0);
    node_stop(io, node);
}

/* With one copy there is no other shard to fall back on. Some reads take up to two seconds, so
 * their records are punched or their files deleted meanwhile. */
static void reads_follow_records_that_move(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct sim_options options = {.seed = seed, .latency_spike_ppm = 20000};
        struct store *store = store_with(options, seed % 2 == 0 ? NO_PUNCH : WHOLE_EXTENTS, 50);
        node_run(&store->node, read_during_compaction);
        store_free(store);
    }
}

/* --- power cuts --- */

static void fill_and_delete(struct io *io, struct node *node)
{
    assert_int_equal(node_start(io, node), OK);
    assert_true(fill(io, node) > 0);
    node_stop(io, node);
    delete_every_second(store_of(node));
}

static void check_and_run(struct io *io, void *argument)
{
    struct store *store = argument;
    assert_int_equal(node_start(io, &store->node), OK);
    check_live(io, &store->node);
    store->reading = false;
    while (io_sleep_ms(io, 1000) == OK)
        ;
    node_stop(io, &store->node);
}

struct moment {
    struct store *store;
    uint64_t compacted_bytes, event;
};

/* Some events after the first batch of this run. */
static bool has_come(void *context)
{
    struct moment *moment = context;
    struct node *node = &moment->store->node;
    if (moment->store->reading)
        return false;
    if (moment->event == 0 && compacted_bytes(node) > moment->compacted_bytes)
        moment->event = sim_event_count(node->sim) + sim_draw(node->sim, 150);
    return moment->event != 0 && sim_event_count(node->sim) >= moment->event;
}

static void lose_index(struct io *io, struct node *node)
{
    (void)node;
    AUTO(file) file = NULL;
    (void)io_make_directory(io, "/d0/index"); /* it may have survived the cut */
    assert_int_equal(io_open(io, "/d0/index/damaged", FILE_WRITE | FILE_CREATE, &file), OK);
}

static void settle_and_refill(struct io *io, struct node *node)
{
    assert_int_equal(node_start(io, node), OK);
    assert_int_equal(io_sleep_ms(io, 60000), OK);
    assert_int_equal(status_at(io, node, "/d0").record_count, store_of(node)->live_count);
    refill(io, node);
}

static void a_power_cut_during_compaction_loses_nothing(void **state)
{
    (void)state;
    unsigned interrupted = 0;
    SEEDS_EACH (seed, 8) {
        struct store *store = store_new(seed, seed % 2 == 0 ? NO_PUNCH : WHOLE_EXTENTS);
        struct node *node = &store->node;
        node_run(node, fill_and_delete);
        for (unsigned cut = 0; cut < CUTS; cut++) {
            struct moment moment = {.store = store, .compacted_bytes = compacted_bytes(node)};
            store->reading = true;
            assert_int_equal(sim_spawn(node->machine, 0, check_and_run, store), OK);
            interrupted +=
                sim_run(node->sim, has_come, &moment, sim_now_ns(node->sim) + 30 * IO_NS_PER_S);
            sim_power_cut(node->machine);
            kv_memory_crash(node->world, node_draw, node);
            sim_power_on(node->machine);
            if (sim_draw(node->sim, 6) == 0)
                node_run(node, lose_index);
        }
        node_run(node, settle_and_refill);
        store_free(store);
    }
    assert_true(interrupted >= 2);
}

/* --- damage --- */

static void compact_around_damage(struct io *io, struct node *node)
{
    struct store *store = store_of(node);
    assert_int_equal(node_start(io, node), OK);
    assert_true(fill(io, node) > 0);
    /* In the payload of the second block, the first long record. */
    assert_int_equal(sim_flip_bit(node->machine, "/d0/segments/0000000000000002.seg", 8 * 500000),
                     OK);
    delete_every_second(store);
    assert_int_equal(io_sleep_ms(io, 60000), OK);
    assert_true(compacted_bytes(node) > store->deleted_bytes * 8 / 10);
    assert_int_equal(check_block(io, node->client, &store->blocks[1], node->pool), ERR_CORRUPT);
    store->blocks[1].deleted = true;
    check_live(io, node);
    node_stop(io, node);
}

static void a_damaged_record_is_not_given_new_checksums(void **state)
{
    (void)state;
    struct store *store = store_new(4, WHOLE_EXTENTS);
    node_run(&store->node, compact_around_damage);
    store_free(store);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_full_drive_that_cannot_punch_gets_its_space_back),
        cmocka_unit_test(nothing_is_copied_where_punching_works),
        cmocka_unit_test(segments_that_were_sparse_before_the_start_are_compacted),
        cmocka_unit_test(reads_follow_records_that_move),
        cmocka_unit_test(a_power_cut_during_compaction_loses_nothing),
        cmocka_unit_test(a_damaged_record_is_not_given_new_checksums),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
