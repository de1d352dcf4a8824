/* Appends (meta/append.h, I202). */
#include "meta/append.h"
#include "meta/manifest.h"
#include "object_fixture.h"

enum { ADDED_BYTES = 100 };

/* As the next part of `object`. */
static enum err append_to(const char *key, const struct object *object)
{
    struct block_ref block;
    struct object_written written;
    uint32_t count = (object->etag.part_count > 0 ? object->etag.part_count : 1) + 1;
    struct object_append append = {.stamp = object->stamp,
                                   .offset = object->bytes,
                                   .part_number = count,
                                   .put = block_put(key, ADDED_BYTES, &block),
                                   .etag = {.part_count = count}};
    if (layout_is_small(object->layout)) {
        append.part_number = append.etag.part_count = 0;
        append.put.bytes = block.bytes += (uint32_t)object->bytes;
    }
    enum err err = meta_object_append(NULL, the.client, &append, &written);
    the.blocks_written -= err != OK;
    return err;
}

static void append(const char *key)
{
    AUTO(object) object = find(key);
    EXPECT_OK(append_to(key, object));
}

/* The extents and the parts cover the object exactly. Returns the number of parts. */
static uint32_t check_contents(const struct object *object)
{
    AUTO(extent_page) extents = extents_of(object);
    AUTO(part_page) parts = NULL;
    EXPECT_OK(meta_object_parts(NULL, the.client, object, 0, META_PARTS_MAX, &parts));
    assert_int_equal(parts->count, object->etag.part_count);
    uint64_t offset = 0;
    for (uint32_t i = 0; i < extents->count; i++) {
        assert_int_equal(extents->extents[i].offset, offset);
        assert_true(i == 0 ||
                    extents->extents[i].ref.id.sequence > extents->extents[i - 1].ref.id.sequence);
        offset += extents->extents[i].bytes;
    }
    assert_int_equal(offset, object->bytes);
    if (parts->count == 0)
        return 0;
    struct part part;
    uint32_t last = parts->parts[parts->count - 1].number;
    EXPECT_OK(meta_object_part_find(NULL, the.client, object, last, &part, &offset));
    assert_int_equal(offset + part.bytes, object->bytes);
    assert_int_equal(meta_object_part_find(NULL, the.client, object, last + 1, &part, &offset),
                     ERR_NOT_FOUND); /* even if it has been appended since */
    return parts->count;
}

static uint32_t count_parts(const char *key)
{
    AUTO(object) object = find(key);
    return check_contents(object);
}

static void copy(const char *source, const char *key)
{
    AUTO(object) object = find(source);
    struct object_written written;
    struct object_copy order = {.source_bucket_id = the.bucket.id,
                                .source_key = TEXT(source),
                                .source_stamp = object->stamp,
                                .bucket_id = the.bucket.id,
                                .key = TEXT(key)};
    EXPECT_OK(meta_object_copy(NULL, the.client, &order, &written));
}

static void every_layout_grows_beyond_a_segment_and_is_freed(void **state)
{
    (void)state;
    enum { APPENDS = 2 * MANIFEST_SEGMENT_PARTS + 3 };
    for (enum object_layout layout = LAYOUT_INLINE; layout <= LAYOUT_PACKED; layout++) {
        open_world();
        put_object("a", layout);
        AUTO(object) before = find("a");
        for (unsigned i = 0; i < APPENDS; i++)
            append("a");
        AUTO(object) after = find("a");
        assert_int_equal(after->bytes, before->bytes + (uint64_t)APPENDS * ADDED_BYTES);
        assert_int_equal(usage().object_bytes, after->bytes);
        assert_true(slice_equal(after->tags, TAGS));
        assert_true(check_contents(after) >= APPENDS);
        assert_int_equal(total_rows(TABLE_FREE), layout == LAYOUT_PACKED);
        remove_key("a");
        expect_nothing_left();
        close_world();
    }
}

static void only_the_version_that_was_read_is_extended(void **state)
{
    (void)state;
    open_world();
    put_object("a", LAYOUT_BLOCKS);
    AUTO(object) first = find("a");
    append("a");
    assert_int_equal(append_to("a", first), ERR_MISMATCH);
    put_object("a", LAYOUT_BLOCKS); /* of the same size */
    assert_int_equal(append_to("a", first), ERR_STALE);
    remove_key("a");
    assert_int_equal(append_to("a", first), ERR_STALE);
    put_object("a", LAYOUT_BLOCKS);
    AUTO(object) last = find("a");
    set_versioning(VERSIONING_SUSPENDED);
    assert_int_equal(append_to("a", last), ERR_STALE);
    close_world();
}

static void lifecycle_spares_an_object_that_has_grown(void **state)
{
    (void)state;
    open_world();
    put_object("a", LAYOUT_PARTS);
    AUTO(object) object = find("a");
    cluster_configure(&the.cluster, the.bucket.id, BUCKET_CONFIG_LIFECYCLE, LIFECYCLE_RULES);
    append("a");
    struct expire_request request = {.kind = EXPIRE_CURRENT,
                                     .bucket_id = the.bucket.id,
                                     .key = object->key,
                                     .stamp = object->stamp,
                                     .rules_hash = hash128_of(LIFECYCLE_RULES)};
    assert_int_equal(meta_expire(NULL, the.client, &request), ERR_NOT_FOUND);
    close_world();
}

static void a_reader_keeps_its_version_while_the_object_grows(void **state)
{
    (void)state;
    open_world();
    put_object("a", LAYOUT_PARTS);
    AUTO(object) read = find("a");
    append("a");
    append("a");
    assert_int_equal(check_contents(read), 2);
    remove_key("a");
    AUTO(extent_page) page = NULL;
    assert_int_equal(meta_object_extents(NULL, the.client, read, 0, 1, &page), ERR_STALE);
    close_world();
}

/* A split comes before step 0, 1 or 2, or never. */
static void copies_grow_apart(void **state)
{
    (void)state;
    for (unsigned run = 0; run < 8; run++) {
        open_world();
        put_object("a", run % 2 == 0 ? LAYOUT_PARTS : LAYOUT_BLOCKS);
        append("a");
        uint32_t shared = count_parts("a");
        copy("a", "z");
        for (unsigned step = 0; step < 3; step++) {
            if (step == run / 2)
                split("m");
            append(step == 1 ? "z" : "a");
        }
        assert_int_equal(count_parts("a"), shared + 2);
        assert_int_equal(count_parts("z"), shared + 1);
        assert_int_equal(total_rows(TABLE_FREE), 0);

        remove_key("a");
        assert_true(total_rows(TABLE_FREE) >= 2);
        AUTO(object) rest = find("z");
        AUTO(extent_page) extents = extents_of(rest);
        FOR_EACH_ROW (&the.cluster.stores[0], row_key_table(TABLE_FREE)) {
            struct free_row freed;
            EXPECT_OK(free_row_decode(kv_iterator_value(row), &freed));
            for (uint32_t i = 0; i < extents->count; i++) /* I92 */
                assert_true(freed.is_shared ||
                            !block_id_equal(freed.block, extents->extents[i].ref.id));
        }
        remove_key("z");
        assert_int_equal(total_rows(TABLE_REFERRER) + total_rows(TABLE_PART), 0);
        close_world();
    }
}

/* The job that frees the parts which an upload has left out is still waiting. */
static void an_appended_part_is_no_leftover(void **state)
{
    (void)state;
    for (uint32_t number = 3; number <= 4; number++) { /* that of the leftover, and a free one */
        open_world();
        put_parts("a", 3, 2);
        AUTO(object) object = find("a");
        object->etag.part_count = number - 1;
        EXPECT_OK(append_to("a", object));
        assert_int_equal(total_rows(TABLE_FREE), 1);
        AUTO(object) grown = find("a");
        grown->etag.part_count = 3;
        (void)check_contents(grown); /* which knows the count */
        remove_key("a");
        expect_nothing_left();
        close_world();
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_layout_grows_beyond_a_segment_and_is_freed),
        cmocka_unit_test(only_the_version_that_was_read_is_extended),
        cmocka_unit_test(lifecycle_spares_an_object_that_has_grown),
        cmocka_unit_test(a_reader_keeps_its_version_while_the_object_grows),
        cmocka_unit_test(copies_grow_apart),
        cmocka_unit_test(an_appended_part_is_no_leftover),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
