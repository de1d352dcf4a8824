/* Events are committed with their writes, stay until they are acknowledged, and are bounded. */
#include "change.h"
#include "event_feed.h"
#include "fake_io.h"
#include "fixture.h"
#include "meta/event_streams.h"
#include "meta/features.h"
#include "state_events.h"

FIXTURE_SERVER

#define NAME SLICE_LITERAL("hook")
#define KEY SLICE_LITERAL("key")
#define ALL_TYPES UINT32_MAX

static struct event_target find(struct world *world, struct slice name)
{
    struct event_target target;
    assert_int_equal(meta_event_target_find(NULL, world->client, name, &target, NULL), OK);
    return target;
}

static enum err put_target(struct world *world, struct event_target target)
{
    target.type = target.type != 0 ? target.type : EVENT_TARGET_WEBHOOK;
    return meta_event_target_put(NULL, world->client, &target, SLICE_LITERAL("the-secret-token"));
}

static void set_limit(struct world *world, uint64_t backlog_max, enum event_when_full when_full)
{
    struct event_target target = find(world, NAME);
    target.backlog_max = backlog_max;
    target.when_full = when_full;
    assert_int_equal(put_target(world, target), OK);
}

static enum err put_rules(struct world *world, const struct event_rule *list, uint32_t count)
{
    struct event_rules rules = {
        .bucket = SLICE_LITERAL("bucket"), .owner = SLICE_LITERAL("owner"), .count = count};
    for (uint32_t i = 0; i < count; i++)
        rules.rules[i] = list[i];
    return meta_event_rules_put(NULL, world->client, world->bucket_id, &rules);
}

static void configure(struct world *world, enum bucket_config_kind kind, struct slice value)
{
    assert_int_equal(meta_bucket_config_put(NULL, world->client, world->bucket_id, kind, value),
                     OK);
}

static void enable_versioning(struct world *world)
{
    uint8_t enabled = VERSIONING_ENABLED;
    configure(world, BUCKET_CONFIG_VERSIONING, slice_of(&enabled, 1));
}

static int set_up(void **state)
{
    struct world *world = mem_new(struct world);
    world_init_at(world, FEATURE_LEVEL_4);
    assert_int_equal(meta_feature_level_raise(NULL, world->client, FEATURE_LEVEL_8), OK);
    assert_int_equal(put_target(world, (struct event_target){.name = "hook", .backlog_max = 5000}),
                     OK);
    struct event_rule rule = {
        .target_id = find(world, NAME).id, .types = ALL_TYPES, .id = SLICE_LITERAL("rule")};
    assert_int_equal(put_rules(world, &rule, 1), OK);
    *state = world;
    return 0;
}

static int tear_down(void **state)
{
    world_deinit(*state);
    mem_free(*state);
    return 0;
}

static enum err try_put(struct world *world, struct meta_client *client, struct slice key,
                        uint64_t *out_stamp)
{
    struct object_written written = {.stamp = 0};
    struct object_put request = {.bucket_id = world->bucket_id,
                                 .key = key,
                                 .bytes = 3,
                                 .etag = {.md5 = {9}},
                                 .inline_bytes = SLICE_LITERAL("abc")};
    enum err err = meta_object_put(NULL, client, &request, &written);
    if (out_stamp != NULL)
        *out_stamp = written.stamp;
    return err;
}

static uint64_t put(struct world *world, struct slice key)
{
    uint64_t stamp = 0;
    assert_int_equal(try_put(world, world->client, key, &stamp), OK);
    return stamp;
}

static struct version_ref ref_of(uint64_t stamp)
{
    return (struct version_ref){.choice = stamp == 0 ? VERSION_CURRENT : VERSION_STAMPED,
                                .stamp = stamp};
}

static uint64_t delete_version(struct world *world, uint64_t stamp)
{
    struct version_ref ref = ref_of(stamp);
    struct version_deleted deleted;
    assert_int_equal(meta_version_delete(NULL, world->client, world->bucket_id, KEY, &ref,
                                         &(struct write_conditions){0}, &deleted),
                     OK);
    return deleted.stamp;
}

static struct event_page *queued(struct world *world)
{
    struct event_page *page = NULL;
    struct event_queue queue = {.group = META_ROOT_GROUP, .target_id = find(world, NAME).id};
    assert_int_equal(meta_event_queue_read(NULL, world->client, &queue, &page), OK);
    return page;
}

static void acknowledge(struct world *world, uint64_t position)
{
    struct event_ack ack = {.target_id = find(world, NAME).id, .positions = &position, .count = 1};
    assert_int_equal(meta_event_ack(NULL, world->client, META_ROOT_GROUP, &ack), OK);
}

/* The queue holds exactly this event, which is then acknowledged. */
static void expect(struct world *world, enum event_type type, uint64_t stamp)
{
    AUTO(event_page) page = queued(world);
    assert_int_equal(page->count, 1);
    assert_int_equal(page->events[0].type, type);
    assert_int_equal(page->events[0].stamp, stamp);
    acknowledge(world, page->events[0].position);
}

static void expect_none(struct world *world)
{
    AUTO(event_page) page = queued(world);
    assert_int_equal(page->count, 0);
}

static void an_event_describes_its_write_and_request(void **state)
{
    struct world *world = *state;
    struct event_origin origin = {.principal = SLICE_LITERAL("alice"),
                                  .source = SLICE_LITERAL("::1"),
                                  .request_id = 77,
                                  .type = EVENT_CREATED_POST};
    AUTO(meta_client) client = meta_client_with_origin(world->client, &origin);
    uint32_t entries = world->server->log_count;
    assert_int_equal(try_put(world, client, KEY, NULL), OK);
    assert_int_equal(world->server->log_count, entries + 1);
    AUTO(event_page) page = queued(world);
    const struct event *event = &page->events[0];
    assert_int_equal(event->type, EVENT_CREATED_POST);
    assert_int_equal(event->index, entries + 1);
    assert_int_equal(event->time_ms, world->server->wall_ms);
    assert_int_equal(event->bytes, 3);
    assert_int_equal(event->etag.md5[0], 9);
    assert_false(event->has_id || event->shows_id);
    assert_int_equal(event->origin.request_id, 77);
    assert_true(slice_equal_text(event->origin.principal, "alice"));
    assert_true(slice_equal_text(event->origin.source, "::1"));
    assert_true(slice_equal_text(event->origin.bucket, "bucket"));
    assert_true(slice_equal_text(event->owner, "owner"));
    assert_true(slice_equal_text(event->rule_id, "rule"));
    assert_true(slice_equal(event->key, KEY));
}

static void each_change_has_one_event_of_its_type(void **state)
{
    struct world *world = *state;
    struct meta_client *client = world->client;
    struct version_ref current = ref_of(0);
    uint64_t stamp = put(world, KEY);
    expect(world, EVENT_CREATED_PUT, stamp);

    struct object_written written;
    struct object_copy copy = {.source_bucket_id = world->bucket_id,
                               .source_key = KEY,
                               .source_stamp = stamp,
                               .bucket_id = world->bucket_id,
                               .key = KEY};
    assert_int_equal(meta_object_copy(NULL, client, &copy, &written), OK);
    stamp = written.stamp;
    expect(world, EVENT_CREATED_COPY, stamp);

    assert_int_equal(meta_object_tag(NULL, client, world->bucket_id, KEY, KEY), OK);
    expect(world, EVENT_TAGGING_PUT, stamp);
    assert_int_equal(meta_object_tag(NULL, client, world->bucket_id, KEY, slice_of(NULL, 0)), OK);
    expect(world, EVENT_TAGGING_DELETE, stamp);
    assert_int_equal(meta_version_acl(NULL, client, world->bucket_id, KEY, &current, KEY), OK);
    expect(world, EVENT_ACL_PUT, stamp);
    delete_version(world, 0);
    expect(world, EVENT_REMOVED_DELETE, stamp);

    enable_versioning(world);
    stamp = delete_version(world, 0);
    expect(world, EVENT_REMOVED_MARKER, stamp);
    delete_version(world, stamp);
    expect(world, EVENT_REMOVED_DELETE, stamp);
}

static void a_write_that_locks_its_version_is_one_event(void **state)
{
    struct world *world = *state;
    uint8_t encoded[LOCK_DEFAULT_BYTES];
    enable_versioning(world);
    lock_default_encode(&(struct lock_default){.mode = LOCK_NONE}, encoded);
    configure(world, BUCKET_CONFIG_OBJECT_LOCK, slice_of(encoded, sizeof encoded));
    struct object_lock lock = {.mode = LOCK_GOVERNANCE, .until_ms = UINT64_MAX / 2};
    struct object_put request = {
        .bucket_id = world->bucket_id, .key = KEY, .protection = {.lock = lock}};
    struct object_written written;
    assert_int_equal(meta_object_put(NULL, world->client, &request, &written), OK);
    expect(world, EVENT_CREATED_PUT, written.stamp);
    struct version_ref ref = ref_of(written.stamp);
    assert_int_equal(
        meta_version_lock(NULL, world->client, world->bucket_id, KEY, &ref, &lock, false, false),
        OK);
    expect(world, EVENT_RETENTION_PUT, written.stamp);
}

static void a_repeated_completion_has_no_second_event(void **state)
{
    struct world *world = *state;
    uint64_t id = 0;
    struct object_written written;
    struct upload_create create = {.bucket_id = world->bucket_id, .key = KEY};
    struct object_put empty = {.bucket_id = world->bucket_id, .key = KEY};
    assert_int_equal(meta_upload_create(NULL, world->client, &create, &id), OK);
    assert_int_equal(meta_part_put(NULL, world->client, id, 1, &empty, &written), OK);
    expect_none(world);
    struct upload_complete complete = {.bucket_id = world->bucket_id,
                                       .key = KEY,
                                       .upload_id = id,
                                       .parts = &(struct part){.number = 1, .id = written.stamp},
                                       .part_count = 1};
    for (int i = 0; i < 2; i++)
        assert_int_equal(meta_upload_complete(NULL, world->client, &complete, &written), OK);
    expect(world, EVENT_CREATED_MULTIPART, written.stamp);
}

static void lifecycle_actions_have_their_own_types(void **state)
{
    struct world *world = *state;
    enable_versioning(world);
    configure(world, BUCKET_CONFIG_LIFECYCLE, KEY);
    uint64_t stamp = put(world, KEY);
    expect(world, EVENT_CREATED_PUT, stamp);
    struct expire_request request = {.kind = EXPIRE_CURRENT,
                                     .bucket_id = world->bucket_id,
                                     .key = KEY,
                                     .stamp = stamp,
                                     .rules_hash = hash128_of(KEY)};
    struct relocation relocation = {.reason = request, .to_class = 2};
    assert_int_equal(meta_relocate(NULL, world->client, &relocation), OK);
    AUTO(event_page) page = queued(world);
    assert_int_equal(page->events[0].storage_class, 2);
    expect(world, EVENT_TRANSITION, stamp);
    assert_int_equal(meta_expire(NULL, world->client, &request), OK);
    expect(world, EVENT_EXPIRED_MARKER, stamp + 1);
    request.kind = EXPIRE_NONCURRENT;
    request.successor_stamp = stamp + 1;
    assert_int_equal(meta_expire(NULL, world->client, &request), OK);
    expect(world, EVENT_EXPIRED_DELETE, stamp);
}

static void a_command_that_changes_nothing_has_no_event(void **state)
{
    struct world *world = *state;
    struct version_ref current = ref_of(0);
    delete_version(world, 0);
    expect(world, EVENT_CREATED_PUT, put(world, KEY));
    struct object_written written;
    struct object_put request = {
        .bucket_id = world->bucket_id, .key = KEY, .conditions = {.kind = CONDITION_ABSENT}};
    assert_int_equal(meta_object_put(NULL, world->client, &request, &written), ERR_PRECONDITION);
    assert_int_equal(
        meta_version_acl(NULL, world->client, world->bucket_id, KEY, &current, slice_of(NULL, 0)),
        OK);
    delete_version(world, 12345);
    expect_none(world);
}

static void a_full_queue_refuses_the_whole_write(void **state)
{
    struct world *world = *state;
    assert_int_equal(put_target(world, (struct event_target){.name = "roomy", .backlog_max = 9}),
                     OK);
    struct event_rule rules[] = {
        {.target_id = find(world, SLICE_LITERAL("roomy")).id, .types = ALL_TYPES},
        {.target_id = find(world, NAME).id, .types = EVENT_BIT(EVENT_CREATED_PUT)}};
    assert_int_equal(put_rules(world, rules, 2), OK);
    set_limit(world, 1, EVENT_FULL_REJECT);
    uint64_t stamp = put(world, KEY);

    AUTO(meta_client) client = meta_client_with_origin(world->client, &(struct event_origin){0});
    assert_null(meta_client_full_target(client));
    assert_int_equal(try_put(world, client, KEY, NULL), ERR_BUSY);
    assert_string_equal(meta_client_full_target(client), "hook");
    assert_int_equal(find(world, SLICE_LITERAL("roomy")).backlog.events, 1);
    AUTO(object) object = NULL;
    assert_int_equal(meta_object_find(NULL, client, world->bucket_id, KEY, false, &object), OK);
    assert_int_equal(object->stamp, stamp);

    delete_version(world, 0); /* it adds nothing to the full queue */
    expect(world, EVENT_CREATED_PUT, stamp);
    put(world, KEY);
}

static void a_full_queue_can_drop_and_count(void **state)
{
    struct world *world = *state;
    set_limit(world, 1, EVENT_FULL_REJECT);
    uint64_t stamp = put(world, KEY);
    struct event read = {.type = EVENT_ACCESSED_GET, .bucket_id = world->bucket_id, .key = KEY};
    assert_int_equal(meta_event_report_access(NULL, world->client, &read), OK);
    set_limit(world, 1, EVENT_FULL_DROP);
    put(world, KEY);
    assert_int_equal(find(world, NAME).backlog.dropped, 2);
    expect(world, EVENT_CREATED_PUT, stamp);
}

static void reads_leave_half_of_the_queue_to_writes(void **state)
{
    struct world *world = *state;
    struct event read = {.type = EVENT_ACCESSED_HEAD, .bucket_id = world->bucket_id, .key = KEY};
    set_limit(world, 2, EVENT_FULL_REJECT);
    for (int i = 0; i < 2; i++) /* as replicas of the previous release apply it */
        assert_int_equal(meta_event_report_access(NULL, world->client, &read), OK);
    assert_int_equal(find(world, NAME).backlog.events, 2);

    assert_int_equal(meta_feature_level_raise(NULL, world->client, FEATURE_LEVEL_11), OK);
    set_limit(world, 9, EVENT_FULL_REJECT);
    for (int i = 0; i < 20; i++)
        assert_int_equal(meta_event_report_access(NULL, world->client, &read), OK);
    assert_int_equal(find(world, NAME).backlog.events, 4);
    for (int i = 0; i < 5; i++)
        put(world, KEY);
    assert_int_equal(try_put(world, world->client, KEY, NULL), ERR_BUSY);
    assert_int_equal(find(world, NAME).backlog.dropped, 18);
}

static void acknowledgements_are_idempotent_and_keep_the_counters_exact(void **state)
{
    struct world *world = *state;
    for (int i = 0; i < 3; i++)
        put(world, KEY);
    AUTO(event_page) page = queued(world);
    acknowledge(world, 2);
    acknowledge(world, 2);
    assert_int_equal(find(world, NAME).backlog.oldest_ms, page->events[0].time_ms);
    struct event_ack ack = {.target_id = find(world, NAME).id,
                            .positions = (uint64_t[]){1, 1},
                            .count = 2,
                            .failures = 4,
                            .error = SLICE_LITERAL("HTTP 500")};
    assert_int_equal(meta_event_ack(NULL, world->client, META_ROOT_GROUP, &ack), OK);
    struct event_backlog backlog = find(world, NAME).backlog;
    assert_int_equal(backlog.events, 1);
    assert_int_equal(backlog.delivered, 2);
    assert_int_equal(backlog.oldest_ms, page->events[2].time_ms);
    assert_int_equal(backlog.failing_since_ms, world->server->wall_ms);
    assert_string_equal(backlog.error, "HTTP 500");
    acknowledge(world, 3);
    backlog = find(world, NAME).backlog;
    assert_int_equal(backlog.events + backlog.bytes + backlog.oldest_ms, 0);
    assert_int_equal(backlog.failures, 4);
    assert_int_equal(backlog.failing_since_ms, 0);
    assert_string_equal(backlog.error, "");
}

static void events_outlive_their_bucket_and_keep_their_target(void **state)
{
    struct world *world = *state;
    struct event_rule stale = {.target_id = find(world, NAME).id, .types = ALL_TYPES};
    for (int i = 0; i < EVENTS_DISCARDED_PER_ENTRY; i++)
        put(world, KEY);
    delete_version(world, 0);
    assert_int_equal(meta_event_target_remove(NULL, world->client, NAME), ERR_LOCKED);
    AUTO(bucket_page) users = NULL;
    assert_int_equal(meta_event_target_buckets(NULL, world->client, stale.target_id, 1, &users),
                     OK);
    assert_int_equal(users->count, 1);
    assert_string_equal(users->buckets[0].name, "bucket");

    assert_int_equal(meta_bucket_delete(NULL, world->client, SLICE_LITERAL("bucket"), 0), OK);
    assert_int_equal(meta_event_target_remove(NULL, world->client, NAME), ERR_NOT_EMPTY);
    uint64_t discarded = 0;
    assert_int_equal(meta_event_target_purge(NULL, world->client, NAME, &discarded), OK);
    assert_int_equal(discarded, EVENTS_DISCARDED_PER_ENTRY + 1);
    assert_int_equal(find(world, NAME).backlog.dropped, discarded);
    assert_int_equal(meta_event_target_remove(NULL, world->client, NAME), OK);

    struct bucket bucket;
    assert_int_equal(meta_bucket_create(NULL, world->client, KEY, KEY, KEY, &bucket), OK);
    world->bucket_id = bucket.id;
    assert_int_equal(put_rules(world, &stale, 1), ERR_STALE);
}

static void targets_are_replaced_only_at_their_revision(void **state)
{
    struct world *world = *state;
    struct event_target target = find(world, NAME);
    assert_int_equal(put_target(world, target), OK);
    assert_int_equal(put_target(world, target), ERR_PRECONDITION);
    target.revision = 0;
    assert_int_equal(put_target(world, target), ERR_EXISTS);
    target = find(world, NAME);
    target.type = EVENT_TARGET_NATS;
    assert_int_equal(put_target(world, target), ERR_INVALID);
    target.revision = 0;
    for (int i = 1; i <= EVENT_TARGETS_MAX; i++) {
        (void)snprintf(target.name, sizeof target.name, "t%d", i);
        assert_int_equal(put_target(world, target), i < EVENT_TARGETS_MAX ? OK : ERR_LIMIT);
    }
}

static void the_configuration_of_a_target_is_sealed(void **state)
{
    static const uint8_t key[META_SEAL_KEY_BYTES] = {1};
    static const uint8_t other_key[META_SEAL_KEY_BYTES] = {2};
    struct world *world = *state;
    struct event_target target = find(world, NAME);
    meta_client_seal(world->client, key);
    assert_int_equal(put_target(world, target), OK);
    const struct recorded *entry = &world->server->log[world->server->log_count - 1];
    assert_null(memmem(entry->data, entry->bytes, "secret", 6));
    AUTO_VALUE(bytes) config = {.max = EVENT_TARGET_CONFIG_BYTES_MAX};
    assert_int_equal(meta_event_target_find(NULL, world->client, NAME, &target, &config), OK);
    assert_true(slice_equal_text(bytes_slice(&config), "the-secret-token"));
    meta_client_seal(world->client, other_key);
    assert_int_equal(meta_event_target_find(NULL, world->client, NAME, &target, &config),
                     ERR_MISMATCH);
}

static void a_reopened_state_still_queues_events(void **state)
{
    struct world *world = *state;
    state_free(world->server->state);
    assert_int_equal(state_open(the_lane(), world->server->kv, &world->server->state), OK);
    expect(world, EVENT_CREATED_PUT, put(world, KEY));
}

static uint32_t read_feed(struct event_watch *watch, bool expects_loss)
{
    AUTO(event_page) page = NULL;
    bool lost = false;
    assert_int_equal(meta_event_watch_read(NULL, watch, &page, &lost), OK);
    assert_int_equal(lost, expects_loss);
    for (uint32_t i = 0; i < page->count; i++)
        assert_true(slice_equal(page->events[i].key, KEY));
    return page->count;
}

static void the_feed_needs_no_rules_and_reports_gaps(void **state)
{
    struct world *world = *state;
    AUTO(event_watch) watch = NULL;
    AUTO(event_watch) slow = NULL;
    set_limit(world, 1, EVENT_FULL_REJECT);
    put(world, KEY);
    assert_int_equal(meta_event_watch_open(NULL, world->client, 0, &watch), OK);
    assert_int_equal(read_feed(watch, false), 0);
    assert_int_equal(try_put(world, world->client, KEY, NULL), ERR_BUSY);
    assert_int_equal(put_rules(world, NULL, 0), OK);
    put(world, KEY);
    assert_int_equal(read_feed(watch, false), 1);
    assert_int_equal(read_feed(watch, false), 0);

    /* One reader keeps up, and the other falls behind by more than the feed holds. */
    assert_int_equal(meta_event_watch_open(NULL, world->client, 0, &slow), OK);
    struct event event = {.type = EVENT_CREATED_PUT, .key = KEY, .index = world->server->log_count};
    for (int i = 1; i <= EVENT_FEED_MAX + EVENT_PAGE_MAX; i++) {
        event.index++;
        event_feed_note(state_event_feed(world->server->state),
                        &(struct noted_event){.event = event}, 1);
        event_feed_publish(state_event_feed(world->server->state), event.index);
        if (i % EVENT_PAGE_MAX == 0)
            assert_int_equal(read_feed(watch, false), EVENT_PAGE_MAX);
    }
    assert_int_equal(read_feed(slow, true), EVENT_PAGE_MAX);
    assert_int_equal(read_feed(slow, false), EVENT_PAGE_MAX);
}

static void the_feed_shows_no_event_before_its_rows(void **state)
{
    struct world *world = *state;
    struct state *machine = world->server->state;
    AUTO(event_watch) watch = NULL;
    assert_int_equal(meta_event_watch_open(NULL, world->client, 0, &watch), OK);
    state_begin_batches(machine, STATE_BATCH_ROWS_MAX);
    put(world, KEY);
    assert_int_equal(state_seal_batch(the_lane(), machine), OK);
    state_begin_batches(machine, STATE_BATCH_ROWS_MAX);
    put(world, KEY);
    assert_int_equal(read_feed(watch, false), 0);
    assert_int_equal(state_write_sealed(the_lane(), machine), OK);
    assert_int_equal(read_feed(watch, false), 1);
    assert_int_equal(state_end_batches(the_lane(), machine), OK);
    assert_int_equal(read_feed(watch, false), 1);
}

#define WITH_RULE(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_RULE(an_event_describes_its_write_and_request),
        WITH_RULE(each_change_has_one_event_of_its_type),
        WITH_RULE(a_write_that_locks_its_version_is_one_event),
        WITH_RULE(a_repeated_completion_has_no_second_event),
        WITH_RULE(lifecycle_actions_have_their_own_types),
        WITH_RULE(a_command_that_changes_nothing_has_no_event),
        WITH_RULE(a_full_queue_refuses_the_whole_write),
        WITH_RULE(a_full_queue_can_drop_and_count),
        WITH_RULE(reads_leave_half_of_the_queue_to_writes),
        WITH_RULE(acknowledgements_are_idempotent_and_keep_the_counters_exact),
        WITH_RULE(events_outlive_their_bucket_and_keep_their_target),
        WITH_RULE(targets_are_replaced_only_at_their_revision),
        WITH_RULE(the_configuration_of_a_target_is_sealed),
        WITH_RULE(a_reopened_state_still_queues_events),
        WITH_RULE(the_feed_needs_no_rules_and_reports_gaps),
        WITH_RULE(the_feed_shows_no_event_before_its_rows),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
