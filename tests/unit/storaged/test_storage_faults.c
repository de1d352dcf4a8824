/* What a storage does when drives lie, fail, fill up, or lose power while they are made. */
#include "blocks.h"
#include "storage.h"
#include "target.h"

enum { BLOCKS = 24 };

static void drop_line(void *context, enum log_level level, const char *line)
{
    (void)context, (void)level, (void)line;
}

/* The errors are expected here. */
static void quiet(void)
{
    log_set_sink(drop_line, NULL);
}

struct faulty {
    struct node node;
    struct known_block blocks[BLOCKS];
    uint32_t corrupt, right;
    unsigned victim;    /* the block whose record cannot be read */
    struct place place; /* of that record */
};

static void write_blocks(struct io *io, struct faulty *f)
{
    for (unsigned i = 0; i < BLOCKS; i++) {
        struct lease lease;
        f->blocks[i].seed = i + 1;
        uint32_t bytes = i % 6 == 0 ? 1500000 + i : 1000 + 20011 * i;
        assert_int_equal(write_block(io, f->node.client, i + 1, bytes, 262144, i % 2 == 0,
                                     &f->blocks[i].ref, &lease),
                         OK);
        assert_true(fake_meta_commit(f->node.server, &f->blocks[i].ref, &lease));
    }
}

static void fill(struct io *io, struct node *node)
{
    assert_int_equal(node_format(io, node), OK);
    assert_int_equal(node_start(io, node), OK);
    write_blocks(io, (struct faulty *)(void *)node);
    node_stop(io, node);
}

static struct faulty *faulty_new(uint64_t seed, uint32_t drives, uint8_t data_shards,
                                 uint8_t parity_shards, uint64_t disk_bytes)
{
    struct faulty *f = mem_new(struct faulty);
    struct sim_options options = {.seed = seed, .disk_bytes = disk_bytes};
    node_init(&f->node, &options, drives);
    f->node.data_shards = data_shards;
    f->node.parity_shards = parity_shards;
    return f;
}

static void faulty_free(struct faulty *f)
{
    node_deinit(&f->node);
    mem_free(f);
}

/* --- flips --- */

static void read_flipped(struct io *io, struct node *node)
{
    struct faulty *f = (struct faulty *)(void *)node;
    assert_int_equal(node_start(io, node), OK);
    for (unsigned i = 0; i < BLOCKS; i++) {
        enum err err = check_block(io, node->client, &f->blocks[i], node->pool);
        assert_true(err == OK || err == ERR_CORRUPT || err == ERR_NOT_FOUND);
        f->right += err == OK;
        f->corrupt += err == ERR_CORRUPT;
        assert_true(err != ERR_NOT_FOUND);
    }
    node_stop(io, node);
}

/* Flip `count` bits of segment files of drive `directory`. */
static void flip_bits(struct node *node, const char *directory, unsigned count)
{
    for (unsigned done = 0; done < count;) {
        AUTO_STRING path = mem_format("%s/segments/%016llx.seg", directory,
                                      (unsigned long long)(1 + sim_draw(node->sim, 3)));
        done += sim_flip_bit(node->machine, path, sim_draw(node->sim, UINT64_C(8) << 23)) == OK;
    }
}

static void flipped_bits_never_leave(void **state)
{
    (void)state;
    for (unsigned seed = 1; seed <= 6; seed++) {
        struct faulty *f = faulty_new(seed, 1, 0, 0, 0);
        node_run(&f->node, fill);
        flip_bits(&f->node, "/d0", 10);
        quiet();
        node_run(&f->node, read_flipped);
        /* And when everything is scanned again. */
        kv_memory_world_free(f->node.world);
        f->node.world = kv_memory_world_new();
        node_run(&f->node, read_flipped);
        assert_true(f->corrupt > 0);
        faulty_free(f);
    }
}

static void flipped_bits_of_one_drive_are_decoded_around(void **state)
{
    (void)state;
    for (unsigned seed = 1; seed <= 3; seed++) {
        struct faulty *f = faulty_new(seed, 3, 2, 1, 0);
        node_run(&f->node, fill);
        quiet();
        flip_bits(&f->node, seed == 1 ? "/d0" : seed == 2 ? "/d1" : "/d2", 60);
        node_run(&f->node, read_flipped);
        assert_int_equal(f->right, BLOCKS);
        faulty_free(f);
    }
}

/* --- errors --- */

static void fail_writes(struct io *io, struct node *node)
{
    struct faulty *f = (struct faulty *)(void *)node;
    assert_int_equal(node_format(io, node), OK);
    assert_int_equal(node_start(io, node), OK);
    write_blocks(io, f);
    sim_set_fault(node->machine,
                  &(struct sim_fault){.prefix = "/d0/segments", .write_fails = true});
    struct block_ref ref;
    struct lease lease;
    enum err err = write_block(io, node->client, 99, 100000, 262144, true, &ref, &lease);
    assert_true(err == ERR_IO || err == ERR_FENCED);
    sim_clear_faults(node->machine);
    /* It works again, but nobody knows what it holds. */
    assert_int_equal(write_block(io, node->client, 99, 100000, 262144, true, &ref, &lease),
                     ERR_FENCED);
    assert_true(!storage_ready(node->storage));
    assert_int_equal(check_block(io, node->client, &f->blocks[0], node->pool), ERR_FENCED);
    struct drive_status status;
    storage_drives(io, node->storage, &status, 1);
    assert_true(status.fenced);
    node_stop(io, node);
    assert_int_equal(node_start(io, node), OK);
    for (unsigned i = 0; i < BLOCKS; i++)
        assert_int_equal(check_block(io, node->client, &f->blocks[i], node->pool), OK);
    node_stop(io, node);
}

static void a_failed_write_fences_the_drive_until_a_restart(void **state)
{
    (void)state;
    struct faulty *f = faulty_new(1, 1, 0, 0, 0);
    quiet();
    node_run(&f->node, fail_writes);
    faulty_free(f);
}

/* A zero fill hangs for longer than its deadline and lands after all. */
static void hang_the_fill(struct io *io, struct node *node)
{
    struct known_block blocks[96];
    unsigned count = 0;
    assert_int_equal(node_format(io, node), OK);
    assert_int_equal(node_start(io, node), OK);
    struct lease lease;
    assert_int_equal(write_block(io, node->client, 1, 5000, 5000, true, &blocks[0].ref, &lease),
                     OK);
    struct sim_fault slow = {.prefix = "/d0/segments", .latency_ns = 90 * IO_NS_PER_S};
    sim_set_fault(node->machine, &slow);
    assert_int_equal(io_sleep_ms(io, 3), OK);
    sim_clear_faults(node->machine);
    for (unsigned i = 0; i < 96; i++) {
        blocks[count].seed = 100 + i;
        if (write_block(io, node->client, 100 + i, 90000, 90000, true, &blocks[count].ref,
                        &lease) != OK)
            continue;
        assert_true(fake_meta_commit(node->server, &blocks[count].ref, &lease));
        count++;
    }
    assert_int_equal(io_sleep_ms(io, 100000), OK);
    node_stop(io, node);
    assert_int_equal(node_start(io, node), OK);
    for (unsigned i = 0; i < count; i++)
        assert_int_equal(check_block(io, node->client, &blocks[i], node->pool), OK);
    node_stop(io, node);
}

static void zeros_that_land_late_destroy_nothing_acknowledged(void **state)
{
    (void)state;
    for (unsigned seed = 1; seed <= 4; seed++) {
        struct faulty *f = faulty_new(seed, 1, 0, 0, 0);
        quiet();
        node_run(&f->node, hang_the_fill);
        faulty_free(f);
    }
}

static void fail_one_of_two(struct io *io, struct node *node)
{
    assert_int_equal(node_format(io, node), OK);
    assert_int_equal(node_start(io, node), OK);
    sim_set_fault(node->machine, &(struct sim_fault){.prefix = "/d1", .write_fails = true});
    unsigned failed = 0;
    for (unsigned i = 0; i < 30; i++) {
        struct block_ref ref;
        struct lease lease;
        enum err err = write_block(io, node->client, i, 50000, 262144, true, &ref, &lease);
        failed += err != OK;
    }
    assert_true(failed <= 1);
    assert_true(storage_ready(node->storage));
    node_stop(io, node);
}

static void writes_go_on_to_the_drive_that_is_left(void **state)
{
    (void)state;
    struct faulty *f = faulty_new(1, 2, 1, 0, 0);
    quiet();
    node_run(&f->node, fail_one_of_two);
    faulty_free(f);
}

static void fill_up(struct io *io, struct node *node)
{
    struct faulty *f = (struct faulty *)(void *)node;
    assert_int_equal(node_format(io, node), OK);
    assert_int_equal(node_start(io, node), OK);
    write_blocks(io, f);
    struct block_ref refs[512];
    unsigned count = 0;
    enum err err = OK;
    for (unsigned i = 0; err == OK && i < 512; i++) {
        struct lease lease;
        err = write_block(io, node->client, i, 1 << 20, 1 << 20, true, &refs[count], &lease);
        if (err == OK) {
            assert_true(fake_meta_commit(node->server, &refs[count], &lease));
            count++;
        }
        assert_int_equal(io_sleep_ms(io, 100), OK);
    }
    assert_int_equal(err, ERR_NO_SPACE);
    assert_int_equal(io_sleep_ms(io, 2000), OK);
    struct drive_status status;
    storage_drives(io, node->storage, &status, 1);
    assert_true(!status.fenced);
    /* Reads and deletes go on, and make room. */
    for (unsigned i = 0; i < BLOCKS; i++)
        assert_int_equal(check_block(io, node->client, &f->blocks[i], node->pool), OK);
    for (unsigned i = 0; i < count; i++)
        fake_meta_delete(node->server, refs[i].id);
    assert_int_equal(storage_collect(io, node->storage), OK);
    assert_int_equal(io_sleep_ms(io, 3000), OK);
    struct lease lease;
    assert_int_equal(write_block(io, node->client, 7, 1 << 20, 1 << 20, true, &refs[0], &lease),
                     OK);
    node_stop(io, node);
}

static void a_full_drive_refuses_writes_and_recovers_by_deletes(void **state)
{
    (void)state;
    struct faulty *f = faulty_new(1, 1, 0, 0, 256 << 20);
    log_set_level(LOG_ERROR);
    node_run(&f->node, fill_up);
    faulty_free(f);
}

static void hit_the_wall(struct io *io, struct node *node)
{
    struct faulty *f = (struct faulty *)(void *)node;
    assert_int_equal(node_format(io, node), OK);
    assert_int_equal(node_start(io, node), OK);
    write_blocks(io, f);
    /* Another program ate all blocks between two polls. */
    sim_set_fault(node->machine, &(struct sim_fault){.prefix = "/d0/segments", .full = true});
    enum err err = OK;
    for (unsigned i = 0; err == OK && i < 64; i++) {
        struct block_ref ref;
        struct lease lease;
        err = write_block(io, node->client, i, 1 << 20, 1 << 20, true, &ref, &lease);
    }
    assert_int_equal(err, ERR_NO_SPACE);
    sim_clear_faults(node->machine);
    struct block_ref ref;
    struct lease lease;
    assert_int_equal(write_block(io, node->client, 5, 1 << 20, 1 << 20, true, &ref, &lease), OK);
    for (unsigned i = 0; i < BLOCKS; i++)
        assert_int_equal(check_block(io, node->client, &f->blocks[i], node->pool), OK);
    node_stop(io, node);
}

/* While a stream is open, several more find no room at the same place. */
static void hit_the_wall_beside_a_stream(struct io *io, struct node *node)
{
    assert_int_equal(node_format(io, node), OK);
    assert_int_equal(node_start(io, node), OK);
    struct block_hint hint = {.bucket_id = 7, .key = SLICE_LITERAL("stream")};
    AUTO(block_writer) stream = NULL;
    AUTO(buf) buf = buf_new(3 << 20);
    memset(buf->data, 1, 3 << 20);
    assert_int_equal(block_writer_open(io, node->client, &hint, 0, &stream), OK);
    assert_int_equal(block_writer_append(io, stream, buf, 0, 3 << 20), OK);
    assert_int_equal(io_sleep_ms(io, 200), OK); /* its place is reserved */
    sim_set_fault(node->machine, &(struct sim_fault){.prefix = "/d0/segments", .full = true});
    struct block_ref ref;
    struct lease lease;
    for (unsigned i = 0; i < 3; i++)
        assert_int_equal(write_block(io, node->client, i, 6 << 20, 1 << 20, true, &ref, &lease),
                         ERR_NO_SPACE);
    sim_clear_faults(node->machine);
    struct known_block block = {.seed = 9};
    assert_int_equal(write_block(io, node->client, 9, 6 << 20, 1 << 20, true, &block.ref, &lease),
                     OK);
    assert_true(fake_meta_commit(node->server, &block.ref, &lease));
    assert_int_equal(block_writer_finish(io, stream, &ref, &lease), OK);
    block_writer_free(TAKE(stream));
    assert_int_equal(check_block(io, node->client, &block, node->pool), OK);
    node_stop(io, node);
    assert_int_equal(node_start(io, node), OK);
    assert_int_equal(check_block(io, node->client, &block, node->pool), OK);
    node_stop(io, node);
}

static void no_space_at_one_place_may_come_again(void **state)
{
    (void)state;
    struct faulty *f = faulty_new(1, 1, 0, 0, 256 << 20);
    node_run(&f->node, hit_the_wall_beside_a_stream);
    faulty_free(f);
}

static void no_space_does_not_fence(void **state)
{
    (void)state;
    struct faulty *f = faulty_new(1, 1, 0, 0, 0);
    node_run(&f->node, hit_the_wall);
    faulty_free(f);
}

/* --- guards --- */

static void collect_fiber(struct io *io, void *argument)
{
    struct node *node = argument;
    assert_int_equal(storage_collect(io, node->storage), OK);
}

static void hold_a_guard(struct io *io, struct node *node)
{
    struct faulty *f = (struct faulty *)(void *)node;
    assert_int_equal(node_format(io, node), OK);
    assert_int_equal(node_start(io, node), OK);
    write_blocks(io, f);
    struct read_guard guard;
    read_guard_begin(io, node->client, &guard);
    fake_meta_delete(node->server, f->blocks[0].ref.id);
    assert_int_equal(io_spawn(io, collect_fiber, node), OK);
    assert_int_equal(io_sleep_ms(io, 10000), OK);
    assert_int_equal(check_block(io, node->client, &f->blocks[0], node->pool), OK);
    assert_int_equal(fake_meta_free_count(node->server), 1);
    read_guard_end(io, node->client, &guard);
    assert_int_equal(io_sleep_ms(io, 5000), OK);
    assert_int_equal(fake_meta_free_count(node->server), 0);
    assert_int_equal(check_block(io, node->client, &f->blocks[0], node->pool), ERR_NOT_FOUND);
    node_stop(io, node);
}

static void a_block_is_not_punched_under_its_reader(void **state)
{
    (void)state;
    struct faulty *f = faulty_new(1, 1, 0, 0, 0);
    node_run(&f->node, hold_a_guard);
    faulty_free(f);
}

/* As another host may ask. */
static void read_beyond_a_shard(struct io *io, struct node *node)
{
    struct faulty *f = (struct faulty *)(void *)node;
    assert_int_equal(node_format(io, node), OK);
    assert_int_equal(node_start(io, node), OK);
    write_blocks(io, f);
    const struct block_ref *ref = &f->blocks[1].ref;
    const struct shard_wanted wanted = {
        .key = {.block = ref->id}, .block_bytes = ref->bytes, .data_shards = 1};
    struct target *target = node->storage->targets[0];
    struct shard_piece piece = {0};
    assert_int_equal(target_read(io, target, &wanted, 0, ref->bytes, node->pool, NULL, &piece), OK);
    buf_unref(piece.buf);
    assert_int_equal(target_read(io, target, &wanted, 1, ref->bytes, node->pool, NULL, &piece),
                     ERR_INVALID);
    node_stop(io, node);
}

static void a_range_beyond_a_shard_is_refused(void **state)
{
    (void)state;
    struct faulty *f = faulty_new(1, 1, 0, 0, 0);
    node_run(&f->node, read_beyond_a_shard);
    faulty_free(f);
}

static void hold_a_guard_for_ever(struct io *io, struct node *node)
{
    struct faulty *f = (struct faulty *)(void *)node;
    assert_int_equal(node_format(io, node), OK);
    assert_int_equal(node_start(io, node), OK);
    write_blocks(io, f);
    struct read_guard guard;
    read_guard_begin(io, node->client, &guard);
    fake_meta_delete(node->server, f->blocks[0].ref.id);
    assert_int_equal(io_sleep_ms(io, (READ_GUARD_S_MAX - 10) * 1000), OK);
    assert_int_equal(fake_meta_free_count(node->server), 1);
    assert_int_equal(io_sleep_ms(io, 20000), OK);
    assert_int_equal(fake_meta_free_count(node->server), 0);
    assert_int_equal(check_block(io, node->client, &f->blocks[0], node->pool), ERR_NOT_FOUND);
    assert_int_equal(check_block(io, node->client, &f->blocks[1], node->pool), OK);
    read_guard_end(io, node->client, &guard);
    node_stop(io, node);
}

static void a_slow_reader_does_not_keep_deleted_space_for_ever(void **state)
{
    (void)state;
    struct faulty *f = faulty_new(1, 1, 0, 0, 0);
    node_run(&f->node, hold_a_guard_for_ever);
    faulty_free(f);
}

/* --- formatting --- */

static void format_fiber(struct io *io, void *argument)
{
    enum err err = node_format(io, argument);
    assert_true(err == OK || err == ERR_CANCELED);
}

static void probe_and_finish(struct io *io, struct node *node)
{
    assert_int_equal(node_start(io, node), OK);
    node_stop(io, node);
}

struct event_goal {
    struct sim *sim;
    uint64_t count;
};

static bool reached(void *context)
{
    const struct event_goal *goal = context;
    return sim_event_count(goal->sim) >= goal->count;
}

static void a_format_that_is_cut_off_leaves_an_empty_place_or_a_drive(void **state)
{
    (void)state;
    for (uint64_t events = 0; events < 40; events++) {
        struct faulty *f = faulty_new(events + 1, 1, 0, 0, 0);
        struct event_goal goal = {.sim = f->node.sim, .count = events};
        assert_int_equal(sim_spawn(f->node.machine, 0, format_fiber, &f->node), OK);
        (void)sim_run(f->node.sim, reached, &goal, UINT64_MAX);
        sim_power_cut(f->node.machine);
        sim_power_on(f->node.machine);
        node_run(&f->node, probe_and_finish);
        faulty_free(f);
    }
}

/* --- an index without space --- */

/* What cannot be written down is tried again and again, and must count once: a segment in which
 * nothing seems to live is deleted. */
static void delete_without_space(struct io *io, struct node *node)
{
    struct faulty *f = (struct faulty *)(void *)node;
    assert_int_equal(node_start(io, node), OK);
    kv_memory_set_full(node->world, true);
    for (unsigned i = 0; i < BLOCKS / 2; i++)
        fake_meta_delete(node->server, f->blocks[i].ref.id);
    assert_int_equal(io_sleep_ms(io, 60000), OK);
    assert_int_equal(fake_meta_free_count(node->server), BLOCKS / 2);
    kv_memory_set_full(node->world, false);
    assert_int_equal(io_sleep_ms(io, 60000), OK);
    assert_int_equal(fake_meta_free_count(node->server), 0);
    node_stop(io, node);
    assert_int_equal(node_start(io, node), OK);
    for (unsigned i = BLOCKS / 2; i < BLOCKS; i++)
        assert_int_equal(check_block(io, node->client, &f->blocks[i], node->pool), OK);
    node_stop(io, node);
}

static void deletes_that_find_no_space_count_once(void **state)
{
    (void)state;
    struct faulty *f = faulty_new(1, 1, 1, 0, 0);
    node_run(&f->node, fill);
    quiet();
    node_run(&f->node, delete_without_space);
    faulty_free(f);
}

/* --- sectors that cannot be read --- */

/* The index is made anew, so that every record is looked for. */
static void condemn_index(struct io *io)
{
    AUTO(file) mark = NULL;
    assert_int_equal(io_open(io, "/d0/index/damaged", FILE_WRITE | FILE_CREATE, &mark), OK);
}

static void start_with_bad_sectors(struct io *io, struct node *node)
{
    struct faulty *f = (struct faulty *)(void *)node;
    condemn_index(io);
    sim_set_fault(node->machine, &(struct sim_fault){.prefix = "/d0/segments/0000000000000001.seg",
                                                     .bad_from = 700000,
                                                     .bad_to = 700512});
    assert_int_equal(node_start(io, node), OK);
    for (unsigned i = 0; i < BLOCKS; i++)
        f->right += check_block(io, node->client, &f->blocks[i], node->pool) == OK;
    node_stop(io, node);
}

static void a_sector_that_cannot_be_read_costs_one_record(void **state)
{
    (void)state;
    struct faulty *f = faulty_new(1, 1, 1, 0, 0);
    node_run(&f->node, fill);
    quiet();
    sim_set_fault(f->node.machine, &(struct sim_fault){.prefix = "/d0/superblock", .bad_to = 512});
    node_run(&f->node, start_with_bad_sectors);
    assert_int_equal(f->right, BLOCKS - 1);
    faulty_free(f);
}

static void end_read_errors(struct io *io, void *argument)
{
    struct node *node = argument;
    /* Of the whole piece, of a part of it, and of the block itself. */
    while (sim_fault_count(node->sim, "read_error") < 3)
        assert_int_equal(io_sleep_ms(io, 1), OK);
    sim_clear_faults(node->machine);
}

static void start_with_passing_errors(struct io *io, struct node *node)
{
    struct fiber_group ending;
    fiber_group_init(&ending);
    assert_int_equal(fiber_group_spawn(io, &ending, end_read_errors, node), OK);
    start_with_bad_sectors(io, node);
    fiber_group_wait(io, &ending);
}

static void a_read_error_that_passes_costs_no_record(void **state)
{
    (void)state;
    struct faulty *f = faulty_new(1, 1, 1, 0, 0);
    node_run(&f->node, fill);
    quiet();
    node_run(&f->node, start_with_passing_errors);
    assert_int_equal(f->right, BLOCKS);
    faulty_free(f);
}

static void locate_victim(struct io *io, struct node *node)
{
    struct faulty *f = (struct faulty *)(void *)node;
    struct shard_key key = {.block = f->blocks[f->victim].ref.id};
    assert_int_equal(node_start(io, node), OK);
    assert_int_equal(drive_index_find(io, node->storage->drives[0], &key, &f->place), OK);
    node_stop(io, node);
    condemn_index(io);
}

enum record_part { PART_FIRST, PART_MIDDLE, PART_LAST, PART_COUNT };

static struct faulty *with_unreadable_record(unsigned victim, enum record_part part)
{
    struct faulty *f = faulty_new(1, 1, 1, 0, 0);
    f->victim = victim;
    node_run(&f->node, fill);
    node_run(&f->node, locate_victim);
    quiet();
    uint64_t offset = f->place.offset + (f->place.bytes - 1) * part / PART_LAST;
    AUTO_STRING path = mem_format("/d0/segments/%016llx.seg", (unsigned long long)f->place.segment);
    sim_set_fault(f->node.machine,
                  &(struct sim_fault){.prefix = path, .bad_from = offset, .bad_to = offset + 1});
    return f;
}

/* Long enough for segments to be sealed, punched and deleted. */
static void serve_for_a_minute(struct io *io, struct node *node)
{
    struct faulty *f = (struct faulty *)(void *)node;
    assert_int_equal(node_start(io, node), OK);
    assert_int_equal(io_sleep_ms(io, 60000), OK);
    f->right = 0;
    for (unsigned i = 0; i < BLOCKS; i++)
        f->right += check_block(io, node->client, &f->blocks[i], node->pool) == OK;
    assert_int_equal(atomic_load(&node->storage->drives[0]->health.lacks_shards),
                     f->right < BLOCKS);
    node_stop(io, node);
}

static void a_record_returns_at_the_first_start_that_can_read_it(void **state)
{
    (void)state;
    static const unsigned victims[] = {6, 18, 1, 23}; /* streamed and one-shot */
    for (unsigned i = 0; i < sizeof victims / sizeof *victims * PART_COUNT; i++) {
        struct faulty *f = with_unreadable_record(victims[i / PART_COUNT], i % PART_COUNT);
        bool footer_suffices = f->place.kind == RECORD_STREAMED && i % PART_COUNT == PART_FIRST;
        for (unsigned start = 0; start < 2; start++) {
            node_run(&f->node, serve_for_a_minute);
            assert_int_equal(f->right, BLOCKS - !footer_suffices);
        }
        sim_clear_faults(f->node.machine);
        node_run(&f->node, serve_for_a_minute);
        assert_int_equal(f->right, BLOCKS);
        faulty_free(f);
    }
}

static void delete_everything(struct io *io, struct node *node)
{
    struct faulty *f = (struct faulty *)(void *)node;
    assert_int_equal(node_start(io, node), OK);
    struct drive *drive = node->storage->drives[0];
    assert_true(atomic_load(&drive->health.lacks_shards));
    fake_meta_set_hold(node->server, true);
    for (unsigned i = 0; i < BLOCKS; i++)
        fake_meta_delete(node->server, f->blocks[i].ref.id);
    assert_int_equal(io_sleep_ms(io, 60000), OK);
    assert_false(atomic_load(&drive->health.lacks_shards));
    assert_true(drive_has_unread(drive));
    fake_meta_set_hold(node->server, false);
    assert_int_equal(io_sleep_ms(io, 60000), OK);
    assert_int_equal(drive_contents_of(drive).segment_count, 0);
    node_stop(io, node);
}

static void a_segment_with_a_bad_sector_goes_once_nothing_in_it_is_needed(void **state)
{
    (void)state;
    for (enum record_part part = 0; part < PART_COUNT; part++) {
        struct faulty *f = with_unreadable_record(6, part);
        node_run(&f->node, delete_everything);
        faulty_free(f);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(flipped_bits_never_leave),
        cmocka_unit_test(flipped_bits_of_one_drive_are_decoded_around),
        cmocka_unit_test(a_failed_write_fences_the_drive_until_a_restart),
        cmocka_unit_test(a_sector_that_cannot_be_read_costs_one_record),
        cmocka_unit_test(a_read_error_that_passes_costs_no_record),
        cmocka_unit_test(a_record_returns_at_the_first_start_that_can_read_it),
        cmocka_unit_test(a_segment_with_a_bad_sector_goes_once_nothing_in_it_is_needed),
        cmocka_unit_test(deletes_that_find_no_space_count_once),
        cmocka_unit_test(zeros_that_land_late_destroy_nothing_acknowledged),
        cmocka_unit_test(writes_go_on_to_the_drive_that_is_left),
        cmocka_unit_test(a_full_drive_refuses_writes_and_recovers_by_deletes),
        cmocka_unit_test(no_space_does_not_fence),
        cmocka_unit_test(no_space_at_one_place_may_come_again),
        cmocka_unit_test(a_range_beyond_a_shard_is_refused),
        cmocka_unit_test(a_block_is_not_punched_under_its_reader),
        cmocka_unit_test(a_slow_reader_does_not_keep_deleted_space_for_ever),
        cmocka_unit_test(a_format_that_is_cut_off_leaves_an_empty_place_or_a_drive),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
