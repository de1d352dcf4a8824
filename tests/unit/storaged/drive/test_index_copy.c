/* The copy of an index gives the current row of a shard, or no answer. */
#include "drive_index.h"
#include "drives_test.h"
#include "index_copy.h"
#include "storage.h"

enum { SHARDS = 2500, STEPS = 60, SEEDS = 6 }; /* more shards than one page of the copy */

struct model {
    struct node node; /* first */
    struct drive *drive;
    uint64_t epochs[SHARDS]; /* 0: there is no row */
    uint64_t last_epoch;
};

static void open_drives(struct io *io, struct model *m, bool with_copy)
{
    struct storage_options options = node_options(&m->node);
    options.directory_count = 1 + with_copy;
    options.metadata_drive_count = with_copy;
    options.accepts_loss = !with_copy;
    assert_int_equal(storage_open(io, &options, &m->node.storage), OK);
    m->drive = m->node.storage->drives[0];
}

static void restart(struct io *io, struct model *m, bool with_copy)
{
    storage_stop(io, TAKE(m->node.storage));
    open_drives(io, m, with_copy);
}

static struct shard_key key_of(uint64_t shard)
{
    return (struct shard_key){.block = {.volume = 1, .sequence = 1 + shard}};
}

static void put(struct io *io, struct model *m, uint64_t shard)
{
    struct segment_file segment = {.identity.segment = 1, .state = SEGMENT_SEALED};
    uint64_t epoch = m->epochs[shard] = ++m->last_epoch;
    struct index_entry entry = {
        key_of(shard), {.segment = 1, .offset = epoch * RECORD_ALIGN_BYTES, .epoch = epoch}};
    assert_int_equal(drive_index_restore(io, m->drive, &segment, &entry, 1), OK);
}

static void change(struct io *io, struct model *m)
{
    put(io, m, sim_draw(m->node.sim, SHARDS));
    uint64_t shard = sim_draw(m->node.sim, SHARDS);
    struct index_record record = {
        .key = key_of(shard), .segment = 1, .offset = m->epochs[shard] * RECORD_ALIGN_BYTES};
    assert_int_equal(drive_index_remove(io, m->drive, &record, 1), OK);
    m->epochs[shard] = 0;
}

static void advance(struct io *io, struct model *m)
{
    bool worked = false;
    if (index_copy_holder(m->drive->copy) == NULL)
        assert_int_equal(index_copy_attach(io, m->drive->copy, m->node.storage->drives[1]), OK);
    assert_int_equal(index_copy_advance(io, m->drive->copy, &worked), OK);
}

static unsigned count_answers(struct io *io, const struct model *m)
{
    unsigned answers = 0;
    for (unsigned shard = 0; shard < SHARDS; shard++) {
        struct shard_key key = key_of(shard);
        struct place place = {0};
        enum err err = index_copy_find(io, m->drive->copy, &key, &place);
        if (err == ERR_WOULD_BLOCK)
            continue;
        assert_int_equal(err, m->epochs[shard] != 0 ? OK : ERR_NOT_FOUND);
        assert_int_equal(place.epoch, m->epochs[shard]);
        answers++;
    }
    return answers;
}

static void fill(struct io *io, struct model *m)
{
    open_drives(io, m, true);
    for (unsigned shard = 0; shard < SHARDS; shard++)
        put(io, m, shard);
    advance(io, m);
    assert_int_equal(count_answers(io, m), 0);
    advance(io, m);
    assert_int_equal(count_answers(io, m), SHARDS);
}

static void live(struct io *io, struct node *node)
{
    struct model *m = (struct model *)(void *)node;
    fill(io, m);
    for (unsigned step = 0; step < STEPS; step++) {
        uint64_t event = sim_draw(node->sim, 12);
        if (event == 0) { /* the copy misses a change */
            restart(io, m, false);
            change(io, m);
        } else if (event == 1) { /* the metadata drive fails */
            drive_fence(node->storage->drives[1], "test", ERR_IO);
            assert_int_equal(count_answers(io, m), 0);
        }
        if (event <= 2)
            restart(io, m, true);
        else if (event <= 6)
            change(io, m);
        else
            advance(io, m);
        (void)count_answers(io, m);
    }
    storage_stop(io, TAKE(node->storage));
}

static uint64_t oldest(void *context, uint64_t bound)
{
    (void)context, (void)bound;
    return 0;
}

static void stop_cleanly(struct io *io, struct node *node)
{
    struct model *m = (struct model *)(void *)node;
    fill(io, m);
    change(io, m);
    storage_stop(io, TAKE(node->storage));
    kv_memory_crash(node->world, oldest, NULL);
    open_drives(io, m, true);
    advance(io, m);
    assert_int_equal(count_answers(io, m), SHARDS);
    storage_stop(io, TAKE(node->storage));
}

static void make_metadata_directory(struct io *io, struct node *node)
{
    assert_int_equal(io_make_directory(io, node->directories[1]), OK);
}

static void run(uint64_t seed, void (*fn)(struct io *io, struct node *node))
{
    struct model *m = mem_new(struct model);
    node_init(&m->node, &(struct sim_options){.seed = seed}, 2);
    log_set_sink(drop_line, NULL); /* the rows name a segment that has no file */
    node_run(&m->node, make_metadata_directory);
    node_run(&m->node, fn);
    node_deinit(&m->node);
    mem_free(m);
}

static void no_answer_is_stale(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++)
        run(seed, live);
}

static void a_clean_stop_needs_no_new_copy(void **state)
{
    (void)state;
    run(1, stop_cleanly);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_answer_is_stale),
        cmocka_unit_test(a_clean_stop_needs_no_new_copy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
