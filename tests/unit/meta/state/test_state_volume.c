/* Sealing, retiring and removing volumes, their sizes, and the feed of changes (I50 to I52). */
#include "fixture.h"
#include "meta/backup.h"
#include "meta/class_names.h"
#include "meta/features.h"
#include "meta/volumes.h"
#include "state_volume.h"
#include "volume_feed.h"

FIXTURE_SERVER

#define CALL(function, ...) function(NULL, world->client, __VA_ARGS__)
#define MUST(function, ...) assert_int_equal(CALL(function, __VA_ARGS__), OK)

static int set_up(void **state)
{
    struct world *world = mem_new(struct world);
    world_init_at(world, FEATURE_LEVEL_4);
    MUST(meta_feature_level_raise, FEATURE_LEVEL_7);
    *state = world;
    return 0;
}

static int tear_down(void **state)
{
    world_deinit(*state);
    mem_free(*state);
    return 0;
}

/* An object of `count` new blocks, each `bytes` long. */
static enum err put(struct world *world, const char *key, uint32_t count, uint32_t bytes)
{
    struct block_ref *refs = mem_alloc_array(count, sizeof *refs);
    struct lease *leases = mem_alloc_array(count, sizeof *leases);
    for (uint32_t i = 0; i < count; i++) {
        refs[i] = block_next(world, bytes);
        leases[i] = world->lease;
    }
    struct object_put object = {.bucket_id = world->bucket_id,
                                .key = slice_of_text(key),
                                .bytes = (uint64_t)count * bytes,
                                .blocks = refs,
                                .leases = leases,
                                .block_count = count};
    struct object_written written;
    enum err err = CALL(meta_object_put, &object, &written);
    mem_free(refs);
    mem_free(leases);
    return err;
}

/* Replacing it with an empty object frees its blocks. */
static void truncate_object(struct world *world, const char *key)
{
    struct object_put object = {.bucket_id = world->bucket_id, .key = slice_of_text(key)};
    struct object_written written;
    MUST(meta_object_put, &object, &written);
}

static void collect(struct world *world)
{
    AUTO(free_page) page = NULL;
    MUST(meta_free_list, 0, 100, &page);
    for (uint32_t i = 0; i < page->count; i++)
        MUST(meta_free_done, &page->entries[i].position, 1);
}

static uint64_t create(struct world *world)
{
    struct volume volume;
    MUST(meta_volume_create_in_class, 5, 1, 1, world->volume.slots, &volume);
    assert_int_equal(volume.storage_class, 5);
    return volume.id;
}

static void dispose(struct world *world, uint64_t id)
{
    struct volume volume;
    MUST(meta_volume_seal, id, &volume);
    MUST(meta_volume_retire, id, &volume);
    MUST(meta_volume_remove, id);
}

static void a_sealed_volume_grants_no_lease_but_accepts_writes_in_progress(void **state)
{
    struct world *world = *state;
    uint64_t id = world->volume.id;
    struct volume volume;
    struct lease lease;
    MUST(meta_volume_seal, id, &volume);
    assert_int_equal(CALL(meta_lease_open, id, 1, 1, &lease), ERR_STALE_EPOCH);
    assert_int_equal(put(world, "slow", 1, 100), OK);
    MUST(meta_lease_close, &world->lease);
    for (unsigned cancels = 0; cancels < 2; cancels++) {
        MUST(meta_repair_start, id, 1, world->volume.slots, &volume);
        if (cancels)
            MUST(meta_repair_cancel, id, volume.repair.id, &volume);
        else
            MUST(meta_repair_done, id, volume.repair.id, &volume);
        assert_int_equal(volume.state, VOLUME_SEALED);
        assert_int_equal(CALL(meta_lease_open, id, 1, 1, &lease), ERR_STALE_EPOCH);
    }
}

static void a_volume_sealed_during_a_repair_does_not_reopen(void **state)
{
    struct world *world = *state;
    struct volume volume;
    MUST(meta_repair_start, world->volume.id, 1, world->volume.slots, &volume);
    MUST(meta_volume_seal, volume.id, &volume);
    assert_int_equal(volume.state, VOLUME_REPAIRING);
    assert_int_equal(CALL(meta_volume_retire, volume.id, &volume), ERR_PRECONDITION);
    MUST(meta_repair_cancel, volume.id, volume.repair.id, &volume);
    assert_int_equal(volume.state, VOLUME_SEALED);
}

static void a_volume_retires_only_when_nothing_needs_it(void **state)
{
    struct world *world = *state;
    uint64_t id = world->volume.id;
    struct volume volume;
    assert_int_equal(CALL(meta_volume_retire, id, &volume), ERR_PRECONDITION);
    MUST(meta_volume_seal, id, &volume);
    assert_int_equal(CALL(meta_volume_retire, id, &volume), ERR_NOT_EMPTY); /* the lease */
    assert_int_equal(put(world, "key", 1, 100), OK);
    MUST(meta_lease_close, &world->lease);
    assert_int_equal(CALL(meta_volume_retire, id, &volume), ERR_NOT_EMPTY); /* the block */
    truncate_object(world, "key");
    assert_int_equal(CALL(meta_volume_retire, id, &volume), ERR_NOT_EMPTY); /* a download */
    assert_int_equal(CALL(meta_volume_remove, id), ERR_PRECONDITION);
    collect(world);
    MUST(meta_volume_retire, id, &volume);
    assert_int_equal(volume.state, VOLUME_RETIRED);
    assert_int_equal(CALL(meta_repair_start, id, 1, world->volume.slots, &volume), ERR_STALE);
    MUST(meta_drive_set_standing, &world->volume.slots[0], DRIVE_LOST);
    MUST(meta_drive_forget, &world->volume.slots[0]);

    MUST(meta_volume_remove, id);
    assert_int_equal(CALL(meta_volume_find, id, &volume), ERR_NOT_FOUND);
    assert_int_equal(put(world, "late", 1, 100), ERR_STALE_EPOCH);
    enum block_status status;
    MUST(meta_block_status, &(struct block_id){id, world->lease.from}, 1, &status);
    assert_int_equal(status, BLOCK_NEVER);
}

static void a_recovery_hold_keeps_empty_volumes(void **state)
{
    struct world *world = *state;
    struct volume volume;
    MUST(meta_volume_seal, create(world), &volume);
    struct command recovered = {.type = COMMAND_RECOVERED,
                                .recovered = {.incarnation = 1, .id = 1, .holds = true}};
    assert_int_equal(server_entry(world->server, &(struct entry_header){0}, &recovered).err, OK);
    assert_int_equal(CALL(meta_volume_retire, volume.id, &volume), ERR_NOT_EMPTY);
}

static void exactly_the_removed_volumes_have_tombstones(void **state)
{
    struct world *world = *state;
    static const uint64_t order[] = {4, 2, 3, 7, 8, 6, 5};
    bool gone[11] = {false};
    while (create(world) < 9)
        continue;
    for (size_t i = 0; i < sizeof order / sizeof order[0]; i++) {
        dispose(world, order[i]);
        gone[order[i]] = true;
        for (uint64_t id = 1; id < sizeof gone; id++) {
            bool removed = false;
            MUST(meta_volume_is_removed, id, &removed);
            assert_int_equal(removed, gone[id]);
        }
    }
}

/* --- sizes --- */

static struct volume_size size_of(struct world *world, struct volume_range range)
{
    struct volume_size size;
    MUST(meta_volume_sizes, &range, 1, &size);
    return size;
}

static void check_size(struct world *world, struct volume_range range)
{
    struct volume_size expected = {0};
    AUTO(block_page) page = NULL;
    MUST(meta_volume_blocks, range.origin, range.from, 16384, &page);
    for (uint32_t i = 0; i < page->count && page->blocks[i].id.sequence < range.to; i++) {
        expected.bytes += page->blocks[i].bytes;
        expected.padded_bytes += (page->blocks[i].bytes + 4095) / 4096 * 4096;
        expected.blocks++;
    }
    struct volume_size size = size_of(world, range);
    assert_true(size.exact);
    assert_int_equal(size.bytes, expected.bytes);
    assert_int_equal(size.blocks, expected.blocks);
    assert_int_equal(size.padded_bytes, expected.padded_bytes);
}

/* Objects change on both sides of the count's position between its steps. */
static void count_under_load(struct world *world, struct volume_range range, const char *victim)
{
    for (unsigned steps = 0; !size_of(world, range).counted; steps++) {
        assert_true(steps < 6);
        MUST(meta_volume_count, range);
        truncate_object(world, victim);
        assert_int_equal(put(world, "churn", 2, 7 + steps), OK);
    }
    check_size(world, range);
}

static void sizes_equal_a_recount_while_ranges_are_counted_and_split(void **state)
{
    struct world *world = *state;
    struct volume_range all = volume_range(&world->volume);
    assert_int_equal(put(world, "a", 3, 10), OK);
    assert_int_equal(put(world, "b", 3, 20), OK);
    check_size(world, all); /* small: exact without counters */
    for (uint32_t i = 0; i < 40; i++) {
        AUTO_STRING key = mem_format("%u", i);
        assert_int_equal(put(world, key, 64, 100 + i), OK);
    }
    static_assert(40 * 64 > VOLUME_COUNT_BLOCKS_MAX + 300);
    assert_false(size_of(world, all).exact);
    assert_true(size_of(world, all).blocks > 0);
    count_under_load(world, all, "a");

    uint64_t cut = world->lease.from + VOLUME_COUNT_BLOCKS_MAX + 200;
    struct volume_range head = {all.origin, 0, cut};
    struct volume_range tail = {all.origin, cut, UINT64_MAX};
    struct volume_range middle = {all.origin, world->lease.from + 50, cut + 50};
    check_size(world, tail);
    count_under_load(world, head, "b");
    assert_true(size_of(world, tail).counted);
    count_under_load(world, middle, "35");
    check_size(world, head);
    check_size(world, tail);
    check_size(world, all);
}

static void older_counters_are_replaced_by_those_with_padding(void **state)
{
    struct world *world = *state;
    struct volume_range all = volume_range(&world->volume);
    assert_int_equal(put(world, "a", 3, 10), OK);
    assert_int_equal(put(world, "b", 3, 10), OK);
    for (uint32_t i = 0; i < 40; i++) {
        AUTO_STRING key = mem_format("%u", i);
        assert_int_equal(put(world, key, 64, i % 2 == 0 ? 100 : 4100), OK);
    }
    struct volume_range few = {all.origin, 0, world->lease.from + 10};
    while (!size_of(world, all).counted)
        MUST(meta_volume_count, all);
    MUST(meta_volume_count, few);
    struct volume_size size = size_of(world, all);
    assert_int_equal(size.padded_bytes, size.blocks * 4096); /* by the average */

    MUST(meta_feature_level_raise, FEATURE_PADDED_SIZES);
    assert_false(size_of(world, all).counted);
    assert_int_equal(size_of(world, all).bytes, size.bytes);
    check_size(world, few);
    count_under_load(world, all, "a");
    truncate_object(world, "39");
    check_size(world, all);
    count_under_load(world, (struct volume_range){all.origin, 0, world->lease.from + 100}, "b");
    check_size(world, all);
}

static void a_block_counts_once_from_its_staging_to_its_last_referrer(void **state)
{
    struct world *world = *state;
    struct volume_range all = volume_range(&world->volume);
    MUST(meta_volume_count, all);
    struct block_ref kept = block_next(world, 100);
    struct block_ref dropped = block_next(world, 30);
    uint64_t intent = 0;
    MUST(meta_block_stage, world->bucket_id, SLICE_LITERAL("key"), &world->lease, &kept, &intent);
    MUST(meta_block_stage, world->bucket_id, SLICE_LITERAL("key"), &world->lease, &dropped,
         &intent);
    assert_int_equal(size_of(world, all).bytes, 130);
    struct object_put object = {.bucket_id = world->bucket_id,
                                .key = SLICE_LITERAL("key"),
                                .bytes = kept.bytes,
                                .blocks = &kept,
                                .leases = &world->lease,
                                .block_count = 1,
                                .intent = intent};
    struct object_written written;
    MUST(meta_object_put, &object, &written);
    assert_int_equal(size_of(world, all).bytes, 100);
    truncate_object(world, "key");
    assert_int_equal(size_of(world, all).blocks, 0);
}

/* One framed block of 100 bytes for `bytes`, which is staged first if `is_staged`. */
static uint64_t put_framed(struct world *world, const char *key, uint32_t bytes, bool is_staged)
{
    struct block_ref ref = block_next(world, 100);
    ref.framed = true;
    struct object_put object = {.bucket_id = world->bucket_id,
                                .key = slice_of_text(key),
                                .bytes = bytes,
                                .blocks = &ref,
                                .leases = &world->lease,
                                .block_count = 1};
    if (is_staged)
        MUST(meta_block_stage, world->bucket_id, object.key, &world->lease, &ref, &object.intent);
    struct object_written written;
    MUST(meta_object_put, &object, &written);
    return written.stamp;
}

static void a_saving_counts_once_and_as_long_as_its_block(void **state)
{
    struct world *world = *state;
    struct volume_range all = volume_range(&world->volume);
    MUST(meta_feature_level_raise, FEATURE_COMPRESSION);
    struct object_copy copy = {.source_bucket_id = world->bucket_id,
                               .source_key = SLICE_LITERAL("source"),
                               .source_stamp = put_framed(world, "source", 1000, false),
                               .bucket_id = world->bucket_id,
                               .key = SLICE_LITERAL("copy")};
    assert_int_equal(size_of(world, all).saved_bytes, 900); /* by a scan */
    MUST(meta_volume_count, all);
    assert_true(size_of(world, all).counted);
    (void)put_framed(world, "staged", 1000, true);
    assert_int_equal(put(world, "plain", 2, 500), OK);
    struct object_written written;
    MUST(meta_object_copy, &copy, &written);
    truncate_object(world, "source");
    assert_int_equal(size_of(world, all).saved_bytes, 1800);

    struct volume_range head = {all.origin, 0, world->lease.from + 1};
    MUST(meta_volume_count, head);
    assert_int_equal(size_of(world, head).saved_bytes, 900);
    truncate_object(world, "staged");
    assert_int_equal(size_of(world, all).saved_bytes, 900);

    uint64_t index = 0;
    MUST(meta_holds_enable, &index);
    truncate_object(world, "copy");
    assert_int_equal(size_of(world, all).saved_bytes, 900);
    assert_int_equal(meta_holds_disable(NULL, world->client), OK);
    assert_int_equal(size_of(world, all).saved_bytes, 0);
    assert_int_equal(size_of(world, all).bytes, 1000);
}

static void a_padded_saving_is_whole_pages(void **state)
{
    struct world *world = *state;
    struct volume_range all = volume_range(&world->volume);
    MUST(meta_feature_level_raise, FEATURE_PADDED_SIZES);
    MUST(meta_volume_count, all);
    (void)put_framed(world, "same page", 1000, false);
    assert_int_equal(size_of(world, all).padded_saved_bytes, 0);
    (void)put_framed(world, "direct", 4097, false);
    (void)put_framed(world, "staged", 8193, true);
    assert_int_equal(size_of(world, all).padded_bytes, 3 * 4096);
    assert_int_equal(size_of(world, all).padded_saved_bytes, 3 * 4096);
    truncate_object(world, "staged");
    assert_int_equal(size_of(world, all).padded_saved_bytes, 4096);
}

/* --- the map --- */

static struct volume_changes *changes_since(struct world *world, uint64_t *cursor)
{
    struct volume_changes *changes = NULL;
    MUST(meta_volume_changes, *cursor, &changes);
    *cursor = changes->cursor;
    return changes;
}

static void the_feed_reports_each_change_or_that_it_cannot(void **state)
{
    struct world *world = *state;
    uint64_t cursor = 0;
    volume_changes_free(changes_since(world, &cursor));
    assert_int_equal(put(world, "key", 1, 100), OK);
    AUTO(volume_changes) none = changes_since(world, &cursor);
    assert_true(!none->overflow && none->count + none->removed_count == 0);

    uint64_t kept = create(world);
    uint64_t gone = create(world);
    dispose(world, gone);
    AUTO(volume_changes) some = changes_since(world, &cursor);
    assert_true(!some->overflow && some->count == 1 && some->removed_count == 1);
    assert_int_equal(some->volumes[0].id, kept);
    assert_int_equal(some->removed[0], gone);

    for (unsigned i = 0; i <= VOLUME_FEED_MAX; i++)
        (void)create(world);
    AUTO(volume_changes) many = changes_since(world, &cursor);
    assert_true(many->overflow);
    uint32_t listed = 0;
    for (uint64_t after = 0, count = META_VOLUME_PAGE_MAX; count == META_VOLUME_PAGE_MAX;) {
        AUTO(volume_page) page = NULL;
        MUST(meta_volume_page, after, &page);
        count = page->count;
        listed += page->count;
        after = page->volumes[count - 1].id;
    }
    assert_int_equal(listed, 2 + VOLUME_FEED_MAX + 1);

    (void)create(world); /* a replica that was reopened does not know what came before */
    state_free(world->server->state);
    assert_int_equal(state_open(the_lane(), world->server->kv, &world->server->state), OK);
    AUTO(volume_changes) reopened = changes_since(world, &cursor);
    assert_true(reopened->overflow);
}

static void custom_class_names_keep_their_ids(void **state)
{
    struct world *world = *state;
    uint8_t id = 0;
    assert_int_equal(CALL(meta_class_find, SLICE_LITERAL("C0"), &id), ERR_NOT_FOUND);
    assert_int_equal(CALL(meta_class_add, SLICE_LITERAL("cold"), &id), ERR_INVALID);
    for (unsigned i = 0; i < 2 * 32; i++) {
        AUTO_STRING name = mem_format("C%031u", i % 32);
        MUST(meta_class_add, slice_of_text(name), &id);
        assert_int_equal(id, STORAGE_CLASS_CUSTOM_MIN + i % 32);
        struct class_names names;
        MUST(meta_class_names, &names);
        assert_string_equal(class_name(&names, id), name);
    }
    assert_int_equal(CALL(meta_class_add, SLICE_LITERAL("MORE"), &id), ERR_LIMIT);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_sealed_volume_grants_no_lease_but_accepts_writes_in_progress),
        TEST(a_volume_sealed_during_a_repair_does_not_reopen),
        TEST(a_volume_retires_only_when_nothing_needs_it),
        TEST(a_recovery_hold_keeps_empty_volumes),
        TEST(exactly_the_removed_volumes_have_tombstones),
        TEST(sizes_equal_a_recount_while_ranges_are_counted_and_split),
        TEST(older_counters_are_replaced_by_those_with_padding),
        TEST(a_block_counts_once_from_its_staging_to_its_last_referrer),
        TEST(a_saving_counts_once_and_as_long_as_its_block),
        TEST(a_padded_saving_is_whole_pages),
        TEST(the_feed_reports_each_change_or_that_it_cannot),
        TEST(custom_class_names_keep_their_ids),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
