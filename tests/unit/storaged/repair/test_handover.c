/* A record whose slot has left its drive is reclaimed only if the block can do without it. */
#include "drives_test.h"
#include "handover.h"
#include "volumes.h"

/* Hand over the record of slot 0, which `holder` has. */
static bool is_redundant(struct io *io, struct node *node, struct target *holder,
                         struct block_id block)
{
    struct index_record record = {.key = {.block = block}};
    uint32_t redundant = 0;
    assert_int_equal(handover_run(io, node->storage, holder->drive, &record, 1, &redundant), OK);
    return redundant == 1;
}

/* Of the record of slot 0, while the map has that slot on an unreachable drive. A record that a
 * cancelled job wrote has a later epoch than the slot. */
static bool is_reclaimed(struct io *io, struct node *node, struct block_id block, bool is_of_job)
{
    AUTO(volume_entry) entry = volumes_peek(node->storage, block.volume);
    uint64_t epoch = entry->volume.slot_epochs[0];
    struct target *holder = TAKE(entry->targets[0]);
    entry->volume.slot_epochs[0] = is_of_job ? 0 : entry->volume.epoch + 1;
    bool may_go = is_redundant(io, node, holder, block);
    entry->targets[0] = holder;
    entry->volume.slot_epochs[0] = epoch;
    return may_go;
}

static void lose_other_shards(struct io *io, struct node *node)
{
    struct known_block block;
    struct lease lease;
    assert_int_equal(node_start(io, node), OK);
    assert_int_equal(write_one(io, node, 1, 100000, &block, &lease), OK);
    assert_int_equal(lease.data_shards, 2);
    struct volume_entry *entry = volumes_peek(node->storage, block.ref.id.volume);
    for (unsigned others = 3; others > 0; others--) {
        assert_false(is_reclaimed(io, node, block.ref.id, false));
        assert_int_equal(is_reclaimed(io, node, block.ref.id, true), others >= 2);
        drive_fence(entry->targets[others]->drive, "test", ERR_IO);
    }
    volume_unref(entry);
    node_stop(io, node);
}

static void a_record_that_the_block_needs_is_kept(void **state)
{
    (void)state;
    struct many *many = many_new(1, 4);
    node_run(&many->node, lose_other_shards);
    many_free(many);
}

/* The map has slot 0 on the drive of slot 1, as after a move that has passed over the block. */
static void move_the_slot_without_its_shard(struct io *io, struct node *node)
{
    struct known_block block;
    struct lease lease;
    struct shard_state shard;
    assert_int_equal(node_start(io, node), OK);
    assert_int_equal(write_one(io, node, 1, 100000, &block, &lease), OK);
    struct volume_entry *entry = volumes_peek(node->storage, block.ref.id.volume);
    struct shard_wanted wanted = volume_wants(&entry->volume, &block.ref, 0);
    struct target *holder = entry->targets[0];
    entry->targets[0] = entry->targets[1];
    assert_int_equal(target_check(io, entry->targets[0], &wanted, &shard), ERR_NOT_FOUND);

    assert_false(is_redundant(io, node, holder, block.ref.id));
    assert_int_equal(target_check(io, entry->targets[0], &wanted, &shard), OK);
    assert_true(is_redundant(io, node, holder, block.ref.id));

    entry->targets[0] = holder;
    volume_unref(entry);
    node_stop(io, node);
}

static void a_record_is_kept_until_the_present_drive_has_a_copy(void **state)
{
    (void)state;
    struct many *many = many_new(1, 4);
    node_run(&many->node, move_the_slot_without_its_shard);
    many_free(many);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_record_that_the_block_needs_is_kept),
        cmocka_unit_test(a_record_is_kept_until_the_present_drive_has_a_copy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
