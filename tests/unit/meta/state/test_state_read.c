/* The store reads of a lookup. */
#include "fixture.h"

#include "backend.h"
#include "meta/features.h"
#include "query_object.h"

FIXTURE_SERVER

#define KEY SLICE_LITERAL("key")

static const struct kv_operations *memory_operations;

static enum err get_without_inline_cache(struct kv *kv, struct slice key, bool memory_only,
                                         struct bytes *out_value)
{
    if (memory_only && key.data[0] == TABLE_INLINE)
        return ERR_WOULD_BLOCK;
    return memory_operations->get(kv, key, memory_only, out_value);
}

static void put_filled(struct world *world, uint8_t byte, size_t attribute_bytes)
{
    uint8_t content[1000];
    memset(content, byte, sizeof content);
    struct object_put put = {.bucket_id = world->bucket_id,
                             .key = KEY,
                             .bytes = sizeof content,
                             .etag = {.md5 = {byte}},
                             .inline_bytes = slice_of(content, sizeof content),
                             .attributes = slice_of(content, attribute_bytes)};
    struct object_written written;
    assert_int_equal(meta_object_put(NULL, world->client, &put, &written), OK);
}

static void miss_inline_bytes(struct world *world, struct object_find_query *query)
{
    struct kv *kv = world->server->kv;
    struct kv_operations operations = *kv->operations;
    operations.get = get_without_inline_cache;
    memory_operations = kv->operations;
    kv->operations = &operations;
    *query =
        (struct object_find_query){.bucket_id = world->bucket_id, .key = KEY, .inline_too = true};
    assert_int_equal(query_run(NULL, world->server->state, &object_find_query, query),
                     ERR_WOULD_BLOCK);
    kv->operations = memory_operations;
}

/* Returns the number of reads. */
static uint64_t finish_on_lane(struct world *world, struct object_find_query *query, uint8_t byte)
{
    uint64_t before = kv_memory_totals(world->server->world).reads;
    assert_int_equal(query_run(the_lane(), world->server->state, &object_find_query, query), OK);
    AUTO(object) object = TAKE(query->object);
    assert_int_equal(object->etag.md5[0], byte);
    assert_int_equal(object->inline_bytes.data[0], byte);
    return kv_memory_totals(world->server->world).reads - before;
}

static void a_lookup_resumes_after_a_cache_miss(void **unused)
{
    (void)unused;
    struct world world;
    struct object_find_query query;
    world_init(&world);
    put_filled(&world, 'a', 100);
    miss_inline_bytes(&world, &query);
    assert_int_equal(finish_on_lane(&world, &query, 'a'), 1);

    miss_inline_bytes(&world, &query);
    put_filled(&world, 'b', 1000); /* it replaces the version that was found */
    assert_int_equal(finish_on_lane(&world, &query, 'b'), 3);

    miss_inline_bytes(&world, &query);
    assert_int_equal(finish_on_lane(&world, &query, 'b'), 2); /* its row is too long to keep */
    world_deinit(&world);
}

static uint64_t put_tiny(struct world *world, const char *key, struct slice content)
{
    struct object_put put = {.bucket_id = world->bucket_id,
                             .key = slice_of_text(key),
                             .bytes = content.bytes,
                             .inline_bytes = content};
    struct object_written written;
    assert_int_equal(meta_object_put(NULL, world->client, &put, &written), OK);
    return written.stamp;
}

static void copy_and_delete(struct world *world, const char *from, uint64_t stamp, const char *to)
{
    struct object_copy copy = {.source_bucket_id = world->bucket_id,
                               .source_key = slice_of_text(from),
                               .source_stamp = stamp,
                               .bucket_id = world->bucket_id,
                               .key = slice_of_text(to)};
    assert_int_equal(meta_object_copy(NULL, world->client, &copy, &(struct object_written){0}), OK);
    assert_int_equal(meta_object_delete(NULL, world->client, world->bucket_id, copy.source_key,
                                        &copy.conditions, &(bool){false}),
                     OK);
}

/* Returns the number of reads. */
static uint64_t expect_content(struct world *world, const char *key, struct slice content)
{
    uint64_t before = kv_memory_totals(world->server->world).reads;
    struct object_find_query query = {
        .bucket_id = world->bucket_id, .key = slice_of_text(key), .inline_too = true};
    assert_int_equal(query_run(the_lane(), world->server->state, &object_find_query, &query), OK);
    AUTO(object) object = query.object;
    assert_true(slice_equal(object->inline_bytes, content));
    return kv_memory_totals(world->server->world).reads - before;
}

static void tiny_objects_take_one_read_once_all_hosts_are_upgraded(void **unused)
{
    (void)unused;
    uint8_t bytes[257];
    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = (uint8_t)(i * 7);
    struct slice tiny = slice_of(bytes, 256);
    struct world world;
    world_init_at(&world, FEATURE_LEVEL_4);
    assert_int_equal(meta_feature_level_raise(NULL, world.client, FEATURE_LEVEL_10), OK);
    uint64_t old = put_tiny(&world, "old", tiny);
    assert_int_equal(count_rows(&world, row_key_table(TABLE_INLINE)), 1);

    assert_int_equal(meta_feature_level_raise(NULL, world.client, FEATURE_LEVEL_11), OK);
    copy_and_delete(&world, "old", old, "old copy");
    copy_and_delete(&world, "new", put_tiny(&world, "new", tiny), "new copy");
    (void)put_tiny(&world, "larger", slice_of(bytes, sizeof bytes));
    assert_int_equal(expect_content(&world, "old copy", tiny), 2);
    assert_int_equal(expect_content(&world, "new copy", tiny), 1);
    assert_int_equal(expect_content(&world, "larger", slice_of(bytes, sizeof bytes)), 2);

    (void)put_tiny(&world, "old copy", tiny);
    (void)put_tiny(&world, "larger", slice_first(tiny, 1));
    assert_int_equal(expect_content(&world, "larger", slice_first(tiny, 1)), 1);
    assert_int_equal(count_rows(&world, row_key_table(TABLE_INLINE)), 0);
    world_deinit(&world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_lookup_resumes_after_a_cache_miss),
        cmocka_unit_test(tiny_objects_take_one_read_once_all_hosts_are_upgraded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
