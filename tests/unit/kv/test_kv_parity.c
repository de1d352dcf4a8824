/* The parity files of a store (I730). test_bad_sectors.py has sectors that cannot be read. */
#include "base/log.h"
#include "fixture.h"
#include "kv/parity.h"
#include "kv/read_only.h"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>

FIXTURE_LANE

enum { SECTOR_BYTES = 4096, ROWS = 300, VALUE_BYTES_MAX = 9000 };

static const struct kv_options with_parity = {
    .create = true, .has_parity = true, .blob_bytes_min = 4096};
static const struct kv_options without_parity = {.create = true, .blob_bytes_min = 4096};

static void ignore_line(void *context, enum log_level level, const char *line)
{
    (void)context, (void)level, (void)line;
}

static struct kv *open_store(const char *path, const struct kv_options *options)
{
    struct kv *kv = NULL;
    assert_int_equal(kv_open(kv_provider_rocks(), the_lane(), path, options, &kv), OK);
    return kv;
}

/* Most go to a blob file, which then has more than one run of stripes. */
static struct slice value_of(uint32_t row, uint8_t out[VALUE_BYTES_MAX])
{
    size_t bytes = row * 7919 % VALUE_BYTES_MAX;
    for (size_t i = 0; i < bytes; i++)
        out[i] = (uint8_t)(1 + (row + i * i) % 251);
    return slice_of(out, bytes);
}

static char *make_store(const struct kv_options *options)
{
    char *directory = directory_new();
    AUTO(kv) kv = open_store(directory, options);
    uint8_t value[VALUE_BYTES_MAX];
    for (uint32_t row = 0; row < ROWS; row++)
        put(kv, slice_of(&row, sizeof row), value_of(row, value));
    assert_int_equal(kv_flush(the_lane(), kv), OK);
    return directory;
}

static void check_rows(struct kv *kv)
{
    uint8_t value[VALUE_BYTES_MAX];
    for (uint32_t row = 0; row < ROWS; row++) {
        AUTO_VALUE(bytes) found = {.max = VALUE_BYTES_MAX};
        assert_int_equal(kv_get(the_lane(), kv, slice_of(&row, sizeof row), &found), OK);
        assert_true(slice_equal(bytes_slice(&found), value_of(row, value)));
    }
}

/* Returns how many sectors had to be rebuilt. */
static uint64_t check_store(const char *directory, bool is_read_only)
{
    struct kv_provider *provider =
        is_read_only ? kv_provider_rocks_new_read_only(1 << 20) : kv_provider_rocks_new(1 << 20);
    struct kv *kv = NULL;
    assert_int_equal(kv_open(provider, the_lane(), directory, &without_parity, &kv), OK);
    check_rows(kv);
    uint64_t repaired = kv_repaired_sectors(kv);
    kv_close(kv);
    kv_provider_rocks_free(provider);
    return repaired;
}

static size_t count_files(const char *directory, const char *pattern, char **out_first)
{
    AUTO_STRING path = mem_format("%s/%s", directory, pattern);
    glob_t found = {0};
    (void)glob(path, 0, NULL, &found);
    size_t count = found.gl_pathc;
    if (out_first != NULL) {
        assert_true(count > 0);
        *out_first = mem_format("%s", found.gl_pathv[0]);
    }
    globfree(&found);
    return count;
}

static char *find_file(const char *directory, const char *pattern)
{
    char *path = NULL;
    count_files(directory, pattern, &path);
    return path;
}

static off_t bytes_of(const char *path)
{
    struct stat status;
    assert_int_equal(stat(path, &status), 0);
    return status.st_size;
}

/* A second call undoes it. */
static void invert_sector(const char *path, off_t offset)
{
    uint8_t sector[SECTOR_BYTES];
    int file = open(path, O_RDWR | O_CLOEXEC);
    ssize_t bytes = pread(file, sector, sizeof sector, offset);
    assert_true(bytes > 0);
    for (ssize_t i = 0; i < bytes; i++)
        sector[i] = (uint8_t)~sector[i];
    assert_int_equal(pwrite(file, sector, (size_t)bytes, offset), bytes);
    close(file);
}

static void take_steps(struct kv *kv, bool keeps)
{
    for (unsigned steps = 0; kv_parity_is_due(kv, keeps); steps++) {
        assert_true(steps < 10);
        assert_int_equal(kv_parity_step(the_lane(), kv, keeps), OK);
    }
}

static void a_reader_survives_each_sector_of_each_file_and_changes_nothing(void **state)
{
    (void)state;
    static const char *const patterns[] = {"*.sst", "*.blob", "MANIFEST-*[0-9]", "CURRENT"};
    char *directory = make_store(&with_parity);
    for (size_t i = 0; i < sizeof patterns / sizeof patterns[0]; i++) {
        AUTO_STRING path = find_file(directory, patterns[i]);
        off_t last = (bytes_of(path) - 1) / SECTOR_BYTES;
        for (off_t sector = last; sector >= 0; sector -= sector > 8 && sector < last - 8 ? 7 : 1) {
            invert_sector(path, sector * SECTOR_BYTES);
            assert_true(check_store(directory, true) > 0);
            invert_sector(path, sector * SECTOR_BYTES);
        }
    }
    assert_int_equal(check_store(directory, true), 0);
    directory_remove(directory);
}

static void a_writer_mends_what_it_has_rebuilt(void **state)
{
    (void)state;
    char *directory = make_store(&with_parity);
    AUTO_STRING blob = find_file(directory, "*.blob");
    for (off_t sector = 254; sector < 258; sector++) /* neighbours, in two runs */
        invert_sector(blob, sector * SECTOR_BYTES);
    assert_int_equal(check_store(directory, false), 4);
    static const char *const patterns[] = {"*.sst", "MANIFEST-*[0-9]", "CURRENT"};
    for (size_t i = 0; i < sizeof patterns / sizeof patterns[0]; i++) {
        AUTO_STRING path = find_file(directory, patterns[i]);
        invert_sector(path, 0);
        assert_int_equal(check_store(directory, false), 1);
    }
    assert_int_equal(check_store(directory, true), 0);
    directory_remove(directory);
}

static void two_sectors_of_one_stripe_are_an_error(void **state)
{
    (void)state;
    char *directory = make_store(&with_parity);
    AUTO_STRING blob = find_file(directory, "*.blob");
    invert_sector(blob, 10 * SECTOR_BYTES);
    invert_sector(blob, 14 * SECTOR_BYTES);
    struct kv *kv = open_store(directory, &with_parity);
    assert_int_equal(kv_verify(the_lane(), kv), ERR_CORRUPT);
    assert_int_equal(kv_repaired_sectors(kv), 0);
    kv_close(kv);
    directory_remove(directory);
}

static void parity_is_added_given_up_and_added_again(void **state)
{
    (void)state;
    char *directory = make_store(&without_parity);
    assert_int_equal(count_files(directory, "*.parity", NULL), 0);
    struct kv *kv = open_store(directory, &with_parity);
    take_steps(kv, true);
    assert_int_equal(count_files(directory, "*.parity", NULL), 3);
    take_steps(kv, false);
    put_text(kv, "while", "full");
    assert_int_equal(kv_flush(the_lane(), kv), OK);
    assert_int_equal(count_files(directory, "*.parity", NULL), 0);
    take_steps(kv, true);
    assert_int_equal(count_files(directory, "*.parity", NULL), 4);

    /* The table has been open since before it had parity. */
    AUTO_STRING table = find_file(directory, "*.sst");
    invert_sector(table, 2 * SECTOR_BYTES);
    check_rows(kv);
    assert_int_equal(kv_repaired_sectors(kv), 1);
    kv_close(kv);
    directory_remove(directory);
}

static void damaged_parity_is_replaced(void **state)
{
    (void)state;
    char *directory = make_store(&with_parity);
    AUTO_STRING parity = find_file(directory, "*.sst.parity");
    invert_sector(parity, 0);
    struct kv *kv = open_store(directory, &with_parity);
    check_rows(kv);
    take_steps(kv, true);
    kv_close(kv);
    AUTO_STRING table = find_file(directory, "*.sst");
    invert_sector(table, 0);
    assert_int_equal(check_store(directory, false), 1);
    directory_remove(directory);
}

/* As after a start of a release that knows no parity. */
static void parity_without_that_of_the_manifest_is_not_used(void **state)
{
    (void)state;
    char *directory = make_store(&with_parity);
    AUTO_STRING parity = find_file(directory, "MANIFEST-*.parity");
    assert_int_equal(unlink(parity), 0);
    struct kv *kv = open_store(directory, &with_parity);
    assert_int_equal(count_files(directory, "0*.parity", NULL), 0);
    assert_true(kv_parity_is_due(kv, true));
    kv_close(kv);
    directory_remove(directory);
}

/* A release that knows no parity has discarded the store, and made one with the same file names. */
static void parity_of_an_earlier_store_is_not_used(void **state)
{
    (void)state;
    char *earlier = directory_new();
    struct kv *kv = open_store(earlier, &with_parity);
    put_text(kv, "deleted", "row");
    assert_int_equal(kv_flush(the_lane(), kv), OK);
    kv_close(kv);
    char *directory = make_store(&without_parity);
    while (count_files(earlier, "*.parity", NULL) > 0) {
        AUTO_STRING from = find_file(earlier, "*.parity");
        AUTO_STRING to = mem_format("%s%s", directory, strrchr(from, '/'));
        assert_int_equal(rename(from, to), 0);
    }
    assert_int_equal(check_store(directory, true), 0);
    assert_int_equal(check_store(directory, false), 0);
    assert_int_equal(count_files(directory, "*.parity", NULL), 0);
    directory_remove(earlier);
    directory_remove(directory);
}

static _Atomic bool fails_a_listing;

DIR *opendir(const char *name)
{
    if (atomic_exchange(&fails_a_listing, false)) {
        errno = EIO;
        return NULL;
    }
    int directory = open(name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return directory < 0 ? NULL : fdopendir(directory);
}

/* It would delete tables and leave their parity files, which can hold whole rows. */
static void a_store_does_not_open_without_finding_its_parity_files(void **state)
{
    (void)state;
    char *directory = make_store(&with_parity);
    struct kv *kv = NULL;
    fails_a_listing = true;
    assert_int_equal(kv_open(kv_provider_rocks(), the_lane(), directory, &with_parity, &kv),
                     ERR_IO);
    kv_close(open_store(directory, &with_parity));
    assert_int_equal(count_files(directory, "*.parity", NULL), 3);
    directory_remove(directory);
}

static _Atomic bool has_unsynced_name;

int rename(const char *from, const char *to)
{
    if (strstr(to, ".parity") != NULL)
        has_unsynced_name = true;
    return renameat(AT_FDCWD, from, AT_FDCWD, to);
}

int fsync(int file)
{
    struct stat status;
    if (fstat(file, &status) == 0 && S_ISDIR(status.st_mode))
        has_unsynced_name = false;
    return (int)syscall(SYS_fsync, file);
}

static void the_parity_of_the_last_record_of_the_manifest_is_durable(void **state)
{
    (void)state;
    char *directory = make_store(&with_parity);
    struct kv *kv = open_store(directory, &with_parity);
    put_text(kv, "one", "more");
    assert_int_equal(kv_flush(the_lane(), kv), OK);
    assert_false(has_unsynced_name);
    kv_close(kv);
    directory_remove(directory);
}

static void parity_follows_its_file_into_checkpoints_and_deletion(void **state)
{
    (void)state;
    char *directory = make_store(&with_parity), *parent = directory_new();
    AUTO_STRING copy = mem_format("%s/copy", parent);
    struct kv *kv = open_store(directory, &with_parity);
    assert_false(kv_parity_is_due(kv, true));
    assert_int_equal(kv_checkpoint(the_lane(), kv, copy), OK);
    kv_close(kv);
    struct kv_options discarding = with_parity;
    discarding.discard = true;
    kv_close(open_store(directory, &discarding));
    assert_int_equal(count_files(directory, "*.parity", NULL), 1); /* of the manifest */

    AUTO_STRING table = find_file(copy, "*.sst");
    AUTO_STRING manifest = find_file(copy, "MANIFEST-*[0-9]");
    invert_sector(table, 0);
    invert_sector(manifest, 0);
    assert_int_equal(check_store(copy, false), 2);
    invert_sector(table, 0); /* the copy has an identity now */
    assert_int_equal(check_store(copy, false), 1);
    directory_remove(directory);
    directory_remove(parent);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_reader_survives_each_sector_of_each_file_and_changes_nothing),
        cmocka_unit_test(a_writer_mends_what_it_has_rebuilt),
        cmocka_unit_test(two_sectors_of_one_stripe_are_an_error),
        cmocka_unit_test(parity_is_added_given_up_and_added_again),
        cmocka_unit_test(damaged_parity_is_replaced),
        cmocka_unit_test(parity_without_that_of_the_manifest_is_not_used),
        cmocka_unit_test(parity_of_an_earlier_store_is_not_used),
        cmocka_unit_test(a_store_does_not_open_without_finding_its_parity_files),
        cmocka_unit_test(the_parity_of_the_last_record_of_the_manifest_is_durable),
        cmocka_unit_test(parity_follows_its_file_into_checkpoints_and_deletion),
    };
    log_set_sink(ignore_line, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
