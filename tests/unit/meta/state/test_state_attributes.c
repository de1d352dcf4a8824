/* Replacing the attributes of a version, and parts that replace nothing. */
#include "meta/prefix_crc.h"
#include "meta/rename.h"
#include "meta/unchanged.h"
#include "object_fixture.h"

static enum err patch(const char *key, struct write_conditions conditions, const char *attributes)
{
    return meta_object_attributes_put(NULL, the.client, the.bucket.id, TEXT(key), &conditions,
                                      TEXT(attributes));
}

static void only_the_attributes_of_any_layout_change(void **state)
{
    (void)state;
    for (enum object_layout layout = LAYOUT_INLINE; layout <= LAYOUT_PACKED; layout++) {
        open_world();
        split("m");
        put_object("z", layout);
        AUTO(object) before = find("z");
        EXPECT_OK(patch("z", unchanged_condition(before), "new"));
        AUTO(object) after = find("z");
        assert_true(slice_equal_text(after->attributes, "new"));
        assert_true(slice_equal(after->tags, before->tags));
        assert_int_equal(after->stamp, before->stamp);
        assert_int_equal(after->modified_ms, before->modified_ms);
        assert_int_equal(after->layout, layout);
        remove_key("z");
        expect_nothing_left();
        close_world();
    }
}

static void what_was_prepared_before_a_patch_is_refused(void **state)
{
    (void)state;
    open_world();
    put_object("a", LAYOUT_INLINE);
    AUTO(object) read = find("a");
    struct write_conditions stale = unchanged_condition(read);
    EXPECT_OK(patch("a", stale, "first"));

    bool was_deleted = false;
    struct object_written written;
    struct object_put put = {.bucket_id = the.bucket.id, .key = TEXT("a"), .conditions = stale};
    struct rename_request rename = {
        .bucket_id = the.bucket.id,
        .source_key = TEXT("a"),
        .key = TEXT("b"),
        .source_access = rename_access_hash(read->tags, read->acl, read->attributes)};
    assert_int_equal(patch("a", stale, "second"), ERR_PRECONDITION);
    assert_int_equal(meta_object_put(NULL, the.client, &put, &written), ERR_PRECONDITION);
    assert_int_equal(
        meta_object_delete(NULL, the.client, the.bucket.id, TEXT("a"), &stale, &was_deleted),
        ERR_PRECONDITION);
    assert_int_equal(meta_rename(NULL, the.client, &rename, &written), ERR_STALE);

    put_object("a", LAYOUT_INLINE); /* the same attributes as at first, with another stamp */
    assert_int_equal(patch("a", stale, "third"), ERR_PRECONDITION);
    assert_int_equal(patch("none", (struct write_conditions){0}, "fourth"), ERR_NOT_FOUND);
    close_world();
}

static void a_conditional_part_replaces_none(void **state)
{
    (void)state;
    open_world();
    uint64_t id = 0;
    struct upload_create create = {.bucket_id = the.bucket.id, .key = TEXT("a")};
    EXPECT_OK(meta_upload_create(NULL, the.client, &create, &id));
    for (uint32_t i = 0; i < 2; i++) {
        struct block_ref block;
        struct object_written written;
        struct object_put put = block_put("a", 100 + i, &block);
        put.conditions.kind = CONDITION_ABSENT;
        assert_int_equal(meta_part_put(NULL, the.client, id, 1, &put, &written),
                         i == 0 ? OK : ERR_PRECONDITION);
    }
    AUTO(part_page) parts = NULL;
    EXPECT_OK(meta_part_list(NULL, the.client, the.bucket.id, TEXT("a"), id, 0, 10, &parts));
    assert_int_equal(parts->count, 1);
    assert_int_equal(parts->parts[0].bytes, 100);
    close_world();
}

static void a_crc_only_grows_and_stays_with_its_content(void **state)
{
    (void)state;
    open_world();
    split("m");
    put_object("z", LAYOUT_BLOCKS);
    AUTO(object) read = find("z");
    struct prefix_crc whole = {read->bytes, 7};
    EXPECT_OK(meta_version_extend_crc(NULL, the.client, read, (struct prefix_crc){1, 5}));
    EXPECT_OK(meta_version_extend_crc(NULL, the.client, read, whole));
    EXPECT_OK(meta_version_extend_crc(NULL, the.client, read, (struct prefix_crc){2, 6}));
    EXPECT_OK(patch("z", unchanged_condition(read), "new"));
    AUTO(object) extended = find("z");
    assert_int_equal(extended->checksum.crc32c.bytes, whole.bytes);
    assert_int_equal(extended->checksum.crc32c.value, whole.value);

    put_object("z", LAYOUT_BLOCKS);
    assert_int_equal(meta_version_extend_crc(NULL, the.client, read, whole), ERR_NOT_FOUND);
    AUTO(object) replaced = find("z");
    assert_int_equal(replaced->checksum.crc32c.bytes, 0);
    replaced->serial = read->stamp; /* as if it had been repaired since */
    assert_int_equal(meta_version_extend_crc(NULL, the.client, replaced, whole), ERR_STALE);
    close_world();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_attributes_of_any_layout_change),
        cmocka_unit_test(what_was_prepared_before_a_patch_is_refused),
        cmocka_unit_test(a_conditional_part_replaces_none),
        cmocka_unit_test(a_crc_only_grows_and_stays_with_its_content),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
