/* The repair of blocks that were acknowledged with shards missing. */
#include "collector.h"
#include "drives_test.h"
#include "repair.h"
#include "runtime/sim_hardware.h"
#include "volumes.h"

enum { LISTED = 600, URGENT = LISTED / 10, PATIENCE_MS = 60000 };

static void remove_shard(struct io *io, struct node *node, struct block_ref *ref, uint8_t slot)
{
    AUTO(volume_entry) entry = NULL;
    struct shard_key key = {ref->id, slot};
    assert_int_equal(volumes_find(io, node->storage, ref->id.volume, &entry), OK);
    assert_int_equal(collector_punch_keys(io, node->storage, entry->targets[slot], &key, 1), OK);
    ref->missing |= 1u << slot;
}

/* Every block lacks a shard, and every tenth a second one. */
static void write_backlog(struct io *io, struct node *node, struct known_block *blocks)
{
    for (unsigned i = 0; i < LISTED; i++) {
        struct block_ref *ref = &blocks[i].ref;
        assert_int_equal(write_one(io, node, i, 20000, &blocks[i], &(struct lease){0}), OK);
        remove_shard(io, node, ref, 0);
        if (i % (LISTED / URGENT) == 0)
            remove_shard(io, node, ref, 1);
    }
    for (unsigned i = 0; i < LISTED; i++)
        fake_meta_set_missing(node->server, &blocks[i].ref);
}

/* Listed blocks that lack at least so many shards. */
static unsigned count_listed(struct io *io, struct node *node, int missing)
{
    AUTO(block_page) page = NULL;
    unsigned count = 0;
    assert_int_equal(meta_repair_list(io, node->meta, (struct block_id){0}, LISTED, &page), OK);
    for (uint32_t i = 0; i < page->count; i++)
        count += __builtin_popcount(page->blocks[i].missing) >= missing;
    return count;
}

static void await_repair(struct io *io, struct node *node, int missing)
{
    for (unsigned ms = 0; count_listed(io, node, missing) > 0; ms += 10) {
        assert_true(ms < PATIENCE_MS);
        assert_int_equal(io_sleep_ms(io, 10), OK);
    }
}

static void repair_backlog(struct io *io, struct node *node)
{
    struct known_block *blocks = mem_alloc_array(LISTED, sizeof *blocks);
    assert_int_equal(node_start(io, node), OK);
    write_backlog(io, node, blocks);
    sim_set_default_disk_model(node->sim, SIM_HARD_DISK);
    uint64_t flushes = sim_disk_totals(node->machine, NULL).flushes;

    await_repair(io, node, 2);
    assert_int_equal(count_listed(io, node, 1), LISTED - URGENT);
    assert_true(gauge_value(node->storage->repair->degraded_gauge) >= LISTED - URGENT);
    await_repair(io, node, 1);
    assert_in_range(sim_disk_totals(node->machine, NULL).flushes - flushes, 1, LISTED / 2);

    sim_set_default_disk_model(node->sim, (struct sim_disk_model){0});
    for (unsigned i = 0; i < LISTED; i++) {
        struct known_block *block = &blocks[i];
        block->ref.missing = 0;
        remove_shard(io, node, &block->ref, 4); /* the repaired shards must do without parity */
        remove_shard(io, node, &block->ref, 5);
        assert_int_equal(check_block(io, node->client, block, node->pool), OK);
    }
    node_stop(io, node);
    mem_free(blocks);
}

static void the_least_protected_blocks_come_first_and_share_flushes(void **state)
{
    (void)state;
    struct many *many = many_new(1, 6);
    node_run(&many->node, repair_backlog);
    many_free(many);
}

static void wait_for_a_drive(struct io *io, struct node *node)
{
    struct known_block block;
    AUTO(volume_entry) entry = NULL;
    assert_int_equal(node_start(io, node), OK);
    assert_int_equal(write_one(io, node, 1, 1 << 20, &block, &(struct lease){0}), OK);
    assert_int_equal(volumes_find(io, node->storage, block.ref.id.volume, &entry), OK);
    for (uint8_t slot = 0; slot < 3; slot++)
        remove_shard(io, node, &block.ref, slot);
    break_drive(io, node, entry->targets[0]->name);
    block.ref.missing = 1; /* the loss of the other two is found by reading */
    fake_meta_set_missing(node->server, &block.ref);
    assert_int_equal(mend_block(io, node->storage, block.ref.id, 6), ERR_FENCED);
    for (unsigned ms = 0; ms < 10000; ms += 100) {
        assert_true(repair_is_unreadable(node->storage->repair, block.ref.id));
        assert_int_equal(io_sleep_ms(io, 100), OK);
    }
    volume_unref(TAKE(entry));
    node_stop(io, node);
}

static void an_attempt_that_rebuilds_nothing_leaves_a_block_unreadable(void **state)
{
    (void)state;
    struct many *many = many_new(1, 6);
    node_run(&many->node, wait_for_a_drive);
    many_free(many);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_least_protected_blocks_come_first_and_share_flushes),
        cmocka_unit_test(an_attempt_that_rebuilds_nothing_leaves_a_block_unreadable),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
