/* What reclaiming space costs, on one host. */
#include "blocks.h"
#include "free_lists.h"
#include "volumes.h"

enum { BLOCKS = 300, KEPT_ONE_IN = 50, OPERATION_MS = 10 };

/* Virtual time counts the operations that do not overlap. */
static uint64_t count_steps_to_free(struct io *io, struct node *node)
{
    sim_set_fault(node->machine,
                  &(struct sim_fault){.prefix = "", .latency_ns = OPERATION_MS * IO_NS_PER_MS});
    uint64_t begun_ns = io_now_ns(io);
    assert_int_equal(free_lists_collect(io, node->storage), OK);
    uint64_t steps = (io_now_ns(io) - begun_ns) / IO_NS_PER_MS / OPERATION_MS;
    sim_clear_faults(node->machine);
    assert_int_equal(fake_meta_free_count(node->server), 0);
    return steps;
}

static void delete_most(struct io *io, struct node *node)
{
    static struct known_block blocks[BLOCKS];
    assert_int_equal(node_start(io, node), OK);
    for (unsigned i = 0; i < BLOCKS; i++) {
        struct lease lease;
        uint32_t bytes = (i % 7 == 0 ? 200000 : 20000) + 100 * i; /* in both kinds of segment */
        blocks[i].seed = i;
        assert_int_equal(
            write_block(io, node->client, i, bytes, bytes, true, &blocks[i].ref, &lease), OK);
        assert_true(fake_meta_commit(node->server, &blocks[i].ref, &lease));
    }
    struct space_info before, after;
    uint64_t deleted_bytes = 0;
    assert_int_equal(io_space(io, node->directories[0], &before), OK);
    for (unsigned i = 0; i < BLOCKS; i++) {
        struct known_block *block = &blocks[i * 131 % BLOCKS]; /* each once, out of order */
        if (block->seed % KEPT_ONE_IN == 0)
            continue;
        fake_meta_delete(node->server, block->ref.id);
        deleted_bytes += block->ref.bytes;
    }

    assert_true(count_steps_to_free(io, node) < BLOCKS / 4);
    assert_int_equal(io_space(io, node->directories[0], &after), OK);
    assert_true(after.free_bytes >= before.free_bytes + deleted_bytes);
    for (unsigned i = 0; i < BLOCKS; i += KEPT_ONE_IN)
        assert_int_equal(check_block(io, node->client, &blocks[i], node->pool), OK);
    node_stop(io, node);
}

static void neighbours_are_punched_together_and_live_ones_stay(void **state)
{
    (void)state;
    struct node node;
    node_init(&node, &(struct sim_options){.seed = 1}, 1);
    node_run(&node, delete_most);
    node_deinit(&node);
}

static void write_blocks(struct io *io, struct node *node, struct known_block *blocks,
                         unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        struct lease lease;
        assert_int_equal(
            write_block(io, node->client, i, 20000, 20000, true, &blocks[i].ref, &lease), OK);
        assert_true(fake_meta_commit(node->server, &blocks[i].ref, &lease));
    }
}

static void delete_during_a_search(struct io *io, struct node *node)
{
    struct known_block block;
    assert_int_equal(node_start(io, node), OK);
    write_blocks(io, node, &block, 1);
    assert_int_equal(fiber_mutex_lock(io, &node->storage->collecting), OK);
    fake_meta_delete_after_split(node->server, block.ref.id); /* so it is listed twice */
    fake_meta_delete(node->server, block.ref.id);
    assert_true(count_steps_to_free(io, node) < node->directory_count);
    assert_int_equal(counter_value(node->storage->blocks_punched), node->directory_count);
    fiber_mutex_unlock(io, &node->storage->collecting);
    node_stop(io, node);
}

static void drives_are_freed_at_once_and_beside_a_search(void **state)
{
    (void)state;
    struct node node;
    node_init(&node, &(struct sim_options){.seed = 2}, 8);
    node.data_shards = 6;
    node.parity_shards = 2;
    node_run(&node, delete_during_a_search);
    node_deinit(&node);
}

static void write_in_two_rounds(struct io *io, struct node *node)
{
    enum { LATER = 10, SETTLE_MS = 120000 };
    static struct known_block blocks[BLOCKS];
    struct block_ref orphan;
    struct lease lease;
    assert_int_equal(node_start(io, node), OK);
    write_blocks(io, node, blocks, BLOCKS);
    assert_int_equal(io_sleep_ms(io, SETTLE_MS), OK);
    uint64_t before = fake_meta_searched_count(node->server);
    write_blocks(io, node, blocks, LATER);
    assert_int_equal(write_block(io, node->client, 0, 20000, 20000, true, &orphan, &lease), OK);
    assert_int_equal(io_sleep_ms(io, SETTLE_MS), OK);
    assert_int_equal(counter_value(node->storage->blocks_punched), 1);
    assert_int_equal(fake_meta_searched_count(node->server) - before, LATER + 1);
    node_stop(io, node);
}

static void the_search_asks_once_about_each_new_record(void **state)
{
    (void)state;
    struct node node;
    node_init(&node, &(struct sim_options){.seed = 3}, 1);
    node_run(&node, write_in_two_rounds);
    node_deinit(&node);
}

static void end_a_hold_while_a_range_is_down(struct io *io, struct node *node)
{
    enum { SETTLE_MS = 120000 };
    struct known_block block;
    fake_meta_set_hold(node->server, true);
    assert_int_equal(node_start(io, node), OK);
    write_blocks(io, node, &block, 1);
    assert_int_equal(io_sleep_ms(io, SETTLE_MS), OK);
    fake_meta_set_range_down(node->server, true);
    fake_meta_set_hold(node->server, false);
    assert_int_equal(io_sleep_ms(io, SETTLE_MS), OK);
    uint64_t before = fake_meta_searched_count(node->server);
    fake_meta_set_range_down(node->server, false);
    assert_int_equal(io_sleep_ms(io, SETTLE_MS), OK);
    assert_int_equal(fake_meta_searched_count(node->server) - before, 1);
    node_stop(io, node);
}

/* Until then, a range keeps deleted blocks off its free list. */
static void a_search_follows_once_every_range_knows_that_a_hold_has_ended(void **state)
{
    (void)state;
    struct node node;
    node_init(&node, &(struct sim_options){.seed = 4}, 1);
    node_run(&node, end_a_hold_while_a_range_is_down);
    node_deinit(&node);
}

/* The map is put back to before the move that wrote slot 0, as a recovery can do. */
static void delete_after_a_lost_move(struct io *io, struct node *node)
{
    enum { SETTLE_MS = 120000 };
    struct known_block block;
    struct drive_status status[3];
    assert_int_equal(node_start(io, node), OK);
    write_blocks(io, node, &block, 1);
    assert_int_equal(storage_drives(io, node->storage, status, 3), 3);
    node_stop(io, node);
    struct volume *volume = fake_meta_change_volume(node->server, block.ref.id.volume);
    struct drive_id unmapped = volume->slots[0];
    struct shard_wanted wanted = volume_wants(volume, &block.ref, 0);
    for (unsigned i = 0; i < 3; i++) {
        if (!drive_id_equal(&status[i].id, &unmapped) &&
            !drive_id_equal(&status[i].id, &volume->slots[1]))
            volume->slots[0] = status[i].id;
    }
    volume->epoch = volume->slot_epochs[0] = volume->slot_epochs[1] = 0;

    assert_int_equal(node_start(io, node), OK);
    struct target *target = targets_find(node->storage, &unmapped);
    assert_int_equal(io_sleep_ms(io, SETTLE_MS), OK);
    assert_int_equal(target_find(io, target, &wanted, &(struct shard_state){0}), OK);
    fake_meta_delete(node->server, block.ref.id);
    assert_int_equal(io_sleep_ms(io, SETTLE_MS), OK);
    assert_int_equal(target_find(io, target, &wanted, &(struct shard_state){0}), ERR_NOT_FOUND);
    node_stop(io, node);
}

static void a_record_that_the_map_lacks_goes_with_its_block(void **state)
{
    (void)state;
    struct node node;
    node_init(&node, &(struct sim_options){.seed = 5}, 3);
    node.data_shards = node.parity_shards = 1;
    node_run(&node, delete_after_a_lost_move);
    node_deinit(&node);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(neighbours_are_punched_together_and_live_ones_stay),
        cmocka_unit_test(drives_are_freed_at_once_and_beside_a_search),
        cmocka_unit_test(a_record_that_the_map_lacks_goes_with_its_block),
        cmocka_unit_test(the_search_asks_once_about_each_new_record),
        cmocka_unit_test(a_search_follows_once_every_range_knows_that_a_hold_has_ended),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
