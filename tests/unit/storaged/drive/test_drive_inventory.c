/* A drive that is restored from a copy taken while it ran is not trusted until it has been compared
 * with the metadata, and regains its shards without any read. */
#include "drive.h"
#include "drives_test.h"
#include "inventory.h"
#include "mount_counters.h"
#include "peer_inventory.h"
#include "runtime/sim_hardware.h"
#include "storage.h"
#include "storaged/format.h"

static bool is_trusted(const struct node *node)
{
    const struct drive_health *health = &node->storage->drives[0]->health;
    return !health->is_unverified && !health->lacks_shards;
}

static const char *const drives[][2] = {{"/d0", "/c0"}, {"/d1", "/c1"}, {"/d2", "/c2"}};

static void copy(struct io *io, struct node *node, const char *from, const char *to)
{
    (void)io_remove_tree(io, to); /* if it exists */
    assert_int_equal(sim_copy_directory(node->machine, from, node->machine, to), OK);
    struct kv_provider *stores = kv_memory_provider(node->world);
    if (strstr(from, "segments") == NULL)
        assert_int_equal(stores->copy(stores, from, to), OK);
}

/* Open and close the drives, without time for a comparison. */
static bool is_trusted_at_open(struct io *io, struct node *node)
{
    struct storage_options options = node_options(node);
    assert_int_equal(storage_open(io, &options, &node->storage), OK);
    bool trusted = is_trusted(node);
    storage_stop(io, TAKE(node->storage));
    return trusted;
}

static void write_and_flush(struct io *io, struct node *node, bool is_small)
{
    struct lease lease;
    for (unsigned i = 0; is_small && i < BLOCKS; i++)
        assert_int_equal(write_one(io, node, i, 5000, &many_of(node)->blocks[i], &lease), OK);
    if (!is_small)
        write_blocks(io, node);
    assert_int_equal(io_sleep_ms(io, 40000), OK);
}

/* A copy reads its files at different times, so each of these parts can be the older one. */
enum { OLD_SEGMENTS = 1, OLD_INDEX = 2, SMALL_BLOCKS = 4, VARIANTS = 8 };

static void restore_live_copy(struct io *io, struct node *node)
{
    uint64_t variant = many_of(node)->count;
    assert_int_equal(node_start(io, node), OK);
    assert_true(is_trusted(node));
    write_and_flush(io, node, variant & SMALL_BLOCKS);
    copy(io, node, "/d0", "/early");
    write_and_flush(io, node, variant & SMALL_BLOCKS);
    for (unsigned i = 0; i < 3; i++)
        copy(io, node, drives[i][0], drives[i][1]);
    node_stop(io, node);
    for (unsigned i = 0; i < 3; i++)
        copy(io, node, drives[i][1], drives[i][0]);
    if (variant & OLD_SEGMENTS)
        copy(io, node, "/early/segments", "/d0/segments");
    if (variant & OLD_INDEX)
        copy(io, node, "/early/index", "/d0/index");

    for (unsigned i = 0; i < 2; i++)
        assert_false(is_trusted_at_open(io, node));
    assert_int_equal(node_start(io, node), OK);
    for (unsigned ms = 0; !is_trusted(node); ms += 10) {
        assert_true(ms < 120000);
        assert_int_equal(io_sleep_ms(io, 10), OK);
    }
    node_stop(io, node);
    assert_true(is_trusted_at_open(io, node));

    /* At 2+1, this needs every shard of the first drive. */
    assert_int_equal(sim_move_directory(node->machine, "/d1", "/away"), OK);
    assert_int_equal(node_start(io, node), OK);
    read_blocks(io, node);
    node_stop(io, node);
}

static void a_live_copy_is_trusted_only_when_it_has_every_shard(void **state)
{
    (void)state;
    for (unsigned variant = 0; variant < VARIANTS; variant++) {
        struct many *many = many_new(1 + variant, 3);
        many->count = variant;
        node_run(&many->node, restore_live_copy);
        many_free(many);
    }
}

/* The first drive is copied `count` periods before the others, or else restored alone. */
static void restore_uneven_copies(struct io *io, struct node *node)
{
    uint32_t periods = (uint32_t)many_of(node)->count;
    assert_int_equal(node_start(io, node), OK);
    write_and_flush(io, node, true);
    copy(io, node, drives[0][0], drives[0][1]);
    assert_int_equal(io_sleep_ms(io, periods * MOUNT_COUNTERS_PERIOD_MS), OK);
    for (unsigned i = 1; i < 3; i++)
        copy(io, node, drives[i][0], drives[i][1]);
    node_stop(io, node);
    for (unsigned i = 0; i < (periods == 0 ? 1 : 3); i++)
        copy(io, node, drives[i][1], drives[i][0]);
    assert_int_equal(storage_outdated_drives(io, node_options(node).directories, 3), periods != 1);
    assert_int_equal(node_start(io, node), OK);
    assert_int_equal(status_at(io, node, "/d0").state,
                     periods == 1 ? DRIVE_STATE_OK : DRIVE_STATE_QUARANTINED);
    read_blocks(io, node);
    node_stop(io, node);
}

static void a_live_copy_is_outdated_after_a_stop_or_two_periods(void **state)
{
    (void)state;
    for (unsigned periods = 0; periods <= 2; periods++) {
        struct many *many = many_new(1, 3);
        many->count = periods;
        node_run(&many->node, restore_uneven_copies);
        many_free(many);
    }
}

static uint64_t read_bytes(const struct node *node)
{
    return sim_disk_totals(node->machine, NULL).read_bytes;
}

/* A live copy stands for the crash. The simulated indexes are not on the disks. */
static void count_reads_after_crash(struct io *io, struct node *node)
{
    struct known_block block;
    struct lease lease;
    assert_int_equal(node_start(io, node), OK);
    for (unsigned i = 0; i < 64; i++)
        assert_int_equal(write_one(io, node, i, 1 << 20, &block, &lease), OK);
    assert_int_equal(io_sleep_ms(io, 40000), OK);
    for (unsigned i = 0; i < 3; i++)
        copy(io, node, drives[i][0], drives[i][1]);
    node_stop(io, node);
    for (unsigned i = 0; i < 3; i++)
        copy(io, node, drives[i][1], drives[i][0]);
    struct storage_options options = node_options(node);
    uint64_t before = read_bytes(node);
    assert_int_equal(storage_open(io, &options, &node->storage), OK);
    assert_in_range(read_bytes(node) - before, 0, 3 << 19); /* superblocks and ends of segments */

    /* Without the other tasks, because the scrub reads at its own times. */
    node->meta = meta_client_new(node->server);
    node->client = storage_client_new(node->storage);
    node->storage->meta = node->meta;
    assert_false(is_trusted(node));
    before = read_bytes(node);
    for (unsigned i = 0; i < 3; i++)
        assert_int_equal(inventory_start(io, node->storage, node->storage->drives[i]), OK);
    for (unsigned ms = 0; inventory_find_unverified(node->storage) != NULL; ms++) {
        assert_true(ms < 120000);
        assert_int_equal(io_sleep_ms(io, 1), OK);
    }
    assert_true(is_trusted(node));
    assert_int_equal(read_bytes(node), before);
    node_stop(io, node);
}

static void the_comparison_after_a_crash_reads_no_segment(void **state)
{
    (void)state;
    struct many *many = many_new(1, 3);
    node_run(&many->node, count_reads_after_crash);
    many_free(many);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_live_copy_is_trusted_only_when_it_has_every_shard),
        cmocka_unit_test(a_live_copy_is_outdated_after_a_stop_or_two_periods),
        cmocka_unit_test(the_comparison_after_a_crash_reads_no_segment),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
