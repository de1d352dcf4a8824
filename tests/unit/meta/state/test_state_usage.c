/* Bucket usage and quotas (I37): the initial count under concurrent writes, and enforcement. */
#include "recount.h"
#include "seeds.h"
#include "state_usage.h"

FIXTURE_SERVER

static const struct write_conditions UNCONDITIONAL = {0};

static int set_up(void **state)
{
    *state = mem_new(struct world);
    world_init_at(*state, FEATURE_LEVEL_4);
    return 0;
}

static int tear_down(void **state)
{
    world_deinit(*state);
    mem_free(*state);
    return 0;
}

/* --- operations on the world's bucket --- */

static struct bucket create_bucket(struct world *world, const char *name)
{
    struct bucket bucket;
    assert_int_equal(meta_bucket_create(NULL, world->client, slice_of_text(name),
                                        SLICE_LITERAL("owner"), SLICE_LITERAL(""), &bucket),
                     OK);
    return bucket;
}

static struct bucket_report report_of(struct world *world)
{
    struct bucket_report report;
    struct bucket bucket = {.id = world->bucket_id};
    assert_int_equal(meta_bucket_usage_find(NULL, world->client, &bucket, &report), OK);
    return report;
}

static void set_versioning(struct world *world, uint8_t versioning)
{
    assert_int_equal(meta_bucket_config_put(NULL, world->client, world->bucket_id,
                                            BUCKET_CONFIG_VERSIONING, slice_of(&versioning, 1)),
                     OK);
}

static enum err set_quota(struct world *world, uint64_t bytes, uint64_t objects)
{
    struct quota_change change = {.bucket_id = world->bucket_id,
                                  .sets_bytes = true,
                                  .sets_objects = true,
                                  .quota = {.bytes = bytes, .objects = objects}};
    return meta_quota_put(NULL, world->client, &change);
}

/* An object, or with `upload_id` a part. The early check must predict the commit. */
static enum err store(struct world *world, const char *key, uint64_t upload_id, uint32_t number,
                      uint32_t bytes)
{
    struct block_ref block = block_next(world, bytes);
    struct object_put request = {.bucket_id = world->bucket_id,
                                 .key = slice_of_text(key),
                                 .bytes = bytes,
                                 .blocks = &block,
                                 .leases = &world->lease,
                                 .block_count = bytes > 0};
    struct quota_request early = {world->bucket_id, request.key, upload_id, number, bytes};
    struct object_written written;
    enum err predicted = meta_quota_check(NULL, world->client, &early);
    enum err err = upload_id == 0
                       ? meta_object_put(NULL, world->client, &request, &written)
                       : meta_part_put(NULL, world->client, upload_id, number, &request, &written);
    assert_int_equal(predicted, err);
    return err;
}

static enum err put(struct world *world, const char *key, uint32_t bytes)
{
    return store(world, key, 0, 0, bytes);
}

static enum err copy(struct world *world, const char *from, const char *to)
{
    AUTO(object) source = NULL;
    TRY(meta_object_find(NULL, world->client, world->bucket_id, slice_of_text(from), false,
                         &source));
    struct object_copy request = {.source_bucket_id = world->bucket_id,
                                  .source_key = slice_of_text(from),
                                  .source_stamp = source->stamp,
                                  .bucket_id = world->bucket_id,
                                  .key = slice_of_text(to)};
    struct object_written written;
    return meta_object_copy(NULL, world->client, &request, &written);
}

static void delete_version(struct world *world, const char *key, struct version_ref ref)
{
    struct version_deleted deleted;
    assert_int_equal(meta_version_delete(NULL, world->client, world->bucket_id, slice_of_text(key),
                                         &ref, &UNCONDITIONAL, &deleted),
                     OK);
}

static void delete_key(struct world *world, const char *key)
{
    delete_version(world, key, (struct version_ref){.choice = VERSION_CURRENT});
}

static uint64_t create_upload(struct world *world, const char *key)
{
    struct upload_create request = {.bucket_id = world->bucket_id, .key = slice_of_text(key)};
    uint64_t id = 0;
    assert_int_equal(meta_upload_create(NULL, world->client, &request, &id), OK);
    return id;
}

/* With its first part only. ERR_NOT_FOUND: it has none. */
static enum err complete(struct world *world, const char *key, uint64_t upload_id)
{
    AUTO(part_page) page = NULL;
    TRY(meta_part_list(NULL, world->client, world->bucket_id, slice_of_text(key), upload_id, 0, 1,
                       &page));
    struct upload_complete request = {.bucket_id = world->bucket_id,
                                      .key = slice_of_text(key),
                                      .upload_id = upload_id,
                                      .parts = page->parts,
                                      .part_count = 1};
    struct object_written written;
    return page->count == 0 ? ERR_NOT_FOUND
                            : meta_upload_complete(NULL, world->client, &request, &written);
}

static void abort_upload(struct world *world, const char *key, uint64_t upload_id)
{
    assert_int_equal(
        meta_upload_abort(NULL, world->client, world->bucket_id, slice_of_text(key), upload_id),
        OK);
}

/* Nothing in memory survives. */
static void restart(struct world *world)
{
    state_free(world->server->state);
    assert_int_equal(state_open(the_lane(), world->server->kv, &world->server->state), OK);
}

static uint32_t usage_row_count(struct world *world)
{
    struct row_key from = row_key_table(TABLE_BUCKET_USAGE);
    struct row_key to = row_key_table(TABLE_CURRENT);
    AUTO(kv_iterator)
    rows = kv_iterator_new(the_lane(), world->server->kv, NULL, row_key_slice(&from),
                           row_key_slice(&to));
    uint32_t count = 0;
    for (kv_iterator_seek(rows, row_key_slice(&from)); kv_iterator_valid(rows);
         kv_iterator_next(rows))
        count++;
    return count;
}

/* --- random operations --- */

static uint32_t draw(uint64_t *random, uint32_t bound)
{
    *random = *random * 6364136223846793005 + 1442695040888963407;
    return (uint32_t)(*random >> 33) % bound;
}

/* The stamp of one of the key's versions, or the id of one of its uploads; 0: it has none. */
static uint64_t draw_listed(struct world *world, uint64_t *random, const char *key, bool upload)
{
    struct list_query query = {
        .bucket_id = world->bucket_id, .prefix = slice_of_text(key), .max = 8};
    AUTO(list_page) page = NULL;
    assert_int_equal(
        (upload ? meta_upload_list : meta_version_list)(NULL, world->client, &query, &page), OK);
    if (page->count == 0)
        return 0;
    const struct list_entry *entry = &page->entries[draw(random, page->count)];
    return upload ? entry->upload_id : entry->stamp;
}

static enum err change_upload(struct world *world, uint64_t *random, const char *key)
{
    uint64_t id = draw_listed(world, random, key, true);
    uint32_t choice = draw(random, 8);
    if (id == 0)
        id = create_upload(world, key);
    if (choice < 6)
        return store(world, key, id, 1 + draw(random, 3), draw(random, 100));
    if (choice == 6)
        return complete(world, key, id);
    abort_upload(world, key, id);
    return OK;
}

/* All keys have the same length, so that none is a prefix of another. */
static void change_key(struct world *world, uint64_t *random, const char *key)
{
    uint32_t choice = draw(random, 20);
    enum err err = OK;
    if (choice < 7)
        err = put(world, key, draw(random, 100));
    else if (choice < 8)
        err = copy(world, "k0000", key);
    else if (choice < 10)
        delete_key(world, key);
    else if (choice < 15)
        err = change_upload(world, random, key);
    uint64_t stamp = choice >= 15 ? draw_listed(world, random, key, false) : 0;
    if (stamp != 0)
        delete_version(world, key, (struct version_ref){.choice = VERSION_STAMPED, .stamp = stamp});
    assert_true(err == OK || err == ERR_NOT_FOUND || err == ERR_QUOTA);
}

static void change_keys(struct world *world, uint64_t *random, uint32_t keys, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        AUTO_STRING key = mem_format("k%04u", draw(random, keys));
        change_key(world, random, key);
    }
}

/* --- the initial count --- */

static void nothing_is_stored_below_level_6(void **state)
{
    struct world *world = *state;
    uint64_t random = 1;
    assert_int_equal(meta_feature_level_raise(NULL, world->client, FEATURE_LEVEL_5), OK);
    change_keys(world, &random, 5, 200);
    assert_int_equal(report_of(world).state, BUCKET_USAGE_UPGRADE_PENDING);
    create_bucket(world, "other");
    assert_int_equal(usage_row_count(world), 0);
}

/* The key at which the count of the world's bucket stands, and in which table. NULL: none. */
static char *key_at_cursor(struct world *world, unsigned *out_table)
{
    struct row_key key = row_key_1(TABLE_BUCKET_USAGE, world->bucket_id);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct usage_row row;
    assert_int_equal(kv_get(the_lane(), world->server->kv, row_key_slice(&key), &value), OK);
    assert_int_equal(usage_row_decode(bytes_slice(&value), &row), OK);
    if (!row.counting)
        return NULL;
    *out_table = row.cursor.data[0];
    return mem_format("%s", (const char *)row.cursor.data + 1 + sizeof(uint64_t));
}

/* Returns a bit for each table in which a step ended. */
static unsigned count_under_load(uint64_t seed)
{
    enum { KEYS = 2000 };
    struct world world;
    uint64_t random = seed;
    unsigned tables = 0;
    world_init_at(&world, FEATURE_LEVEL_4);
    change_keys(&world, &random, KEYS, KEYS);
    set_versioning(&world, VERSIONING_ENABLED);
    change_keys(&world, &random, KEYS, 3 * KEYS);
    assert_int_equal(meta_feature_level_raise(NULL, world.client, FEATURE_LEVEL_6), OK);
    for (bool done = false; !done;) {
        assert_int_equal(report_of(&world).state, BUCKET_USAGE_COUNTING);
        assert_int_equal(report_of(&world).usage.objects, 0);
        assert_int_equal(set_quota(&world, 1, 1), ERR_PRECONDITION);
        assert_int_equal(meta_bucket_usage_count(NULL, world.client, &done), OK);
        restart(&world);
        unsigned table = TABLE_CURRENT;
        AUTO_STRING key = key_at_cursor(&world, &table);
        tables |= key != NULL ? 1u << (table - TABLE_CURRENT) : 0;
        set_versioning(&world, draw(&random, 2) ? VERSIONING_ENABLED : VERSIONING_SUSPENDED);
        for (unsigned i = 0; key != NULL && i < 20; i++)
            change_key(&world, &random, key);
        change_keys(&world, &random, KEYS, 300);
    }
    expect_usage_matches_recount(&world);
    world_deinit(&world);
    return tables;
}

static void the_count_is_exact_despite_writes_and_restarts(void **state)
{
    (void)state;
    SEEDS_EACH (seed, 4) {
        print_message("seed %llu\n", (unsigned long long)seed);
        assert_int_equal(count_under_load(seed), 1u | 1u << (TABLE_HISTORY - TABLE_CURRENT) |
                                                     1u << (TABLE_UPLOAD - TABLE_CURRENT));
    }
}

static void buckets_come_and_go_during_the_count(void **state)
{
    struct world *world = *state;
    bool done = false;
    for (unsigned i = 0; i < 2 * USAGE_COUNT_ROWS_MAX; i++)
        create_upload(world, "key");
    for (unsigned i = 0; i < META_BUCKET_USAGE_LIST_MAX + 100; i++) {
        AUTO_STRING name = mem_format("old-%04u", i);
        world->bucket_id = create_bucket(world, name).id;
        assert_int_equal(put(world, "key", i), OK);
    }
    assert_int_equal(meta_feature_level_raise(NULL, world->client, FEATURE_LEVEL_6), OK);
    assert_int_equal(meta_bucket_usage_count(NULL, world->client, &done), OK);
    assert_int_equal(usage_row_count(world), 2); /* the step ended within the first bucket */

    assert_int_equal(meta_bucket_delete(NULL, world->client, SLICE_LITERAL("bucket"), 0), OK);
    assert_int_equal(usage_row_count(world), 1);
    world->bucket_id = create_bucket(world, "bucket").id;
    assert_int_equal(set_quota(world, 10, 0), OK); /* a new bucket need not wait */
    assert_int_equal(put(world, "key", 10), OK);
    world_expand(world);
    count_all_buckets(world);
    expect_usage_matches_recount(world);
    assert_int_equal(put(world, "more", 1), ERR_QUOTA);

    AUTO(bucket_report_page) first = NULL;
    AUTO(bucket_report_page) second = NULL;
    assert_int_equal(meta_bucket_usage_list(NULL, world->client, SLICE_LITERAL(""), &first), OK);
    assert_int_equal(
        meta_bucket_usage_list(NULL, world->client, slice_of_text(first->next), &second), OK);
    assert_int_equal(first->count, META_BUCKET_USAGE_LIST_MAX);
    assert_int_equal(second->count, 101);
    assert_string_equal(second->reports[0].name, "old-0999");
    assert_int_equal(second->reports[0].usage.object_bytes, 999);
    assert_string_equal(second->next, "");
}

/* --- quotas --- */

static void a_quota_admits_what_fits_and_what_does_not_grow(void **state)
{
    struct world *world = *state;
    count_all_buckets(world);
    assert_int_equal(set_quota(world, 100, 3), OK);
    assert_int_equal(put(world, "a", 60), OK);
    assert_int_equal(put(world, "b", 41), ERR_QUOTA);
    assert_int_equal(copy(world, "a", "b"), ERR_QUOTA);
    assert_int_equal(put(world, "b", 40), OK);
    assert_int_equal(put(world, "c", 0), OK);
    assert_int_equal(put(world, "d", 0), ERR_QUOTA);

    assert_int_equal(set_quota(world, 10, 1), OK);
    assert_int_equal(put(world, "a", 61), ERR_QUOTA);
    assert_int_equal(put(world, "a", 60), OK);
    assert_int_equal(copy(world, "a", "a"), OK);
    assert_int_equal(copy(world, "b", "a"), OK);
    delete_key(world, "c");
    assert_int_equal(report_of(world).usage.object_bytes, 80);
    assert_int_equal(set_quota(world, 0, 0), OK);
    assert_int_equal(put(world, "d", 1000), OK);
}

static void old_versions_count_and_delete_markers_do_not(void **state)
{
    struct world *world = *state;
    count_all_buckets(world);
    assert_int_equal(set_quota(world, 100, 2), OK);
    assert_int_equal(put(world, "a", 50), OK);
    set_versioning(world, VERSIONING_ENABLED);
    assert_int_equal(put(world, "a", 50), OK);
    assert_int_equal(put(world, "a", 0), ERR_QUOTA);
    delete_key(world, "a");
    delete_key(world, "never written");
    assert_int_equal(put(world, "b", 1), ERR_QUOTA);
    set_versioning(world, VERSIONING_SUSPENDED); /* a write now replaces the first version */
    assert_int_equal(put(world, "a", 51), ERR_QUOTA);
    assert_int_equal(put(world, "a", 50), OK);
    expect_usage_matches_recount(world);
}

static void multipart_uploads_cannot_evade_a_quota(void **state)
{
    struct world *world = *state;
    count_all_buckets(world);
    assert_int_equal(set_quota(world, 100, 1), OK);
    uint64_t first = create_upload(world, "a");
    uint64_t second = create_upload(world, "b");
    assert_int_equal(store(world, "a", first, 1, 40), OK);
    assert_int_equal(store(world, "a", first, 2, 20), OK);
    assert_int_equal(store(world, "b", second, 1, 41), ERR_QUOTA);
    assert_int_equal(store(world, "b", second, 1, 40), OK);
    assert_int_equal(store(world, "b", second, 1, 40), OK); /* a retry */
    assert_int_equal(put(world, "c", 1), ERR_QUOTA);

    assert_int_equal(set_quota(world, 1, 1), OK);
    assert_int_equal(complete(world, "a", first), OK); /* its bytes were admitted before */
    assert_int_equal(complete(world, "b", second), ERR_QUOTA);
    assert_int_equal(report_of(world).usage.upload_bytes, 40);
    abort_upload(world, "b", second);
    struct bucket_usage usage = report_of(world).usage;
    assert_int_equal(bucket_usage_total_bytes(&usage), 40);
}

static void a_quota_survives_a_restart_but_not_its_bucket(void **state)
{
    struct world *world = *state;
    struct bucket bucket;
    struct quota_change objects_only = {
        .bucket_id = world->bucket_id, .sets_objects = true, .quota.objects = 7};
    count_all_buckets(world);
    assert_int_equal(set_quota(world, 5, 0), OK);
    assert_int_equal(meta_quota_put(NULL, world->client, &objects_only), OK);
    restart(world);
    assert_int_equal(meta_bucket_find(NULL, world->client, SLICE_LITERAL("bucket"), &bucket), OK);
    assert_true(bucket.has_quota);
    assert_int_equal(report_of(world).quota.bytes, 5);
    assert_int_equal(report_of(world).quota.objects, 7);

    assert_int_equal(meta_bucket_delete(NULL, world->client, SLICE_LITERAL("bucket"), 0), OK);
    assert_int_equal(set_quota(world, 5, 0), ERR_NOT_FOUND);
    world->bucket_id = create_bucket(world, "bucket").id;
    assert_int_equal(meta_bucket_find(NULL, world->client, SLICE_LITERAL("bucket"), &bucket), OK);
    assert_false(bucket.has_quota);
    assert_int_equal(put(world, "key", 6), OK);
}

static void random_writes_never_exceed_a_quota(void **state)
{
    struct world *world = *state;
    uint64_t random = seeds_first();
    count_all_buckets(world);
    assert_int_equal(set_quota(world, 400, 6), OK);
    for (unsigned i = 0; i < 3000; i++) {
        if (i >= 1000 && i % 50 == 0)
            set_versioning(world, i % 100 == 0 ? VERSIONING_ENABLED : VERSIONING_SUSPENDED);
        change_keys(world, &random, 8, 1);
        expect_usage_matches_recount(world);
        struct bucket_usage usage = report_of(world).usage;
        assert_in_range(bucket_usage_total_bytes(&usage), 0, 400);
        assert_in_range(bucket_usage_total_objects(&usage), 0, 6);
    }
}

#define WORLD_TEST(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WORLD_TEST(nothing_is_stored_below_level_6),
        cmocka_unit_test(the_count_is_exact_despite_writes_and_restarts),
        WORLD_TEST(buckets_come_and_go_during_the_count),
        WORLD_TEST(a_quota_admits_what_fits_and_what_does_not_grow),
        WORLD_TEST(old_versions_count_and_delete_markers_do_not),
        WORLD_TEST(multipart_uploads_cannot_evade_a_quota),
        WORLD_TEST(a_quota_survives_a_restart_but_not_its_bucket),
        WORLD_TEST(random_writes_never_exceed_a_quota),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
