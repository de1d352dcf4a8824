/* Object lock: what may not be deleted or weakened, whoever asks and by whatever way. */
#include "fixture.h"

FIXTURE_SERVER

#define KEY SLICE_LITERAL("key")
#define LATER(world, ms) ((world)->server->wall_ms + (ms))
enum { HOUR_MS = 3600000 };

static enum err configure(struct world *world, enum bucket_config_kind kind, struct slice value)
{
    return meta_bucket_config_put(NULL, world->client, world->bucket_id, kind, value);
}

static enum err set_default(struct world *world, enum lock_mode mode, uint32_t days)
{
    uint8_t value[LOCK_DEFAULT_BYTES];
    lock_default_encode(&(struct lock_default){.mode = mode, .days = days}, value);
    return configure(world, BUCKET_CONFIG_OBJECT_LOCK, slice_of(value, sizeof value));
}

static enum err set_versioning(struct world *world, enum bucket_versioning versioning)
{
    uint8_t value = (uint8_t)versioning;
    return configure(world, BUCKET_CONFIG_VERSIONING, slice_of(&value, 1));
}

static uint64_t put(struct world *world)
{
    struct object_written written;
    struct object_put request = {
        .bucket_id = world->bucket_id, .key = KEY, .bytes = 1, .inline_bytes = SLICE_LITERAL("x")};
    assert_int_equal(meta_object_put(NULL, world->client, &request, &written), OK);
    return written.stamp;
}

static enum err lock(struct world *world, uint64_t stamp, enum lock_mode mode, uint64_t until_ms,
                     bool bypass)
{
    struct version_ref ref = {.choice = VERSION_STAMPED, .stamp = stamp};
    return meta_version_lock(NULL, world->client, world->bucket_id, KEY, &ref,
                             &(struct object_lock){.mode = mode, .until_ms = until_ms}, false,
                             bypass);
}

static enum err hold(struct world *world, uint64_t stamp, bool on)
{
    struct version_ref ref = {.choice = VERSION_STAMPED, .stamp = stamp};
    return meta_version_lock(NULL, world->client, world->bucket_id, KEY, &ref,
                             &(struct object_lock){.hold = on}, true, false);
}

static enum err delete(struct world *world, uint64_t stamp, bool bypass)
{
    struct version_ref ref = {.choice = VERSION_STAMPED, .stamp = stamp};
    struct version_deleted deleted;
    return meta_version_delete(NULL, world->client, world->bucket_id, KEY, &ref,
                               &(struct write_conditions){.bypass = bypass}, &deleted);
}

static void begin(struct world *world)
{
    world_init(world);
    assert_int_equal(set_default(world, LOCK_NONE, 0), ERR_INVALID); /* without versions */
    assert_int_equal(set_versioning(world, VERSIONING_ENABLED), OK);
    assert_int_equal(set_default(world, LOCK_NONE, 0), OK);
}

static void compliance_only_grows(void **state)
{
    (void)state;
    struct world world;
    begin(&world);
    uint64_t stamp = put(&world);
    uint64_t until_ms = LATER(&world, HOUR_MS);
    assert_int_equal(lock(&world, stamp, LOCK_COMPLIANCE, until_ms, false), OK);
    for (int bypass = 0; bypass < 2; bypass++) {
        assert_int_equal(delete(&world, stamp, bypass), ERR_LOCKED);
        assert_int_equal(lock(&world, stamp, LOCK_COMPLIANCE, until_ms - 1, bypass), ERR_LOCKED);
        assert_int_equal(lock(&world, stamp, LOCK_GOVERNANCE, until_ms + 1, bypass), ERR_LOCKED);
        assert_int_equal(lock(&world, stamp, LOCK_NONE, 0, bypass), ERR_LOCKED);
    }
    assert_int_equal(lock(&world, stamp, LOCK_COMPLIANCE, until_ms + HOUR_MS, false), OK);
    put(&world); /* it is an old version now */
    assert_int_equal(delete(&world, stamp, true), ERR_LOCKED);
    world.server->wall_ms = until_ms + HOUR_MS - 10;
    assert_int_equal(delete(&world, stamp, true), ERR_LOCKED);
    world.server->wall_ms = until_ms + HOUR_MS;
    assert_int_equal(delete(&world, stamp, false), OK);
    world_deinit(&world);
}

static void governance_can_be_bypassed(void **state)
{
    (void)state;
    struct world world;
    begin(&world);
    uint64_t stamp = put(&world);
    uint64_t until_ms = LATER(&world, HOUR_MS);
    assert_int_equal(lock(&world, stamp, LOCK_GOVERNANCE, until_ms, false), OK);
    assert_int_equal(delete(&world, stamp, false), ERR_LOCKED);
    assert_int_equal(lock(&world, stamp, LOCK_GOVERNANCE, until_ms - 1, false), ERR_LOCKED);
    assert_int_equal(lock(&world, stamp, LOCK_GOVERNANCE, until_ms - 1, true), OK);
    assert_int_equal(delete(&world, stamp, true), OK);
    world_deinit(&world);
}

static void a_hold_has_no_end(void **state)
{
    (void)state;
    struct world world;
    begin(&world);
    uint64_t stamp = put(&world);
    assert_int_equal(hold(&world, stamp, true), OK);
    world.server->wall_ms += UINT64_C(1000) * 86400000;
    assert_int_equal(delete(&world, stamp, true), ERR_LOCKED);
    assert_int_equal(lock(&world, stamp, LOCK_GOVERNANCE, LATER(&world, HOUR_MS), false), OK);
    assert_int_equal(hold(&world, stamp, false), OK);
    assert_int_equal(delete(&world, stamp, false), ERR_LOCKED);
    assert_int_equal(delete(&world, stamp, true), OK);
    world_deinit(&world);
}

static void the_default_is_that_of_the_moment(void **state)
{
    (void)state;
    struct world world;
    begin(&world);
    uint64_t before = put(&world);
    assert_int_equal(set_default(&world, LOCK_COMPLIANCE, 2), OK);
    uint64_t stamp = put(&world);
    AUTO(object) object = NULL;
    assert_int_equal(meta_object_find(NULL, world.client, world.bucket_id, KEY, false, &object),
                     OK);
    assert_int_equal(object->lock.mode, LOCK_COMPLIANCE);
    assert_int_equal(object->lock.until_ms, object->modified_ms + 2 * UINT64_C(86400000));
    assert_int_equal(delete(&world, before, false), OK);
    assert_int_equal(delete(&world, stamp, true), ERR_LOCKED);
    world_deinit(&world);
}

static void a_locked_bucket_stays_one(void **state)
{
    (void)state;
    struct world world;
    begin(&world);
    assert_int_equal(configure(&world, BUCKET_CONFIG_OBJECT_LOCK, slice_of(NULL, 0)), ERR_INVALID);
    assert_int_equal(set_versioning(&world, VERSIONING_SUSPENDED), ERR_LOCKED);
    assert_int_equal(set_versioning(&world, VERSIONING_ENABLED), OK);
    struct version_ref current = {.choice = VERSION_CURRENT};
    struct version_deleted deleted;
    uint64_t stamp = put(&world);
    assert_int_equal(lock(&world, stamp, LOCK_COMPLIANCE, LATER(&world, HOUR_MS), false), OK);
    /* Without its id it goes behind a marker, and is still there. */
    assert_int_equal(meta_version_delete(NULL, world.client, world.bucket_id, KEY, &current,
                                         &(struct write_conditions){0}, &deleted),
                     OK);
    assert_true(deleted.is_marker);
    assert_int_equal(lock(&world, deleted.stamp, LOCK_GOVERNANCE, 1, false), ERR_NOT_FOUND);
    assert_int_equal(delete(&world, deleted.stamp, false), OK);
    assert_int_equal(delete(&world, stamp, true), ERR_LOCKED);
    world_deinit(&world);
}

static void buckets_without_it_lock_nothing(void **state)
{
    (void)state;
    struct world world;
    world_init(&world);
    uint64_t stamp = put(&world);
    assert_int_equal(lock(&world, stamp, LOCK_GOVERNANCE, LATER(&world, HOUR_MS), false),
                     ERR_INVALID);
    assert_int_equal(hold(&world, stamp, true), ERR_INVALID);
    world_deinit(&world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(compliance_only_grows),
        cmocka_unit_test(governance_can_be_bypassed),
        cmocka_unit_test(a_hold_has_no_end),
        cmocka_unit_test(the_default_is_that_of_the_moment),
        cmocka_unit_test(a_locked_bucket_stays_one),
        cmocka_unit_test(buckets_without_it_lock_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
