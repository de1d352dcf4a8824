/* Blocks over drives that fail, fill up, hang and lie: what is acknowledged, what is read. */
#include "drives_test.h"
#include "placement.h"
#include "repair_queue.h"
#include "storaged/fine_stripes.h"
#include "volumes.h"

/* --- narrower and narrower --- */

static void break_one_after_the_other(struct io *io, struct node *node)
{
    assert_int_equal(node_start(io, node), OK);
    write_blocks(io, node);
    require_profile(io, node, 4, 2);
    break_drive(io, node, "/d0");
    require_profile(io, node, 3, 2);
    read_blocks(io, node);
    break_drive(io, node, "/d1");
    require_profile(io, node, 2, 2);
    read_blocks(io, node);
    assert_true(
        counter_value(metrics_counter(node->metrics, "shale_reads_decoded_total", NULL, "")) > 0);
    break_drive(io, node, "/d2");
    require_profile(io, node, 1, 2);
    /* Three of six are gone of blocks that bear two. */
    assert_int_equal(check_block(io, node->client, &many_of(node)->blocks[0], node->pool),
                     ERR_FENCED);
    break_drive(io, node, "/d3");
    /* No rung with two parity shards is left; two copies of three are k + 1. */
    struct known_block block;
    struct lease lease;
    assert_int_equal(write_one(io, node, 5, 300000, &block, &lease), OK);
    assert_int_equal(lease.data_shards, 1);
    assert_int_equal(__builtin_popcount(block.ref.missing), 1);
    assert_int_equal(check_block(io, node->client, &block, node->pool), OK);
    sim_set_fault(node->machine, &(struct sim_fault){.prefix = "/d4", .write_fails = true});
    assert_int_equal(write_one(io, node, 6, 300000, &block, &lease), ERR_FENCED);
    node_stop(io, node);
}

static void blocks_get_narrower_never_weaker(void **state)
{
    (void)state;
    struct many *many = many_new(1, 6);
    node_run(&many->node, break_one_after_the_other);
    many_free(many);
}

/* --- overloaded drives --- */

static void write_within_the_estimate(struct io *io, struct node *node, bool is_frugal)
{
    enum { BYTES = 7 << 20, PIECE_BYTES = 256 << 10 };
    struct block_hint hint = {.bucket_id = 7, .key = SLICE_LITERAL("k"), .is_frugal = is_frugal};
    AUTO(buf_pool) pieces = buf_pool_new_unlimited(0);
    AUTO(block_writer) writer = NULL;
    struct known_block block = {.seed = 9};
    struct lease lease;
    assert_int_equal(block_writer_open(io, node->client, &hint, BYTES, &writer), OK);
    size_t estimate = block_writer_memory(node->client, 0, BYTES, is_frugal).kept_bytes;
    sim_set_fault(node->machine, &(struct sim_fault){.prefix = "/", .latency_ns = 2100000000});
    for (uint32_t at = 0; at < BYTES; at += PIECE_BYTES) {
        AUTO(buf) buf = NULL;
        assert_int_equal(buf_pool_get(pieces, PIECE_BYTES, &buf), OK);
        fill_content(block.seed, at, buf->data, PIECE_BYTES);
        assert_int_equal(block_writer_append(io, writer, buf, 0, PIECE_BYTES), OK);
        buf_unref(TAKE(buf));
        size_t next_piece = is_frugal && at + PIECE_BYTES < BYTES ? PIECE_BYTES : 0;
        assert_true(next_piece + buf_pool_used_bytes(pieces) +
                        buf_pool_used_bytes(node->storage->pool) <=
                    estimate);
    }
    assert_int_equal(block_writer_finish(io, writer, &block.ref, &lease), OK);
    assert_true(fake_meta_commit(node->server, &block.ref, &lease));
    sim_clear_faults(node->machine);
    assert_int_equal(block.ref.missing, 0); /* none of the drives was slower than the others */
    assert_int_equal(check_block(io, node->client, &block, node->pool), OK);
}

/* Two drives fail on the way, so a block on six is salvaged. */
static void write_fine_stripes(struct io *io, struct node *node)
{
    enum { PIECE_BYTES = 16 << 10, BYTES = 37 * PIECE_BYTES };
    struct block_hint hint = {.bucket_id = 7, .key = SLICE_LITERAL("k"), .is_frugal = true};
    AUTO(buf_pool) pieces = buf_pool_new_unlimited(0);
    struct block_writer *writer = NULL;
    struct known_block block = {.seed = 9};
    struct lease lease;
    assert_int_equal(node_start(io, node), OK);
    assert_int_equal(block_writer_open_fine(io, node->client, &hint, BYTES, &writer), OK);
    for (uint32_t at = 0; at < BYTES; at += PIECE_BYTES) {
        AUTO(buf) buf = NULL;
        assert_int_equal(buf_pool_get(pieces, PIECE_BYTES, &buf), OK);
        fill_content(block.seed, at, buf->data, PIECE_BYTES);
        assert_int_equal(block_writer_append(io, writer, buf, 0, PIECE_BYTES), OK);
        if (at <= 20 * PIECE_BYTES)
            assert_true(buf_pool_used_bytes(pieces) + buf_pool_used_bytes(node->storage->pool) <=
                        64 << 10);
        if (at == 20 * PIECE_BYTES) {
            sim_set_fault(node->machine, &(struct sim_fault){.prefix = "/d1", .write_fails = true});
            sim_set_fault(node->machine, &(struct sim_fault){.prefix = "/d2", .write_fails = true});
        }
    }
    assert_int_equal(block_writer_finish(io, writer, &block.ref, &lease), OK);
    assert_true(fake_meta_commit(node->server, &block.ref, &lease));
    block_writer_free(writer);
    assert_int_equal(lease.data_shards, 2);
    assert_int_equal(check_block(io, node->client, &block, node->pool), OK);
    node_stop(io, node);
}

static void fine_stripes_need_little_memory_and_can_be_salvaged(void **state)
{
    (void)state;
    struct many *many = many_new(1, 6);
    node_run(&many->node, write_fine_stripes);
    many_free(many);
}

static void fine_stripes_leave_the_same_shards_empty(void **state)
{
    (void)state;
    for (unsigned k = 1; k <= CODEC_DATA_SHARDS_MAX; k++) {
        struct geometry fine = {(uint8_t)k, 2, fine_unit_bytes(k)};
        struct geometry ordinary = {(uint8_t)k, 2, GEOMETRY_UNIT_BYTES_MAX};
        for (uint32_t bytes = 1; bytes < 2 << 20; bytes += 1024) {
            for (uint32_t slot = 0; slot < k; slot++)
                assert_int_equal(geometry_shard_bytes(fine, bytes, slot) == 0,
                                 geometry_shard_bytes(ordinary, bytes, slot) == 0);
        }
    }
}

static void write_to_slow_drives(struct io *io, struct node *node)
{
    assert_int_equal(node_start(io, node), OK);
    write_within_the_estimate(io, node, true);
    write_within_the_estimate(io, node, false);
    node_stop(io, node);
}

static void overloaded_drives_cost_neither_memory_nor_shards(void **state)
{
    (void)state;
    for (unsigned drives = 2; drives <= 6; drives += 2) {
        struct many *many = many_new(1, drives);
        node_run(&many->node, write_to_slow_drives);
        many_free(many);
    }
}

/* --- in the middle of a block --- */

static void break_in_the_middle(struct io *io, struct node *node, const struct sim_fault *fault)
{
    struct block_hint hint = {.bucket_id = 7, .key = SLICE_LITERAL("stream")};
    AUTO(block_writer) writer = NULL;
    struct known_block block = {.seed = 9};
    struct lease lease;
    assert_int_equal(block_writer_open(io, node->client, &hint, 0, &writer), OK);
    for (uint32_t at = 0; at < 8 << 20; at += 1 << 20) {
        AUTO(buf) buf = buf_new(1 << 20);
        fill_content(9, at, buf->data, 1 << 20);
        if (at == 4 << 20)
            sim_set_fault(node->machine, fault);
        assert_int_equal(block_writer_append(io, writer, buf, 0, 1 << 20), OK);
    }
    assert_int_equal(block_writer_finish(io, writer, &block.ref, &lease), OK);
    assert_true(fake_meta_commit(node->server, &block.ref, &lease));
    sim_clear_faults(node->machine);
    assert_int_equal(__builtin_popcount(block.ref.missing), 1);
    assert_true(gauge_value(metrics_gauge(node->metrics, "shale_blocks_degraded", NULL, "")) > 0);
    assert_int_equal(check_block(io, node->client, &block, node->pool), OK);
}

static void break_hang_and_fill(struct io *io, struct node *node)
{
    assert_int_equal(node_start(io, node), OK);
    uint64_t begun_ns = io_now_ns(io);
    break_in_the_middle(io, node,
                        &(struct sim_fault){.prefix = "/d2", .latency_ns = 30 * IO_NS_PER_S});
    assert_true(io_now_ns(io) - begun_ns < 8 * IO_NS_PER_S);
    /* While it hangs, new blocks go elsewhere, whole. */
    begun_ns = io_now_ns(io);
    require_profile(io, node, 3, 2);
    assert_true(io_now_ns(io) - begun_ns < IO_NS_PER_S);
    assert_int_equal(io_sleep_ms(io, 90000), OK);
    require_profile(io, node, 4, 2);
    break_in_the_middle(io, node, &(struct sim_fault){.prefix = "/d1", .write_fails = true});
    assert_true(counter_value(metrics_counter(node->metrics, "shale_blocks_degraded_written_total",
                                              NULL, "")) >= 2);
    /* What hung was given up, what failed is fenced, and new blocks are whole. */
    assert_int_equal(status_at(io, node, "/d1").state, DRIVE_STATE_FENCED);
    require_profile(io, node, 3, 2);
    node_stop(io, node);
}

static void a_block_in_flight_goes_on_without_one_drive(void **state)
{
    (void)state;
    struct many *many = many_new(2, 6);
    node_run(&many->node, break_hang_and_fill);
    many_free(many);
}

/* All of two copies or 2+1 must be durable: the block is written again, elsewhere. */
static void break_with_one_parity(struct io *io, struct node *node)
{
    assert_int_equal(node_start(io, node), OK);
    write_blocks(io, node);
    sim_set_fault(node->machine, &(struct sim_fault){.prefix = "/d1", .write_fails = true});
    for (unsigned i = 0; i < 10; i++) {
        struct known_block block;
        struct lease lease;
        assert_int_equal(write_one(io, node, i, 700000, &block, &lease), OK);
        assert_int_equal(block.ref.missing, 0);
        assert_int_equal(lease.data_shards, 1);
        assert_int_equal(lease.parity_shards, 1);
        assert_int_equal(check_block(io, node->client, &block, node->pool), OK);
    }
    read_blocks(io, node);
    node_stop(io, node);
}

static void a_small_block_is_written_again_on_drives_that_work(void **state)
{
    (void)state;
    struct many *many = many_new(3, 3);
    node_run(&many->node, break_with_one_parity);
    many_free(many);
}

/* --- full --- */

static void fill_one(struct io *io, struct node *node)
{
    assert_int_equal(node_start(io, node), OK);
    sim_set_fault(node->machine, &(struct sim_fault){.prefix = "/d3/segments", .full = true});
    unsigned missing = 0;
    for (unsigned i = 0; i < 40; i++) {
        struct known_block block;
        struct lease lease;
        assert_int_equal(write_one(io, node, i, 1 << 20, &block, &lease), OK);
        missing += block.ref.missing != 0;
        assert_int_equal(check_block(io, node->client, &block, node->pool), OK);
    }
    assert_true(missing > 0);
    assert_int_equal(status_at(io, node, "/d3").state, DRIVE_STATE_FULL);
    sim_clear_faults(node->machine);
    assert_int_equal(io_sleep_ms(io, 2500), OK);
    assert_int_equal(status_at(io, node, "/d3").state, DRIVE_STATE_OK);
    node_stop(io, node);
}

static void no_space_on_one_drive_fails_no_block(void **state)
{
    (void)state;
    struct many *many = many_new(4, 4);
    node_run(&many->node, fill_one);
    many_free(many);
}

/* --- slow --- */

static void read_beside_a_hanging_drive(struct io *io, struct node *node)
{
    assert_int_equal(node_start(io, node), OK);
    write_blocks(io, node);
    assert_int_equal(io_sleep_ms(io, 1000), OK);
    sim_set_fault(node->machine,
                  &(struct sim_fault){.prefix = node->directories[many_of(node)->count],
                                      .latency_ns = 20 * IO_NS_PER_S});
    uint64_t begun_ns = io_now_ns(io);
    read_blocks(io, node);
    assert_true(io_now_ns(io) - begun_ns < 3 * IO_NS_PER_S);
    sim_clear_faults(node->machine);
    assert_true(
        counter_value(metrics_counter(node->metrics, "shale_reads_hedged_total", NULL, "")) > 0);
    node_stop(io, node);
}

static void reads_do_not_wait_for_a_drive_that_hangs(void **state)
{
    (void)state;
    for (unsigned drives = 2; drives <= 6; drives += 2) {
        struct many *many = many_new(5, drives);
        many->count = drives - 1;
        node_run(&many->node, read_beside_a_hanging_drive);
        many_free(many);
    }
}

static void read_from_a_slow_drive(struct io *io, struct node *node)
{
    assert_int_equal(node_start(io, node), OK);
    write_blocks(io, node);
    sim_set_fault(node->machine,
                  &(struct sim_fault){.prefix = "/d0", .latency_ns = 60 * IO_NS_PER_MS});
    for (unsigned i = 0; i < 40 && !status_at(io, node, "/d0").slow; i++) {
        read_blocks(io, node);
        assert_int_equal(io_sleep_ms(io, 100), OK);
    }
    assert_true(status_at(io, node, "/d0").slow);
    struct known_block block;
    struct lease lease;
    assert_int_equal(write_one(io, node, 1, 1 << 20, &block, &lease), OK);
    assert_int_equal(lease.data_shards + lease.parity_shards, 6);
    sim_clear_faults(node->machine);
    /* It gets another chance. */
    assert_int_equal(io_sleep_ms(io, 120000), OK);
    assert_true(!status_at(io, node, "/d0").slow);
    node_stop(io, node);
}

static void count_warning(void *count, enum log_level level, const char *line)
{
    *(unsigned *)count += level == LOG_WARN && strstr(line, "slow drive") != NULL;
}

static void read_from_a_seeking_drive(struct io *io, struct node *node)
{
    unsigned warning_count = 0;
    assert_int_equal(node_start(io, node), OK);
    write_blocks(io, node);
    struct drive_id id = status_at(io, node, "/d0").id;
    const struct target *target = targets_find(node->storage, &id);
    log_set_sink(count_warning, &warning_count);
    sim_set_fault(node->machine,
                  &(struct sim_fault){.prefix = "/d0", .latency_ns = 20 * IO_NS_PER_MS});
    for (unsigned i = 0; i < 40; i++) {
        read_blocks(io, node);
        assert_int_equal(io_sleep_ms(io, 100), OK);
        assert_true(!status_at(io, node, "/d0").slow);
    }
    assert_true(atomic_load(&target->slow));
    assert_int_equal(warning_count, 0);
    log_set_sink(drop_line, NULL);
    node_stop(io, node);
}

static void a_drive_that_seeks_is_read_around_but_not_reported(void **state)
{
    (void)state;
    struct many *many = many_new(6, 6);
    node_run(&many->node, read_from_a_seeking_drive);
    many_free(many);
}

static void a_slow_drive_is_read_around_for_a_while(void **state)
{
    (void)state;
    struct many *many = many_new(6, 6);
    node_run(&many->node, read_from_a_slow_drive);
    many_free(many);
}

/* A read of 3+2 ends within a stripe, so the first request to some slots is too short to decode. */
static void read_slowly_without_two_drives(struct io *io, struct node *node)
{
    struct known_block block;
    struct lease lease;
    assert_int_equal(node_start(io, node), OK);
    assert_int_equal(write_one(io, node, 1, 1100000, &block, &lease), OK);
    for (unsigned first = 0; first < 5; first++) {
        for (unsigned drive = 0; drive < 5; drive++) {
            char prefix[32];
            snprintf(prefix, sizeof prefix, "/d%u/segments/", drive);
            bool fails = drive == first || drive == (first + 1) % 5;
            sim_set_fault(node->machine,
                          &(struct sim_fault){.prefix = prefix,
                                              .read_fails = fails,
                                              .latency_ns = (fails ? 40 : 20) * IO_NS_PER_MS});
        }
        assert_int_equal(check_block(io, node->client, &block, node->pool), OK);
        sim_clear_faults(node->machine);
    }
    node_stop(io, node);
}

static void a_late_response_still_counts_when_m_drives_fail(void **state)
{
    (void)state;
    struct many *many = many_new(6, 5);
    node_run(&many->node, read_slowly_without_two_drives);
    many_free(many);
}

static void write_with_slow_syncs(struct io *io, struct node *node)
{
    const uint64_t sync_ns = 500 * IO_NS_PER_MS;
    struct known_block block = {.seed = 1};
    struct lease lease;
    assert_int_equal(node_start(io, node), OK);
    assert_int_equal(write_one(io, node, 1, 2 << 20, &block, &lease), OK); /* opens a segment */
    sim_set_fault(node->machine, &(struct sim_fault){.prefix = "", .sync_latency_ns = sync_ns});
    uint64_t begun_ns = io_now_ns(io);
    assert_int_equal(write_block(io, node->client, 1, 8 << 20, 1 << 20, true, &block.ref, &lease),
                     OK);
    assert_int_equal((io_now_ns(io) - begun_ns) / sync_ns, 1);
    sim_clear_faults(node->machine);
    assert_int_equal(check_block(io, node->client, &block, node->pool), OK);
    node_stop(io, node);
}

static void a_long_block_waits_for_one_sync(void **state)
{
    (void)state;
    struct many *many = many_new(6, 1);
    node_run(&many->node, write_with_slow_syncs);
    many_free(many);
}

/* --- damage --- */

static void damage_and_read(struct io *io, struct node *node)
{
    assert_int_equal(node_start(io, node), OK);
    read_blocks(io, node);
    assert_true(node->storage->repair_queue.reported > 0);
    node_stop(io, node);
}

static void start_write_stop(struct io *io, struct node *node)
{
    assert_int_equal(node_start(io, node), OK);
    write_blocks(io, node);
    node_stop(io, node);
}

static void bad_shards_are_decoded_around_and_reported(void **state)
{
    (void)state;
    struct many *many = many_new(7, 6);
    node_run(&many->node, start_write_stop);
    for (unsigned done = 0; done < 60;) {
        AUTO_STRING path = mem_format("/d3/segments/%016llx.seg",
                                      (unsigned long long)(1 + sim_draw(many->node.sim, 2)));
        done += sim_flip_bit(many->node.machine, path,
                             sim_draw(many->node.sim, UINT64_C(4) << 23)) == OK;
    }
    node_run(&many->node, damage_and_read);
    many_free(many);
}

/* --- leases --- */

static void use_leases(struct io *io, struct node *node)
{
    assert_int_equal(node_start(io, node), OK);
    struct block_hint hint = {.key = SLICE_LITERAL("gone")};
    struct block_writer *writer = NULL;
    assert_int_equal(block_writer_open(io, node->client, &hint, 100000, &writer), OK);
    uint64_t volume = block_writer_id(writer).volume;
    assert_int_equal(
        placement_drain_volume(io, node->storage, volume, io_now_ns(io) + 500 * IO_NS_PER_MS),
        ERR_TIMEOUT);
    AUTO(buf) buf = buf_new(100000);
    memset(buf->data, 1, 100000);
    struct block_ref ref;
    struct lease lease;
    assert_int_equal(block_writer_append(io, writer, buf, 0, 100000), OK);
    assert_int_equal(block_writer_finish(io, writer, &ref, &lease), OK);
    /* Between the end of the block and its commit the lease is in use. */
    assert_int_equal(io_sleep_ms(io, 90000), OK);
    assert_true(fake_meta_commit(node->server, &ref, &lease));
    block_writer_free(writer);
    assert_int_equal(placement_drain_volume(io, node->storage, volume, io_now_ns(io)), OK);
    /* Nobody writes there any more, elsewhere they do. */
    for (unsigned i = 0; i < 50; i++) {
        struct known_block block;
        assert_int_equal(write_one(io, node, i, 5000, &block, &lease), OK);
        assert_true(block.ref.id.volume != volume);
    }
    /* What was abandoned is collected without a restart. */
    assert_int_equal(block_writer_open(io, node->client, &hint, 100000, &writer), OK);
    assert_int_equal(block_writer_append(io, writer, buf, 0, 100000), OK);
    assert_int_equal(block_writer_finish(io, writer, &ref, &lease), OK);
    block_writer_free(writer);
    assert_int_equal(io_sleep_ms(io, 70000), OK);
    assert_int_equal(fake_meta_open_leases(node->server), 0);
    assert_int_equal(storage_collect(io, node->storage), OK);
    struct known_block gone = {.ref = ref};
    assert_int_equal(check_block(io, node->client, &gone, node->pool), ERR_NOT_FOUND);
    node_stop(io, node);
}

static void leases_close_once_nobody_uses_them(void **state)
{
    (void)state;
    struct many *many = many_new(8, 3);
    node_run(&many->node, use_leases);
    many_free(many);
}

/* --- stalls after failed attempts --- */

enum { STALL_S = 8, PIECE_BYTES = 128 << 10 };

/* The fault hits the first drive of the writer's present attempt. */
static void hit_attempt(struct io *io, struct node *node, const struct block_writer *writer,
                        struct sim_fault fault)
{
    AUTO(volume_entry) entry = NULL;
    assert_int_equal(volumes_find(io, node->storage, block_writer_id(writer).volume, &entry), OK);
    fault.prefix = entry->targets[0]->name;
    sim_set_fault(node->machine, &fault);
}

static void append_piece(struct io *io, struct block_writer *writer, uint32_t *bytes)
{
    AUTO(buf) buf = buf_new(PIECE_BYTES);
    fill_content(1, *bytes, buf->data, PIECE_BYTES);
    assert_int_equal(block_writer_append(io, writer, buf, 0, PIECE_BYTES), OK);
    *bytes += PIECE_BYTES;
}

/* Returns the seconds for which a stall delays a block that has failed in so many attempts. */
static uint64_t stall_after_failures(struct io *io, struct node *node, unsigned failures)
{
    struct known_block block = {.seed = 1};
    struct lease lease;
    uint32_t bytes = 0;
    assert_int_equal(node_start(io, node), OK);
    AUTO(block_writer) writer = NULL;
    struct block_hint hint = {.bucket_id = 7, .key = SLICE_LITERAL("key")};
    assert_int_equal(block_writer_open(io, node->client, &hint, 0, &writer), OK);
    for (unsigned i = 0; i < failures; i++) {
        append_piece(io, writer, &bytes);
        struct block_id failing = block_writer_id(writer);
        hit_attempt(io, node, writer, (struct sim_fault){.write_fails = true});
        while (block_id_equal(block_writer_id(writer), failing)) {
            append_piece(io, writer, &bytes);
            assert_int_equal(io_sleep_ms(io, 10), OK);
        }
    }
    hit_attempt(io, node, writer, (struct sim_fault){.sync_latency_ns = STALL_S * IO_NS_PER_S});
    uint64_t begun_ns = io_now_ns(io);
    assert_int_equal(block_writer_finish(io, writer, &block.ref, &lease), OK);
    uint64_t seconds = (io_now_ns(io) - begun_ns) / IO_NS_PER_S;
    block_writer_free(TAKE(writer));
    sim_clear_faults(node->machine);
    assert_true(block.ref.missing == 0 && fake_meta_commit(node->server, &block.ref, &lease));
    assert_int_equal(check_block(io, node->client, &block, node->pool), OK);
    node_stop(io, node);
    return seconds;
}

static void stall_the_second_attempt(struct io *io, struct node *node)
{
    assert_int_equal(stall_after_failures(io, node, 1), 2);
}

static void stall_the_third_attempt(struct io *io, struct node *node)
{
    assert_true(stall_after_failures(io, node, 2) >= STALL_S);
}

static void a_stall_is_left_in_the_second_attempt_and_awaited_in_the_last(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 6; i++) {
        struct many *many = many_new(i / 2 + 1, 8);
        many->node.data_shards = 2;
        many->node.parity_shards = 1;
        node_run(&many->node, i % 2 == 0 ? stall_the_second_attempt : stall_the_third_attempt);
        many_free(many);
    }
}

/* --- maps that change --- */

static void change_the_map(struct io *io, struct node *node)
{
    struct known_block block;
    struct lease lease;
    assert_int_equal(node_start(io, node), OK);
    assert_int_equal(write_one(io, node, 1, 500000, &block, &lease), OK);
    struct volume *volume = fake_meta_change_volume(node->server, lease.volume);
    volume->epoch += 2;
    volume->state = VOLUME_SEALED;
    struct volume_entry *old = NULL;
    struct volume_entry *new = NULL;
    assert_int_equal(volumes_find(io, node->storage, lease.volume, &old), OK);
    assert_int_equal(volumes_refresh(io, node->storage), OK);
    assert_int_equal(volumes_find(io, node->storage, lease.volume, &new), OK);
    assert_true(old != new);
    assert_int_equal(old->volume.epoch + 2, new->volume.epoch);
    volume_unref(old);
    volume_unref(new);
    assert_int_equal(check_block(io, node->client, &block, node->pool), OK);
    for (unsigned i = 0; i < 30; i++) {
        struct known_block other;
        assert_int_equal(write_one(io, node, i, 5000, &other, &lease), OK);
        assert_true(other.ref.id.volume != block.ref.id.volume);
    }
    /* A record of an earlier stay on the drive is no part of the slot. */
    volume->epoch++;
    volume->slot_epochs[0] = volume->epoch;
    assert_int_equal(volumes_refresh(io, node->storage), OK);
    assert_int_equal(check_block(io, node->client, &block, node->pool), OK);
    assert_true(node->storage->repair_queue.reported > 0);
    node_stop(io, node);
}

static void a_volume_that_changed_gets_a_new_map(void **state)
{
    (void)state;
    struct many *many = many_new(9, 4);
    node_run(&many->node, change_the_map);
    many_free(many);
}

/* --- a unit that no writer of this release chooses, but that the format allows --- */

static void write_data_shard(struct io *io, struct node *node, struct target *target,
                             const struct known_block *block, struct shard_options options)
{
    uint32_t unit_bytes = options.geometry.unit_bytes;
    uint32_t bytes = geometry_shard_bytes(options.geometry, block->ref.bytes, options.key.slot);
    AUTO(buf) buf = buf_new(bytes);
    for (uint32_t at = 0; at < bytes; at += unit_bytes)
        fill_content(
            block->seed,
            geometry_block_offset(options.geometry, block->ref.bytes, options.key.slot, at),
            buf->data + at, bytes - at < unit_bytes ? bytes - at : unit_bytes);
    options.payload_bytes_max = options.payload_bytes_expected = bytes;
    struct shard_writer *writer = NULL;
    assert_int_equal(shard_writer_open(io, node->storage, target, &options, &writer), OK);
    assert_int_equal(shard_writer_append(io, writer, buf, 0, bytes), OK);
    assert_int_equal(shard_writer_finish(io, writer, block->ref.bytes), OK);
    assert_int_equal(shard_writer_wait(io, writer), OK);
    shard_writer_free(writer);
}

static void read_small_units(struct io *io, struct node *node)
{
    struct known_block block;
    struct lease lease;
    struct volume_entry *entry = NULL;
    assert_int_equal(node_start(io, node), OK);
    assert_int_equal(write_one(io, node, 3, 2 * 65536 + 100, &block, &lease), OK);
    assert_int_equal(lease.data_shards, 2);
    assert_int_equal(volumes_find(io, node->storage, block.ref.id.volume, &entry), OK);
    block.ref.id.sequence++;
    block.ref.missing = 0xc; /* the parity */
    struct shard_options options = {.key.block = block.ref.id,
                                    .epoch = lease.epoch,
                                    .geometry = {2, 2, 4096},
                                    .hint = &(struct block_hint){.key = SLICE_LITERAL("key")},
                                    .pool = node->storage->pool};
    for (; options.key.slot < 2; options.key.slot++)
        write_data_shard(io, node, entry->targets[options.key.slot], &block, options);
    volume_unref(entry);
    assert_int_equal(check_block(io, node->client, &block, node->pool), OK);
    assert_int_equal(check_range(io, node->client, &block, 5000, 100, node->pool), OK);
    assert_int_equal(node->storage->repair_queue.reported, 0);
    node_stop(io, node);
}

static void a_block_is_read_by_the_unit_of_its_shards(void **state)
{
    (void)state;
    struct many *many = many_new(10, 4);
    node_run(&many->node, read_small_units);
    many_free(many);
}

static void empty_a_drive(struct io *io, struct node *node)
{
    assert_int_equal(node_start(io, node), OK);
    assert_int_equal(io_sleep_ms(io, 3000), OK);
    struct drive_id old = status_at(io, node, "/d1").id;
    unsigned changes = node->changes;
    empty_directory(io, "/d1");
    for (struct drive_id id = old; drive_id_equal(&id, &old); id = status_at(io, node, "/d1").id)
        assert_int_equal(io_sleep_until(io, io_now_ns(io) + 20000), OK);
    assert_true(node->changes > changes);
    node_stop(io, node);
}

/* Otherwise the status would show a healthy new drive and still count the old drive's replica. */
static void the_loss_of_a_drive_is_announced_before_its_replacement_appears(void **state)
{
    (void)state;
    struct many *many = many_new(11, 3);
    node_run(&many->node, empty_a_drive);
    many_free(many);
}

static void fail_while_idle(struct io *io, struct node *node)
{
    const struct sim_fault faults[] = {{.prefix = "/d0", .write_fails = true},
                                       {.prefix = "/d1", .sync_fails = true}};
    assert_int_equal(node_start(io, node), OK);
    write_blocks(io, node);
    for (size_t i = 0; i < sizeof faults / sizeof faults[0]; i++) {
        assert_int_equal(io_sleep_ms(io, 120 * 1000), OK); /* until nothing is left to flush */
        assert_int_equal(status_at(io, node, faults[i].prefix).state, DRIVE_STATE_OK);
        sim_set_fault(node->machine, &faults[i]);
        assert_int_equal(io_sleep_ms(io, 22 * 1000), OK);
        assert_int_equal(status_at(io, node, faults[i].prefix).state, DRIVE_STATE_FENCED);
        sim_clear_faults(node->machine);
    }
    node_stop(io, node);
    assert_int_equal(node_start(io, node), OK);
    assert_int_equal(status_at(io, node, "/d2").state, DRIVE_STATE_OK);
    read_blocks(io, node);
    node_stop(io, node);
}

static void an_idle_drive_that_fails_only_on_writes_is_fenced(void **state)
{
    (void)state;
    struct many *many = many_new(1, 6);
    node_run(&many->node, fail_while_idle);
    many_free(many);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(blocks_get_narrower_never_weaker),
        cmocka_unit_test(fine_stripes_need_little_memory_and_can_be_salvaged),
        cmocka_unit_test(fine_stripes_leave_the_same_shards_empty),
        cmocka_unit_test(overloaded_drives_cost_neither_memory_nor_shards),
        cmocka_unit_test(a_block_in_flight_goes_on_without_one_drive),
        cmocka_unit_test(a_small_block_is_written_again_on_drives_that_work),
        cmocka_unit_test(an_idle_drive_that_fails_only_on_writes_is_fenced),
        cmocka_unit_test(no_space_on_one_drive_fails_no_block),
        cmocka_unit_test(reads_do_not_wait_for_a_drive_that_hangs),
        cmocka_unit_test(a_long_block_waits_for_one_sync),
        cmocka_unit_test(a_drive_that_seeks_is_read_around_but_not_reported),
        cmocka_unit_test(a_slow_drive_is_read_around_for_a_while),
        cmocka_unit_test(a_late_response_still_counts_when_m_drives_fail),
        cmocka_unit_test(bad_shards_are_decoded_around_and_reported),
        cmocka_unit_test(leases_close_once_nobody_uses_them),
        cmocka_unit_test(a_stall_is_left_in_the_second_attempt_and_awaited_in_the_last),
        cmocka_unit_test(a_volume_that_changed_gets_a_new_map),
        cmocka_unit_test(a_block_is_read_by_the_unit_of_its_shards),
        cmocka_unit_test(the_loss_of_a_drive_is_announced_before_its_replacement_appears),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
