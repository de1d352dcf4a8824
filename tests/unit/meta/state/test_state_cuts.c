/* Cuts and undo records in the state machine (meta/cuts.h, I465 to I469, I474). */
#include "meta/cuts.h"
#include "meta/retained.h"
#include "seeds.h"
#include "snapshot_fixture.h"

enum { LINK = 77, FIRST = 100, CUT = 200, POINTS = 6 };

static void enter(uint64_t generation, bool records)
{
    EXPECT_OK(
        meta_cut_enter(NULL, the.client, 0, (struct cut_entry){generation, CUT_CLOSED, records}));
}

static void link_bucket(uint64_t bucket_id)
{
    struct replication_config config = {
        .site = 1,
        .link_count = 1,
        .rule_count = 1,
        .links = {{.id = LINK, .is_site = true}},
        .rules = {
            {.link_id = LINK, .is_enabled = true, .has_markers = true, .has_deletions = true}}};
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    EXPECT_OK(replication_config_encode(&value, &config));
    EXPECT_OK(meta_bucket_config_put(NULL, the.client, bucket_id, BUCKET_CONFIG_REPLICATION,
                                     bytes_slice(&value)));
}

static void open_primary(void)
{
    open_world();
    enter(FIRST, false);
    link_bucket(the.bucket.id);
}

static void open_cut(uint64_t cut)
{
    bool is_whole = false;
    EXPECT_OK(meta_cut_open(NULL, the.client, cut, &is_whole));
    assert_true(is_whole);
}

static struct cut_survey survey(uint64_t cut)
{
    struct cut_survey result;
    EXPECT_OK(meta_cut_survey(NULL, the.client, cut, &result));
    return result;
}

static uint64_t group_of(const char *key)
{
    return cluster_owner(&the.cluster, (struct key_position){the.bucket.id, TEXT(key)})->group;
}

/* What the open cut has to send of a key. Its `cut` is 0 if that is nothing. */
static struct replication_item item_of(const char *key)
{
    AUTO(replication_page) page = NULL;
    struct queue_query query = {.bucket_id = the.bucket.id, .link_id = LINK, .max = 16};
    EXPECT_OK(meta_replication_queue(NULL, the.client, group_of(key), &query, &page));
    for (uint32_t i = 0; i < page->count; i++) {
        if (slice_equal_text(page->items[i].key, key))
            return page->items[i];
    }
    return (struct replication_item){0};
}

static void report_result(const char *key, struct replication_item item, uint64_t read_ms,
                          const char *reason)
{
    AUTO_VALUE(range_replication) range = {0};
    EXPECT_OK(meta_replication_of_range(NULL, the.client, group_of(key), the.bucket.id, &range));
    struct replication_result result = {TEXT(key), item.ref, item.counter, read_ms, TEXT(reason)};
    struct replication_report report = {the.bucket.id, LINK, range.links[0].pass,
                                        .results = &result, .count = 1};
    EXPECT_OK(meta_replication_report(NULL, the.client, group_of(key), &report));
}

static void confirm(const char *key, struct replication_item item)
{
    report_result(key, item, QUEUE_CUT + item.cut, "");
}

/* --- cuts --- */

static const char *const CHAIN[] = {"x", "n", "a", "o", "y", "b"};
enum { CHAIN_KEYS = sizeof CHAIN / sizeof CHAIN[0] };

static void split_and_write(void)
{
    split("w");
    for (unsigned i = 0; i < CHAIN_KEYS; i++)
        put_object(CHAIN[i], LAYOUT_INLINE);
}

static void a_cut_has_no_write_without_the_earlier_ones(void **state)
{
    (void)state;
    for (unsigned is_split = 0; is_split <= 1; is_split++) {
        for (uint32_t calls = 0, has_written = true; has_written; calls++) {
            open_primary();
            if (is_split)
                split("m");
            the.interfere = split_and_write;
            the.calls_left = calls;
            open_cut(CUT);
            has_written = the.calls_left == NEVER;
            the.calls_left = NEVER;
            assert_false(survey(CUT).is_closed);
            for (unsigned i = 1; i < CHAIN_KEYS; i++)
                assert_true(item_of(CHAIN[i]).cut <= item_of(CHAIN[i - 1]).cut);
            close_world();
        }
    }
}

static void a_cut_sends_one_state_of_a_hot_key(void **state)
{
    (void)state;
    for (enum object_layout layout = LAYOUT_INLINE; layout <= LAYOUT_PACKED; layout++) {
        open_primary();
        put_object("key", layout);
        AUTO(object) first = find("key");
        assert_int_equal(item_of("key").cut, 0);
        open_cut(CUT);
        put_object("key", layout);
        put_object("key", layout);
        remove_key("key");
        assert_int_equal(total_rows(TABLE_PRESERVED), 1);

        struct replication_item item = item_of("key");
        struct version_ref ref = {VERSION_PRESERVED, item.held_stamp};
        AUTO(object) held = NULL;
        EXPECT_OK(
            meta_version_find(NULL, the.client, the.bucket.id, TEXT("key"), &ref, true, &held));
        assert_int_equal(object_source_stamp(held), first->stamp);
        confirm("key", item);
        confirm("key", item);
        assert_int_equal(survey(CUT).sending_count, 0);
        assert_true(survey(CUT).has_later);

        open_cut(CUT + 1);
        confirm("key", item); /* of the earlier cut */
        assert_true(item_of("key").is_deletion);
        confirm("key", item_of("key"));
        assert_int_equal(total_rows(TABLE_PENDING) + total_rows(TABLE_PENDING_QUEUE), 0);
        expect_nothing_preserved();
        expect_nothing_left();
        close_world();
    }
}

static void held_rows_are_released_only_after_their_cut(void **state)
{
    (void)state;
    open_primary();
    put_object("key", LAYOUT_BLOCKS);
    open_cut(CUT);
    remove_key("key");
    struct undo_request release = {UNDO_RELEASE, the.bucket.id, GENERATION_HELD - 1,
                                   GENERATION_HELD};
    EXPECT_OK(meta_undo_run(NULL, the.client, &release));
    assert_int_equal(total_rows(TABLE_PRESERVED), 1);
    enter(CUT + 1, false);
    EXPECT_OK(meta_undo_run(NULL, the.client, &release));
    expect_nothing_left();
    open_cut(CUT + 2);
    assert_true(item_of("key").is_deletion);
    EXPECT_OK(meta_bucket_delete(NULL, the.client, NAME, 0));
    assert_false(survey(CUT + 2).is_broken); /* the bucket is hidden until the cut has sent it */
    assert_int_equal(survey(CUT + 2).sending_count, 1);
    assert_true(item_of("key").is_deletion);
    close_world();
}

static void a_rename_between_ranges_is_in_the_cut_of_its_commit(void **state)
{
    (void)state;
    for (unsigned is_inside = 0; is_inside <= 1; is_inside++) {
        open_primary();
        split("m");
        put_object("a", LAYOUT_INLINE);
        struct command_across across = lock_for_rename("a", "x");
        if (!is_inside)
            open_cut(CUT);
        EXPECT_OK(cluster_propose(&the.cluster, COMMAND(RENAME_COMMIT, .across = across)).err);
        if (is_inside)
            open_cut(CUT);
        assert_true(survey(CUT).is_renaming);
        assert_int_equal(item_of("a").cut, 0);
        assert_false(exists("a")); /* which ends the rename */
        assert_false(survey(CUT).is_renaming);
        assert_int_equal(item_of("a").cut, CUT);
        assert_int_equal(item_of("a").is_deletion, is_inside);
        assert_int_equal(item_of("x").cut == CUT, is_inside);
        close_world();
    }
}

static uint64_t count_entries(void)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < the.cluster.count; i++)
        sum += state_position(the.cluster.stores[i].state).index;
    return sum;
}

static void a_cut_costs_two_entries_for_each_range_and_none_for_a_bucket(void **state)
{
    (void)state;
    open_primary();
    split("m");
    split("w");
    for (unsigned i = 0; i < 100; i++) {
        AUTO_STRING name = mem_format("idle%u", i);
        struct bucket bucket;
        EXPECT_OK(meta_bucket_create(NULL, the.client, TEXT(name), NAME, NAME, &bucket));
        link_bucket(bucket.id);
    }
    open_cut(CUT);
    uint64_t before = count_entries();
    open_cut(CUT + 1);
    assert_false(survey(CUT + 1).has_later);
    assert_int_equal(count_entries() - before, 2 * 3);
    put_object("x", LAYOUT_INLINE);
    assert_int_equal(count_entries() - before, 2 * 3 + 1);
    assert_int_equal(total_rows(TABLE_PRESERVED), 0);
    close_world();
}

/* --- beside a slow cut (I474) --- */

static void allow_early(uint64_t bytes)
{
    EXPECT_OK(meta_cut_allow_early(NULL, the.client, CUT, bytes));
}

static struct cut_weight weigh(void)
{
    struct cut_survey result;
    EXPECT_OK(meta_cut_weigh(NULL, the.client, CUT, &result));
    return result.weight;
}

static void an_early_change_is_sent_once_and_again_by_the_next_cut(void **state)
{
    (void)state;
    open_primary();
    open_cut(CUT);
    put_object("small", LAYOUT_INLINE);
    put_object("large", LAYOUT_BLOCKS);
    assert_int_equal(item_of("small").cut, 0);
    allow_early(BLOCK_BYTES);
    split("m");
    assert_int_equal(item_of("large").cut, 0);
    struct replication_item first = item_of("small");
    assert_true(first.is_early);
    assert_int_equal(first.cut, CUT + 1);

    put_object("small", LAYOUT_INLINE);
    confirm("small", first);
    struct replication_item second = item_of("small");
    assert_true(second.is_early);
    confirm("small", second);
    assert_int_equal(item_of("small").cut, 0);
    put_object("small", LAYOUT_INLINE);
    assert_true(item_of("small").is_early);
    confirm("small", item_of("small"));
    assert_int_equal(survey(CUT).sending_count, 0);
    assert_int_equal(survey(CUT).generation, CUT + 1);

    assert_int_equal(meta_cut_open(NULL, the.client, CUT + 1, &(bool){false}), ERR_STALE);
    open_cut(CUT + 2);
    confirm("small", second);
    assert_int_equal(item_of("small").cut, CUT + 2);
    assert_false(item_of("small").is_early);
    put_object("later", LAYOUT_INLINE);
    assert_int_equal(item_of("later").cut, 0);
    assert_int_equal(meta_cut_allow_early(NULL, the.client, CUT, 1), ERR_STALE);
    close_world();
}

static void a_key_has_no_early_change_while_the_cut_needs_a_version_of_it(void **state)
{
    (void)state;
    open_primary();
    set_versioning(VERSIONING_ENABLED);
    put_object("key", LAYOUT_BLOCKS);
    open_cut(CUT);
    allow_early(BLOCK_BYTES);
    struct replication_item due = item_of("key");
    report_result("key", due, 1, "refused"); /* it moves to the other queue */
    put_object("key", LAYOUT_INLINE);
    assert_int_equal(item_of("key").cut, 0);
    confirm("key", due);
    assert_true(item_of("key").is_early);
    close_world();
}

static void a_refused_early_change_does_not_hold_the_cut_back(void **state)
{
    (void)state;
    open_primary();
    open_cut(CUT);
    allow_early(BLOCK_BYTES);
    put_object("key", LAYOUT_INLINE);
    report_result("key", item_of("key"), 1, "refused");
    assert_false(survey(CUT).has_failed);
    assert_int_equal(item_of("key").cut, 0);
    open_cut(CUT + 2);
    assert_int_equal(item_of("key").cut, CUT + 2);
    close_world();
}

static void the_weight_of_a_cut_names_its_largest_version(void **state)
{
    (void)state;
    open_primary();
    split("m");
    put_object("a", LAYOUT_INLINE);
    put_object("x", LAYOUT_BLOCKS);
    open_cut(CUT);
    report_result("x", item_of("x"), RESULT_ESTIMATE + 1234, "");
    struct cut_weight before = weigh();
    assert_true(slice_equal_text(key_bound_position(&before.largest).key, "x"));
    assert_int_equal(before.largest_bytes, BLOCK_BYTES);
    assert_int_equal(before.arrival_ms, 1234);
    assert_int_equal(before.deleted_bytes, 0);
    put_object("x", LAYOUT_BLOCKS);
    assert_int_equal(weigh().deleted_bytes, 0);
    put_object("x", LAYOUT_INLINE);
    assert_in_range(weigh().deleted_bytes, BLOCK_BYTES / 2, BLOCK_BYTES - 1);
    remove_key("x");
    put_object("b", LAYOUT_BLOCKS);
    assert_int_equal(weigh().deleted_bytes, BLOCK_BYTES);
    assert_int_equal(weigh().backlog_bytes, before.backlog_bytes + BLOCK_BYTES);
    close_world();
}

/* --- undo records --- */

static unsigned draw(uint64_t *random, unsigned count)
{
    *random = *random * 6364136223846793005u + 1442695040888963407u;
    return (unsigned)(*random >> 33) % count;
}

static struct list_page *list_versions(void)
{
    struct list_page *page = NULL;
    EXPECT_OK(meta_version_list(
        NULL, the.client, &(struct list_query){.bucket_id = the.bucket.id, .max = META_LIST_MAX},
        &page));
    return page;
}

static char *describe_versions(void)
{
    AUTO(list_page) page = list_versions();
    AUTO_VALUE(bytes) text = {.max = 1 << 20};
    for (uint32_t i = 0; i < page->count; i++) {
        const struct list_entry *entry = &page->entries[i];
        AUTO(object) object = NULL;
        EXPECT_OK(meta_version_find(NULL, the.client, the.bucket.id, entry->key,
                                    &(struct version_ref){VERSION_STAMPED, entry->stamp}, true,
                                    &object));
        bytes_append_format(&text, "%.*s %llx %d%d%d %zu\n", SLICE_PRINT(entry->key),
                            (unsigned long long)entry->stamp, entry->has_id, entry->is_marker,
                            entry->is_latest, object->tags.bytes);
    }
    return slice_to_text(bytes_slice(&text));
}

static void change_something(uint64_t *random)
{
    const char *key = CHAIN[draw(random, 3)];
    unsigned choice = draw(random, 20);
    AUTO(list_page) page = list_versions();
    if (choice == 0) {
        set_versioning((uint8_t)(1 + draw(random, 2)));
    } else if (choice < 4) {
        remove_key(key);
    } else if (choice < 7 && exists(key)) {
        EXPECT_OK(meta_object_tag(NULL, the.client, the.bucket.id, TEXT(key),
                                  slice_first(NAME, draw(random, 6))));
    } else if (choice < 11 && page->count > 0) {
        const struct list_entry *entry = &page->entries[draw(random, page->count)];
        struct version_ref ref = version_ref_of_id(entry->has_id ? entry->stamp : 0);
        EXPECT_OK(meta_version_delete(NULL, the.client, the.bucket.id, entry->key, &ref,
                                      &(struct write_conditions){0}, &(struct version_deleted){0}));
    } else {
        put_object(key, LAYOUT_INLINE + draw(random, 4));
    }
}

static void run_undo(enum undo_action action, uint64_t from, uint64_t to)
{
    EXPECT_OK(
        meta_undo_run(NULL, the.client, &(struct undo_request){action, the.bucket.id, from, to}));
}

/* Twice, as after a restart. `aside` becomes the point of the present state. */
static void return_to(uint64_t point, uint64_t aside)
{
    EXPECT_OK(meta_bucket_read_only_put(NULL, the.client, the.bucket.id, true));
    enter(aside + 2, true);
    for (unsigned i = 0; i < 2; i++) {
        run_undo(UNDO_RETURN, point, aside);
        run_undo(UNDO_COVER, point, aside);
    }
    EXPECT_OK(meta_bucket_read_only_put(NULL, the.client, the.bucket.id, false));
}

static void expect_alias(uint64_t point, uint64_t snapshot)
{
    AUTO(list_page) page = NULL;
    struct list_query query = {.bucket_id = the.bucket.id, .snapshot = snapshot, .max = 10};
    EXPECT_OK(meta_snapshot_diff(NULL, the.client, &query, point_generation(point + 1), &page));
    assert_int_equal(page->count, 0);
}

static void points_survive_thinning_splits_and_returns(void **state)
{
    (void)state;
    SEEDS_EACH (seed, 40) {
        uint64_t random = seed, snapshots[POINTS], last = 0;
        char *states[POINTS];
        open_primary();
        for (unsigned i = 0; i < POINTS; i++) {
            for (unsigned steps = draw(&random, 12); steps > 0; steps--)
                change_something(&random);
            if (i == 3)
                split("m");
            states[i] = describe_versions();
            snapshots[i] = take_snapshot(CHAIN[i]);
            enter(FIRST + i + 1, true);
        }
        for (unsigned i = 0; i < POINTS; i++) {
            if (draw(&random, 2) == 0) {
                mem_free(TAKE(states[i]));
                continue;
            }
            run_undo(UNDO_THIN, last, FIRST + i);
            last = FIRST + i;
        }
        for (unsigned i = 0; i < POINTS; i++) {
            AUTO_STRING wanted = states[i];
            if (wanted != NULL) {
                expect_alias(FIRST + i, snapshots[i]);
                return_to(FIRST + i, CUT + 3 * i);
                AUTO_STRING found = describe_versions();
                assert_string_equal(found, wanted);
                change_something(&random);
            }
            delete_snapshot(snapshots[i]);
        }
        run_undo(UNDO_THIN, 0, SITE_GENERATION_MAX);
        expect_nothing_preserved();
        assert_int_equal(total_rows(TABLE_RECORDED), 0);
        close_world();
    }
}

static void a_return_keeps_locked_versions_below_those_of_the_point(void **state)
{
    (void)state;
    uint8_t lock[LOCK_DEFAULT_BYTES];
    open_primary();
    set_versioning(VERSIONING_ENABLED);
    put_object("old", LAYOUT_BLOCKS);
    enter(FIRST + 1, true);
    for (unsigned i = 0; i < 600; i++) /* more than one step */
        put_object("old", LAYOUT_INLINE);
    lock_default_encode(&(struct lock_default){.mode = LOCK_COMPLIANCE, .days = 1}, lock);
    EXPECT_OK(meta_bucket_config_put(NULL, the.client, the.bucket.id, BUCKET_CONFIG_OBJECT_LOCK,
                                     slice_of(lock, sizeof lock)));
    put_object("old", LAYOUT_INLINE);
    put_object("new", LAYOUT_INLINE);
    return_to(FIRST, CUT);
    AUTO(object) old = find("old");
    AUTO(list_page) page = list_versions();
    assert_int_equal(old->bytes, BLOCK_BYTES);
    assert_false(exists("new"));
    assert_int_equal(page->count, 5);
    assert_int_equal(page->entries[1].lock.mode, LOCK_COMPLIANCE);
    assert_int_equal(page->entries[3].lock.mode, LOCK_COMPLIANCE);
    close_world();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_cut_has_no_write_without_the_earlier_ones),
        cmocka_unit_test(a_cut_sends_one_state_of_a_hot_key),
        cmocka_unit_test(held_rows_are_released_only_after_their_cut),
        cmocka_unit_test(a_rename_between_ranges_is_in_the_cut_of_its_commit),
        cmocka_unit_test(a_cut_costs_two_entries_for_each_range_and_none_for_a_bucket),
        cmocka_unit_test(an_early_change_is_sent_once_and_again_by_the_next_cut),
        cmocka_unit_test(a_key_has_no_early_change_while_the_cut_needs_a_version_of_it),
        cmocka_unit_test(a_refused_early_change_does_not_hold_the_cut_back),
        cmocka_unit_test(the_weight_of_a_cut_names_its_largest_version),
        cmocka_unit_test(points_survive_thinning_splits_and_returns),
        cmocka_unit_test(a_return_keeps_locked_versions_below_those_of_the_point),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
