/* Renames (meta/rename.h, I200). */
#include "meta/event_streams.h"
#include "meta/rename.h"
#include "object_fixture.h"

static struct rename_request request_for(const char *source, const char *key, uint8_t token)
{
    return (struct rename_request){.bucket_id = the.bucket.id,
                                   .source_key = TEXT(source),
                                   .key = TEXT(key),
                                   .source_access = rename_access_hash(TAGS, slice_of(NULL, 0)),
                                   .token = {.is_set = token != 0, .id = {{token}}}};
}

static enum err try_rename(struct rename_request request)
{
    struct object_written written;
    return meta_rename(NULL, the.client, &request, &written);
}

static void add_target(uint64_t backlog_max)
{
    struct event_target target = {
        .name = "hook", .type = EVENT_TARGET_WEBHOOK, .backlog_max = backlog_max};
    AUTO(event_target_list) targets = NULL;
    EXPECT_OK(meta_event_target_put(NULL, the.client, &target, NAME));
    EXPECT_OK(meta_event_target_list(NULL, the.client, &targets));
    struct event_rules rules = {.bucket = NAME, .owner = NAME, .count = 1};
    rules.rules[0] = (struct event_rule){.target_id = targets->targets[0].id,
                                         .types = EVENT_BIT(EVENT_CREATED_COPY) |
                                                  EVENT_BIT(EVENT_REMOVED_DELETE)};
    EXPECT_OK(meta_event_rules_put(NULL, the.client, the.bucket.id, &rules));
}

/* --- within a range --- */

static void every_layout_is_renamed_in_one_entry_and_keeps_its_blocks(void **state)
{
    (void)state;
    for (enum object_layout layout = LAYOUT_INLINE; layout <= LAYOUT_PACKED; layout++) {
        open_world();
        put_object("a", layout);
        AUTO(object) before = find("a");
        AUTO(extent_page) extents = extents_of(before);
        the.cluster.wall_ms += 5000;
        uint64_t index = state_position(the.cluster.stores[0].state).index;
        EXPECT_OK(try_rename(request_for("a", "b", 1)));
        assert_int_equal(state_position(the.cluster.stores[0].state).index, index + 1);

        AUTO(object) after = find("b");
        AUTO(extent_page) kept = extents_of(after);
        assert_false(exists("a"));
        assert_int_equal(after->layout, layout);
        assert_int_equal(after->modified_ms, before->modified_ms);
        assert_int_equal(after->renamed_ms, the.cluster.wall_ms);
        assert_true(slice_equal(after->inline_bytes, before->inline_bytes));
        assert_true(slice_equal(after->tags, TAGS));
        assert_int_equal(kept->count, extents->count);
        for (uint32_t i = 0; i < kept->count; i++)
            assert_true(block_ref_equal(&kept->extents[i].ref, &extents->extents[i].ref));
        AUTO(list_page) page = NULL;
        struct list_query query = {.bucket_id = the.bucket.id, .max = 2};
        EXPECT_OK(meta_version_list(NULL, the.client, &query, &page));
        assert_int_equal(page->count, 1);
        assert_int_equal(page->entries[0].renamed_ms, after->renamed_ms);
        assert_int_equal(total_rows(TABLE_FREE), 0);

        put_object("c", LAYOUT_BLOCKS);
        EXPECT_OK(try_rename(request_for("b", "c", 0)));
        assert_int_equal(total_rows(TABLE_FREE), 1);
        remove_key("c");
        expect_nothing_left();
        close_world();
    }
}

static void a_refused_rename_changes_nothing(void **state)
{
    (void)state;
    open_world();
    put_object("a", LAYOUT_BLOCKS);
    put_object("b", LAYOUT_BLOCKS);
    struct rename_request request = request_for("a", "b", 1);
    request.conditions.kind = CONDITION_ABSENT;
    assert_int_equal(try_rename(request), ERR_PRECONDITION);
    request = request_for("a", "b", 1);
    request.source_stamp = 1000;
    assert_int_equal(try_rename(request), ERR_STALE);
    assert_int_equal(try_rename(request_for("missing", "b", 1)), ERR_STALE);
    assert_int_equal(try_rename(request_for("a", "a", 1)), ERR_INVALID);
    EXPECT_OK(meta_object_tag(NULL, the.client, the.bucket.id, TEXT("b"), NAME));
    assert_int_equal(try_rename(request_for("b", "a", 1)), ERR_STALE);
    add_target(1); /* room for one of the two events */
    assert_int_equal(try_rename(request_for("a", "b", 1)), ERR_BUSY);
    split("m");
    assert_int_equal(try_rename(request_for("a", "z", 1)), ERR_MOVED);

    assert_true(exists("a") && exists("b") && !exists("z"));
    assert_int_equal(total_rows(TABLE_FREE) + total_rows(TABLE_EVENT), 0);
    assert_int_equal(total_rows(TABLE_RENAME_TOKEN), 0);
    close_world();
}

static void a_versioned_source_stays_behind_a_marker(void **state)
{
    (void)state;
    open_world();
    set_versioning(VERSIONING_ENABLED);
    put_object("a", LAYOUT_PARTS);
    put_object("b", LAYOUT_INLINE);
    the.cluster.wall_ms += 5000;
    EXPECT_OK(try_rename(request_for("a", "b", 0)));
    AUTO(object) renamed = find("b");
    assert_true(renamed->has_id && !exists("a"));
    assert_int_equal(renamed->modified_ms, the.cluster.wall_ms);
    assert_int_equal(usage().noncurrent_versions, 2);
    assert_int_equal(usage().delete_markers, 1);
    assert_int_equal(total_rows(TABLE_FREE), 0);
    close_world();
}

static void a_token_takes_effect_once_across_a_split_and_then_expires(void **state)
{
    (void)state;
    open_world();
    struct rename_request request = request_for("a", "z", 1);
    struct object_written first;
    struct object_written again;
    put_object("a", LAYOUT_INLINE);
    EXPECT_OK(meta_rename_check_token(NULL, the.client, &request, &again));
    EXPECT_OK(meta_rename(NULL, the.client, &request, &first));
    put_object("a", LAYOUT_INLINE);
    assert_int_equal(meta_rename(NULL, the.client, &request, &again), ERR_EXISTS);
    assert_int_equal(again.stamp, first.stamp);
    assert_true(exists("a"));

    split("m");
    cluster_tick(&the.cluster, RENAME_TOKEN_MS - TICK_STEP_MS_MAX);
    assert_int_equal(meta_rename_check_token(NULL, the.client, &request, &again), ERR_EXISTS);
    request.token.parameters.bytes[0]++;
    assert_int_equal(meta_rename_check_token(NULL, the.client, &request, &again), ERR_MISMATCH);
    cluster_tick(&the.cluster, TICK_STEP_MS_MAX);
    assert_int_equal(total_rows(TABLE_RENAME_TOKEN), 0);
    close_world();
}

/* The put makes a page of the feed end between the two events of a rename. */
static void a_watcher_sees_both_events_of_every_rename(void **state)
{
    (void)state;
    open_world();
    add_target(9999);
    AUTO(event_watch) watch = NULL;
    EXPECT_OK(meta_event_watch_open(NULL, the.client, the.bucket.id, &watch));
    put_object("a", LAYOUT_INLINE);
    for (unsigned i = 0; i < EVENT_PAGE_MAX; i++)
        EXPECT_OK(try_rename(i % 2 == 0 ? request_for("a", "b", 0) : request_for("b", "a", 0)));
    assert_int_equal(total_rows(TABLE_EVENT), 2 * EVENT_PAGE_MAX);
    unsigned seen = 0;
    for (uint32_t count = EVENT_PAGE_MAX; count >= EVENT_PAGE_MAX;) {
        AUTO(event_page) page = NULL;
        bool lost = false;
        EXPECT_OK(meta_event_watch_read(NULL, watch, &page, &lost));
        count = page->count;
        for (uint32_t i = 0; i < count; i++, seen++) {
            assert_int_equal(page->events[i].type, seen == 0       ? EVENT_CREATED_PUT
                                                   : seen % 2 == 1 ? EVENT_CREATED_COPY
                                                                   : EVENT_REMOVED_DELETE);
            const char *keys[] = {seen == 0 ? "a" : "b", "b", "a", "a"};
            assert_true(slice_equal_text(page->events[i].key, keys[seen % 4]));
        }
    }
    assert_int_equal(seen, 1 + 2 * EVENT_PAGE_MAX);
    close_world();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_layout_is_renamed_in_one_entry_and_keeps_its_blocks),
        cmocka_unit_test(a_refused_rename_changes_nothing),
        cmocka_unit_test(a_versioned_source_stays_behind_a_marker),
        cmocka_unit_test(a_token_takes_effect_once_across_a_split_and_then_expires),
        cmocka_unit_test(a_watcher_sees_both_events_of_every_rename),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
