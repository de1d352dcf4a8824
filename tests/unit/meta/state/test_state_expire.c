/* A lifecycle deletion applies only if everything that its decision depended on still holds. */
#include "fixture.h"
#include "meta/expire.h"
#include "meta/features.h"
#include "meta/lifecycle_schedule.h"
#include "recount.h"

FIXTURE_SERVER

#define KEY SLICE_LITERAL("key")
#define RULES SLICE_LITERAL("the rules")

static void configure(struct world *world, enum bucket_config_kind kind, struct slice value)
{
    assert_int_equal(meta_bucket_config_put(NULL, world->client, world->bucket_id, kind, value),
                     OK);
}

static int set_up(void **state)
{
    struct world *world = mem_new(struct world);
    uint8_t enabled = VERSIONING_ENABLED;
    world_init_at(world, FEATURE_LEVEL_4);
    count_all_buckets(world);
    configure(world, BUCKET_CONFIG_VERSIONING, slice_of(&enabled, 1));
    configure(world, BUCKET_CONFIG_LIFECYCLE, RULES);
    *state = world;
    return 0;
}

static int tear_down(void **state)
{
    world_deinit(*state);
    mem_free(*state);
    return 0;
}

static uint64_t put(struct world *world)
{
    struct object_written written;
    struct object_put request = {
        .bucket_id = world->bucket_id, .key = KEY, .bytes = 1, .inline_bytes = SLICE_LITERAL("x")};
    assert_int_equal(meta_object_put(NULL, world->client, &request, &written), OK);
    return written.stamp;
}

/* Stamp 0 adds a delete marker, whose stamp is returned. */
static uint64_t delete_version(struct world *world, uint64_t stamp)
{
    struct version_ref ref = {.choice = stamp == 0 ? VERSION_CURRENT : VERSION_STAMPED,
                              .stamp = stamp};
    struct version_deleted deleted;
    assert_int_equal(meta_version_delete(NULL, world->client, world->bucket_id, KEY, &ref,
                                         &(struct write_conditions){0}, &deleted),
                     OK);
    return deleted.stamp;
}

static void tag(struct world *world, uint64_t stamp, struct slice tags)
{
    struct version_ref ref = {.choice = VERSION_STAMPED, .stamp = stamp};
    assert_int_equal(meta_version_tag(NULL, world->client, world->bucket_id, KEY, &ref, tags), OK);
}

static uint32_t version_count(struct world *world)
{
    AUTO(list_page) page = NULL;
    struct list_query query = {.bucket_id = world->bucket_id, .max = META_LIST_MAX};
    assert_int_equal(meta_version_list(NULL, world->client, &query, &page), OK);
    return page->count;
}

/* 0: the key has no current version. */
static uint64_t current_stamp(struct world *world)
{
    AUTO(object) object = NULL;
    enum err err = meta_object_find(NULL, world->client, world->bucket_id, KEY, false, &object);
    return err == OK ? object->stamp : 0;
}

/* Also checks that a refused request changes nothing. */
static enum err expire(struct world *world, struct expire_request request)
{
    uint32_t count = version_count(world);
    uint64_t current = current_stamp(world);
    request.bucket_id = world->bucket_id;
    request.key = KEY;
    request.rules_hash = hash128_of(RULES);
    enum err err = meta_expire(NULL, world->client, &request);
    uint32_t level = 0;
    assert_int_equal(meta_feature_level(NULL, world->client, &level), OK);
    if (level >= FEATURE_LEVEL_6)
        expect_usage_matches_recount(world);
    if (err != OK) {
        assert_int_equal(version_count(world), count);
        assert_int_equal(current_stamp(world), current);
    }
    return err;
}

static struct expire_request noncurrent(uint64_t stamp, uint64_t successor, uint32_t newer)
{
    return (struct expire_request){.kind = EXPIRE_NONCURRENT,
                                   .stamp = stamp,
                                   .successor_stamp = successor,
                                   .newer_min = newer};
}

static void a_current_version_expires_unless_it_was_replaced(void **state)
{
    struct world *world = *state;
    struct expire_request request = {.kind = EXPIRE_CURRENT, .stamp = put(world)};
    uint64_t same_contents = put(world);
    assert_int_equal(expire(world, request), ERR_PRECONDITION);
    delete_version(world, same_contents);
    assert_int_equal(expire(world, request), OK);
    assert_int_equal(current_stamp(world), 0);
    assert_int_equal(version_count(world), 2);
    assert_int_not_equal(expire(world, request), OK); /* no second marker */
}

static void versions_of_the_longest_key_expire(void **state)
{
    struct world *world = *state;
    uint8_t key[META_KEY_BYTES_MAX];
    struct object_written written[3];
    memset(key, 'k', sizeof key);
    struct object_put request = {.bucket_id = world->bucket_id, .key = slice_of(key, sizeof key)};
    for (unsigned i = 0; i < 3; i++)
        assert_int_equal(meta_object_put(NULL, world->client, &request, &written[i]), OK);
    for (unsigned i = 0; i < 2; i++) {
        struct expire_request expiry = noncurrent(written[i].stamp, written[i + 1].stamp, 0);
        expiry.bucket_id = world->bucket_id;
        expiry.key = request.key;
        expiry.rules_hash = hash128_of(RULES);
        assert_int_equal(meta_expire(NULL, world->client, &expiry), OK);
    }
    assert_int_equal(version_count(world), 1);
}

static void a_restored_version_is_not_noncurrent(void **state)
{
    struct world *world = *state;
    uint64_t version = put(world);
    uint64_t marker = delete_version(world, 0);
    delete_version(world, marker);
    assert_int_equal(expire(world, noncurrent(version, marker, 0)), ERR_PRECONDITION);
    assert_int_equal(expire(world, noncurrent(version, version, 0)), ERR_PRECONDITION);
    assert_int_equal(current_stamp(world), version);
}

static void a_version_that_became_noncurrent_again_starts_a_new_period(void **state)
{
    struct world *world = *state;
    uint64_t version = put(world);
    uint64_t first = delete_version(world, 0);
    delete_version(world, first);
    uint64_t second = delete_version(world, 0);
    assert_int_equal(expire(world, noncurrent(version, first, 0)), ERR_PRECONDITION);
    delete_version(world, second);
    uint64_t third = put(world);
    assert_int_equal(expire(world, noncurrent(version, second, 0)), ERR_PRECONDITION);
    assert_int_equal(expire(world, noncurrent(version, third, 0)), OK);
    assert_int_equal(version_count(world), 1);
    assert_int_equal(expire(world, noncurrent(version, third, 0)), ERR_NOT_FOUND);
}

static void enough_newer_noncurrent_versions_must_remain(void **state)
{
    struct world *world = *state;
    uint64_t oldest = put(world);
    uint64_t successor = put(world);
    uint64_t other = put(world);
    put(world);
    delete_version(world, other);
    assert_int_equal(expire(world, noncurrent(oldest, successor, 2)), ERR_PRECONDITION);
    delete_version(world, 0); /* the marker is the latest version, and does not count */
    assert_int_equal(expire(world, noncurrent(oldest, successor, 3)), ERR_PRECONDITION);
    assert_int_equal(expire(world, noncurrent(oldest, successor, 2)), OK);
}

static void changed_tags_save_a_version(void **state)
{
    struct world *world = *state;
    uint64_t old = put(world);
    uint64_t current = put(world);
    struct expire_request requests[] = {noncurrent(old, current, 0),
                                        {.kind = EXPIRE_CURRENT, .stamp = current}};
    for (size_t i = 0; i < sizeof requests / sizeof requests[0]; i++) {
        requests[i].checks_tags = true;
        requests[i].tags_hash = hash128_of(SLICE_LITERAL("expire"));
        assert_int_equal(expire(world, requests[i]), ERR_PRECONDITION);
        tag(world, requests[i].stamp, SLICE_LITERAL("keep"));
        assert_int_equal(expire(world, requests[i]), ERR_PRECONDITION);
        tag(world, requests[i].stamp, SLICE_LITERAL("expire"));
        assert_int_equal(expire(world, requests[i]), OK);
    }
}

static void only_a_lone_delete_marker_is_removed(void **state)
{
    struct world *world = *state;
    uint64_t version = put(world);
    struct expire_request request = {.kind = EXPIRE_MARKER, .stamp = version};
    assert_int_equal(expire(world, request), ERR_PRECONDITION);
    request.stamp = delete_version(world, 0);
    assert_int_equal(expire(world, request), ERR_PRECONDITION); /* would restore the object */
    delete_version(world, version);
    uint64_t newer = put(world);
    assert_int_equal(expire(world, request), ERR_PRECONDITION);
    delete_version(world, newer);
    assert_int_equal(expire(world, request), OK);
    assert_int_equal(version_count(world), 0);
}

static struct expire_request with_key(uint64_t stamp, uint64_t latest)
{
    return (struct expire_request){
        .kind = EXPIRE_WITH_KEY, .stamp = stamp, .successor_stamp = latest};
}

static void the_latest_version_of_an_expired_key_goes_last(void **state)
{
    struct world *world = *state;
    assert_int_equal(meta_feature_level_raise(NULL, world->client, FEATURE_LEVEL_15), OK);
    for (unsigned is_marker = 0; is_marker < 2; is_marker++) {
        uint64_t old = put(world);
        uint64_t latest = is_marker ? delete_version(world, 0) : put(world);
        assert_int_equal(expire(world, with_key(latest, latest)), ERR_PRECONDITION);
        assert_int_equal(expire(world, with_key(old, latest)), OK);
        assert_int_equal(expire(world, with_key(latest, latest)), OK);
        assert_int_equal(version_count(world), 0);
    }
}

static void a_change_of_the_latest_version_saves_an_expired_key(void **state)
{
    struct world *world = *state;
    uint64_t old = put(world);
    uint64_t latest = put(world);
    struct expire_request request = with_key(old, latest);
    assert_int_equal(expire(world, request), ERR_UNSUPPORTED);
    assert_int_equal(meta_feature_level_raise(NULL, world->client, FEATURE_LEVEL_15), OK);
    uint64_t newer = put(world);
    assert_int_equal(expire(world, request), ERR_PRECONDITION);
    delete_version(world, newer);
    uint64_t marker = delete_version(world, 0);
    assert_int_equal(expire(world, request), ERR_PRECONDITION);
    delete_version(world, marker);
    assert_int_equal(expire(world, with_key(old, marker)), ERR_PRECONDITION);
    request.checks_tags = true;
    request.tags_hash = hash128_of(SLICE_LITERAL("expire"));
    tag(world, old, SLICE_LITERAL("expire"));
    assert_int_equal(expire(world, request), ERR_PRECONDITION);
    tag(world, old, SLICE_LITERAL("keep"));
    tag(world, latest, SLICE_LITERAL("expire"));
    assert_int_equal(expire(world, request), OK);
}

static void more_than_a_hundred_newer_versions_are_counted(void **state)
{
    struct world *world = *state;
    uint64_t oldest = put(world);
    uint64_t successor = put(world);
    for (unsigned i = 0; i < 101; i++)
        put(world);
    assert_int_equal(expire(world, noncurrent(oldest, successor, 101)), ERR_UNSUPPORTED);
    assert_int_equal(meta_feature_level_raise(NULL, world->client, FEATURE_LEVEL_15), OK);
    assert_int_equal(expire(world, noncurrent(oldest, successor, 102)), ERR_PRECONDITION);
    assert_int_equal(expire(world, noncurrent(oldest, successor, 101)), OK);
}

static void changed_or_deleted_rules_stop_every_kind(void **state)
{
    struct world *world = *state;
    uint64_t old = put(world);
    uint64_t current = put(world);
    uint64_t upload = 0;
    struct upload_create create = {.bucket_id = world->bucket_id, .key = KEY};
    assert_int_equal(meta_upload_create(NULL, world->client, &create, &upload), OK);
    const struct expire_request requests[] = {
        noncurrent(old, current, 0),
        {.kind = EXPIRE_CURRENT, .stamp = current},
        {.kind = EXPIRE_UPLOAD, .stamp = upload},
    };
    for (size_t i = 0; i < sizeof requests / sizeof requests[0]; i++) {
        configure(world, BUCKET_CONFIG_LIFECYCLE, SLICE_LITERAL("other rules"));
        assert_int_equal(expire(world, requests[i]), ERR_STALE);
        configure(world, BUCKET_CONFIG_LIFECYCLE, slice_of(NULL, 0));
        assert_int_equal(expire(world, requests[i]), ERR_STALE);
        configure(world, BUCKET_CONFIG_LIFECYCLE, RULES);
        assert_int_equal(expire(world, requests[i]), OK);
    }
    AUTO(upload) found = NULL;
    assert_int_equal(meta_upload_find(NULL, world->client, world->bucket_id, KEY, upload, &found),
                     ERR_NOT_FOUND);
}

static enum err abort_if_idle(struct world *world, uint64_t upload, uint64_t since_ms)
{
    struct expire_request request = {EXPIRE_IDLE_UPLOAD, world->bucket_id, KEY, upload,
                                     .idle_since_ms = since_ms};
    return meta_expire(NULL, world->client, &request);
}

static void only_an_upload_that_is_still_idle_is_aborted(void **state)
{
    struct world *world = *state;
    uint64_t *now_ms = &world->server->wall_ms; /* each command adds 1 */
    uint64_t upload = 0, since_ms = *now_ms;
    struct upload_create create = {.bucket_id = world->bucket_id, .key = KEY};
    configure(world, BUCKET_CONFIG_LIFECYCLE, slice_of(NULL, 0));
    assert_int_equal(meta_upload_create(NULL, world->client, &create, &upload), OK);
    assert_int_equal(meta_feature_level_raise(NULL, world->client, FEATURE_IDLE_UPLOADS), OK);
    assert_int_equal(abort_if_idle(world, upload, since_ms), ERR_PRECONDITION);

    struct object_put part = {.bucket_id = world->bucket_id, .key = KEY};
    struct object_written written;
    for (uint32_t number = 2; number > 0; number--) { /* the last number is not the latest part */
        since_ms = *now_ms;
        assert_int_equal(meta_part_put(NULL, world->client, upload, number, &part, &written), OK);
        assert_int_equal(abort_if_idle(world, upload, since_ms), ERR_PRECONDITION);
    }
    since_ms = *now_ms;
    assert_int_equal(meta_upload_renew(NULL, world->client, world->bucket_id, KEY, upload, 0), OK);
    assert_int_equal(abort_if_idle(world, upload, since_ms), ERR_PRECONDITION);
    assert_int_equal(abort_if_idle(world, upload, *now_ms + 100), ERR_PRECONDITION);

    uint64_t until_ms = *now_ms + 1000;
    assert_int_equal(
        meta_upload_renew(NULL, world->client, world->bucket_id, KEY, upload, until_ms), OK);
    assert_int_equal(meta_upload_renew(NULL, world->client, world->bucket_id, KEY, upload, 0), OK);
    *now_ms += 2000;
    assert_int_equal(abort_if_idle(world, upload, until_ms - 1), ERR_PRECONDITION);
    configure(world, BUCKET_CONFIG_LIFECYCLE, RULES);
    assert_int_equal(abort_if_idle(world, upload, until_ms), ERR_STALE);
    configure(world, BUCKET_CONFIG_LIFECYCLE, slice_of(NULL, 0));
    assert_int_equal(abort_if_idle(world, upload, until_ms), OK);
    assert_int_equal(meta_upload_renew(NULL, world->client, world->bucket_id, KEY, upload, 0),
                     ERR_NOT_FOUND);
}

static void a_legal_hold_placed_meanwhile_saves_a_version(void **state)
{
    struct world *world = *state;
    uint8_t lock[LOCK_DEFAULT_BYTES];
    lock_default_encode(&(struct lock_default){.mode = LOCK_NONE}, lock);
    configure(world, BUCKET_CONFIG_OBJECT_LOCK, slice_of(lock, sizeof lock));
    struct version_ref ref = {.choice = VERSION_STAMPED, .stamp = put(world)};
    uint64_t successor = put(world);
    assert_int_equal(meta_version_lock(NULL, world->client, world->bucket_id, KEY, &ref,
                                       &(struct object_lock){.hold = true}, true, false),
                     OK);
    assert_int_equal(expire(world, noncurrent(ref.stamp, successor, 0)), ERR_LOCKED);
}

/* --- schedules (I170) --- */

static struct lifecycle_schedule schedule_of(struct world *world)
{
    struct lifecycle_schedule schedule;
    assert_int_equal(meta_schedule_find(NULL, world->client, META_ROOT_GROUP, world->bucket_id,
                                        RANGE_WORK_EXPIRATION, &schedule),
                     OK);
    return schedule;
}

static enum err store(struct world *world, enum schedule_action action,
                      struct lifecycle_schedule *schedule)
{
    return meta_schedule_store(NULL, world->client, META_ROOT_GROUP, RANGE_WORK_EXPIRATION, action,
                               schedule);
}

static struct lifecycle_schedule begin_pass(struct world *world)
{
    assert_int_equal(meta_feature_level_raise(NULL, world->client, FEATURE_RANGE_TASKS), OK);
    struct lifecycle_schedule schedule = schedule_of(world);
    assert_int_equal(store(world, SCHEDULE_BEGIN, &schedule), OK);
    assert_int_equal(schedule_of(world).changed_ms, SCHEDULE_NEVER);
    return schedule;
}

static void a_schedule_records_every_change_that_can_make_something_due(void **state)
{
    struct world *world = *state;
    uint64_t old = put(world); /* before there is a schedule to record it */
    struct lifecycle_schedule schedule = begin_pass(world);
    uint64_t latest = put(world);
    AUTO(object) object = NULL;
    assert_int_equal(meta_object_find(NULL, world->client, world->bucket_id, KEY, false, &object),
                     OK);
    assert_int_equal(store(world, SCHEDULE_ADVANCE, &schedule), OK);
    assert_int_equal(schedule_of(world).changed_ms, object->modified_ms);
    tag(world, old, SLICE_LITERAL("tags"));
    assert_int_equal(schedule_of(world).changed_ms, 0);

    (void)begin_pass(world);
    delete_version(world, latest); /* the old version is current again */
    assert_int_equal(schedule_of(world).changed_ms, 0);

    (void)begin_pass(world);
    uint64_t marker = delete_version(world, 0);
    assert_in_range(schedule_of(world).changed_ms, object->modified_ms, SCHEDULE_NEVER - 1);

    (void)begin_pass(world);
    assert_int_equal(expire(world, noncurrent(old, marker, 0)), OK);
    assert_int_equal(schedule_of(world).changed_ms, SCHEDULE_NEVER);
    struct upload_create upload = {.bucket_id = world->bucket_id, .key = KEY};
    assert_int_equal(meta_upload_create(NULL, world->client, &upload, &(uint64_t){0}), OK);
    assert_in_range(schedule_of(world).changed_ms, object->modified_ms, SCHEDULE_NEVER - 1);
}

static void a_deposed_leader_cannot_end_the_pass_of_its_successor(void **state)
{
    struct world *world = *state;
    struct lifecycle_schedule deposed = begin_pass(world);
    (void)put(world);
    struct lifecycle_schedule successor = begin_pass(world);
    assert_int_equal(store(world, SCHEDULE_ADVANCE, &deposed), ERR_STALE);
    assert_int_equal(store(world, SCHEDULE_ADVANCE, &successor), OK);
}

static uint32_t buckets_with_work(struct world *world)
{
    AUTO_VALUE(range_buckets) buckets = {0};
    assert_int_equal(
        meta_range_buckets(NULL, world->client, META_ROOT_GROUP, RANGE_WORK_EXPIRATION, &buckets),
        OK);
    return buckets.count;
}

static void a_schedule_is_found_until_it_is_removed(void **state)
{
    struct world *world = *state;
    struct lifecycle_schedule schedule = begin_pass(world);
    configure(world, BUCKET_CONFIG_LIFECYCLE, slice_of(NULL, 0));
    assert_int_equal(buckets_with_work(world), 1);
    assert_int_equal(store(world, SCHEDULE_REMOVE, &schedule), OK);
    assert_int_equal(buckets_with_work(world), 0);
    configure(world, BUCKET_CONFIG_LIFECYCLE, RULES);
    assert_int_equal(buckets_with_work(world), 1);
}

#define VERSIONED(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        VERSIONED(a_current_version_expires_unless_it_was_replaced),
        VERSIONED(versions_of_the_longest_key_expire),
        VERSIONED(a_restored_version_is_not_noncurrent),
        VERSIONED(a_version_that_became_noncurrent_again_starts_a_new_period),
        VERSIONED(enough_newer_noncurrent_versions_must_remain),
        VERSIONED(changed_tags_save_a_version),
        VERSIONED(only_a_lone_delete_marker_is_removed),
        VERSIONED(the_latest_version_of_an_expired_key_goes_last),
        VERSIONED(a_change_of_the_latest_version_saves_an_expired_key),
        VERSIONED(more_than_a_hundred_newer_versions_are_counted),
        VERSIONED(changed_or_deleted_rules_stop_every_kind),
        VERSIONED(only_an_upload_that_is_still_idle_is_aborted),
        VERSIONED(a_legal_hold_placed_meanwhile_saves_a_version),
        VERSIONED(a_schedule_records_every_change_that_can_make_something_due),
        VERSIONED(a_deposed_leader_cannot_end_the_pass_of_its_successor),
        VERSIONED(a_schedule_is_found_until_it_is_removed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
