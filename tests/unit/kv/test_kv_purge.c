/* Purges of RocksDB stores, judged by the bytes in their files. */
#include "base/encode.h"
#include "base/hash.h"
#include "fixture.h"
#include "kv/purge.h"
#include <fcntl.h>
#include <glob.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>

FIXTURE_LANE

enum {
    ROWS = 6000,
    VALUE_BYTES_MAX = 9000,
    DISK_BYTES = 64 << 20, /* makes the tables small, so that they fill several levels */
    SPARE_BYTES = 2 << 20,
    STEPS_MAX = 100000,
    SETTLING_ROUNDS_MAX = 8,
};

static _Atomic size_t written_bytes;

/* In place of libc's. */
/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
ssize_t pwrite(int file, const void *data, size_t bytes, off_t offset)
{
    written_bytes += bytes;
    return syscall(SYS_pwrite64, file, data, bytes, offset);
}

struct store {
    char *path;
    struct kv *kv;
    uint32_t versions[ROWS]; /* how many each row has had */
    bool is_live[ROWS];
};

/* Rows that are written together are far apart, and every third is in a blob file. */
static struct slice key_of(uint32_t row, uint8_t key[8])
{
    store_u64(key, hash64_of(slice_of(&row, sizeof row)));
    return slice_of(key, 8);
}

/* It begins with a tag, the row and the version, by which it is found in the files. */
static struct slice value_of(uint32_t row, uint32_t version, uint8_t value[VALUE_BYTES_MAX])
{
    static const size_t sizes[] = {40, 3000, VALUE_BYTES_MAX};
    memset(value, (int)(row + version), sizes[row % 3]);
    memcpy(value, "<VALUE>", 8);
    store_u32(value + 8, row);
    store_u32(value + 12, version);
    return slice_of(value, sizes[row % 3]);
}

static void write_row(struct store *store, uint32_t row, bool is_live)
{
    uint8_t key[8], value[VALUE_BYTES_MAX];
    AUTO(kv_batch) batch = kv_batch_new(store->kv);
    if (is_live)
        kv_batch_put(batch, key_of(row, key), value_of(row, ++store->versions[row], value));
    else
        kv_batch_delete(batch, key_of(row, key));
    assert_int_equal(kv_write(the_lane(), store->kv, batch), OK);
    store->is_live[row] = is_live;
}

static void flush(struct store *store)
{
    assert_int_equal(kv_flush(the_lane(), store->kv), OK);
}

static void open_store(struct store *store)
{
    struct kv_options options = {.create = true, .blob_bytes_min = 4096, .disk_bytes = DISK_BYTES};
    kv_close(TAKE(store->kv));
    assert_int_equal(kv_open(kv_provider_rocks(), the_lane(), store->path, &options, &store->kv),
                     OK);
}

static int set_up(void **state)
{
    struct store *store = mem_new(struct store);
    store->path = directory_new();
    open_store(store);
    for (uint32_t row = 0; row < ROWS; row++) {
        write_row(store, row, true);
        if (row % 500 == 499)
            flush(store);
    }
    *state = store;
    return 0;
}

static int tear_down(void **state)
{
    struct store *store = *state;
    for (uint32_t row = 0; row < ROWS; row++) {
        uint8_t key[8], value[VALUE_BYTES_MAX];
        AUTO_VALUE(bytes) found = {.max = VALUE_BYTES_MAX};
        assert_int_equal(kv_get(the_lane(), store->kv, key_of(row, key), &found),
                         store->is_live[row] ? OK : ERR_NOT_FOUND);
        assert_true(!store->is_live[row] ||
                    slice_equal(bytes_slice(&found), value_of(row, store->versions[row], value)));
    }
    kv_close(store->kv);
    directory_remove(store->path);
    mem_free(store);
    return 0;
}

static uint32_t count_dead_in(const struct store *as_of, const char *path)
{
    struct stat status;
    int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file < 0) /* a compaction has deleted it */
        return 0;
    assert_int_equal(fstat(file, &status), 0);
    AUTO_FREE uint8_t *data = mem_alloc((size_t)status.st_size + 16);
    ssize_t bytes = read(file, data, (size_t)status.st_size);
    assert_true(bytes >= 0);
    close(file);
    uint32_t count = 0;
    for (uint8_t *at = data; (at = memmem(at, (size_t)(data + bytes - at), "<VALUE>", 8)); at++) {
        uint32_t row = load_u32(at + 8);
        if (at + 16 <= data + bytes)
            count += load_u32(at + 12) < as_of->versions[row] + !as_of->is_live[row];
    }
    return count;
}

/* The values in the files that were dead in this copy of the store's description. */
static uint32_t count_dead(const struct store *as_of)
{
    AUTO_STRING pattern = mem_format("%s/*", as_of->path);
    glob_t files;
    uint32_t count = 0;
    assert_int_equal(glob(pattern, 0, NULL, &files), 0);
    for (size_t i = 0; i < files.gl_pathc; i++)
        count += count_dead_in(as_of, files.gl_pathv[i]);
    globfree(&files);
    return count;
}

/* Until it is complete, or has failed many times in a row. */
static enum err take_steps(struct store *store, uint64_t spare_bytes, unsigned failures_max)
{
    unsigned failures = 0;
    for (unsigned steps = 0; steps < STEPS_MAX; steps++) {
        bool more = true;
        enum err err = kv_purge_step(the_lane(), store->kv, spare_bytes, &more);
        failures = err == OK ? 0 : failures + 1;
        if (err == OK ? !more : failures > failures_max)
            return err;
        (void)usleep(err == OK ? 200 : 10000);
    }
    return ERR_TIMEOUT;
}

static void purge(struct store *store)
{
    kv_purge_begin(the_lane(), store->kv);
    flush(store);
    assert_int_equal(take_steps(store, SPARE_BYTES, 3000), OK);
    kv_purge_end(the_lane(), store->kv);
}

static void kill_some(struct store *store, uint32_t every)
{
    for (uint32_t row = 0; row < ROWS; row += every)
        write_row(store, row, row % 2 == 0);
    flush(store);
    assert_true(count_dead(store) > 0);
}

static void deleted_and_replaced_values_leave_the_files_even_after_a_restart(void **state)
{
    struct store *store = *state;
    kill_some(store, 97);
    open_store(store);
    purge(store);
    assert_int_equal(count_dead(store), 0);
}

/* A purge can set off the store's own compactions, which can leave garbage for the next one. */
static void purge_until_settled(struct store *store)
{
    for (unsigned round = 0; round == 0 || written_bytes > 0; round++) {
        assert_true(round < SETTLING_ROUNDS_MAX);
        written_bytes = 0;
        purge(store);
        for (size_t before = SIZE_MAX; before != written_bytes || kv_is_compacting(store->kv);) {
            before = written_bytes;
            (void)usleep(300000);
        }
    }
}

static void only_what_holds_dead_values_is_rewritten(void **state)
{
    struct store *store = *state;
    purge_until_settled(store);
    purge(store);
    assert_int_equal(written_bytes, 0);
    write_row(store, 2, false);
    purge(store);
    assert_int_equal(count_dead(store), 0);
    assert_in_range(written_bytes, 1, kv_disk_bytes(store->kv) / 3);
}

static void a_purge_ends_while_rows_keep_changing(void **state)
{
    struct store *store = *state;
    kill_some(store, 499);
    AUTO_FREE struct store *at_start = mem_copy(store, sizeof *store);
    kv_purge_begin(the_lane(), store->kv);
    bool more = true;
    for (uint32_t steps = 0; more; steps++) {
        assert_true(steps < STEPS_MAX);
        write_row(store, 0, true);
        write_row(store, steps * 7 % ROWS, steps % 3 != 0);
        if (steps % 8 == 0)
            flush(store);
        enum err err = kv_purge_step(the_lane(), store->kv, SPARE_BYTES, &more);
        assert_true(err == OK || err == ERR_BUSY);
        (void)usleep(2000);
    }
    assert_int_equal(count_dead(at_start), 0);
}

static void readers_and_a_lack_of_space_hold_a_purge_up(void **state)
{
    struct store *store = *state;
    struct kv_snapshot *snapshot = kv_snapshot_new(store->kv);
    kill_some(store, 997);
    kv_purge_begin(the_lane(), store->kv);
    assert_int_equal(take_steps(store, SPARE_BYTES, 3), ERR_BUSY);
    kv_snapshot_free(snapshot);
    assert_int_equal(take_steps(store, 100, 3), ERR_NO_SPACE);
    struct kv_iterator *iterator =
        kv_iterator_new(the_lane(), store->kv, NULL, slice_of(NULL, 0), slice_of(NULL, 0));
    kv_iterator_seek(iterator, slice_of(NULL, 0));
    assert_true(kv_iterator_value(iterator).bytes > 0);
    assert_int_equal(take_steps(store, SPARE_BYTES, 3), ERR_BUSY);
    assert_true(count_dead(store) > 0);
    kv_iterator_free(iterator);
    assert_int_equal(take_steps(store, SPARE_BYTES, 3000), OK);
    assert_int_equal(count_dead(store), 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(deleted_and_replaced_values_leave_the_files_even_after_a_restart),
        TEST(only_what_holds_dead_values_is_rewritten),
        TEST(a_purge_ends_while_rows_keep_changing),
        TEST(readers_and_a_lack_of_space_hold_a_purge_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
