/* Rows on their way into the index of a drive: in which order they get there, what a power cut
 * between two batches leaves, and that a stop does not wait for them. */
#include "blocks.h"
#include "drive_index.h"
#include "shard.h"
#include "stale_marks.h"
#include "storage.h"

enum { SHARDS_MAX = 64, RECORDS_MAX = 3000 };

struct indexed {
    struct node node; /* first */
    unsigned shards;  /* records are of so many, */
    unsigned records;
    bool in_turn;                /* one after the other, else drawn */
    unsigned batches;            /* written to the store */
    uint64_t epochs[SHARDS_MAX]; /* of the last record of each */
    bool waits;
};

static struct indexed *indexed_of(struct node *node)
{
    return (struct indexed *)(void *)node;
}

static struct indexed *indexed_new(uint64_t seed, unsigned shards, unsigned records)
{
    struct indexed *indexed = mem_new(struct indexed);
    node_init(&indexed->node, &(struct sim_options){.seed = seed}, 1);
    indexed->shards = shards;
    indexed->records = records;
    return indexed;
}

static void indexed_free(struct indexed *indexed)
{
    node_deinit(&indexed->node);
    mem_free(indexed);
}

static struct drive *open_drive(struct io *io, struct node *node)
{
    struct storage_options options = node_options(node);
    assert_int_equal(storage_open(io, &options, &node->storage), OK);
    return node->storage->drives[0];
}

static struct shard_key key_of(unsigned shard)
{
    return (struct shard_key){.block = {.volume = 1, .sequence = 1 + shard}};
}

static void write_shard(struct io *io, struct node *node, unsigned shard, uint64_t epoch)
{
    struct drive *drive = node->storage->drives[0];
    struct block_hint hint = {.bucket_name = SLICE_LITERAL("bucket"), .key = SLICE_LITERAL("key")};
    struct shard_options options = {.key = key_of(shard),
                                    .epoch = epoch,
                                    .geometry = {1, 0, 65536},
                                    .hint = &hint,
                                    .payload_bytes_expected = 100,
                                    .payload_bytes_max = 100,
                                    .pool = node->pool,
                                    /* As by compaction: repair would use another segment. */
                                    .uses_reserve = epoch > 1,
                                    .replaces = epoch > 1};
    struct shard *writing = NULL;
    AUTO(buf) buf = buf_new(4096);
    assert_int_equal(shard_open(io, storage_appender(io, node->storage, drive), &options, &writing),
                     OK);
    assert_int_equal(shard_append(io, writing, buf, 0, 100), OK);
    assert_int_equal(shard_finish(io, writing, 100), OK);
    assert_int_equal(shard_wait(io, writing), OK);
    shard_free(writing);
}

static void write_records(struct io *io, struct node *node)
{
    struct indexed *indexed = indexed_of(node);
    for (unsigned i = 0; i < indexed->records; i++) {
        unsigned shard =
            indexed->in_turn ? i % indexed->shards : (unsigned)sim_draw(node->sim, indexed->shards);
        write_shard(io, node, shard, ++indexed->epochs[shard]);
    }
}

/* From now on each drain writes one batch, and none begins by itself. */
static void hold_back(struct drive *drive)
{
    atomic_store(&drive->drain_until_ns, 1);
}

/* --- order --- */

static unsigned count_stored(struct io *io, struct drive *drive, const uint64_t *offsets,
                             unsigned count)
{
    static struct index_record records[RECORDS_MAX];
    uint32_t stored = 0;
    assert_int_equal(drive_index_records(io, drive, 0, 0, records, RECORDS_MAX, &stored), OK);
    assert_true(stored <= count);
    /* One reactor writes small records to one segment, so they are there by offset. */
    for (uint32_t i = 0; i < stored; i++)
        assert_int_equal(records[i].offset, offsets[i]);
    return stored;
}

static void drain_in_order(struct io *io, struct node *node)
{
    struct indexed *indexed = indexed_of(node);
    struct drive *drive = open_drive(io, node);
    hold_back(drive);
    write_records(io, node);
    static uint64_t offsets[RECORDS_MAX];
    unsigned count = 0;
    LIST_EACH(struct pending_row, row, &drive->pending_queue, queue_node)
    {
        offsets[count++] = row->place.offset;
    }
    assert_int_equal(count, indexed->records);
    unsigned stored = 0;
    while (!drive_index_is_idle(drive)) {
        assert_int_equal(drive_index_drain(io, drive), OK);
        unsigned now = count_stored(io, drive, offsets, count);
        assert_true(now > stored);
        assert_int_equal(now + drive->pending_queue.count, count);
        stored = now;
        indexed->batches++;
    }
    storage_stop(io, TAKE(node->storage));
}

static void rows_reach_the_store_in_the_order_of_their_records(void **state)
{
    (void)state;
    struct indexed *indexed = indexed_new(1, 40, 600);
    node_run(&indexed->node, drain_in_order);
    indexed_free(indexed);
}

static void only_rows_of_one_shard_need_batches_of_their_own(void **state)
{
    (void)state;
    struct indexed *indexed = indexed_new(2, SHARDS_MAX, 3 * SHARDS_MAX);
    indexed->in_turn = true;
    for (unsigned i = 0; i < SHARDS_MAX; i++)
        indexed->epochs[i] = 1; /* as for a rebuild: each record may take the place of another */
    node_run(&indexed->node, drain_in_order);
    assert_int_equal(indexed->batches, 3);
    indexed_free(indexed);
}

/* --- power cuts --- */

static void be_cut_off(struct io *io, void *argument)
{
    struct node *node = argument;
    struct indexed *indexed = argument;
    struct drive *drive = open_drive(io, node);
    hold_back(drive);
    write_records(io, node);
    for (unsigned i = 0; i < indexed->batches; i++)
        assert_int_equal(drive_index_drain(io, drive), OK);
    indexed->waits = true;
    (void)io_sleep_ms(io, 3600 * 1000);
    storage_stop(io, TAKE(node->storage));
}

static bool waits_for_the_cut(void *context)
{
    return ((struct indexed *)context)->waits;
}

/* Each record but the last of its shard is marked, and small pages reach all marks. */
static void remove_stale_records(struct io *io, struct node *node)
{
    enum { PAGE = 7 };
    struct indexed *indexed = indexed_of(node);
    struct drive *drive = open_drive(io, node);
    uint64_t expected = 0, found = 0;
    for (unsigned i = 0; i < indexed->shards; i++)
        expected += indexed->epochs[i] > 0 ? indexed->epochs[i] - 1 : 0;
    for (unsigned calls = 0; drive->stale_from < drive->stale_to; calls++) {
        struct index_record records[PAGE];
        uint32_t count = 0;
        assert_true(calls < expected);
        assert_int_equal(stale_marks_list(io, drive, records, PAGE, &count), OK);
        if (count > 0)
            assert_int_equal(drive_index_remove(io, drive, records, count), OK);
        found += count;
    }
    assert_int_equal(found, expected);
    storage_stop(io, TAKE(node->storage));
}

static void find_the_last_of_each(struct io *io, struct node *node)
{
    struct indexed *indexed = indexed_of(node);
    struct drive *drive = open_drive(io, node);
    for (unsigned i = 0; i < indexed->shards; i++) {
        struct shard_key key = key_of(i);
        struct place place = {.epoch = 0};
        enum err err = drive_index_find(io, drive, &key, &place);
        assert_int_equal(err, indexed->epochs[i] == 0 ? ERR_NOT_FOUND : OK);
        assert_int_equal(place.epoch, indexed->epochs[i]);
    }
    storage_stop(io, TAKE(node->storage));
}

static void the_last_record_of_a_shard_counts_after_a_cut_between_batches(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 12; seed++) {
        struct indexed *indexed = indexed_new(seed, 12, 60);
        struct node *node = &indexed->node;
        for (unsigned life = 0; life < 3; life++) {
            indexed->waits = false;
            indexed->batches = (unsigned)sim_draw(node->sim, 12);
            assert_int_equal(sim_spawn(node->machine, 0, be_cut_off, indexed), OK);
            assert_true(sim_run(node->sim, waits_for_the_cut, indexed, UINT64_MAX));
            sim_power_cut(node->machine);
            kv_memory_crash(node->world, node_draw, node);
            sim_power_on(node->machine);
            node_run(node, find_the_last_of_each);
        }
        node_run(node, remove_stale_records);
        node_run(node, find_the_last_of_each);
        indexed_free(indexed);
    }
}

/* --- stopping --- */

static void stop_after_a_rush(struct io *io, struct node *node)
{
    struct indexed *indexed = indexed_of(node);
    (void)open_drive(io, node);
    write_records(io, node);
    uint64_t begun_ns = io_now_ns(io);
    storage_stop(io, TAKE(node->storage));
    assert_true(io_now_ns(io) - begun_ns < 5 * IO_NS_PER_S);
    find_the_last_of_each(io, node);
    assert_true(indexed->records > 0);
}

static void a_stop_does_not_wait_for_a_long_queue(void **state)
{
    (void)state;
    struct indexed *indexed = indexed_new(3, SHARDS_MAX, RECORDS_MAX);
    node_run(&indexed->node, stop_after_a_rush);
    node_run(&indexed->node, remove_stale_records);
    indexed_free(indexed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rows_reach_the_store_in_the_order_of_their_records),
        cmocka_unit_test(only_rows_of_one_shard_need_batches_of_their_own),
        cmocka_unit_test(the_last_record_of_a_shard_counts_after_a_cut_between_batches),
        cmocka_unit_test(a_stop_does_not_wait_for_a_long_queue),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
