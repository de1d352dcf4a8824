/* A sealed segment that was replaced, truncated or deleted is found although no start reads it. */
#include "drive.h"
#include "drives_test.h"
#include "storage.h"

#define SEGMENT "/d0/segments/0000000000000001.seg"

static void restart(struct io *io, struct node *node)
{
    node_stop(io, node);
    assert_int_equal(node_start(io, node), OK);
}

static void write_sealed(struct io *io, struct node *node)
{
    assert_int_equal(node_start(io, node), OK);
    write_blocks(io, node);
    restart(io, node);
    node_stop(io, node);
}

static void replace_segment(struct io *io, struct node *node)
{
    assert_int_equal(sim_copy_directory(node->machine, "/d1/segments", node->machine, "/other"),
                     OK);
    assert_int_equal(io_rename(io, SEGMENT, "/original"), OK);
    assert_int_equal(io_rename(io, "/other/0000000000000001.seg", SEGMENT), OK);
}

static void await_lack(struct io *io, struct node *node, bool lacks, unsigned ms_max)
{
    for (unsigned ms = 0; node->storage->drives[0]->health.lacks_shards != lacks; ms += 10) {
        assert_true(ms < ms_max);
        assert_int_equal(io_sleep_ms(io, 10), OK);
    }
}

/* At 2+1, the blocks are readable without another drive only if the first has all its shards. */
static void read_without_the_second_drive(struct io *io, struct node *node)
{
    node_stop(io, node);
    assert_int_equal(sim_move_directory(node->machine, "/d1", "/away"), OK);
    assert_int_equal(node_start(io, node), OK);
    assert_false(node->storage->drives[0]->health.lacks_shards);
    read_blocks(io, node);
    node_stop(io, node);
}

enum damage { REPLACED, TRUNCATED, DELETED, DAMAGE_COUNT };

static void damage_and_wait(struct io *io, struct node *node)
{
    uint64_t damage = many_of(node)->count;
    write_sealed(io, node);
    if (damage == REPLACED)
        replace_segment(io, node);
    if (damage == TRUNCATED) {
        AUTO(file) file = NULL;
        assert_int_equal(io_open(io, SEGMENT, FILE_WRITE, &file), OK);
        assert_int_equal(io_truncate(io, file, SEGMENT_HEADER_BYTES), OK);
    }
    if (damage == DELETED)
        assert_int_equal(io_unlink(io, SEGMENT), OK);
    assert_int_equal(node_start(io, node), OK);
    await_lack(io, node, true, damage == DELETED ? 0 : 3000);
    await_lack(io, node, false, 120000);
    read_without_the_second_drive(io, node);
}

static void a_loss_is_reported_and_repaired_without_any_read(void **state)
{
    (void)state;
    for (unsigned damage = 0; damage < DAMAGE_COUNT; damage++) {
        struct many *many = many_new(1 + damage, 3);
        many->count = damage;
        node_run(&many->node, damage_and_wait);
        many_free(many);
    }
}

static void punch_replaced(struct io *io, struct node *node)
{
    write_sealed(io, node);
    replace_segment(io, node);
    struct storage_options options = node_options(node);
    assert_int_equal(storage_open(io, &options, &node->storage), OK);
    struct drive *drive = node->storage->drives[0];
    struct segment_file *segment = drive_segment_acquire(drive, 1);
    assert_int_equal(drive_punch(io, drive, segment, SEGMENT_HEADER_BYTES, 4096), ERR_CORRUPT);
    drive_segment_release(drive, segment);
    drive_tick(io, drive, true);
    assert_true(drive->health.lacks_shards);
    storage_stop(io, TAKE(node->storage));

    assert_int_equal(io_rename(io, "/original", SEGMENT), OK);
    assert_int_equal(sim_move_directory(node->machine, "/d1", "/away"), OK);
    assert_int_equal(node_start(io, node), OK);
    read_blocks(io, node);
    node_stop(io, node);
}

static void a_replaced_file_is_not_changed_and_the_original_can_return(void **state)
{
    (void)state;
    struct many *many = many_new(1, 3);
    node_run(&many->node, punch_replaced);
    many_free(many);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_loss_is_reported_and_repaired_without_any_read),
        cmocka_unit_test(a_replaced_file_is_not_changed_and_the_original_can_return),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
