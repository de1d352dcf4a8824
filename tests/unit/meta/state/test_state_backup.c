/* Holds on freed blocks (I62), and when the catalog changes. */
#include "fixture.h"
#include "meta/features.h"
#include "meta/volumes.h"
#include "state_backup.h"

FIXTURE_SERVER

static uint64_t begin(struct world *world)
{
    uint64_t index = 0;
    world_init_at(world, FEATURE_LEVEL_4);
    assert_int_equal(meta_feature_level_raise(NULL, world->client, FEATURE_LEVEL_7), OK);
    assert_int_equal(meta_holds_enable(NULL, world->client, &index), OK);
    assert_int_equal(index, world->server->log_count);
    return index;
}

/* One entry drops the only referrer of `count` new blocks of 100 bytes. Returns the last block. */
static struct block_id free_blocks(struct world *world, unsigned count)
{
    struct block_ref ref = {0};
    uint64_t intent = 0;
    for (unsigned i = 0; i < count; i++) {
        ref = block_next(world, 100);
        assert_int_equal(meta_block_stage(NULL, world->client, world->bucket_id,
                                          SLICE_LITERAL("key"), &world->lease, &ref, &intent),
                         OK);
    }
    assert_int_equal(
        meta_intent_drop(NULL, world->client, world->bucket_id, SLICE_LITERAL("key"), intent), OK);
    return ref.id;
}

static bool is_live(struct world *world, struct block_id id)
{
    enum block_status status = BLOCK_UNKNOWN;
    assert_int_equal(meta_block_status(NULL, world->client, &id, 1, &status), OK);
    return status == BLOCK_LIVE;
}

static struct meta_holds expect(struct world *world, uint64_t held, bool releasing, uint32_t freed)
{
    struct meta_holds holds;
    bool is_releasing = false;
    AUTO(free_page) page = NULL;
    assert_int_equal(meta_holds_find(NULL, world->client, META_ROOT_GROUP, &holds, &is_releasing),
                     OK);
    assert_int_equal(meta_free_list(NULL, world->client, 0, 1000, &page), OK);
    assert_int_equal(holds.blocks, held);
    assert_int_equal(holds.bytes, 100 * held);
    assert_int_equal(is_releasing, releasing);
    assert_int_equal(page->count, freed);
    return holds;
}

static void a_backup_releases_only_what_was_freed_before_its_snapshot(void **unused)
{
    (void)unused;
    struct world world;
    uint64_t enabled = begin(&world);
    struct block_id before = free_blocks(&world, 1);
    uint64_t snapshot = world.server->log_count;
    struct block_id after = free_blocks(&world, 1);
    uint64_t again = 0;
    assert_int_equal(meta_holds_enable(NULL, world.client, &again), OK);
    assert_int_equal(expect(&world, 2, false, 0).released_through, enabled);
    assert_true(is_live(&world, before));

    assert_int_equal(meta_holds_release(NULL, world.client, META_ROOT_GROUP, snapshot), OK);
    assert_int_equal(meta_holds_release(NULL, world.client, META_ROOT_GROUP, enabled),
                     OK); /* a late, older run */
    assert_int_equal(expect(&world, 1, false, 1).released_through, snapshot);
    assert_false(is_live(&world, before));
    assert_true(is_live(&world, after));

    assert_int_equal(meta_holds_release(NULL, world.client, META_ROOT_GROUP, UINT64_MAX), OK);
    (void)free_blocks(&world, 1); /* the future was not released */
    (void)expect(&world, 1, false, 2);
    world_deinit(&world);
}

static void disabling_releases_everything_in_bounded_steps(void **unused)
{
    (void)unused;
    struct world world;
    (void)begin(&world);
    for (unsigned i = 0; i < 3; i++)
        (void)free_blocks(&world, 200);
    assert_int_equal(meta_holds_disable(NULL, world.client), OK);
    (void)expect(&world, 600 - HOLDS_RELEASED_PER_ENTRY, true, HOLDS_RELEASED_PER_ENTRY);
    assert_int_equal(meta_holds_release(NULL, world.client, META_ROOT_GROUP, 0), OK);
    assert_false(is_live(&world, free_blocks(&world, 1)));
    assert_false(expect(&world, 0, false, 601).enabled);
    AUTO(block_page) repairs = NULL;
    assert_int_equal(meta_repair_list(NULL, world.client, (struct block_id){0}, 1, &repairs), OK);
    assert_int_equal(repairs->count, 0);
    world_deinit(&world);
}

static void the_catalog_changes_with_the_map_and_not_with_objects_or_leases(void **unused)
{
    (void)unused;
    struct world world;
    AUTO_VALUE(meta_catalog) first = {0};
    AUTO_VALUE(meta_catalog) next = {0};
    (void)begin(&world);
    assert_int_equal(meta_catalog_read(NULL, world.client, 0, false, &first), OK);
    uint64_t known = first.position.index;
    (void)free_blocks(&world, 1);
    assert_int_equal(meta_catalog_read(NULL, world.client, known, false, &next), ERR_EXISTS);
    assert_int_equal(meta_lease_open(NULL, world.client, world.volume.id, 1, 1, &world.lease), OK);
    assert_int_equal(meta_catalog_read(NULL, world.client, known, false, &next), ERR_EXISTS);
    assert_int_equal(meta_catalog_read(NULL, world.client, 0, false, &next), OK);
    assert_int_equal(next.content_hash, first.content_hash);
    assert_int_equal(meta_volume_seal(NULL, world.client, world.volume.id, &world.volume), OK);
    assert_int_equal(meta_catalog_read(NULL, world.client, next.position.index, false, &next), OK);
    assert_int_not_equal(next.map_hash, first.map_hash);
    assert_int_not_equal(next.content_hash, first.content_hash);
    world_deinit(&world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_backup_releases_only_what_was_freed_before_its_snapshot),
        cmocka_unit_test(disabling_releases_everything_in_bounded_steps),
        cmocka_unit_test(the_catalog_changes_with_the_map_and_not_with_objects_or_leases),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
