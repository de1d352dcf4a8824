/* RocksDB stores on a disk that runs full at each of their writes in turn. */
#include "base/log.h"
#include "fixture.h"
#include <errno.h>
#include <glob.h>
#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>

FIXTURE_LANE

enum { ROWS = 400, VALUE_BYTES = 6000, WAIT_MS_MAX = 60000 };

static _Atomic int writes_left = INT_MAX;
static _Atomic int refusal = ENOSPC;
static _Atomic int refused_file;
static _Atomic size_t written_bytes;

static _Atomic bool refuses_compactions;

static bool is_compaction_thread(void)
{
    char name[16] = "";
    return prctl(PR_GET_NAME, name) == 0 && strncmp(name, "rocksdb:low", 11) == 0;
}

static bool is_manifest(int file)
{
    AUTO_STRING link = mem_format("/proc/self/fd/%d", file);
    char path[PATH_MAX] = "";
    assert_true(readlink(link, path, sizeof path - 1) > 0);
    return strstr(path, "/MANIFEST-") != NULL;
}

/* In place of libc's. The last one that finds space writes a half, as on a real disk. */
/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
ssize_t pwrite(int file, const void *data, size_t bytes, off_t offset)
{
    int left = atomic_fetch_sub(&writes_left, 1);
    written_bytes += bytes;
    if (left > 0 && !(refuses_compactions && is_compaction_thread() && !is_manifest(file)))
        return syscall(SYS_pwrite64, file, data, left == 1 ? bytes / 2 : bytes, offset);
    refused_file = file;
    errno = refusal;
    return -1;
}

static _Atomic int warnings;

static void count_warning(void *context, enum log_level level, const char *line)
{
    (void)context;
    warnings += level == LOG_WARN && strstr(line, "no space") != NULL;
}

static struct kv *open_store(const char *path)
{
    struct kv *kv = NULL;
    const struct kv_options options = {.create = true, .blob_bytes_min = 4096};
    writes_left = INT_MAX;
    assert_int_equal(kv_open(kv_provider_rocks(), the_lane(), path, &options, &kv), OK);
    return kv;
}

/* Every second one is in a blob file. */
static struct slice value_of(uint32_t row, uint8_t value[VALUE_BYTES])
{
    memset(value, (int)row, VALUE_BYTES);
    return slice_of(value, row % 2 == 0 ? VALUE_BYTES : VALUE_BYTES / 2);
}

static void put_rows(struct kv *kv)
{
    uint8_t value[VALUE_BYTES];
    for (uint32_t row = 0; row < ROWS; row++)
        put(kv, slice_of(&row, sizeof row), value_of(row, value));
}

static void require_rows(struct kv *kv)
{
    uint8_t value[VALUE_BYTES];
    for (uint32_t row = 0; row < ROWS; row++) {
        AUTO_VALUE(bytes) found = {.max = VALUE_BYTES};
        assert_int_equal(kv_get(the_lane(), kv, slice_of(&row, sizeof row), &found), OK);
        assert_true(slice_equal(bytes_slice(&found), value_of(row, value)));
    }
}

struct job {
    struct kv *kv;
    pthread_t thread;
    enum err err;
    _Atomic bool done;
};

static void *flush(void *argument)
{
    struct job *job = argument;
    job->err = kv_flush(the_lane(), job->kv);
    job->done = true;
    return NULL;
}

static void *compact(void *argument)
{
    struct job *job = argument;
    bool more = false;
    job->err = kv_reclaim(the_lane(), job->kv, SLICE_LITERAL("\0"), SLICE_LITERAL("\xff\xff"),
                          UINT32_MAX, &more);
    job->done = true;
    return NULL;
}

/* Until it is done or waits. */
static void run(struct job *job, void *(*function)(void *), int writes)
{
    kv_wait_for_space(job->kv, true);
    writes_left = writes;
    assert_int_equal(pthread_create(&job->thread, NULL, function, job), 0);
    for (int ms = 0; !job->done && !kv_is_starved(job->kv); ms++) {
        assert_true(ms < WAIT_MS_MAX);
        usleep(1000);
    }
}

struct outcome {
    int refused_count, starved_count, starved_manifest_count, failed_count;
};

/* False: there was space for all of it. */
static bool serve_beside(void *(*function)(void *), int writes, struct outcome *outcome)
{
    char *directory = directory_new();
    struct job job = {.kv = open_store(directory)};
    put_rows(job.kv);
    if (function == compact)
        assert_int_equal(kv_flush(the_lane(), job.kv), OK);
    run(&job, function, writes);
    bool refused = writes_left < 0;
    outcome->refused_count += refused;
    outcome->starved_count += kv_is_starved(job.kv);
    outcome->starved_manifest_count += kv_is_starved(job.kv) && is_manifest(refused_file);
    put_text(job.kv, "meanwhile", "written");
    require_rows(job.kv);

    writes_left = INT_MAX;
    assert_int_equal(pthread_join(job.thread, NULL), 0);
    outcome->failed_count += job.err != OK;
    assert_false(kv_is_starved(job.kv));
    assert_int_equal(kv_flush(the_lane(), job.kv), OK);
    kv_close(job.kv);

    struct kv *kv = open_store(directory);
    require_rows(kv);
    holds(kv, "meanwhile", "written");
    kv_close(kv);
    directory_remove(directory);
    return refused;
}

static struct outcome at_each_write(void *(*function)(void *))
{
    struct outcome outcome = {0};
    for (int writes = 0; serve_beside(function, writes, &outcome); writes++)
        refusal = refusal == ENOSPC ? EDQUOT : ENOSPC;
    return outcome;
}

static void a_flush_waits_for_space_while_the_store_serves(void **state)
{
    (void)state;
    warnings = 0;
    struct outcome outcome = at_each_write(flush);
    assert_int_equal(warnings, outcome.starved_count);
    assert_in_range(outcome.starved_manifest_count, 1, outcome.starved_count - 2);
    assert_int_equal(outcome.starved_count, outcome.refused_count);
    assert_int_equal(outcome.failed_count, 0);
}

static void a_compaction_gives_up_its_output_while_the_store_serves(void **state)
{
    (void)state;
    struct outcome outcome = at_each_write(compact);
    assert_true(outcome.starved_count > 0);
    assert_int_equal(outcome.starved_count, outcome.starved_manifest_count);
}

static void a_wait_can_be_ended_and_loses_nothing_that_was_flushed(void **state)
{
    (void)state;
    bool starved = true;
    for (int writes = 0; starved; writes++) {
        char *directory = directory_new();
        struct job job = {.kv = open_store(directory)};
        put_rows(job.kv);
        assert_int_equal(kv_flush(the_lane(), job.kv), OK);
        put_rows(job.kv);
        run(&job, flush, writes);
        starved = kv_is_starved(job.kv);
        kv_wait_for_space(job.kv, false);
        assert_int_equal(pthread_join(job.thread, NULL), 0);
        assert_int_equal(job.err, starved ? ERR_NO_SPACE : OK);
        kv_close(job.kv);
        struct kv *kv = open_store(directory);
        require_rows(kv);
        kv_close(kv);
        directory_remove(directory);
    }
}

/* The index of a drive. */
static void a_store_that_does_not_wait_is_read_and_recovers_by_itself(void **state)
{
    (void)state;
    char *directory = directory_new();
    struct kv *kv = open_store(directory);
    put_rows(kv);
    refusal = EDQUOT;
    writes_left = 1;
    assert_int_equal(kv_flush(the_lane(), kv), ERR_NO_SPACE);
    require_rows(kv);
    writes_left = INT_MAX;
    for (int ms = 0; kv_flush(the_lane(), kv) != OK; ms += 10) {
        assert_true(ms < WAIT_MS_MAX);
        usleep(10000);
    }
    kv_close(kv);
    kv = open_store(directory);
    require_rows(kv);
    kv_close(kv);
    directory_remove(directory);
}

/* More often than RocksDB tolerates in level 0, where it would block for good. */
static void flush_many_times(struct kv *kv)
{
    for (unsigned i = 0; i < 40; i++) {
        put_text(kv, "a", "first");
        put_text(kv, "z", "last");
        assert_int_equal(kv_flush(the_lane(), kv), OK);
    }
}

static void flushes_continue_while_no_compaction_fits(void **state)
{
    (void)state;
    char *directory = directory_new();
    refusal = ENOSPC;
    refuses_compactions = true;
    for (unsigned starts = 0; starts < 2; starts++) {
        struct kv *kv = open_store(directory);
        kv_set_short_of_space(kv, true);
        flush_many_times(kv);
        for (int ms = 0; !kv_compaction_failed(kv); ms++) {
            assert_true(ms < WAIT_MS_MAX);
            usleep(1000);
        }
        kv_close(kv);
    }
    refuses_compactions = false;
    struct kv *kv = open_store(directory);
    holds(kv, "z", "last");
    kv_close(kv);
    directory_remove(directory);
}

enum { LONG_ROWS = 6000, LONG_KEY_BYTES = 1024, SPARE_BYTES = 1 << 20 };

/* In no order, and with no common prefixes. */
static struct slice long_key(uint32_t row, uint8_t key[LONG_KEY_BYTES])
{
    uint32_t scattered = row * 2654435761U;
    memset(key, (int)row, LONG_KEY_BYTES);
    memcpy(key, &scattered, sizeof scattered);
    return slice_of(key, LONG_KEY_BYTES);
}

static void compact_in_steps(struct kv *kv)
{
    for (bool more = true; more;) {
        written_bytes = 0;
        assert_int_equal(kv_compact_step(the_lane(), kv, SPARE_BYTES, &more), OK);
        assert_in_range(written_bytes, 0, SPARE_BYTES);
    }
}

/* The tombstones of each flush are spread over all tables, which are six times the space. */
static void steps_free_deleted_rows_within_the_space_that_they_are_given(void **state)
{
    (void)state;
    char *directory = directory_new();
    struct kv *kv = NULL;
    const struct kv_options options = {
        .create = true, .blob_bytes_min = 4096, .disk_bytes = 64 << 20, .compacts_in_steps = true};
    uint8_t key[LONG_KEY_BYTES];
    writes_left = INT_MAX;
    assert_int_equal(kv_open(kv_provider_rocks(), the_lane(), directory, &options, &kv), OK);
    for (uint32_t row = 0; row < LONG_ROWS; row++) {
        put(kv, long_key(row, key), SLICE_LITERAL("value"));
        if (row % 500 == 499) {
            assert_int_equal(kv_flush(the_lane(), kv), OK);
            compact_in_steps(kv);
        }
    }
    assert_false(kv_has_garbage(the_lane(), kv));
    uint64_t full_bytes = kv_disk_bytes(kv);
    for (uint32_t part = 0; part < 5; part++) {
        AUTO(kv_batch) batch = kv_batch_new(kv);
        for (uint32_t row = part; row < LONG_ROWS; row += 10)
            kv_batch_delete(batch, long_key(row, key));
        assert_int_equal(kv_write(the_lane(), kv, batch), OK);
        assert_int_equal(kv_flush(the_lane(), kv), OK);
        assert_true(kv_has_garbage(the_lane(), kv));
        assert_int_equal(kv_compact_step(the_lane(), kv, 4096, &(bool){false}), ERR_NO_SPACE);
        compact_in_steps(kv);
        assert_false(kv_has_garbage(the_lane(), kv));
    }
    assert_in_range(kv_disk_bytes(kv), 0, full_bytes / 10 * 6);
    for (uint32_t row = 0; row < LONG_ROWS; row++) {
        AUTO_VALUE(bytes) found = {.max = VALUE_BYTES};
        assert_int_equal(kv_get(the_lane(), kv, long_key(row, key), &found),
                         row % 10 < 5 ? ERR_NOT_FOUND : OK);
    }
    kv_close(kv);
    directory_remove(directory);
}

static void *look_up_until_done(void *argument)
{
    struct job *job = argument;
    uint8_t key[LONG_KEY_BYTES];
    for (uint32_t row = 0; !job->done; row++) {
        AUTO_VALUE(bytes) found = {.max = VALUE_BYTES};
        (void)kv_get(the_lane(), job->kv, long_key(row % LONG_ROWS, key), &found);
    }
    return NULL;
}

static void a_step_returns_the_space_of_its_inputs_despite_lookups(void **state)
{
    (void)state;
    char *directory = directory_new();
    AUTO_STRING pattern = mem_format("%s/*.sst", directory);
    const struct kv_options options = {
        .create = true, .blob_bytes_min = 4096, .compacts_in_steps = true};
    struct job job = {0};
    uint8_t key[LONG_KEY_BYTES];
    writes_left = INT_MAX;
    assert_int_equal(kv_open(kv_provider_rocks(), the_lane(), directory, &options, &job.kv), OK);
    assert_int_equal(pthread_create(&job.thread, NULL, look_up_until_done, &job), 0);
    size_t tables_max = 0;
    for (unsigned round = 0; round < 30; round++) {
        glob_t tables;
        put(job.kv, long_key(0, key), SLICE_LITERAL("value"));
        assert_int_equal(kv_flush(the_lane(), job.kv), OK);
        assert_int_equal(kv_compact_step(the_lane(), job.kv, SPARE_BYTES, &(bool){false}), OK);
        assert_int_equal(glob(pattern, 0, NULL, &tables), 0);
        tables_max = tables.gl_pathc > tables_max ? tables.gl_pathc : tables_max;
        globfree(&tables);
    }
    job.done = true;
    assert_int_equal(pthread_join(job.thread, NULL), 0);
    assert_int_equal(tables_max, 1);
    kv_close(job.kv);
    directory_remove(directory);
}

static void delete_eighths(struct kv *kv, uint32_t from, uint32_t to)
{
    AUTO(kv_batch) batch = kv_batch_new(kv);
    for (uint32_t row = 0; row < LONG_ROWS; row++) {
        if (row % 8 >= from && row % 8 < to)
            kv_batch_delete(batch, slice_of(&row, sizeof row));
    }
    assert_int_equal(kv_write(the_lane(), kv, batch), OK);
    assert_int_equal(kv_flush(the_lane(), kv), OK);
}

/* One table has three times the space, as after others have filled a large drive. */
static void a_step_that_fits_only_as_rows_cancel_is_tried_but_not_repeated(void **state)
{
    (void)state;
    char *directory = directory_new();
    struct kv *kv = NULL;
    const struct kv_options options = {
        .create = true, .blob_bytes_min = 4096, .compacts_in_steps = true};
    uint8_t value[3 * SPARE_BYTES / LONG_ROWS] = {0};
    bool more = false;
    writes_left = INT_MAX;
    assert_int_equal(kv_open(kv_provider_rocks(), the_lane(), directory, &options, &kv), OK);
    for (uint32_t row = 0; row < LONG_ROWS; row++)
        put(kv, slice_of(&row, sizeof row), slice_of(value, sizeof value));
    assert_int_equal(kv_flush(the_lane(), kv), OK);
    delete_eighths(kv, 0, 4);
    for (unsigned attempt = 0; attempt < 3; attempt++) {
        written_bytes = 0;
        assert_int_equal(kv_compact_step(the_lane(), kv, SPARE_BYTES, &more), ERR_NO_SPACE);
        assert_in_range(written_bytes, 0, attempt == 0 ? SPARE_BYTES : 0);
    }
    delete_eighths(kv, 4, 6);
    compact_in_steps(kv);
    assert_in_range(kv_disk_bytes(kv), 0, SPARE_BYTES);
    for (uint32_t row = 0; row < LONG_ROWS; row++) {
        AUTO_VALUE(bytes) found = {.max = VALUE_BYTES};
        assert_int_equal(kv_get(the_lane(), kv, slice_of(&row, sizeof row), &found),
                         row % 8 < 6 ? ERR_NOT_FOUND : OK);
    }
    kv_close(kv);
    directory_remove(directory);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_flush_waits_for_space_while_the_store_serves),
        cmocka_unit_test(a_compaction_gives_up_its_output_while_the_store_serves),
        cmocka_unit_test(a_wait_can_be_ended_and_loses_nothing_that_was_flushed),
        cmocka_unit_test(a_store_that_does_not_wait_is_read_and_recovers_by_itself),
        cmocka_unit_test(flushes_continue_while_no_compaction_fits),
        cmocka_unit_test(steps_free_deleted_rows_within_the_space_that_they_are_given),
        cmocka_unit_test(a_step_returns_the_space_of_its_inputs_despite_lookups),
        cmocka_unit_test(a_step_that_fits_only_as_rows_cancel_is_tried_but_not_repeated),
    };
    log_set_sink(count_warning, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
