/* The fence of a paired site (meta/site_fence.h, I270). */
#include "base/codec.h"
#include "fixture.h"
#include "meta/features.h"
#include "meta/lost_found_bucket.h"
#include "meta/replication.h"
#include "meta/settings.h"
#include "meta/site_fence.h"

FIXTURE_SERVER

#define NOTHING slice_of(NULL, 0)

static void set_fence(struct world *world, uint64_t token, bool is_closed)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    struct codec codec = codec_writer(&value);
    codec_site_fence(&codec, &(struct site_fence){.token = token, .is_closed = is_closed});
    assert_int_equal(meta_feature_level_raise(NULL, world->client, FEATURE_LEVEL_11), OK);
    assert_int_equal(meta_setting_put(NULL, world->client, SETTING_SITE, SITE_ROW_FENCE, NULL,
                                      bytes_slice(&value)),
                     OK);
}

static enum err put(struct meta_client *client, enum access_kind kind)
{
    return meta_access_put(NULL, client, kind, SLICE_LITERAL("a"), SLICE_LITERAL("{}"));
}

static enum err create(struct meta_client *client, const char *name, const char *owner,
                       struct bucket *out_bucket)
{
    TRY(meta_bucket_create(NULL, client, slice_of_text(name), slice_of_text(owner), NOTHING,
                           out_bucket));
    return meta_bucket_find(NULL, client, slice_of_text(name), out_bucket);
}

static uint64_t version_of(struct world *world)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    enum err err = meta_setting_find(NULL, world->client, SETTING_SITE, SITE_ROW_VERSION, &value);
    return err == OK ? load_u64(value.data) : 0;
}

static void only_the_present_token_passes_a_closed_fence(void **state)
{
    (void)state;
    struct world world;
    struct bucket bucket;
    struct slice policy = SLICE_LITERAL("{}");
    world_init(&world);
    struct meta_client *worker = meta_client_with_token(world.client, 7);
    assert_int_equal(put(world.client, ACCESS_USER), OK);
    assert_int_equal(version_of(&world), 0);

    set_fence(&world, 7, true);
    assert_int_equal(put(world.client, ACCESS_USER), ERR_FENCED);
    assert_int_equal(create(world.client, "copy", "o", &bucket), ERR_FENCED);
    assert_int_equal(version_of(&world), 0);
    assert_int_equal(create(worker, "copy", "o", &bucket), OK);
    assert_true(bucket.is_read_only);
    assert_int_equal(
        meta_bucket_config_put(NULL, world.client, bucket.id, BUCKET_CONFIG_POLICY, policy),
        ERR_FENCED);
    assert_int_equal(meta_bucket_delete(NULL, world.client, SLICE_LITERAL("copy"), 0), ERR_FENCED);
    uint64_t before = version_of(&world);
    assert_int_equal(meta_bucket_config_put(NULL, worker, bucket.id, BUCKET_CONFIG_POLICY, policy),
                     OK);
    assert_true(version_of(&world) > before);

    set_fence(&world, 8, false);
    assert_int_equal(put(worker, ACCESS_USER), ERR_FENCED);
    assert_int_equal(meta_bucket_read_only_put(NULL, worker, bucket.id, false), ERR_FENCED);
    assert_int_equal(put(world.client, ACCESS_USER), OK);
    meta_client_free(worker);
    world_deinit(&world);
}

static void a_standby_keeps_its_sign_outs_and_its_lost_and_found(void **state)
{
    (void)state;
    struct world world;
    struct bucket bucket;
    world_init(&world);
    set_fence(&world, 7, true);
    assert_int_equal(put(world.client, ACCESS_REVOCATIONS), OK);
    assert_int_equal(create(world.client, "found", LOST_FOUND_OWNER, &bucket), OK);
    assert_false(bucket.is_read_only);
    assert_int_equal(meta_bucket_config_put(NULL, world.client, bucket.id, BUCKET_CONFIG_VERSIONING,
                                            SLICE_LITERAL("\1")),
                     OK);
    assert_int_equal(meta_bucket_delete(NULL, world.client, SLICE_LITERAL("found"), 0), OK);
    world_deinit(&world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_present_token_passes_a_closed_fence),
        cmocka_unit_test(a_standby_keeps_its_sign_outs_and_its_lost_and_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
