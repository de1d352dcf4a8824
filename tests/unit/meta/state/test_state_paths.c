/* Facts and guards of paths (meta/paths.h, I383), and deletions of prefixes (I384). */
#include "meta/event_streams.h"
#include "meta/open_files.h"
#include "object_fixture.h"
#include "path_calls.h"

static const char *const layouts[][3] = {{NULL}, {"d/"}, {"d/b/c"}, {"d", "d/b", "e/"}};
enum { LAYOUTS = sizeof layouts / sizeof layouts[0] };

static void split_as(unsigned layout)
{
    for (unsigned i = 0; i < 3 && layouts[layout][i] != NULL; i++)
        split(layouts[layout][i]);
}

static uint64_t open_file(const char *key)
{
    uint64_t intent = 0;
    EXPECT_OK(meta_file_open(NULL, the.client, the.bucket.id, TEXT(key), &intent));
    return intent;
}

static void disturb(uint32_t calls, void (*interfere)(void))
{
    the.calls_left = calls;
    the.interfere = interfere;
}

static bool was_disturbed(void)
{
    bool was = the.calls_left == NEVER;
    the.calls_left = NEVER;
    the.has_crashed = false;
    return was;
}

static void finish_locks(void)
{
    the.cluster.wall_ms += PREFIX_LOCK_IDLE_MS;
    for (uint32_t i = 0; i < the.cluster.count; i++)
        EXPECT_OK(meta_prefix_renames_finish(NULL, the.client, the.cluster.stores[i].group));
    assert_int_equal(total_rows(TABLE_PREFIX_LOCK), 0);
}

static void facts_do_not_depend_on_the_bounds(void **state)
{
    (void)state;
    enum { AMONG = PATH_PARENT | PATH_SIBLINGS, STORED = PATH_OBJECTS_BELOW | PATH_DIRECTORY };
    static const struct {
        const char *key;
        uint32_t facts;
    } cases[] = {
        {"c", AMONG},
        {"d", AMONG | STORED | PATH_CHILDREN},
        {"d/b", AMONG | STORED | PATH_CHILDREN},
        {"d/b.txt", AMONG | PATH_OBJECT},
        {"d/b.txt/x/y", PATH_BELOW_FILE},
        {"d/b/c", PATH_PARENT | PATH_OBJECT},
        {"d/x/y", 0},
        {"e", AMONG | STORED},
        {"e/x", AMONG},
        {"f", AMONG | PATH_DIRECTORY | PATH_CHILDREN},
        {"f/open", PATH_PARENT | PATH_OPEN},
        {"f/open/x", PATH_BELOW_FILE},
    };
    for (unsigned layout = 0; layout < LAYOUTS; layout++) {
        open_world();
        put_object("d/b.txt", LAYOUT_INLINE);
        put_object("d/b/c", LAYOUT_INLINE);
        put_object("e/", LAYOUT_INLINE);
        open_file("f/open");
        split_as(layout);
        for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
            struct path_status path = {.key = TEXT(cases[i].key), .asked = PATH_FACTS};
            EXPECT_OK(meta_paths_find(NULL, the.client, the.bucket.id, &path, 1));
            assert_int_equal(path.found, cases[i].facts);
        }
        close_world();
    }
}

/* --- guards --- */

/* A deletion if it requires the object, and otherwise a put. */
struct write {
    const char *key;
    uint32_t required, forbidden;
    uint64_t open_file;
};

static enum err try_write(struct write write)
{
    struct path_guard guard = {.paths = {{TEXT(write.key), write.required, write.forbidden}},
                               .count = 1,
                               .open_file = write.open_file};
    struct object_put put = {.bucket_id = the.bucket.id, .key = TEXT(write.key)};
    struct meta_client *client = meta_client_with_origin(the.client, &(struct event_origin){0});
    meta_client_set_guard(client, &guard);
    fake_io.random_offset += 2;
    enum err err =
        (write.required & PATH_OBJECT) != 0
            ? meta_object_delete(NULL, client, put.bucket_id, put.key, &put.conditions, &(bool){0})
            : meta_object_put(NULL, client, &put, &(struct object_written){0});
    assert_int_equal(err == ERR_PRECONDITION, guard.unmet != 0);
    meta_client_free(client);
    return err;
}

static struct write rival;
static enum err verdict;

/* If the first writer has a claim, this waits until that has expired. */
static void write_rival(void)
{
    verdict = try_write(rival);
}

static bool race(unsigned layout, struct write first, uint32_t calls)
{
    bool deletes = (first.required & PATH_OBJECT) != 0;
    open_world();
    if (deletes) {
        put_object(first.key, LAYOUT_INLINE);
        put_object(rival.key, LAYOUT_INLINE);
    }
    split_as(layout);
    disturb(calls, write_rival);
    enum err err = try_write(first);
    bool has_raced = was_disturbed();
    if (!has_raced)
        write_rival();
    assert_int_equal(err == OK ? verdict : err, ERR_PRECONDITION);
    assert_int_equal(exists(first.key), (err == OK) != deletes);
    assert_int_equal(exists(rival.key), (err == OK) == deletes);
    assert_int_equal(total_rows(TABLE_PREFIX_LOCK), 0);
    close_world();
    return has_raced;
}

static void of_two_conflicting_writes_exactly_one_succeeds(void **state)
{
    (void)state;
    enum { LAST = PATH_OBJECT | PATH_SIBLINGS };
    char longest[META_KEY_BYTES_MAX + 1] = "d/";
    memset(longest + 2, 'x', META_KEY_BYTES_MAX - 2);
    const struct write pairs[][2] = {
        {{"d", .forbidden = PATH_DIRECTORY}, {"d/b/c", .forbidden = PATH_BELOW_FILE}},
        {{"d", .forbidden = PATH_DIRECTORY}, {longest, .forbidden = PATH_BELOW_FILE}},
        {{"d/a", .required = LAST}, {"d/z", .required = LAST}},
    };
    for (unsigned run = 0; run < sizeof pairs / sizeof pairs[0] * 2 * LAYOUTS; run++) {
        const struct write *pair = pairs[run / 2 / LAYOUTS];
        uint32_t calls = 0;
        rival = pair[run % 2];
        while (race(run / 2 % LAYOUTS, pair[1 - run % 2], calls))
            calls++;
    }
}

static void an_open_file_is_closed_once(void **state)
{
    (void)state;
    open_world();
    struct write close = {"d/a", .open_file = open_file("d/a")};
    EXPECT_OK(try_write(close));
    assert_int_equal(total_rows(TABLE_OPEN_FILE), 0);
    assert_int_equal(try_write(close), ERR_PRECONDITION);
    close_world();
}

/* --- deletions --- */

static const char *const tree[] = {"d/", "d/a", "d/b/c", "d/p", "d/z"};
enum { OBJECTS = sizeof tree / sizeof tree[0], OPEN_FILES = 4 };

static void open_tree(unsigned layout)
{
    static const enum object_layout kinds[] = {LAYOUT_INLINE, LAYOUT_INLINE, LAYOUT_BLOCKS,
                                               LAYOUT_PACKED, LAYOUT_PARTS};
    open_world();
    for (unsigned i = 0; i < OBJECTS; i++)
        put_object(tree[i], kinds[i]);
    for (unsigned i = 0; i < OPEN_FILES; i++)
        open_file("d/open");
    put_object("d", LAYOUT_INLINE);
    put_object("d0", LAYOUT_INLINE);
    split_as(layout);
}

static enum err examine(struct io *io, const struct object *object, bool is_open, uint64_t index,
                        void *denied)
{
    (void)index;
    (void)is_open;
    (void)io;
    return slice_equal(object->key, *(struct slice *)denied) ? ERR_CANCELED : OK;
}

static enum err try_delete(const char *prefix, struct slice denied, uint64_t expected_count)
{
    struct prefix_rename request = {the.bucket.id, TEXT(prefix), .step_keys = 2};
    uint64_t count = 0;
    fake_io.random_offset += 2;
    TRY(meta_prefix_delete(NULL, the.client, &request, examine, &denied, &count));
    assert_int_equal(count, expected_count);
    return OK;
}

static void crash(void)
{
    the.has_crashed = true;
}

static void after_a_refusal_or_a_crash_all_or_nothing_is_deleted(void **state)
{
    (void)state;
    for (uint32_t layout = 0, calls = 0; layout < LAYOUTS; calls++) {
        open_tree(layout);
        assert_int_equal(try_delete("d/", TEXT("d/z"), 0), ERR_CANCELED);
        assert_int_equal(try_delete("d/b/c/", NAME, 0), ERR_NOT_FOUND);
        disturb(calls / 2, crash);
        bool stays = try_delete("d/", NAME, OBJECTS) != OK;
        bool has_crashed = was_disturbed();
        if (calls % 2 == 0) /* otherwise the readers finish it */
            finish_locks();
        for (unsigned i = OBJECTS; i-- > 0;)
            assert_int_equal(exists(tree[i]), stays);
        finish_locks();
        assert_int_equal(total_rows(TABLE_OPEN_FILE), stays ? OPEN_FILES : 0);
        EXPECT_OK(try_delete("", NAME, stays ? OBJECTS + 2 : 2));
        expect_nothing_left();
        close_world();
        if (!has_crashed) {
            assert_false(stays);
            layout++;
            calls = 0;
        }
    }
}

static enum err late_opening;

static void open_late(void)
{
    struct path_guard guard = {.paths = {{TEXT("d/late"), .forbidden = PATH_OBJECT}}, .count = 1};
    struct meta_client *client = meta_client_with_origin(the.client, &(struct event_origin){0});
    meta_client_set_guard(client, &guard);
    late_opening = meta_file_open(NULL, client, the.bucket.id, TEXT("d/late"), &(uint64_t){0});
    meta_client_free(client);
}

static void no_open_file_ends_without_being_examined(void **state)
{
    (void)state;
    for (uint32_t layout = 0, calls = 0; layout < 2 * LAYOUTS; calls++) {
        bool has_object = layout % 2 == 0;
        open_world();
        if (has_object)
            put_object("d/a", LAYOUT_INLINE);
        else
            open_file("d/a");
        split_as(layout / 2);
        late_opening = ERR_NOT_FOUND;
        disturb(calls, open_late);
        enum err err = try_delete("d/", TEXT("d/late"), has_object);
        if (!was_disturbed()) {
            EXPECT_OK(err);
            layout++;
            calls = 0;
        }
        finish_locks();
        assert_int_equal(exists("d/a"), has_object && err != OK);
        assert_int_equal(total_rows(TABLE_OPEN_FILE),
                         (late_opening == OK) + (!has_object && err != OK));
        close_world();
    }
}

static void a_deletion_needs_no_quota_and_little_room_for_events(void **state)
{
    (void)state;
    struct event_target target = {.name = "hook", .type = EVENT_TARGET_WEBHOOK, .backlog_max = 1};
    struct event_rules rules = {.bucket = NAME, .owner = NAME, .count = 1};
    AUTO(event_target_list) targets = NULL;
    open_world();
    set_versioning(VERSIONING_ENABLED);
    put_object("d/a", LAYOUT_INLINE);
    put_object("d/b", LAYOUT_INLINE);
    put_object("e/a", LAYOUT_INLINE);
    struct quota_change quota = {the.bucket.id, .sets_bytes = true, .quota.bytes = 1};
    EXPECT_OK(meta_quota_put(NULL, the.client, &quota));
    EXPECT_OK(meta_event_target_put(NULL, the.client, &target, NAME));
    EXPECT_OK(meta_event_target_list(NULL, the.client, &targets));
    rules.rules[0] = (struct event_rule){.target_id = targets->targets[0].id,
                                         .types = EVENT_BIT(EVENT_REMOVED_MARKER)};
    EXPECT_OK(meta_event_rules_put(NULL, the.client, the.bucket.id, &rules));
    EXPECT_OK(try_delete("d/", NAME, 2));
    assert_int_equal(try_delete("e/", NAME, 0), ERR_BUSY);
    assert_int_equal(total_rows(TABLE_EVENT), 2);
    assert_int_equal(usage().noncurrent_bytes, 2 * SMALL_BYTES);
    close_world();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(facts_do_not_depend_on_the_bounds),
        cmocka_unit_test(of_two_conflicting_writes_exactly_one_succeeds),
        cmocka_unit_test(an_open_file_is_closed_once),
        cmocka_unit_test(after_a_refusal_or_a_crash_all_or_nothing_is_deleted),
        cmocka_unit_test(no_open_file_ends_without_being_examined),
        cmocka_unit_test(a_deletion_needs_no_quota_and_little_room_for_events),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
