/* What only RocksDB can show: killed processes, damaged files, values that are not in memory. */
#include "base/encode.h"
#include "base/log.h"
#include "fixture.h"
#include <dirent.h>
#include <fcntl.h>
#include <glob.h>
#include <signal.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>

FIXTURE_LANE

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

enum { WINDOW = 100 };

static const struct kv_options small = {.create = true, .write_buffer_bytes = 64 << 10};

/* Batch n puts "number" = n and row n, and deletes row n - WINDOW: after any prefix exactly the
 * last WINDOW rows are there. After each flush the number is reported. Never returns. */
static void write_until_killed(const char *path, int report)
{
    struct kv *kv = NULL;
    if (kv_open(kv_provider_rocks(), the_lane(), path, &small, &kv) != OK)
        _exit(1);
    struct kv_batch *batch = kv_batch_new(kv);
    for (uint32_t number = 1;; number++) {
        uint32_t key = __builtin_bswap32(number), old = __builtin_bswap32(number - WINDOW);
        uint8_t value[300];
        memset(value, (int)number, sizeof value);
        kv_batch_clear(batch);
        kv_batch_put(batch, SLICE_LITERAL("number"), slice_of(&number, sizeof number));
        kv_batch_put(batch, slice_of(&key, sizeof key), slice_of(value, sizeof value));
        if (number > WINDOW)
            kv_batch_delete(batch, slice_of(&old, sizeof old));
        if (kv_write(the_lane(), kv, batch) != OK)
            _exit(2);
        if (number % 700 != 0)
            continue;
        if (kv_flush(the_lane(), kv) != OK)
            _exit(3);
        if (write(report, &number, sizeof number) != sizeof number)
            _exit(4);
    }
}

static uint32_t number_of(struct kv *kv)
{
    AUTO_VALUE(bytes) value = {.max = 100};
    uint32_t number = 0;
    if (kv_get(the_lane(), kv, SLICE_LITERAL("number"), &value) == OK)
        memcpy(&number, value.data, sizeof number);
    return number;
}

static void check_prefix(struct kv *kv, uint32_t number)
{
    uint32_t expected = number > WINDOW ? number - WINDOW + 1 : 1;
    AUTO(kv_iterator) rows =
        kv_iterator_new(the_lane(), kv, NULL, slice_of(NULL, 0), SLICE_LITERAL("number"));
    for (kv_iterator_seek(rows, slice_of(NULL, 0)); kv_iterator_valid(rows);
         kv_iterator_next(rows)) {
        uint32_t key = __builtin_bswap32(expected);
        assert_true(slice_equal(kv_iterator_key(rows), slice_of(&key, sizeof key)));
        assert_int_equal(kv_iterator_value(rows).data[299], expected & 0xff);
        expected++;
    }
    assert_int_equal(kv_iterator_error(rows), OK);
    assert_int_equal(expected, number + 1);
}

/* First of the tests: the children must not inherit a RocksDB that has lost its threads. The parent
 * looks at the stores only when all are dead. */
static void a_killed_process_leaves_a_prefix_that_holds_its_last_flush(void **state)
{
    (void)state;
    enum { CHILDREN = 4 };
    char *directory = directory_new();
    char *paths[CHILDREN];
    uint32_t flushed[CHILDREN] = {0};
    for (int i = 0; i < CHILDREN; i++) {
        int ends[2];
        paths[i] = mem_format("%s/%d", directory, i);
        assert_int_equal(pipe(ends), 0);
        pid_t child = fork();
        if (child == 0)
            write_until_killed(paths[i], ends[1]);
        close(ends[1]);
        for (int j = 0; j < 4; j++)
            assert_int_equal(read(ends[0], &flushed[i], sizeof flushed[i]), sizeof flushed[i]);
        usleep((useconds_t)(i * 1700)); /* die at some point between two flushes */
        assert_int_equal(kill(child, SIGKILL), 0);
        int status = 0;
        assert_int_equal(waitpid(child, &status, 0), child);
        assert_true(WIFSIGNALED(status));
        while (read(ends[0], &flushed[i], sizeof flushed[i]) > 0)
            continue;
        close(ends[0]);
    }
    for (int i = 0; i < CHILDREN; i++) {
        struct kv *kv = open_store(paths[i], &small);
        uint32_t number = number_of(kv);
        assert_true(number >= flushed[i]);
        check_prefix(kv, number);
        assert_int_equal(kv_verify(the_lane(), kv), OK);
        kv_close(kv);
        mem_free(paths[i]);
    }
    directory_remove(directory);
}

static void closing_does_not_flush(void **state)
{
    (void)state;
    char *directory = directory_new();
    struct kv *kv = open_store(directory, &small);
    put_text(kv, "a", "flushed");
    assert_int_equal(kv_flush(the_lane(), kv), OK);
    put_text(kv, "a", "not flushed");
    kv_close(kv);
    kv = open_store(directory, &small);
    holds(kv, "a", "flushed");
    kv_close(kv);
    directory_remove(directory);
}

static void what_is_not_in_memory_would_block(void **state)
{
    (void)state;
    static const size_t sizes[] = {100, 100000}; /* in a table; in a blob file */
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        char *directory = directory_new();
        const struct kv_options options = {.create = true, .blob_bytes_min = 4096};
        uint8_t *value = mem_alloc(sizes[i]);
        struct kv *kv = open_store(directory, &options);
        put(kv, SLICE_LITERAL("a"), slice_of(value, sizes[i]));
        assert_int_equal(kv_flush(the_lane(), kv), OK);
        kv_close(kv);
        kv = open_store(directory, &options);
        AUTO_VALUE(bytes) found = {.max = KV_VALUE_BYTES_MAX};
        assert_int_equal(kv_try_get(kv, SLICE_LITERAL("a"), &found), ERR_WOULD_BLOCK);
        assert_int_equal(kv_get(the_lane(), kv, SLICE_LITERAL("a"), &found), OK);
        bytes_clear(&found);
        assert_int_equal(kv_try_get(kv, SLICE_LITERAL("a"), &found), OK);
        assert_true(slice_equal(bytes_slice(&found), slice_of(value, sizes[i])));
        /* Waiting on the disk was no failure. */
        put_text(kv, "b", "1");
        kv_close(kv);
        mem_free(value);
        directory_remove(directory);
    }
}

/* --- what opening makes durable --- */

static char synced_path[4096]; /* of the newest fsync by this program or RocksDB */

/* In front of the C library's: says what was synced. */
int fsync(int file)
{
    char link[64];
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    ssize_t bytes = readlink(link, synced_path, sizeof synced_path - 1);
    synced_path[bytes < 0 ? 0 : bytes] = '\0';
    return (int)syscall(SYS_fsync, file);
}

static void the_name_of_a_store_is_durable(void **state)
{
    (void)state;
    char *directory = directory_new();
    AUTO_STRING path = mem_format("%s/store", directory);
    AUTO_STRING copy = mem_format("%s/copy", directory);
    struct kv *kv = open_store(path, &small);
    assert_string_equal(synced_path, directory);
    synced_path[0] = '\0';
    assert_int_equal(kv_checkpoint(the_lane(), kv, copy), OK);
    assert_string_equal(synced_path, directory);
    kv_close(kv);
    directory_remove(directory);
}

/* Invert a byte in the middle of each file with this suffix. */
static void damage(const char *directory, const char *suffix)
{
    DIR *entries = opendir(directory);
    int count = 0;
    for (struct dirent *entry = readdir(entries); entry != NULL; entry = readdir(entries)) {
        const char *dot = strrchr(entry->d_name, '.');
        if (dot == NULL || strcmp(dot, suffix) != 0)
            continue;
        AUTO_STRING path = mem_format("%s/%s", directory, entry->d_name);
        int file = open(path, O_RDWR | O_CLOEXEC);
        off_t middle = lseek(file, 0, SEEK_END) / 2;
        uint8_t byte = 0;
        assert_int_equal(pread(file, &byte, 1, middle), 1);
        byte = (uint8_t)~byte;
        assert_int_equal(pwrite(file, &byte, 1, middle), 1);
        close(file);
        count++;
    }
    closedir(entries);
    assert_true(count > 0);
}

static void damage_is_found_and_ends_writing(void **state)
{
    (void)state;
    static const struct {
        const char *suffix;
        size_t value_bytes;
    } cases[] = {{".sst", 1000}, {".blob", 50000}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char *directory = directory_new();
        const struct kv_options options = {.create = true, .blob_bytes_min = 4096};
        uint8_t *value = mem_alloc(cases[i].value_bytes);
        struct kv *kv = open_store(directory, &options);
        for (uint32_t key = 0; key < 100; key++)
            put(kv, slice_of(&key, sizeof key), slice_of(value, cases[i].value_bytes));
        assert_int_equal(kv_flush(the_lane(), kv), OK);
        kv_close(kv);
        damage(directory, cases[i].suffix);
        log_set_sink(ignore_line, NULL);
        kv = open_store(directory, &options);
        put_text(kv, "still", "works");
        assert_int_equal(kv_verify(the_lane(), kv), ERR_CORRUPT);
        AUTO(kv_batch) batch = kv_batch_new(kv);
        kv_batch_put(batch, SLICE_LITERAL("a"), SLICE_LITERAL("1"));
        assert_int_equal(kv_write(the_lane(), kv, batch), ERR_CORRUPT);
        assert_int_equal(kv_flush(the_lane(), kv), ERR_CORRUPT);
        kv_batch_free(TAKE(batch));
        kv_close(kv);
        log_set_sink(NULL, NULL);
        mem_free(value);
        directory_remove(directory);
    }
}

static void a_store_that_lost_its_head_is_not_made_anew(void **state)
{
    (void)state;
    char *directory = directory_new();
    struct kv *kv = open_store(directory, &small);
    put_text(kv, "a", "1");
    assert_int_equal(kv_flush(the_lane(), kv), OK);
    kv_close(kv);
    AUTO_STRING current = mem_format("%s/CURRENT", directory);
    assert_int_equal(unlink(current), 0);
    log_set_sink(ignore_line, NULL);
    kv = NULL;
    assert_int_equal(kv_open(kv_provider_rocks(), the_lane(), directory, &small, &kv), ERR_CORRUPT);
    log_set_sink(NULL, NULL);
    assert_null(kv);
    directory_remove(directory);
}

/* A table's footer has the checksum type in its first byte and ends with the format version u32 and
 * a magic number u64. Whatever RocksDB is linked, release 7.8 must be able to read it. */
static void tables_are_written_in_format_version_5(void **state)
{
    enum { FOOTER_BYTES = 53, CHECKSUM_XXH3 = 4 };
    (void)state;
    char *directory = directory_new();
    struct kv *kv = open_store(directory, &small);
    put_text(kv, "a", "1");
    assert_int_equal(kv_flush(the_lane(), kv), OK);
    kv_close(kv);

    AUTO_STRING pattern = mem_format("%s/*.sst", directory);
    glob_t tables;
    assert_int_equal(glob(pattern, 0, NULL, &tables), 0);
    int file = open(tables.gl_pathv[0], O_RDONLY | O_CLOEXEC);
    uint8_t footer[FOOTER_BYTES];
    assert_true(lseek(file, -FOOTER_BYTES, SEEK_END) > 0);
    assert_int_equal(read(file, footer, sizeof footer), sizeof footer);
    assert_int_equal(footer[0], CHECKSUM_XXH3);
    assert_int_equal(load_u32(footer + FOOTER_BYTES - 12), 5);
    close(file);
    globfree(&tables);
    directory_remove(directory);
}

/* --- shortages --- */

/* No file can be opened until the former limit is set again. */
static struct rlimit take_descriptors(void)
{
    struct rlimit former;
    int next = open("/", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    assert_true(next > 0);
    assert_int_equal(close(next), 0);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &former), 0);
    struct rlimit none = {.rlim_cur = (rlim_t)next, .rlim_max = former.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &none), 0);
    return former;
}

static enum err write_text(struct kv *kv, const char *key, const char *value)
{
    AUTO(kv_batch) batch = kv_batch_new(kv);
    kv_batch_put(batch, slice_of_text(key), slice_of_text(value));
    return kv_write(the_lane(), kv, batch);
}

static void a_store_goes_on_after_a_shortage(void **state)
{
    (void)state;
    static const struct kv_options options = {.create = true, .resumes = true};
    char *directory = directory_new();
    struct kv *kv = open_store(directory, &options);
    put_text(kv, "a", "1");
    assert_int_equal(kv_flush(the_lane(), kv), OK);
    put_text(kv, "a", "2");
    put_text(kv, "b", "1");
    log_set_sink(ignore_line, NULL);
    struct rlimit limit = take_descriptors();
    assert_int_equal(kv_flush(the_lane(), kv), ERR_BUSY);
    assert_int_equal(write_text(kv, "c", "1"), ERR_BUSY);
    holds(kv, "b", "1");
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    struct kv_iterator *reader =
        kv_iterator_new(the_lane(), kv, NULL, slice_of(NULL, 0), slice_of(NULL, 0));
    assert_int_equal(write_text(kv, "c", "1"), ERR_BUSY); /* not from under a reader */
    kv_iterator_free(reader);
    assert_int_equal(write_text(kv, "c", "1"), OK);
    log_set_sink(NULL, NULL);
    for (int life = 0; life < 2; life++) {
        holds(kv, "a", "2");
        holds(kv, "b", "1");
        holds(kv, "c", "1");
        assert_int_equal(kv_flush(the_lane(), kv), OK);
        kv_close(kv);
        kv = open_store(directory, &options);
    }
    kv_close(kv);
    directory_remove(directory);
}

/* The Raft log has the rest. */
static void a_store_that_does_not_resume_goes_on_once_it_is_opened_again(void **state)
{
    (void)state;
    char *directory = directory_new();
    struct kv *kv = open_store(directory, &small);
    put_text(kv, "a", "1");
    assert_int_equal(kv_flush(the_lane(), kv), OK);
    put_text(kv, "a", "2");
    struct rlimit limit = take_descriptors();
    assert_int_equal(kv_flush(the_lane(), kv), ERR_BUSY);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    assert_int_equal(write_text(kv, "b", "1"), ERR_BUSY);
    kv_close(kv);
    kv = open_store(directory, &small);
    holds(kv, "a", "1");
    put_text(kv, "b", "1");
    kv_close(kv);
    directory_remove(directory);
}

enum { VALUES = 12000, VALUE_BYTES = 8000 };

static void put_or_delete(struct kv *kv, uint32_t from, uint32_t step, bool puts)
{
    static uint8_t value[VALUE_BYTES];
    AUTO(kv_batch) batch = kv_batch_new(kv);
    for (uint32_t i = from; i < VALUES; i += step) {
        uint32_t key = __builtin_bswap32(i);
        memset(value, (int)i, sizeof value);
        if (puts)
            kv_batch_put(batch, slice_of(&key, sizeof key), slice_of(value, sizeof value));
        else
            kv_batch_delete(batch, slice_of(&key, sizeof key));
        if (kv_batch_count(batch) < 1000 && i + step < VALUES)
            continue;
        assert_int_equal(kv_write(the_lane(), kv, batch), OK);
        kv_batch_clear(batch);
    }
    assert_int_equal(kv_flush(the_lane(), kv), OK);
}

/* Every second one lives, so no file is without. */
static void require_odd_ones(struct kv *kv)
{
    for (uint32_t i = 0; i < VALUES; i++) {
        uint32_t key = __builtin_bswap32(i);
        AUTO_VALUE(bytes) value = {.max = VALUE_BYTES};
        enum err err = kv_get(the_lane(), kv, slice_of(&key, sizeof key), &value);
        assert_int_equal(err, i % 2 == 0 ? ERR_NOT_FOUND : OK);
        if (err == OK)
            assert_true(value.bytes == VALUE_BYTES && value.data[VALUE_BYTES - 1] == (uint8_t)i);
    }
}

static void space_of_deleted_values_comes_back_with_little_to_spare(void **state)
{
    (void)state;
    char *directory = directory_new();
    struct kv_options options = {.create = true, .blob_bytes_min = 4096};
    struct kv *kv = open_store(directory, &options);
    /* Outside of the range, in the oldest file: it stays. */
    static uint8_t other[VALUE_BYTES];
    put(kv, slice_of_text("other"), slice_of(other, sizeof other));
    put_or_delete(kv, 0, 1, true);
    uint64_t full_bytes = kv_disk_bytes(kv);
    put_or_delete(kv, 0, 2, false);
    struct slice from = SLICE_LITERAL("\0"), to = SLICE_LITERAL("\1");
    uint64_t before_bytes = kv_disk_bytes(kv);
    bool more = true;
    /* The caller has to learn that nothing was done, so that it tries again. */
    assert_int_equal(kv_reclaim(the_lane(), kv, from, to, 1 << 20, &more), ERR_NO_SPACE);
    assert_int_equal(kv_delete_count(kv, 0), VALUES / 2);
    assert_int_equal(kv_delete_count(kv, 'o'), 0);
    more = true;
    for (unsigned steps = 0; more && steps < 50; steps++) {
        assert_int_equal(kv_reclaim(the_lane(), kv, from, to, 40 << 20, &more), OK);
        assert_true(kv_disk_bytes(kv) <= before_bytes + (1 << 20));
        before_bytes = kv_disk_bytes(kv);
    }
    assert_false(more);
    assert_true(before_bytes < full_bytes / 100 * 70);
    require_odd_ones(kv);
    kv_close(kv);
    directory_remove(directory);
}

enum { SMALL_ROWS = 40000, SMALL_ROW_BYTES = 1000 }; /* more than is always compacted */

static void change_small_rows(struct kv *kv, uint32_t from, uint32_t to, bool puts)
{
    static const uint8_t value[SMALL_ROW_BYTES];
    AUTO(kv_batch) batch = kv_batch_new(kv);
    for (uint32_t i = from; i < to; i++) {
        uint32_t key = __builtin_bswap32(i);
        if (puts)
            kv_batch_put(batch, slice_of(&key, sizeof key), slice_of(value, sizeof value));
        else
            kv_batch_delete(batch, slice_of(&key, sizeof key));
    }
    assert_int_equal(kv_write(the_lane(), kv, batch), OK);
    assert_int_equal(kv_flush(the_lane(), kv), OK);
}

static bool shrinks(struct kv *kv, uint64_t below_bytes, unsigned within_ms)
{
    for (unsigned ms = 0; ms < within_ms && kv_disk_bytes(kv) >= below_bytes; ms += 10)
        usleep(10000);
    return kv_disk_bytes(kv) < below_bytes;
}

static void few_deletes_rewrite_a_large_store_only_if_space_is_short(void **state)
{
    (void)state;
    char *directory = directory_new();
    struct kv_options options = {.create = true, .blob_bytes_min = 4096};
    struct kv *kv = open_store(directory, &options);
    change_small_rows(kv, 0, SMALL_ROWS, true);
    uint64_t bytes = kv_disk_bytes(kv);
    change_small_rows(kv, 0, 500, false);
    assert_false(shrinks(kv, bytes, 1000));
    kv_set_short_of_space(kv, true);
    change_small_rows(kv, 500, 1000, false);
    assert_true(shrinks(kv, bytes - 900 * SMALL_ROW_BYTES, 60000));
    kv_set_short_of_space(kv, false);
    change_small_rows(kv, 1000, 1000 + SMALL_ROWS / 5, false);
    assert_true(shrinks(kv, bytes / 100 * 80, 60000));
    kv_close(kv);
    directory_remove(directory);
}

static void a_span_is_estimated_before_and_after_a_flush(void **state)
{
    (void)state;
    enum { ROWS = 20000, ROW_BYTES = 200 };
    char *directory = directory_new();
    struct kv *kv = open_store(directory, &(struct kv_options){.create = true});
    static uint8_t value[ROW_BYTES];
    for (uint32_t i = 0; i < ROWS; i++) {
        uint32_t key = __builtin_bswap32(i);
        put(kv, slice_of(&key, sizeof key), slice_of(value, sizeof value));
    }
    uint32_t middle = __builtin_bswap32(ROWS / 2);
    struct slice from = SLICE_LITERAL("\0"), to = slice_of(&middle, sizeof middle);
    assert_true(kv_span_bytes(the_lane(), kv, from, to) > 0); /* a memtable's estimate is random */
    assert_int_equal(kv_flush(the_lane(), kv), OK);
    assert_in_range(kv_span_bytes(the_lane(), kv, from, to), ROWS * ROW_BYTES * 4 / 10,
                    ROWS * ROW_BYTES * 6 / 10);
    kv_close(kv);
    directory_remove(directory);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_killed_process_leaves_a_prefix_that_holds_its_last_flush),
        cmocka_unit_test(closing_does_not_flush),
        cmocka_unit_test(a_span_is_estimated_before_and_after_a_flush),
        cmocka_unit_test(what_is_not_in_memory_would_block),
        cmocka_unit_test(the_name_of_a_store_is_durable),
        cmocka_unit_test(damage_is_found_and_ends_writing),
        cmocka_unit_test(a_store_that_lost_its_head_is_not_made_anew),
        cmocka_unit_test(tables_are_written_in_format_version_5),
        cmocka_unit_test(a_store_goes_on_after_a_shortage),
        cmocka_unit_test(a_store_that_does_not_resume_goes_on_once_it_is_opened_again),
        cmocka_unit_test(space_of_deleted_values_comes_back_with_little_to_spare),
        cmocka_unit_test(few_deletes_rewrite_a_large_store_only_if_space_is_short),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
