/* Multipart uploads, from none to 10 000 parts. */
#include "base/compare.h"
#include "fixture.h"
#include "free_list_calls.h"
#include "meta/chunks.h"
#include "meta/features.h"
#include "meta/manifest.h"

FIXTURE_SERVER

#define KEY SLICE_LITERAL("key")

static uint64_t create(struct world *world)
{
    uint64_t upload_id = 0;
    struct upload_create create = {.bucket_id = world->bucket_id,
                                   .key = KEY,
                                   .attributes = SLICE_LITERAL("attributes"),
                                   .tags = SLICE_LITERAL("tags"),
                                   .checksum_algorithm = 3,
                                   .checksum_type = 4};
    assert_int_equal(meta_upload_create(NULL, world->client, &create, &upload_id), OK);
    return upload_id;
}

static enum err put_part(struct world *world, uint64_t upload_id, uint32_t number,
                         const struct block_ref *ref, uint64_t *out_id)
{
    struct object_put put = {.bucket_id = world->bucket_id,
                             .key = KEY,
                             .bytes = ref->bytes,
                             .blocks = ref,
                             .leases = &world->lease,
                             .block_count = 1,
                             .etag = {.md5 = {(uint8_t)number}}};
    struct object_written written;
    TRY(meta_part_put(NULL, world->client, upload_id, number, &put, &written));
    *out_id = written.stamp;
    return OK;
}

static enum err complete(struct world *world, uint64_t upload_id, const struct part *parts,
                         uint32_t count)
{
    struct upload_complete command = {.bucket_id = world->bucket_id,
                                      .key = KEY,
                                      .upload_id = upload_id,
                                      .parts = parts,
                                      .part_count = count,
                                      .etag = {.md5 = {9}, .part_count = count}};
    struct object_written written;
    return meta_upload_complete(NULL, world->client, &command, &written);
}

static struct object *find(struct world *world, struct slice key)
{
    struct object *object = NULL;
    assert_int_equal(meta_object_find(NULL, world->client, world->bucket_id, key, false, &object),
                     OK);
    return object;
}

static void remove_key(struct world *world, struct slice key)
{
    bool deleted = false;
    struct write_conditions none = {0};
    assert_int_equal(
        meta_object_delete(NULL, world->client, world->bucket_id, key, &none, &deleted), OK);
    assert_true(deleted);
}

static uint32_t free_count(struct world *world)
{
    (void)world_expand(world);
    AUTO(free_page) page = NULL;
    assert_int_equal(meta_free_list(NULL, world->client, 0, UINT32_MAX, &page), OK);
    return page->count;
}

static void complete_judges_the_parts_named(void **unused)
{
    (void)unused;
    struct world world;
    world_init(&world);
    uint64_t upload = create(&world);
    struct block_ref refs[4];
    uint64_t ids[4]; /* part 1, 2 twice, 5 */
    static const uint32_t numbers[4] = {1, 2, 2, 5};
    for (unsigned i = 0; i < 4; i++) {
        refs[i] = block_next(&world, 10 + i);
        assert_int_equal(put_part(&world, upload, numbers[i], &refs[i], &ids[i]), OK);
    }
    const struct {
        const char *name;
        struct part parts[3];
        uint32_t count;
    } cases[] = {
        {"none", {{0}}, 0},
        {"not there", {{.number = 3, .id = ids[0]}}, 1},
        {"behind the last", {{.number = 6, .id = ids[3]}}, 1},
        {"replaced", {{.number = 1, .id = ids[0]}, {.number = 2, .id = ids[1]}}, 2},
        {"descending", {{.number = 2, .id = ids[2]}, {.number = 1, .id = ids[0]}}, 2},
        {"twice", {{.number = 1, .id = ids[0]}, {.number = 1, .id = ids[0]}}, 2},
        {"number 0", {{.number = 0, .id = ids[0]}}, 1},
        {"number too large", {{.number = META_PARTS_MAX + 1, .id = ids[0]}}, 1},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        enum err err = complete(&world, upload, cases[i].parts, cases[i].count);
        if (err != ERR_INVALID)
            fail_msg("%s: %s", cases[i].name, err_text(err));
    }
    struct part good[2] = {{.number = 2, .id = ids[2]}, {.number = 5, .id = ids[3]}};
    assert_int_equal(complete(&world, upload + 1, good, 2), ERR_NOT_FOUND);
    assert_int_equal(complete(&world, upload, good, 2), OK);
    assert_int_equal(complete(&world, upload, good, 2), OK);

    AUTO(object) object = find(&world, KEY);
    assert_int_equal(object->bytes, 12 + 13);
    assert_int_equal(object->upload_id, upload);
    assert_true(slice_equal_text(object->attributes, "attributes"));
    assert_true(block_id_equal(object->write_id, refs[2].id));
    assert_int_equal(free_count(&world), 2); /* the replaced one and the one left out */

    /* A part that comes late finds no upload. */
    uint64_t late = 0;
    struct block_ref block = block_next(&world, 10);
    assert_int_equal(put_part(&world, upload, 1, &block, &late), ERR_NOT_FOUND);
    /* A repetition with other parts is none: they are not what is there. */
    assert_int_equal(complete(&world, upload, good, 1), ERR_NOT_FOUND);
    /* Once another version is there, a repeated complete is told so. */
    remove_key(&world, KEY);
    assert_int_equal(complete(&world, upload, good, 2), ERR_NOT_FOUND);
    assert_int_equal(free_count(&world), 4);
    world_deinit(&world);
}

static void parts_and_uploads_are_listed(void **unused)
{
    (void)unused;
    struct world world;
    world_init(&world);
    uint64_t upload = create(&world);
    uint64_t second = create(&world);
    for (uint32_t number = 1; number <= 5; number++) {
        struct block_ref ref = block_next(&world, 10);
        uint64_t id = 0;
        assert_int_equal(put_part(&world, upload, number * 2, &ref, &id), OK);
    }
    AUTO(part_page) page = NULL;
    assert_int_equal(meta_part_list(NULL, world.client, world.bucket_id, KEY, upload, 3, 2, &page),
                     OK);
    assert_int_equal(page->count, 2);
    assert_true(page->truncated);
    assert_int_equal(page->parts[0].number, 4);
    assert_int_equal(page->parts[1].etag.md5[0], 6);
    AUTO(part_page) none = NULL;
    assert_int_equal(
        meta_part_list(NULL, world.client, world.bucket_id, KEY, second + 1, 0, 2, &none),
        ERR_NOT_FOUND);

    struct list_query query = {.bucket_id = world.bucket_id, .max = 1};
    AUTO(list_page) first_page = NULL;
    assert_int_equal(meta_upload_list(NULL, world.client, &query, &first_page), OK);
    assert_int_equal(first_page->entries[0].upload_id, upload);
    assert_int_equal(first_page->entries[0].checksum_algorithm, 3);
    assert_true(first_page->truncated);
    query.after = KEY;
    query.after_upload = upload;
    AUTO(list_page) second_page = NULL;
    assert_int_equal(meta_upload_list(NULL, world.client, &query, &second_page), OK);
    assert_int_equal(second_page->count, 1);
    assert_int_equal(second_page->entries[0].upload_id, second);
    assert_false(second_page->truncated);
    query.after_upload = 0; /* after all of that key */
    AUTO(list_page) last_page = NULL;
    assert_int_equal(meta_upload_list(NULL, world.client, &query, &last_page), OK);
    assert_int_equal(last_page->count, 0);
    AUTO(upload) found = NULL;
    assert_int_equal(meta_upload_find(NULL, world.client, world.bucket_id, KEY, upload, &found),
                     OK);
    assert_int_equal(found->checksum_type, 4);
    assert_true(slice_equal_text(found->attributes, "attributes"));
    world_deinit(&world);
}

/* Uploads are aborted with their bucket, in bounded steps, also when there are many. */
static void deleting_a_bucket_frees_its_uploads(void **unused)
{
    (void)unused;
    struct world world;
    world_init(&world);
    enum { UPLOADS = 150 };
    for (unsigned i = 0; i < UPLOADS; i++) {
        uint64_t id = 0;
        struct block_ref ref = block_next(&world, 10);
        assert_int_equal(put_part(&world, create(&world), 1, &ref, &id), OK);
    }
    assert_int_equal(meta_bucket_delete(NULL, world.client, SLICE_LITERAL("bucket"), 0), OK);
    struct block_ref late = block_next(&world, 10);
    uint64_t id = 0;
    assert_int_equal(put_part(&world, 1, 1, &late, &id), ERR_NOT_FOUND);
    assert_int_equal(free_count(&world), UPLOADS);
    world_deinit(&world);
}

/* --- a little of many parts --- */

struct shape {
    uint32_t count, first_number, number_step;
    uint32_t large_from, large_to; /* the parts with these indexes have 1,000 times the bytes */
};

static struct part part_of(const struct shape *shape, uint32_t index)
{
    return (struct part){.number = shape->first_number + index * shape->number_step,
                         .bytes =
                             index >= shape->large_from && index < shape->large_to ? 10000 : 10};
}

static struct object *put_shape(struct world *world, const struct shape *shape)
{
    uint64_t upload = create(world);
    AUTO_FREE struct part *parts = mem_alloc_array(shape->count, sizeof *parts);
    for (uint32_t i = 0; i < shape->count; i++) {
        parts[i] = part_of(shape, i);
        struct block_ref ref = block_next(world, (uint32_t)parts[i].bytes);
        assert_int_equal(put_part(world, upload, parts[i].number, &ref, &parts[i].id), OK);
    }
    assert_int_equal(complete(world, upload, parts, shape->count), OK);
    return find(world, KEY);
}

/* Finds and lists the parts at the borders of segments. Returns the most reads that one took. */
static uint64_t check_shape(struct world *world, const struct object *object,
                            const struct shape *shape)
{
    uint64_t reads_max = 0;
    uint64_t expected_offset = 0;
    for (uint32_t i = 0; i < shape->count; expected_offset += part_of(shape, i++).bytes) {
        if ((i + 1) % MANIFEST_SEGMENT_PARTS > 2 && i + 1 < shape->count)
            continue;
        uint32_t number = part_of(shape, i).number;
        struct part part;
        uint64_t offset = 0;
        AUTO(part_page) page = NULL;
        uint64_t before = kv_memory_totals(world->server->world).reads;
        assert_int_equal(meta_object_part_find(NULL, world->client, object, number, &part, &offset),
                         OK);
        assert_int_equal(meta_object_parts(NULL, world->client, object, number - 1, 1, &page), OK);
        reads_max = MAX(reads_max, kv_memory_totals(world->server->world).reads - before);
        assert_int_equal(offset, expected_offset);
        assert_int_equal(part.number, number);
        assert_int_equal(part.bytes, part_of(shape, i).bytes);
        assert_int_equal(page->parts[0].id, part.id);
        assert_int_equal(page->truncated, i + 1 < shape->count);
        if (shape->number_step > 1 || i + 1 == shape->count)
            assert_int_equal(
                meta_object_part_find(NULL, world->client, object, number + 1, &part, &offset),
                ERR_NOT_FOUND);
    }
    return reads_max;
}

static void a_part_is_found_whatever_the_sizes_and_numbers(void **unused)
{
    (void)unused;
    static const struct shape shapes[] = {
        {1, 7, 1, 0, 0}, {520, 500, 3, 0, 100}, {520, 1, 2, 300, 400}, {385, 1, 1, 384, 385}};
    for (uint32_t level = FEATURE_LEVEL_14; level <= FEATURE_LEVEL_15; level++) {
        for (size_t i = 0; i < sizeof shapes / sizeof shapes[0]; i++) {
            struct world world;
            struct part part;
            uint64_t offset = 0;
            world_init_at(&world, level);
            AUTO(object) object = put_shape(&world, &shapes[i]);
            (void)check_shape(&world, object, &shapes[i]); /* the cost depends on the shape */
            assert_int_equal(meta_object_part_find(NULL, world.client, object,
                                                   shapes[i].first_number - 1, &part, &offset),
                             ERR_NOT_FOUND);
            remove_key(&world, KEY);
            assert_int_equal(meta_object_part_find(NULL, world.client, object,
                                                   shapes[i].first_number, &part, &offset),
                             ERR_STALE);
            world_deinit(&world);
        }
    }
}

static void a_part_costs_the_same_among_20_times_as_many(void **unused)
{
    (void)unused;
    uint64_t reads[2];
    for (size_t i = 0; i < 2; i++) {
        struct world world;
        struct shape shape = {.count = i == 0 ? 250 : 5000, .first_number = 1, .number_step = 1};
        world_init(&world);
        AUTO(object) object = put_shape(&world, &shape);
        reads[i] = check_shape(&world, object, &shape);
        world_deinit(&world);
    }
    assert_in_range(reads[1], 1, reads[0] * 3 / 2);
}

static enum err guarded_extents(struct world *world, const struct object *object, bool *out_is_kept)
{
    AUTO(extent_page) page = NULL;
    TRY(meta_guarded_extents(NULL, world->client, object, 0, 5, &page, out_is_kept));
    assert_int_equal(page->count, 3);
    return OK;
}

/* I55: the collector has waited only for the readers from before it read the list. */
static void the_parts_of_a_deleted_version_remain_until_its_job_was_found(void **unused)
{
    (void)unused;
    static const struct shape shape = {.count = 3, .first_number = 1, .number_step = 1};
    struct world world;
    world_init(&world);
    AUTO(object) first = put_shape(&world, &shape);
    AUTO(object) second = put_shape(&world, &shape);
    AUTO(free_page) page = NULL;
    uint64_t last_job = 0;
    bool is_kept = false;
    assert_int_equal(
        free_list_read(NULL, world.client, META_ROOT_GROUP, false, 0, 10, &page, &last_job), OK);
    assert_int_equal(guarded_extents(&world, first, &is_kept), OK);
    remove_key(&world, KEY);
    assert_int_equal(jobs_advance(NULL, world.client, META_ROOT_GROUP, last_job, 16), OK);
    assert_int_equal(guarded_extents(&world, first, &is_kept), ERR_STALE);
    assert_int_equal(guarded_extents(&world, second, &is_kept), OK);
    assert_true(is_kept);
    world_deinit(&world);

    world_init_at(&world, FEATURE_LEVEL_14); /* the collector may be of the previous release */
    AUTO(object) third = put_shape(&world, &shape);
    assert_int_equal(guarded_extents(&world, third, &is_kept), OK);
    assert_false(is_kept);
    world_deinit(&world);
}

/* --- 10 000 parts --- */

static void check_extents(struct world *world, const struct object *object,
                          const struct block_ref *refs)
{
    /* Part n has 10 + n % 7 bytes: find the extents behind some offsets by adding up. */
    uint64_t at = 0;
    for (uint32_t i = 0; i < META_PARTS_MAX; i++) {
        bool border = i % MANIFEST_SEGMENT_PARTS <= 1 || i == META_PARTS_MAX - 1;
        for (uint32_t inside = 0; border && inside < 2; inside++) {
            AUTO(extent_page) page = NULL;
            uint64_t offset = inside == 0 ? at : at + refs[i].bytes - 1;
            assert_int_equal(meta_object_extents(NULL, world->client, object, offset, 2, &page),
                             OK);
            assert_int_equal(page->count, i + 1 < META_PARTS_MAX ? 2 : 1);
            assert_int_equal(page->extents[0].offset, at);
            assert_true(block_ref_equal(&page->extents[0].ref, &refs[i]));
        }
        at += refs[i].bytes;
    }
    assert_int_equal(object->bytes, at);
    AUTO(extent_page) behind = NULL;
    assert_int_equal(meta_object_extents(NULL, world->client, object, at, 2, &behind), OK);
    assert_int_equal(behind->count, 0);
}

static void check_parts(struct world *world, const struct object *object)
{
    uint32_t after = 0;
    for (;;) {
        AUTO(part_page) page = NULL;
        assert_int_equal(meta_object_parts(NULL, world->client, object, after, 999, &page), OK);
        for (uint32_t i = 0; i < page->count; i++)
            assert_int_equal(page->parts[i].number, ++after);
        if (!page->truncated)
            break;
    }
    assert_int_equal(after, META_PARTS_MAX);
}

static void copy_to(struct world *world, const struct object *source, struct slice key)
{
    struct object_copy copy = {.source_bucket_id = world->bucket_id,
                               .source_key = source->key,
                               .source_stamp = source->stamp,
                               .bucket_id = world->bucket_id,
                               .key = key};
    struct object_written written;
    assert_int_equal(meta_object_copy(NULL, world->client, &copy, &written), OK);
}

static void ten_thousand_parts_are_completed_copied_and_freed_in_bounded_entries(void **unused)
{
    (void)unused;
    struct world world;
    world_init(&world);
    uint64_t upload = create(&world);
    struct block_ref *refs = mem_alloc_array(META_PARTS_MAX, sizeof *refs);
    struct part *parts = mem_alloc_array(META_PARTS_MAX, sizeof *parts);
    for (uint32_t i = 0; i < META_PARTS_MAX; i++) {
        refs[i] = block_next(&world, 10 + i % 7);
        parts[i].number = i + 1;
        assert_int_equal(put_part(&world, upload, i + 1, &refs[i], &parts[i].id), OK);
    }
    assert_int_equal(complete(&world, upload, parts, META_PARTS_MAX), OK);
    assert_true(world.server->entry_bytes_max < 256 << 10);
    AUTO(object) object = find(&world, KEY);
    check_extents(&world, object, refs);
    check_parts(&world, object);

    copy_to(&world, object, SLICE_LITERAL("copy"));
    AUTO(object) copy = find(&world, SLICE_LITERAL("copy"));
    assert_int_equal(copy->upload_id, 0);
    copy_to(&world, copy, SLICE_LITERAL("copy")); /* onto itself */
    AUTO(extent_page) stale = NULL;
    assert_int_equal(meta_object_extents(NULL, world.client, copy, 0, 1, &stale), ERR_STALE);
    AUTO(object) again = find(&world, SLICE_LITERAL("copy"));
    remove_key(&world, KEY);
    assert_int_equal(world_expand(&world), 0);
    check_extents(&world, again, refs);
    check_parts(&world, again);

    remove_key(&world, SLICE_LITERAL("copy"));
    assert_int_equal(meta_object_extents(NULL, world.client, again, 0, 1, &stale), ERR_STALE);
    unsigned steps = world_expand(&world);
    assert_in_range(steps, META_PARTS_MAX / 1024, META_PARTS_MAX / 256);
    assert_int_equal(free_count(&world), META_PARTS_MAX);
    struct row_key tables[] = {row_key_table(TABLE_PART), row_key_table(TABLE_MANIFEST),
                               row_key_table(TABLE_MANIFEST_REFERRER),
                               row_key_table(TABLE_REFERRER), row_key_table(TABLE_JOB)};
    for (size_t i = 0; i < sizeof tables / sizeof tables[0]; i++) {
        struct row_key end = tables[i];
        row_key_next_prefix(&end);
        AUTO(kv_iterator)
        iterator = kv_iterator_new(the_lane(), world.server->kv, NULL, row_key_slice(&tables[i]),
                                   row_key_slice(&end));
        kv_iterator_seek(iterator, row_key_slice(&tables[i]));
        assert_false(kv_iterator_valid(iterator));
    }
    mem_free(refs);
    mem_free(parts);
    world_deinit(&world);
}

static void an_encrypted_upload_counts_plaintext_and_takes_only_encrypted_parts(void **unused)
{
    (void)unused;
    struct world world;
    world_init(&world);
    uint64_t upload = 0;
    struct upload_create create = {
        .bucket_id = world.bucket_id, .key = KEY, .encryption = SLICE_LITERAL("envelope")};
    assert_int_equal(meta_upload_create(NULL, world.client, &create, &upload), OK);
    struct block_ref refs[2] = {block_next(&world, 2 * CHUNK_BYTES)};
    refs[1] = block_next(&world, 1 + CHUNK_TRAILER_BYTES);
    struct part part = {.number = 4};
    assert_int_equal(put_part(&world, upload, part.number, refs, &part.id), ERR_INVALID);

    struct object_put put = {.bucket_id = world.bucket_id,
                             .key = KEY,
                             .encryption = create.encryption,
                             .bytes = refs[0].bytes + refs[1].bytes,
                             .blocks = refs,
                             .leases = (struct lease[]){world.lease, world.lease},
                             .block_count = 2};
    struct object_written written;
    assert_int_equal(meta_part_put(NULL, world.client, upload, 4, &put, &written), ERR_INVALID);
    put.bytes = 2 * CHUNK_PLAIN_BYTES + 1;
    assert_int_equal(meta_part_put(NULL, world.client, upload, 4, &put, &written), OK);
    part.id = written.stamp;
    assert_int_equal(complete(&world, upload, &part, 1), OK);

    AUTO(object) object = find(&world, KEY);
    AUTO(extent_page) page = NULL;
    assert_int_equal(object->bytes, put.bytes);
    assert_true(slice_equal(object->encryption, create.encryption));
    assert_int_equal(meta_object_extents(NULL, world.client, object, put.bytes - 1, 9, &page), OK);
    assert_int_equal(page->count, 1);
    const struct extent *last = &page->extents[0];
    assert_true(last->offset == put.bytes - 1 && last->bytes == 1);
    assert_true(last->part_number == 4 && last->first_chunk == 2 && last->ends_part);
    world_deinit(&world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(complete_judges_the_parts_named),
        cmocka_unit_test(parts_and_uploads_are_listed),
        cmocka_unit_test(an_encrypted_upload_counts_plaintext_and_takes_only_encrypted_parts),
        cmocka_unit_test(deleting_a_bucket_frees_its_uploads),
        cmocka_unit_test(a_part_is_found_whatever_the_sizes_and_numbers),
        cmocka_unit_test(a_part_costs_the_same_among_20_times_as_many),
        cmocka_unit_test(the_parts_of_a_deleted_version_remain_until_its_job_was_found),
        cmocka_unit_test(ten_thousand_parts_are_completed_copied_and_freed_in_bounded_entries),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
