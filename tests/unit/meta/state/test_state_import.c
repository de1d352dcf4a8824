/* Imported versions: what apply checks before it writes one. */
#include "fixture.h"
#include "meta/features.h"

FIXTURE_SERVER

#define KEY SLICE_LITERAL("key")
#define NONE ((struct version_ref){.choice = VERSION_CURRENT})
#define NULL_VERSION ((struct version_ref){.choice = VERSION_NULL})
#define ID(value) ((struct version_ref){.choice = VERSION_STAMPED, .stamp = (value)})

static void begin(struct world *world, enum bucket_versioning versioning)
{
    uint8_t value = (uint8_t)versioning;
    world_init_at(world, FEATURE_LEVEL_4);
    assert_int_equal(meta_feature_level_raise(NULL, world->client, FEATURE_LEVEL_8), OK);
    if (versioning != VERSIONING_NEVER)
        assert_int_equal(meta_bucket_config_put(NULL, world->client, world->bucket_id,
                                                BUCKET_CONFIG_VERSIONING, slice_of(&value, 1)),
                         OK);
}

static enum err put(struct world *world, struct import_request import, uint64_t *out_stamp)
{
    struct object_written written = {0};
    struct object_put request = {.bucket_id = world->bucket_id,
                                 .key = KEY,
                                 .etag = {.md5 = {1}},
                                 .conditions = {.kind = CONDITION_IMPORT, .import = import}};
    enum err err = meta_object_put(NULL, world->client, &request, &written);
    if (err == OK)
        assert_int_equal(written.modified_ms, import.modified_ms);
    *out_stamp = err == OK ? written.stamp : *out_stamp;
    return err;
}

static enum err mark(struct world *world, struct import_request import, uint64_t *out_stamp)
{
    struct version_deleted deleted = {0};
    import.marker_attributes = SLICE_LITERAL("origin");
    enum err err = meta_version_delete(
        NULL, world->client, world->bucket_id, KEY, &NONE,
        &(struct write_conditions){.kind = CONDITION_IMPORT, .import = import}, &deleted);
    *out_stamp = err == OK ? deleted.stamp : *out_stamp;
    return err;
}

static struct import_request after_null(uint64_t ms, bool is_null)
{
    return (struct import_request){.modified_ms = 9000,
                                   .is_null = is_null,
                                   .after = NULL_VERSION,
                                   .after_ms = ms,
                                   .after_etag = {.md5 = {1}}};
}

static void a_repeated_write_is_refused_even_below_a_marker(void **state)
{
    (void)state;
    struct world world;
    uint64_t first = 0;
    uint64_t marker = 0;
    uint64_t other = 0;
    begin(&world, VERSIONING_SUSPENDED);
    struct import_request oldest = {.modified_ms = 2000, .after = NONE};
    assert_int_equal(put(&world, oldest, &first), OK);
    assert_int_equal(put(&world, oldest, &other), ERR_PRECONDITION);
    struct import_request second = {.modified_ms = 1000, .after = ID(first)};
    assert_int_equal(mark(&world, second, &marker), OK);
    assert_int_equal(mark(&world, second, &other), ERR_PRECONDITION);
    assert_int_equal(put(&world, oldest, &other), ERR_PRECONDITION);
    assert_int_equal(put(&world, (struct import_request){.after = ID(marker)}, &other), OK);
    world_deinit(&world);
}

static void only_the_named_null_version_is_replaced(void **state)
{
    (void)state;
    struct world world;
    uint64_t stamp = 0;
    begin(&world, VERSIONING_ENABLED);
    assert_int_equal(
        put(&world, (struct import_request){.modified_ms = 5500, .is_null = true}, &stamp), OK);
    struct import_request other_data = after_null(5000, true);
    other_data.after_etag.md5[0] = 2;
    assert_int_equal(put(&world, other_data, &stamp), ERR_PRECONDITION);
    assert_int_equal(put(&world, after_null(4000, true), &stamp), ERR_PRECONDITION);
    assert_int_equal(put(&world, after_null(5000, true), &stamp), OK);
    assert_int_equal(put(&world, after_null(9000, false), &stamp), OK);
    struct import_request above = {.is_null = true, .after = ID(stamp)};
    assert_int_equal(put(&world, above, &stamp), ERR_PRECONDITION);
    assert_int_equal(mark(&world, above, &stamp), ERR_PRECONDITION);
    world_deinit(&world);
}

static void a_locked_null_version_is_not_replaced(void **state)
{
    (void)state;
    struct world world;
    uint64_t stamp = 0;
    uint8_t value[LOCK_DEFAULT_BYTES];
    begin(&world, VERSIONING_ENABLED);
    lock_default_encode(&(struct lock_default){.mode = LOCK_NONE}, value);
    assert_int_equal(meta_bucket_config_put(NULL, world.client, world.bucket_id,
                                            BUCKET_CONFIG_OBJECT_LOCK,
                                            slice_of(value, sizeof value)),
                     OK);
    assert_int_equal(put(&world, (struct import_request){.is_null = true}, &stamp), OK);
    assert_int_equal(meta_version_lock(NULL, world.client, world.bucket_id, KEY, &NULL_VERSION,
                                       &(struct object_lock){.hold = true}, true, false),
                     OK);
    assert_int_equal(put(&world, after_null(0, true), &stamp), ERR_LOCKED);
    assert_int_equal(mark(&world, after_null(0, true), &stamp), ERR_LOCKED);
    world_deinit(&world);
}

static void a_bucket_without_versions_takes_only_null_objects(void **state)
{
    (void)state;
    struct world world;
    uint64_t stamp = 0;
    begin(&world, VERSIONING_NEVER);
    assert_int_equal(put(&world, (struct import_request){0}, &stamp), ERR_PRECONDITION);
    assert_int_equal(put(&world, (struct import_request){.is_null = true}, &stamp), OK);
    assert_int_equal(mark(&world, after_null(0, true), &stamp), ERR_PRECONDITION);
    world_deinit(&world);
}

static void a_repair_changes_only_the_data_of_the_expected_version(void **state)
{
    (void)state;
    struct world world;
    uint64_t first = 0, marker = 0, other = 0;
    struct object_written written;
    begin(&world, VERSIONING_ENABLED);
    assert_int_equal(put(&world, (struct import_request){.modified_ms = 2000}, &first), OK);
    assert_int_equal(mark(&world, (struct import_request){.after = ID(first)}, &marker), OK);
    const struct import_request right = {
        .is_repair = true, .after = ID(first), .after_ms = 2000, .after_etag = {.md5 = {1}}};
    assert_int_equal(meta_feature_level_raise(NULL, world.client, FEATURE_LEVEL_12), OK);
    assert_int_equal(mark(&world, right, &other), ERR_INVALID);

    struct object_put repair = {.bucket_id = world.bucket_id,
                                .key = KEY,
                                .etag = {.md5 = {2}},
                                .tags = SLICE_LITERAL("ignored"),
                                .conditions = {.kind = CONDITION_IMPORT, .import = right}};
    struct object_put wrong[] = {repair, repair, repair, repair, repair};
    wrong[0].conditions.import.after = ID(marker);
    wrong[1].conditions.import.after = NULL_VERSION;
    wrong[2].conditions.import.after_ms = 3000;
    wrong[3].conditions.import.after_etag.md5[0] = 3;
    wrong[4].inline_bytes = SLICE_LITERAL("x");
    wrong[4].bytes = 1;
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++)
        assert_int_equal(meta_object_put(NULL, world.client, &wrong[i], &written),
                         ERR_PRECONDITION);
    assert_int_equal(meta_object_put(NULL, world.client, &repair, &written), OK);
    assert_int_equal(meta_object_put(NULL, world.client, &repair, &written), ERR_PRECONDITION);

    AUTO(object) found = NULL;
    assert_int_equal(
        meta_version_find(NULL, world.client, world.bucket_id, KEY, &NONE, false, &found),
        ERR_NOT_FOUND);
    assert_int_equal(
        meta_version_find(NULL, world.client, world.bucket_id, KEY, &ID(first), false, &found), OK);
    assert_int_equal(found->etag.md5[0], 2);
    assert_int_equal(found->modified_ms, 2000);
    assert_int_equal(found->tags.bytes, 0);

    /* A copy that looked its source up before the repair has the former digests. */
    struct object_copy copy = {.source_bucket_id = world.bucket_id,
                               .source_key = KEY,
                               .source_stamp = first,
                               .source_serial = first,
                               .bucket_id = world.bucket_id,
                               .key = SLICE_LITERAL("copy")};
    assert_int_equal(meta_object_copy(NULL, world.client, &copy, &written), ERR_STALE);
    copy.source_serial = object_serial(found);
    assert_int_equal(meta_object_copy(NULL, world.client, &copy, &written), OK);
    world_deinit(&world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_repeated_write_is_refused_even_below_a_marker),
        cmocka_unit_test(only_the_named_null_version_is_replaced),
        cmocka_unit_test(a_repair_changes_only_the_data_of_the_expected_version),
        cmocka_unit_test(a_locked_null_version_is_not_replaced),
        cmocka_unit_test(a_bucket_without_versions_takes_only_null_objects),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
