/* Cluster-wide settings and the feature level, through the client and the state machine. */
#include "calls.h"
#include "fixture.h"
#include "meta/features.h"
#include "meta/settings.h"

FIXTURE_SERVER

/* The state machine stores any kind. */
#define KIND ((enum setting_kind)200)
#define OTHER_KIND ((enum setting_kind)201)

static enum err put(struct world *world, uint64_t id, const char *expected, const char *value)
{
    struct slice before = slice_of_text(expected != NULL ? expected : "");
    return meta_setting_put(NULL, world->client, KIND, id, expected != NULL ? &before : NULL,
                            slice_of_text(value));
}

static void assert_value(struct world *world, uint64_t id, const char *expected)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    enum err err = meta_setting_find(NULL, world->client, KIND, id, &value);
    assert_int_equal(err, expected != NULL ? OK : ERR_NOT_FOUND);
    if (expected != NULL)
        assert_true(slice_equal_text(bytes_slice(&value), expected));
}

static uint32_t level_of(struct meta_client *client)
{
    uint32_t level = 0;
    assert_int_equal(meta_feature_level(NULL, client, &level), OK);
    return level;
}

static void a_command_enters_the_log_only_from_its_level(void **state)
{
    (void)state;
    struct world world;
    world_init_at(&world, FEATURE_LEVEL_FLOOR);
    struct upload_create create = {.bucket_id = world.bucket_id,
                                   .key = SLICE_LITERAL("key"),
                                   .conditions.kind = CONDITION_ABSENT};
    uint32_t entries = world.server->log_count;
    uint64_t id = 0;
    assert_int_equal(meta_upload_create(NULL, world.client, &create, &id), ERR_UNSUPPORTED);
    assert_int_equal(world.server->log_count, entries);
    assert_int_equal(meta_feature_level_raise(NULL, world.client, FEATURE_UPLOAD_CONDITIONS), OK);
    assert_int_equal(meta_upload_create(NULL, world.client, &create, &id), OK);
    world_deinit(&world);
}

static void the_level_rises_for_every_client_and_never_falls(void **state)
{
    (void)state;
    struct world world;
    world_init_at(&world, FEATURE_LEVEL_4);
    AUTO(meta_client) other = meta_client_new(world.server);
    assert_int_equal(level_of(other), FEATURE_LEVEL_4);
    assert_int_equal(meta_feature_level_raise(NULL, world.client, FEATURE_LEVEL_5), OK);
    assert_int_equal(meta_feature_level_raise(NULL, other, FEATURE_LEVEL_4), OK);
    assert_int_equal(level_of(other), FEATURE_LEVEL_5);
    world_deinit(&world);
}

static void a_conditional_put_applies_only_to_the_expected_value(void **state)
{
    (void)state;
    struct world world;
    world_init_at(&world, FEATURE_LEVEL_4);
    assert_int_equal(meta_feature_level_raise(NULL, world.client, FEATURE_LEVEL_5), OK);
    assert_int_equal(put(&world, 1, "x", "a"), ERR_PRECONDITION);
    assert_int_equal(put(&world, 1, "", "a"), OK);
    assert_int_equal(put(&world, 1, "", "b"), ERR_PRECONDITION);
    assert_value(&world, 1, "a");
    assert_int_equal(put(&world, 1, "a", "b"), OK);
    assert_int_equal(put(&world, 1, "a", ""), ERR_PRECONDITION);
    assert_value(&world, 1, "b");
    assert_int_equal(put(&world, 1, NULL, ""), OK);
    assert_value(&world, 1, NULL);

    static const uint8_t large[META_SETTING_BYTES_MAX + 1];
    assert_int_equal(
        meta_setting_put(NULL, world.client, KIND, 1, NULL, slice_of(large, sizeof large)),
        ERR_LIMIT);
    world_deinit(&world);
}

static void a_list_pages_through_one_kind_in_order(void **state)
{
    (void)state;
    struct world world;
    world_init_at(&world, FEATURE_LEVEL_4);
    assert_int_equal(meta_feature_level_raise(NULL, world.client, FEATURE_LEVEL_5), OK);
    assert_int_equal(meta_setting_put(NULL, world.client, OTHER_KIND, 0, NULL, SLICE_LITERAL("o")),
                     OK);
    for (uint64_t id = META_SETTING_LIST_MAX + 1; id > 0; id--)
        assert_int_equal(put(&world, id, NULL, "v"), OK);

    AUTO(setting_page) first = NULL;
    assert_int_equal(meta_setting_list(NULL, world.client, KIND, 0, &first), OK);
    assert_int_equal(first->count, META_SETTING_LIST_MAX);
    assert_true(first->truncated);
    for (uint32_t i = 0; i < first->count; i++)
        assert_int_equal(first->settings[i].id, i + 1);

    AUTO(setting_page) second = NULL;
    assert_int_equal(meta_setting_list(NULL, world.client, KIND, first->count + 1, &second), OK);
    assert_int_equal(second->count, 1);
    assert_false(second->truncated);
    assert_true(slice_equal_text(bytes_slice(&second->settings[0].value), "v"));
    world_deinit(&world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_command_enters_the_log_only_from_its_level),
        cmocka_unit_test(the_level_rises_for_every_client_and_never_falls),
        cmocka_unit_test(a_conditional_put_applies_only_to_the_expected_value),
        cmocka_unit_test(a_list_pages_through_one_kind_in_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
