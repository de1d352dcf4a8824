/* Snapshots of buckets (meta/bucket_snapshots.h, I250 to I255). */
#include "meta/append.h"
#include "meta/best_effort_list.h"
#include "meta/install.h"
#include "meta/prefix_rename.h"
#include "meta/rename.h"
#include "meta/rewrap.h"
#include "snapshot_fixture.h"
#include "state_snapshot.h"

static struct snapshot_usage *usage_of_snapshots(void)
{
    AUTO(snapshot_list) list = NULL;
    struct snapshot_usage *usage = NULL;
    EXPECT_OK(meta_snapshot_list(NULL, the.client, the.bucket.id, &list));
    EXPECT_OK(meta_snapshot_usage(NULL, the.client, the.bucket.id, list, &usage));
    return usage;
}

/* --- contents --- */

static void every_layout_outlives_its_key_and_is_restored_without_new_blocks(void **state)
{
    (void)state;
    for (enum object_layout layout = LAYOUT_INLINE; layout <= LAYOUT_PACKED; layout++) {
        open_world();
        put_object("a", layout);
        AUTO(object) before = find("a");
        AUTO(extent_page) extents = extents_of(before);
        uint64_t monday = take_snapshot("monday");
        remove_key("a");
        put_object("b", LAYOUT_INLINE);
        assert_int_equal(total_rows(TABLE_FREE), 0);
        assert_false(exists_in(monday, "b"));
        AUTO(snapshot_usage) held = usage_of_snapshots();
        assert_int_equal(held->total.bytes, before->bytes);
        assert_int_equal(held->of[0].held.objects, 1);
        assert_int_equal(usage().object_bytes, SMALL_BYTES); /* outside the quota */

        uint64_t backup = take_snapshot("backup");
        EXPECT_OK(meta_snapshot_restore(NULL, the.client, the.bucket.id, TEXT("a"), monday, backup,
                                        false));
        EXPECT_OK(meta_snapshot_restore(NULL, the.client, the.bucket.id, TEXT("b"), monday, backup,
                                        false));
        delete_snapshot(monday);
        delete_snapshot(backup);
        expect_nothing_preserved();
        AUTO(object) after = find("a");
        AUTO(extent_page) kept = extents_of(after);
        assert_false(exists("b"));
        assert_true(slice_equal(after->inline_bytes, before->inline_bytes));
        assert_int_equal(kept->count, extents->count);
        for (uint32_t i = 0; i < kept->count; i++)
            assert_true(block_ref_equal(&kept->extents[i].ref, &extents->extents[i].ref));
        assert_int_equal(total_rows(TABLE_FREE), 0);
        remove_key("a");
        expect_nothing_left();
        close_world();
    }
}

static void a_restore_leaves_keys_that_changed_after_it_began(void **state)
{
    (void)state;
    open_world();
    put_object("a", LAYOUT_BLOCKS);
    put_object("b", LAYOUT_BLOCKS);
    uint64_t monday = take_snapshot("monday");
    put_object("a", LAYOUT_INLINE);
    put_object("b", LAYOUT_INLINE);
    uint64_t backup = take_snapshot("backup");
    put_object("a", LAYOUT_PARTS);
    remove_key("b");
    put_object("c", LAYOUT_INLINE);
    for (const char *key = "abc"; *key != '\0'; key++)
        assert_int_equal(meta_snapshot_restore(NULL, the.client, the.bucket.id, slice_of(key, 1),
                                               monday, backup, false),
                         ERR_PRECONDITION);
    delete_snapshot(backup);
    assert_int_equal(
        meta_snapshot_restore(NULL, the.client, the.bucket.id, TEXT("d"), monday, backup, false),
        ERR_COMPACTED);
    close_world();
}

static void an_append_does_not_show_in_a_snapshot(void **state)
{
    (void)state;
    open_world();
    put_object("a", LAYOUT_PARTS);
    uint64_t monday = take_snapshot("monday");
    AUTO(object) before = find("a");
    struct block_ref block;
    struct object_written written;
    struct object_append append = {.stamp = before->stamp,
                                   .offset = before->bytes,
                                   .part_number = 3,
                                   .put = block_put("a", BLOCK_BYTES, &block)};
    EXPECT_OK(meta_object_append(NULL, the.client, &append, &written));
    AUTO(object) kept = find_in(monday, "a");
    AUTO(extent_page) extents = extents_of(kept);
    assert_int_equal(kept->bytes, before->bytes);
    assert_int_equal(extents->count, 2);
    remove_key("a");
    assert_int_equal(total_rows(TABLE_FREE), 1);
    delete_snapshot(monday);
    expect_nothing_preserved();
    expect_nothing_left();
    close_world();
}

static void clients_cannot_name_a_preserved_row_but_maintenance_finds_it(void **state)
{
    (void)state;
    open_world();
    static const uint8_t chunk[CHUNK_TRAILER_BYTES + 1];
    struct object_put put = {.bucket_id = the.bucket.id,
                             .key = TEXT("a"),
                             .bytes = 1,
                             .encryption = TEXT("old"),
                             .inline_bytes = slice_of(chunk, sizeof chunk)};
    EXPECT_OK(meta_object_put(NULL, the.client, &put, &(struct object_written){0}));
    uint64_t monday = take_snapshot("monday");
    put_object("a", LAYOUT_INLINE);
    AUTO(object) kept = find_in(monday, "a");

    struct version_ref named = {VERSION_STAMPED, kept->stamp};
    AUTO(object) none = NULL;
    struct version_deleted deleted;
    assert_int_equal(meta_version_find(NULL, the.client, put.bucket_id, put.key, &named, 0, &none),
                     ERR_NOT_FOUND);
    EXPECT_OK(meta_version_delete(NULL, the.client, put.bucket_id, put.key, &named,
                                  &(struct write_conditions){0}, &deleted));
    assert_false(deleted.existed);

    struct list_query query = {.bucket_id = put.bucket_id, .with_preserved = true, .max = 1};
    for (unsigned i = 0; i < 2; i++) {
        AUTO(list_page) page = NULL;
        EXPECT_OK(meta_version_list_range(NULL, the.client, &query, &(bool){false}, &page,
                                          &(struct key_bound){0}));
        assert_int_equal(page->entries[0].stamp == kept->stamp, i == 1);
        assert_int_equal(page->truncated, i == 0);
        query.after = put.key;
        query.after_stamp = page->entries[0].stamp;
    }

    AUTO(envelope_page) page = NULL;
    do {
        AUTO(envelope_page) former = TAKE(page);
        EXPECT_OK(meta_envelopes_scan(
            NULL, the.client, former != NULL ? bytes_slice(&former->cursor) : TEXT(""), &page));
    } while (page->count == 0 && page->cursor.bytes > 0);
    assert_int_equal(page->count, 1);
    page->envelopes[0].replacement = TEXT("new");
    EXPECT_OK(meta_envelopes_replace(NULL, the.client, page->envelopes, 1));
    AUTO(object) rewrapped = find_in(monday, "a");
    assert_true(slice_equal_text(rewrapped->encryption, "new"));
    close_world();
}

static void a_listing_passes_any_number_of_later_keys(void **state)
{
    (void)state;
    open_world();
    put_object("d/z", LAYOUT_INLINE);
    put_object("e", LAYOUT_INLINE);
    uint64_t monday = take_snapshot("monday");
    for (unsigned i = 0; i < 17000; i++) {
        char key[16];
        snprintf(key, sizeof key, "d/%05u", i);
        struct command_put put = {.bucket_id = the.bucket.id, .key = TEXT(key)};
        EXPECT_OK(cluster_propose(&the.cluster, COMMAND(OBJECT_PUT, .put = put)).err);
    }
    struct list_query query = {
        .bucket_id = the.bucket.id, .delimiter = TEXT("/"), .snapshot = monday, .max = 5};
    AUTO(list_page) page = NULL;
    EXPECT_OK(meta_object_list(NULL, the.client, &query, &page));
    assert_int_equal(page->count, 2);
    assert_false(page->truncated);
    assert_true(page->entries[0].is_prefix);
    assert_true(slice_equal_text(page->entries[1].key, "e"));
    close_world();
}

/* A page cannot end with such a key while keys of its folder are left. */
static void a_scan_is_bounded_among_later_keys_that_are_their_own_folders(void **state)
{
    (void)state;
    enum { EXAMINED_MAX = 16384 };
    static const char *const folders[] = {"16384/", "17000/"};
    open_world();
    put_object("16384/a", LAYOUT_INLINE);
    put_object("17000/a", LAYOUT_INLINE);
    uint64_t monday = take_snapshot("monday");
    remove_key("16384/a");
    for (unsigned i = 0; i <= 17000; i++) {
        char key[16];
        snprintf(key, sizeof key, "%05u/", i);
        struct command_put put = {.bucket_id = the.bucket.id, .key = TEXT(key)};
        EXPECT_OK(cluster_propose(&the.cluster, COMMAND(OBJECT_PUT, .put = put)).err);
    }
    struct list_query query = {
        .bucket_id = the.bucket.id, .delimiter = TEXT("/"), .snapshot = monday, .max = 5};
    AUTO(list_page) first = NULL;
    uint64_t reads = kv_memory_totals(the.cluster.world).reads;
    EXPECT_OK(state_snapshot_list(the_lane(), the.cluster.stores[0].state, &query, &first));
    assert_in_range(kv_memory_totals(the.cluster.world).reads - reads, 1, EXAMINED_MAX + 20);
    assert_true(first->truncated);
    AUTO(list_page) page = NULL;
    EXPECT_OK(meta_object_list(NULL, the.client, &query, &page));
    assert_int_equal(page->count, 2);
    assert_false(page->truncated);
    for (size_t i = 0; i < 2; i++)
        assert_true(page->entries[i].is_prefix &&
                    slice_equal_text(page->entries[i].key, folders[i]));
    close_world();
}

/* --- consistency (P7, P10) --- */

static struct {
    const char *first, *second;
    uint64_t generation;
} during;

/* As two requests, each of which looks up the bucket. */
static void write_in_order(void)
{
    const char *keys[] = {during.first, during.second};
    for (size_t i = 0; i < 2; i++) {
        struct bucket bucket;
        EXPECT_OK(meta_bucket_find(NULL, the.client, NAME, &bucket));
        AUTO(meta_client) client = meta_client_with_origin(the.client, &(struct event_origin){0});
        meta_client_set_generation(client, &bucket);
        struct object_put put = {.bucket_id = bucket.id, .key = TEXT(keys[i])};
        EXPECT_OK(meta_object_put(NULL, client, &put, &(struct object_written){0}));
    }
}

/* Run `interfere` after this many calls. */
static void disturb(uint32_t calls, void (*interfere)(void))
{
    the.calls_left = calls;
    the.interfere = interfere;
}

static bool was_disturbed(void)
{
    bool was = the.calls_left == NEVER;
    the.calls_left = NEVER;
    return was;
}

static void a_snapshot_has_no_write_without_the_earlier_ones(void **state)
{
    (void)state;
    unsigned outcomes = 0;
    for (uint32_t i = 0, goes_on = true; goes_on; i++) {
        open_world();
        split("g");
        split("p");
        during.first = i % 2 == 0 ? "h" : "z";
        during.second = i % 2 == 0 ? "z" : "h";
        disturb(i / 2, write_in_order);
        uint64_t monday = take_snapshot("monday");
        goes_on = was_disturbed();
        assert_true(exists_in(monday, during.first) || !exists_in(monday, during.second));
        outcomes |= 1u << exists_in(monday, during.first);
        close_world();
    }
    assert_int_equal(outcomes, 3);
}

static void snapshot_now(void)
{
    during.generation = take_snapshot("monday");
}

/* The ranges are in different generations, as while a snapshot is being taken. */
static void begin_snapshot_in_first_range(void)
{
    struct command_snapshot begin = {SNAPSHOT_BEGIN, the.bucket.id, NAME, {.name = "monday"}};
    during.generation =
        cluster_propose(&the.cluster, COMMAND(SNAPSHOT, .snapshot = begin)).written.stamp;
}

static void complete_snapshot(void)
{
    struct command_snapshot complete = {SNAPSHOT_COMPLETE, the.bucket.id,
                                        .snapshot.generation = during.generation};
    EXPECT_OK(meta_install_bucket(NULL, the.client, the.bucket.id));
    EXPECT_OK(cluster_propose(&the.cluster, COMMAND(SNAPSHOT, .snapshot = complete)).err);
}

static struct rename_copy copy_for(struct slice key)
{
    return (struct rename_copy){.put = {.bucket_id = the.bucket.id, .key = key, .tags = TAGS}};
}

static void rename_across(const char *source, const char *key)
{
    struct object_written written;
    struct rename_copy copy = copy_for(TEXT(key));
    AUTO(object) object = find(source);
    struct rename_request request = {
        .bucket_id = the.bucket.id,
        .source_key = TEXT(source),
        .key = TEXT(key),
        .source_stamp = object->stamp,
        .source_access = rename_access_hash(object->tags, object->acl, object->attributes)};
    EXPECT_OK(meta_rename_begin(NULL, the.client, &request, &copy.intent, &written));
    EXPECT_OK(meta_rename_commit(NULL, the.client, &request, &copy, &written));
}

static enum err accept_object(struct io *io, const struct object *object, bool is_open,
                              uint64_t index, void *context)
{
    (void)index;
    (void)is_open;
    (void)io, (void)object, (void)context;
    return OK;
}

static enum err stage_copy(struct io *io, const struct object *object, struct slice key,
                           uint64_t lock, void *context)
{
    (void)object, (void)context;
    struct rename_copy copy = copy_for(key);
    return meta_prefix_stage(io, the.client, lock, &copy);
}

enum rename_kind { KEY_ACROSS, PREFIX_WITHIN, PREFIX_BETWEEN, RENAME_KINDS };

/* False: the rename ended before the snapshot was due. */
static bool rename_with_snapshot(enum rename_kind kind, bool goes_up, bool is_slow, uint32_t calls)
{
    static const char *const names[2][3] = {{"a/1", "a/2", "a/3"}, {"z/1", "z/2", "z/3"}};
    const char *const *from = names[!goes_up];
    const char *const *to = names[goes_up];
    unsigned count = kind == KEY_ACROSS ? 1 : 3;
    open_world();
    for (unsigned i = 0; i < count; i++)
        put_object(from[i], LAYOUT_INLINE);
    if (kind != PREFIX_WITHIN)
        split("m");
    struct prefix_rename request = {the.bucket.id, slice_of(from[0], 2), slice_of(to[0], 2), false,
                                    1};
    disturb(calls, is_slow ? begin_snapshot_in_first_range : snapshot_now);
    if (kind == KEY_ACROSS)
        rename_across(from[0], to[0]);
    else if (kind == PREFIX_WITHIN)
        EXPECT_OK(meta_prefix_rename(NULL, the.client, &request, accept_object, NULL));
    else
        EXPECT_OK(
            meta_prefix_rename_across(NULL, the.client, &request, accept_object, stage_copy, NULL));
    bool has_snapshot = was_disturbed();
    if (has_snapshot && is_slow)
        complete_snapshot();
    for (unsigned i = 0; has_snapshot && i < count; i++) {
        bool was_renamed = exists_in(during.generation, to[0]);
        assert_int_equal(exists_in(during.generation, from[i]), !was_renamed);
        assert_int_equal(exists_in(during.generation, to[i]), was_renamed);
    }
    if (has_snapshot)
        delete_snapshot(during.generation);
    expect_nothing_preserved();
    close_world();
    return has_snapshot;
}

static void a_snapshot_sees_exactly_one_name_of_a_rename(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 4 * RENAME_KINDS; i++) {
        uint32_t calls = 0;
        while (rename_with_snapshot(i / 4, i % 2, i / 2 % 2, calls))
            calls++;
        assert_true(calls > 4);
    }
}

static void a_snapshot_has_all_or_nothing_of_a_deleted_prefix(void **state)
{
    (void)state;
    static const char *const keys[] = {"a/1", "a/2", "a/3"};
    for (unsigned run = 0; run < 4; run++) {
        bool has_snapshot = true;
        for (uint32_t calls = 0; has_snapshot; calls++) {
            open_world();
            for (unsigned i = 0; i < 3; i++)
                put_object(keys[i], LAYOUT_INLINE);
            if (run >= 2)
                split("a/3");
            struct prefix_rename request = {the.bucket.id, TEXT("a/"), .step_keys = 1};
            disturb(calls, run % 2 ? begin_snapshot_in_first_range : snapshot_now);
            EXPECT_OK(meta_prefix_delete(NULL, the.client, &request, accept_object, NULL,
                                         &(uint64_t){0}));
            has_snapshot = was_disturbed();
            if (has_snapshot && run % 2)
                complete_snapshot();
            for (unsigned i = 0; has_snapshot && i < 3; i++)
                assert_int_equal(exists_in(during.generation, keys[i]),
                                 calls == 0 || exists_in(during.generation, keys[0]));
            close_world();
        }
    }
}

/* --- the list --- */

static void crash(void)
{
    the.has_crashed = true;
}

static void a_snapshot_that_a_range_has_missed_is_never_readable(void **state)
{
    (void)state;
    open_world();
    put_object("a", LAYOUT_BLOCKS);
    split("m");
    uint64_t generation = 0;
    struct bucket bucket;
    struct bucket_snapshot found;
    disturb(1, crash);
    assert_int_equal(try_snapshot(&the.bucket, "monday", &generation), ERR_TIMEOUT);
    the.has_crashed = false;
    assert_int_equal(
        meta_snapshot_resolve(NULL, the.client, TEXT("bucket-monday-s3alias"), &bucket, &found),
        ERR_NOT_FOUND);
    during.first = "a";
    during.second = "z";
    write_in_order();
    write_in_order();
    EXPECT_OK(meta_snapshot_withdraw(NULL, the.client, the.bucket.id, generation));
    expect_nothing_preserved();
    assert_int_equal(total_rows(TABLE_FREE), 1);
    close_world();
}

static void a_lock_only_grows_and_keeps_the_snapshot_and_its_bucket(void **state)
{
    (void)state;
    for (unsigned is_split = 0; is_split < 2; is_split++) {
        open_world();
        if (is_split)
            split("m");
        uint64_t id = the.bucket.id;
        uint64_t monday = take_snapshot("monday");
        uint64_t until_ms = the.cluster.wall_ms + 1000;
        EXPECT_OK(meta_snapshot_lock(NULL, the.client, id, monday, until_ms));
        assert_int_equal(meta_snapshot_lock(NULL, the.client, id, monday, until_ms - 1),
                         ERR_LOCKED);
        assert_int_equal(meta_snapshot_delete(NULL, the.client, id, monday), ERR_LOCKED);
        EXPECT_OK(meta_snapshot_withdraw(NULL, the.client, id, monday));
        assert_int_equal(
            meta_bucket_config_put(NULL, the.client, id, BUCKET_CONFIG_SNAPSHOTS, TEXT("")),
            ERR_INVALID);
        assert_int_equal(meta_bucket_delete(NULL, the.client, NAME, 0), ERR_NOT_EMPTY);
        the.cluster.wall_ms = until_ms;
        delete_snapshot(monday);
        EXPECT_OK(meta_bucket_delete(NULL, the.client, NAME, 0));
        assert_int_equal(total_rows(TABLE_SNAPSHOTS), 0);
        close_world();
    }
}

static void expect_alias(const struct bucket *bucket, const char *name)
{
    struct snapshot_alias alias = snapshot_alias_of(TEXT(bucket->name), TEXT(name));
    struct bucket found;
    struct bucket_snapshot snapshot;
    uint64_t generation = 0;
    EXPECT_OK(try_snapshot(bucket, name, &generation));
    EXPECT_OK(meta_snapshot_resolve(NULL, the.client, TEXT(alias.text), &found, &snapshot));
    assert_int_equal(found.id, bucket->id);
    assert_int_equal(snapshot.generation, generation);
}

static void every_snapshot_has_an_alias_of_its_own(void **state)
{
    (void)state;
    open_world();
    struct bucket other;
    uint64_t generation = 0;
    EXPECT_OK(meta_bucket_create(NULL, the.client, TEXT("bucket-a"), NAME, NAME, &other));
    expect_alias(&the.bucket, "a-b");
    assert_int_equal(try_snapshot(&other, "b", &generation), ERR_MISMATCH);
    expect_alias(&other, "c");
    assert_int_equal(try_snapshot(&other, "c", &generation), ERR_EXISTS);
    assert_int_equal(try_snapshot(&other, "C", &generation), ERR_INVALID);
    assert_int_equal(try_snapshot(&other, "c-", &generation), ERR_INVALID);

    char name[META_BUCKET_NAME_BYTES_MAX + 1] = "";
    for (size_t i = 0; i < META_BUCKET_NAME_BYTES_MAX; i++) {
        name[i] = 'x';
        EXPECT_OK(meta_bucket_create(NULL, the.client, TEXT(name), NAME, NAME, &other));
        expect_alias(&other, "n");
        expect_alias(&other, "a-name-of-the-greatest-length-32");
    }
    close_world();
}

/* As a recovery does, from a replica that is older than the snapshot. */
static void a_range_that_has_lost_a_snapshot_refuses_to_read_it(void **state)
{
    (void)state;
    open_world();
    split("m");
    put_object("z", LAYOUT_INLINE);
    uint64_t monday = take_snapshot("monday");
    struct store *range = &the.cluster.stores[1];
    EXPECT_OK(kv_checkpoint(the_lane(), range->kv, "old"));
    put_object("y", LAYOUT_INLINE);
    uint64_t tuesday = take_snapshot("tuesday");
    state_free(range->state);
    kv_close(range->kv);
    *range = (struct store){.group = range->group, .kv = store_open(the.cluster.world, "old")};
    EXPECT_OK(state_open(the_lane(), range->kv, &range->state));

    for (unsigned is_installed = 0; is_installed < 2; is_installed++) {
        AUTO(object) object = NULL;
        AUTO(list_page) page = NULL;
        AUTO(snapshot_usage) usage = usage_of_snapshots();
        struct list_query query = {.bucket_id = the.bucket.id, .snapshot = tuesday, .max = 5};
        assert_true(exists_in(monday, "z"));
        assert_int_equal(try_find_in(tuesday, "y", &object), ERR_COMPACTED);
        assert_int_equal(meta_object_list(NULL, the.client, &query, &page), ERR_COMPACTED);
        assert_false(usage->of[0].is_damaged);
        assert_true(usage->of[1].is_damaged);
        EXPECT_OK(meta_install_all(NULL, the.client));
        EXPECT_OK(meta_install_bucket(NULL, the.client, the.bucket.id));
    }
    assert_true(exists_in(take_snapshot("wednesday"), "z"));
    close_world();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_layout_outlives_its_key_and_is_restored_without_new_blocks),
        cmocka_unit_test(a_restore_leaves_keys_that_changed_after_it_began),
        cmocka_unit_test(an_append_does_not_show_in_a_snapshot),
        cmocka_unit_test(clients_cannot_name_a_preserved_row_but_maintenance_finds_it),
        cmocka_unit_test(a_listing_passes_any_number_of_later_keys),
        cmocka_unit_test(a_scan_is_bounded_among_later_keys_that_are_their_own_folders),
        cmocka_unit_test(a_snapshot_has_no_write_without_the_earlier_ones),
        cmocka_unit_test(a_snapshot_sees_exactly_one_name_of_a_rename),
        cmocka_unit_test(a_snapshot_has_all_or_nothing_of_a_deleted_prefix),
        cmocka_unit_test(a_snapshot_that_a_range_has_missed_is_never_readable),
        cmocka_unit_test(a_lock_only_grows_and_keeps_the_snapshot_and_its_bucket),
        cmocka_unit_test(every_snapshot_has_an_alias_of_its_own),
        cmocka_unit_test(a_range_that_has_lost_a_snapshot_refuses_to_read_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
