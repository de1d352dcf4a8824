/* Superblocks as bytes. */
#include "base/crc.h"
#include "base/encode.h"
#include "base/mem.h"
#include "superblock.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

struct fixture {
    struct superblock in, out;
    uint8_t file[SUPERBLOCK_BYTES];
};

static struct fixture *fixture_new(void)
{
    struct fixture *f = mem_new(struct fixture);
    f->in = (struct superblock){.version = 4,
                                .node = {.cluster_id = {1}, .node_id = 2},
                                .drive = {{4}},
                                .incarnation = 1,
                                .mount_counter = 5,
                                .segment_bytes = 128 << 20,
                                .block_bytes_max = 64 << 20,
                                .formatted_ms = 6,
                                .table_version = 9,
                                .parity_floor = 2,
                                .drive_count = STORAGE_DRIVES_FORMAT_12_MAX};
    for (unsigned i = 0; i < STORAGE_DRIVES_FORMAT_12_MAX; i++) {
        f->in.drives[i].id.bytes[0] = (uint8_t)i;
        f->in.drives[i].was_mount_point = i % 2 == 0;
        f->in.drives[i].lost = i % 3 == 0;
        f->in.drives[i].mount_counter = i * 7;
        memset(f->in.drives[i].path, 'a' + (int)i, IO_PATH_BYTES_MAX - 1);
    }
    for (uint64_t copy = 0; copy < SUPERBLOCK_COPIES; copy++)
        superblock_encode(&f->in, f->file + copy * SUPERBLOCK_COPY_BYTES);
    return f;
}

static enum err decode(struct fixture *f)
{
    return superblock_decode(slice_of(f->file, sizeof f->file), &f->out);
}

static void one_good_copy_is_enough(void **state)
{
    (void)state;
    for (unsigned bad = 0; bad < 16; bad++) {
        struct fixture *f = fixture_new();
        for (unsigned copy = 0; copy < 4; copy++) {
            if ((bad >> copy & 1) != 0)
                f->file[copy * SUPERBLOCK_COPY_BYTES + 3000] ^= 1;
        }
        assert_int_equal(decode(f), bad == 15 ? ERR_CORRUPT : OK);
        if (bad != 15)
            assert_memory_equal(&f->in, &f->out, sizeof f->in);
        mem_free(f);
    }
}

static void the_newest_copy_counts(void **state)
{
    (void)state;
    struct fixture *f = fixture_new();
    f->in.mount_counter = 6;
    superblock_encode(&f->in, f->file); /* cut off after the first copy */
    assert_int_equal(decode(f), OK);
    assert_int_equal(f->out.mount_counter, 6);
    memset(f->file, 0, 10000); /* or in it */
    assert_int_equal(decode(f), OK);
    assert_int_equal(f->out.mount_counter, 5);
    mem_free(f);
}

static void a_short_or_empty_file_is_corrupt(void **state)
{
    (void)state;
    struct fixture *f = fixture_new();
    assert_int_equal(superblock_decode(slice_of(f->file, 0), &f->out), ERR_CORRUPT);
    assert_int_equal(superblock_decode(slice_of(f->file, 1000), &f->out), ERR_CORRUPT);
    mem_free(f);
}

static enum err decode_as_version(struct fixture *f, uint32_t version)
{
    store_u32(f->file + 12, version);
    store_u32(f->file + 8, 0);
    store_u32(f->file + 8, crc32c_update(0, slice_of(f->file, SUPERBLOCK_COPY_BYTES)));
    return superblock_decode(slice_of(f->file, SUPERBLOCK_COPY_BYTES), &f->out);
}

/* Older builds would take a sealed secret for the secret itself (1), a delete marker for an object
 * (2), or stop at a version with an ACL (3). */
static void versions_up_to_15_are_read_and_at_least_4_is_written(void **state)
{
    (void)state;
    struct fixture *f = fixture_new();
    assert_int_equal(load_u32(f->file + 12), 4);
    for (uint32_t version = 1; version <= 15; version++) {
        f->in.version = version;
        superblock_encode(&f->in, f->file);
        assert_int_equal(load_u32(f->file + 12), version > 4 ? version : 4);
        assert_int_equal(decode_as_version(f, version), OK);
        assert_memory_equal(&f->in, &f->out, sizeof f->in);
    }
    assert_int_equal(decode_as_version(f, 0), ERR_UNSUPPORTED);
    assert_int_equal(decode_as_version(f, 16), ERR_UNSUPPORTED);
    mem_free(f);
}

static void a_large_table_has_short_entries(void **state)
{
    (void)state;
    for (size_t count = 24; count <= 64; count++) {
        struct fixture *f = fixture_new();
        f->in.version = 13;
        f->in.drive_count = (uint32_t)count;
        for (unsigned i = 0; i < count; i++) {
            memset(f->in.drives[i].path, 0, IO_PATH_BYTES_MAX);
            memset(f->in.drives[i].path, '0' + (int)i, 471);
        }
        superblock_encode(&f->in, f->file);
        assert_int_equal(decode_as_version(f, 13), OK);
        assert_memory_equal(&f->in, &f->out, sizeof f->in);
        uint8_t *last_path_bytes = f->file + 120 + (count - 1) * (count > 24 ? 504 : 1056) + 20;
        assert_int_equal(load_u32(last_path_bytes), 471);
        store_u32(last_path_bytes, count > 24 ? 472 : 1024);
        assert_int_equal(decode_as_version(f, 13), ERR_CORRUPT);
        mem_free(f);
    }
}

static void segments_are_a_32nd_of_the_drive_within_bounds(void **state)
{
    (void)state;
    const uint64_t mib = 1 << 20;
    assert_int_equal(superblock_segment_bytes(1024 * mib), 128 * mib);
    assert_int_equal(superblock_segment_bytes(8192 * mib), 256 * mib);
    assert_int_equal(superblock_segment_bytes(1024 * 1024 * mib), 1024 * mib);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_good_copy_is_enough),
        cmocka_unit_test(the_newest_copy_counts),
        cmocka_unit_test(a_short_or_empty_file_is_corrupt),
        cmocka_unit_test(versions_up_to_15_are_read_and_at_least_4_is_written),
        cmocka_unit_test(a_large_table_has_short_entries),
        cmocka_unit_test(segments_are_a_32nd_of_the_drive_within_bounds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
