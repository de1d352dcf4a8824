/* Only a failed checksum condemns a record, and a wrong verdict does not last (I428). */
#include "base/array.h"
#include "drives_test.h"
#include "repair.h"

enum {
    SMALL_BYTES = 40 << 10,
    ONE_SHOT_BYTES = 300 << 10,
    STREAMED_BYTES = 3 << 20,
    LONG_BYTES = 5 << 20, /* only its footer has the checksums */
    ZERO_BYTES = 16 << 10,
};

static const uint32_t sizes[] = {SMALL_BYTES, ONE_SHOT_BYTES, STREAMED_BYTES, LONG_BYTES};

static struct block_ref write_body(struct io *io, struct node *node, struct slice body)
{
    struct block_hint hint = {.bucket_name = SLICE_LITERAL("bucket"), .key = SLICE_LITERAL("key")};
    struct block_ref ref;
    struct lease lease;
    AUTO(block_writer) writer = NULL;
    AUTO(buf) buf = buf_new(body.bytes);
    memcpy(buf->data, body.data, body.bytes);
    assert_int_equal(block_writer_open(io, node->client, &hint, (uint32_t)body.bytes, &writer), OK);
    assert_int_equal(block_writer_append(io, writer, buf, 0, body.bytes), OK);
    assert_int_equal(block_writer_finish(io, writer, &ref, &lease), OK);
    assert_true(fake_meta_commit(node->server, &ref, &lease));
    return ref;
}

static void require_body(struct io *io, struct node *node, const struct block_ref *ref,
                         struct slice body)
{
    for (uint32_t from = 0; from < body.bytes; from += BLOCK_READ_BYTES_MAX) {
        struct slice wanted = slice_first(slice_skip(body, from), BLOCK_READ_BYTES_MAX);
        AUTO(buf) buf = NULL;
        size_t at = 0;
        assert_int_equal(
            block_read(io, node->client, ref, from, (uint32_t)wanted.bytes, node->pool, &buf, &at),
            OK);
        assert_true(slice_equal(buf_slice(buf, at, wanted.bytes), wanted));
    }
}

/* The row as it is stored. */
static struct index_entry row_of(struct io *io, struct node *node, const struct block_ref *ref)
{
    struct index_entry row = {.key = {.block = ref->id}};
    assert_int_equal(drive_index_find(io, node->storage->drives[0], &row.key, &row.place), OK);
    return row;
}

static void copy_drive(struct io *io, struct node *node, const char *from, const char *to)
{
    struct kv_provider *stores = kv_memory_provider(node->world);
    (void)io_remove_tree(io, to); /* if it exists */
    assert_int_equal(sim_copy_directory(node->machine, from, node->machine, to), OK);
    assert_int_equal(stores->copy(stores, from, to), OK);
}

/* A copy of the running drive stands for the crash. By then, the index has been flushed. */
static void crash(struct io *io, struct node *node)
{
    assert_int_equal(io_sleep_ms(io, 40000), OK);
    copy_drive(io, node, "/d0", "/copy");
    node_stop(io, node);
    copy_drive(io, node, "/copy", "/d0");
}

static void run_cases(void (*fn)(struct io *io, struct node *node), unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        struct many *many = many_new(1 + i, 1);
        many->count = i;
        node_run(&many->node, fn);
        many_free(many);
    }
}

/* --- contents --- */

enum shape { ZERO_TAIL, ALL_ZEROS, ZERO_TAIL_WITHOUT_HEADER, SHAPES };

static void crash_with_zeros(struct io *io, struct node *node)
{
    uint32_t bytes = sizes[many_of(node)->count / SHAPES];
    enum shape shape = (enum shape)(many_of(node)->count % SHAPES);
    AUTO_FREE uint8_t *data = mem_alloc_array(bytes, 1);
    memset(data, 0, bytes);
    fill_content(1, 0, data, shape == ALL_ZEROS ? 0 : bytes - ZERO_BYTES);
    assert_int_equal(node_start(io, node), OK);
    struct block_ref ref = write_body(io, node, slice_of(data, bytes));
    struct place place = row_of(io, node, &ref).place;
    char path[DRIVE_PATH_BYTES_MAX];
    drive_segment_path(node->storage->drives[0], place.segment, path);
    crash(io, node);
    if (shape == ZERO_TAIL_WITHOUT_HEADER) {
        AUTO(file) file = NULL;
        assert_int_equal(io_open(io, path, FILE_WRITE, &file), OK);
        assert_int_equal(io_punch(io, file, place.offset, RECORD_HEADER_BYTES), OK);
    }
    assert_int_equal(node_start(io, node), OK);
    assert_true(!row_of(io, node, &ref).place.bad);
    require_body(io, node, &ref, slice_of(data, bytes));
    node_stop(io, node);
}

static void a_payload_that_ends_in_zeros_survives_a_crash(void **state)
{
    (void)state;
    run_cases(crash_with_zeros, COUNT_OF(sizes) * SHAPES);
}

static void store_own_segment(struct io *io, struct node *node)
{
    struct known_block first;
    struct lease lease;
    assert_int_equal(node_start(io, node), OK);
    assert_int_equal(write_one(io, node, 1, STREAMED_BYTES, &first, &lease), OK);
    struct place place = row_of(io, node, &first.ref).place;
    char path[DRIVE_PATH_BYTES_MAX];
    drive_segment_path(node->storage->drives[0], place.segment, path);
    size_t bytes = place.offset + place.bytes;
    AUTO(buf) buf = buf_new(bytes);
    AUTO(file) file = NULL;
    assert_int_equal(io_open(io, path, 0, &file), OK);
    assert_int_equal(io_read(io, file, buf, 0, bytes, 0, &bytes), OK);
    struct block_ref ref = write_body(io, node, buf_slice(buf, 0, bytes));
    assert_int_equal(row_of(io, node, &ref).place.segment, place.segment);
    assert_int_equal(drive_index_condemn(io, node->storage->drives[0]), OK);
    node_stop(io, node);
    assert_int_equal(node_start(io, node), OK);
    assert_int_equal(io_sleep_ms(io, 100), OK);
    assert_true(!row_of(io, node, &ref).place.bad);
    require_body(io, node, &ref, buf_slice(buf, 0, bytes));
    assert_int_equal(check_block(io, node->client, &first, node->pool), OK);
    node_stop(io, node);
}

static void a_copy_of_the_same_segment_survives_the_scan(void **state)
{
    (void)state;
    run_cases(store_own_segment, 1);
}

/* --- wrong verdicts --- */

static void flip(struct io *io, struct node *node, const struct block_ref *ref, uint32_t offset)
{
    struct place place = row_of(io, node, ref).place;
    char path[DRIVE_PATH_BYTES_MAX];
    drive_segment_path(node->storage->drives[0], place.segment, path);
    assert_int_equal(sim_flip_bit(node->machine, path, 8 * (place.offset + offset)), OK);
}

static void mark(struct io *io, struct node *node, const struct block_ref *ref, bool is_unproven)
{
    struct drive *drive = node->storage->drives[0];
    assert_int_equal(drive_index_drain(io, drive), OK);
    struct index_entry row = row_of(io, node, ref);
    struct segment_file *segment = drive_segment_acquire(drive, row.place.segment);
    row.place.bad = true;
    row.place.is_unproven = is_unproven;
    assert_int_equal(drive_index_restore(io, drive, segment, &row, 1), OK);
    drive_segment_release(drive, segment);
    assert_int_equal(row_of(io, node, ref).place.is_unproven, is_unproven);
}

static void read_unproven(struct io *io, struct node *node)
{
    uint32_t bytes = sizes[many_of(node)->count];
    struct known_block intact, damaged;
    struct lease lease;
    assert_int_equal(node_start(io, node), OK);
    assert_int_equal(write_one(io, node, 1, bytes, &intact, &lease), OK);
    assert_int_equal(write_one(io, node, 2, bytes, &damaged, &lease), OK);
    flip(io, node, &damaged.ref, RECORD_HEADER_BYTES + bytes - 1);
    mark(io, node, &intact.ref, true);
    mark(io, node, &damaged.ref, true);
    assert_int_equal(check_block(io, node->client, &intact, node->pool), OK);
    assert_int_equal(check_block(io, node->client, &damaged, node->pool), ERR_CORRUPT);
    assert_true(!row_of(io, node, &intact.ref).place.bad);
    struct place place = row_of(io, node, &damaged.ref).place;
    assert_true(place.bad && !place.is_unproven);
    node_stop(io, node);
}

static void the_first_read_reviews_an_unproven_mark(void **state)
{
    (void)state;
    run_cases(read_unproven, COUNT_OF(sizes));
}

static void scrub(struct io *io, struct node *node)
{
    assert_int_equal(storage_scrub(io, node->storage), OK);
    assert_int_equal(io_sleep_ms(io, 10000), OK);
}

/* The scan meets a bit that is wrong only for a while, in the header or in the payload. */
static void scrub_after_misread(struct io *io, struct node *node)
{
    uint32_t offset = many_of(node)->count % 2 == 0 ? 300 : RECORD_HEADER_BYTES;
    struct known_block block;
    struct lease lease;
    assert_int_equal(node_start(io, node), OK);
    assert_int_equal(write_one(io, node, 1, sizes[many_of(node)->count / 2], &block, &lease), OK);
    node_stop(io, node);
    assert_int_equal(node_start(io, node), OK); /* seals the segment */
    flip(io, node, &block.ref, offset);
    assert_int_equal(drive_index_condemn(io, node->storage->drives[0]), OK);
    node_stop(io, node);
    struct storage_options options = node_options(node);
    assert_int_equal(storage_open(io, &options, &node->storage), OK);
    if (node->storage->drives[0]->health.is_indexing)
        assert_int_equal(drive_rebuild_index(io, node->storage->drives[0]), OK);
    assert_true(row_of(io, node, &block.ref).place.bad);
    flip(io, node, &block.ref, offset);
    storage_stop(io, TAKE(node->storage));
    assert_int_equal(node_start(io, node), OK);
    scrub(io, node);
    assert_int_equal(check_block(io, node->client, &block, node->pool), OK);
    assert_int_equal(node->storage->repair->unreadable_count, 0);
    node_stop(io, node);
}

static void a_record_that_the_scan_misread_returns(void **state)
{
    (void)state;
    run_cases(scrub_after_misread, COUNT_OF(sizes) * 2);
}

static void scrub_wrong_mark(struct io *io, struct node *node)
{
    struct known_block block;
    struct lease lease;
    assert_int_equal(node_start(io, node), OK);
    assert_int_equal(write_one(io, node, 1, ONE_SHOT_BYTES, &block, &lease), OK);
    assert_int_equal(io_sleep_ms(io, 10000), OK);
    mark(io, node, &block.ref, false);
    scrub(io, node);
    assert_true(!row_of(io, node, &block.ref).place.bad);
    assert_int_equal(check_block(io, node->client, &block, node->pool), OK);
    node_stop(io, node);
}

static void a_scrub_reviews_any_mark(void **state)
{
    (void)state;
    run_cases(scrub_wrong_mark, 1);
}

static void scrub_damaged_header(struct io *io, struct node *node)
{
    struct known_block block;
    struct lease lease;
    assert_int_equal(node_start(io, node), OK);
    assert_int_equal(write_one(io, node, 1, sizes[many_of(node)->count], &block, &lease), OK);
    assert_int_equal(io_sleep_ms(io, 10000), OK);
    struct place damaged = row_of(io, node, &block.ref).place;
    flip(io, node, &block.ref, 300);
    scrub(io, node);
    assert_int_equal(node->storage->repair->unreadable_count, 0);
    struct place now = row_of(io, node, &block.ref).place;
    assert_true(now.segment != damaged.segment || now.offset != damaged.offset);
    assert_int_equal(check_block(io, node->client, &block, node->pool), OK);
    node_stop(io, node);
}

static void the_only_shard_is_rewritten_if_just_its_header_is_damaged(void **state)
{
    (void)state;
    run_cases(scrub_damaged_header, COUNT_OF(sizes));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_payload_that_ends_in_zeros_survives_a_crash),
        cmocka_unit_test(a_copy_of_the_same_segment_survives_the_scan),
        cmocka_unit_test(the_first_read_reviews_an_unproven_mark),
        cmocka_unit_test(a_record_that_the_scan_misread_returns),
        cmocka_unit_test(a_scrub_reviews_any_mark),
        cmocka_unit_test(the_only_shard_is_rewritten_if_just_its_header_is_damaged),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
