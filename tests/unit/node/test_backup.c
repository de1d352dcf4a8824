/* The backup format under every small damage, and the rules of the schedule
 * (docs/operate/backup.md). */
#include "backup_schedule.h"
#include "base/mem.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static const struct backup_keys keys = {.backup = {5, 5, 5}, .seal = {7, 7, 7}};
#define PASSPHRASE SLICE_LITERAL("correct horse battery")

/* --- the file --- */

/* Three frames of equal size. Returns that size. */
static size_t write_file(struct bytes *file)
{
    struct backup_header header = {.format_version = 7, .key = {.cost_log2 = 1, .salt = {9}}};
    AUTO_VALUE(backup_cipher) cipher = {0};
    assert_int_equal(backup_key_wrap(PASSPHRASE, &keys, &header.key), OK);
    backup_header_encode(&header, file);
    size_t header_bytes = file->bytes;
    backup_cipher_init(&cipher, keys.backup, bytes_slice(file));
    backup_frame_seal(&cipher, SLICE_LITERAL("ab"), false, file);
    backup_frame_seal(&cipher, SLICE_LITERAL("cd"), false, file);
    backup_frame_seal(&cipher, SLICE_LITERAL("ef"), true, file);
    return (file->bytes - header_bytes) / 3;
}

static enum err read_file(struct slice file, struct slice passphrase)
{
    struct backup_header header;
    struct slice encoded;
    struct backup_keys unwrapped;
    AUTO_VALUE(backup_cipher) cipher = {0};
    AUTO_VALUE(bytes) rows = {.max = META_ROWS_BYTES_MAX};
    TRY(backup_header_decode(file, &header, &encoded));
    TRY(backup_key_unwrap(passphrase, &header.key, &unwrapped));
    assert_memory_equal(&unwrapped, &keys, sizeof keys);
    backup_cipher_init(&cipher, unwrapped.backup, encoded);
    file = slice_skip(file, encoded.bytes);
    for (bool last = false; !last;)
        TRY(backup_frame_open(&cipher, &file, &rows, &last));
    assert_true(slice_equal_text(bytes_slice(&rows), "abcdef"));
    return OK;
}

static void no_damaged_file_is_read_or_blamed_on_the_passphrase(void **unused)
{
    (void)unused;
    AUTO_VALUE(bytes) file = {.max = 4096};
    size_t frame = write_file(&file);
    assert_int_equal(read_file(bytes_slice(&file), PASSPHRASE), OK);
    assert_int_equal(read_file(bytes_slice(&file), SLICE_LITERAL("another one")), ERR_MISMATCH);
    for (size_t at = 0; at < file.bytes; at++) {
        assert_int_not_equal(read_file(slice_of(file.data, at), PASSPHRASE), OK);
        file.data[at] ^= 0x80;
        enum err err = read_file(bytes_slice(&file), PASSPHRASE);
        assert_true(err != OK && err != ERR_MISMATCH);
        file.data[at] ^= 0x80;
    }
    uint8_t *second = file.data + file.bytes - 2 * frame;
    memcpy(second, second + frame, frame); /* the middle frame is dropped */
    assert_int_equal(read_file(bytes_slice(&file), PASSPHRASE), ERR_CORRUPT);
}

static enum err unwrap_with(const char *wrapping, const char *given)
{
    struct backup_wrapped_key wrapped = {.cost_log2 = 1, .salt = {9}};
    struct backup_keys unwrapped;
    assert_int_equal(backup_key_wrap(slice_of_text(wrapping), &keys, &wrapped), OK);
    TRY(backup_key_unwrap(slice_of_text(given), &wrapped, &unwrapped));
    assert_memory_equal(&unwrapped, &keys, sizeof keys);
    return OK;
}

static void a_padded_passphrase_and_the_typed_one_open_the_same_backups(void **unused)
{
    (void)unused;
    static const char *const padded[] = {"\xef\xbb\xbfmy words", "my words ",
                                         "my words\n",           "my words\r\n",
                                         "my words \n",          "\xef\xbb\xbfmy words \r\n"};
    for (size_t i = 0; i < sizeof padded / sizeof padded[0]; i++) {
        assert_int_equal(unwrap_with(padded[i], padded[i]), OK);
        assert_int_equal(unwrap_with(padded[i], "my words"), OK);
        assert_int_equal(unwrap_with("my words", padded[i]), OK);
        assert_int_equal(unwrap_with(padded[i], "mywords"), ERR_MISMATCH);
    }
    assert_int_equal(unwrap_with("\t my words\n\n\n", "\t my words\n\n\n"), OK);
}

/* --- the schedule --- */

#define HOUR_MS UINT64_C(3600000)
#define THEN_MS (1000 * HOUR_MS)

/* An hourly backup succeeded `age_ms` ago, and a block has been held since. */
static struct backup_view view_after(uint64_t age_ms)
{
    return (struct backup_view){
        .now_ms = THEN_MS + age_ms,
        .config = {.id = 1, .interval_s = 3600},
        .status =
            {.last = {.name = "x", .created_ms = THEN_MS, .finished_ms = THEN_MS, .index = 9}},
        .holds = {.enabled = true, .released_through = 9, .blocks = 1},
    };
}

static void a_backup_is_due_by_interval_request_or_space(void **unused)
{
    (void)unused;
    struct backup_view view = view_after(HOUR_MS - 1);
    assert_false(backup_is_due(&view, BACKUP_SPACE_AMPLE));
    assert_true(backup_is_due(&view, BACKUP_SPACE_TIGHT));
    assert_null(backup_problem(&view));
    view.now_ms++;
    assert_true(backup_is_due(&view, BACKUP_SPACE_AMPLE));
    view.now_ms = THEN_MS - HOUR_MS; /* the clock was set back */
    assert_true(backup_is_due(&view, BACKUP_SPACE_AMPLE));

    view = view_after(1000);
    assert_false(backup_is_due(&view, BACKUP_SPACE_NONE)); /* not back to back */
    view = view_after(3 * HOUR_MS);
    assert_true(backup_is_overdue(&view));
    assert_non_null(backup_problem(&view));
    view.config.interval_s = 0;
    assert_false(backup_is_due(&view, BACKUP_SPACE_AMPLE) || backup_is_overdue(&view));
    view.status.requested++;
    assert_true(backup_is_due(&view, BACKUP_SPACE_AMPLE));
}

static void the_run_of_a_silent_host_is_taken_over(void **unused)
{
    (void)unused;
    struct backup_view view = view_after(BACKUP_RUN_LEASE_MS - 1);
    view.status.run = (struct backup_run){.id = 1, .renewed_ms = THEN_MS};
    assert_true(backup_is_running(&view));
    view.now_ms++;
    assert_false(backup_is_running(&view));
    assert_true(backup_is_due(&view, BACKUP_SPACE_AMPLE));
}

static void holds_are_given_up_only_when_full_and_failing(void **unused)
{
    (void)unused;
    struct backup_view view = view_after(2 * HOUR_MS);
    assert_false(backup_must_give_up_holds(&view, BACKUP_SPACE_NONE));
    view.status.failure = (struct backup_failure){.count = 1000, .time_ms = view.now_ms};
    assert_false(backup_must_give_up_holds(&view, BACKUP_SPACE_TIGHT));
    assert_true(backup_must_give_up_holds(&view, BACKUP_SPACE_NONE));
    assert_false(backup_is_due(&view, BACKUP_SPACE_AMPLE));
    view.now_ms += HOUR_MS / 3;
    assert_true(backup_is_due(&view, BACKUP_SPACE_AMPLE));
    assert_true(backup_is_protected(&view));
    view.holds.released_through++;
    assert_false(backup_is_protected(&view));
}

/* --- the destination --- */

static void parts_are_large_enough_for_the_estimate(void **state)
{
    (void)state;
    const uint64_t parts_max = 10000, bytes_max = (uint64_t)260 << 30;
    assert_int_equal(store_s3_part_bytes(0), 5 << 20);
    assert_true(store_s3_part_bytes(UINT64_MAX) <= 32 << 20);
    /* Each attempt that runs out of parts is the estimate for the next. */
    uint64_t capacity = 0;
    for (unsigned attempt = 0; attempt < 3; attempt++)
        capacity = parts_max * store_s3_part_bytes(capacity);
    assert_true(capacity >= bytes_max);
    for (uint64_t bytes = 1 << 20; 2 * bytes <= bytes_max; bytes += bytes / 3)
        assert_true(parts_max * store_s3_part_bytes(bytes) >= 2 * bytes);
}

/* Beginning a file does no I/O. */
static uint64_t s3_file_bytes_max(uint64_t expected_bytes)
{
    struct backup_destination destination = {.location = "http://127.0.0.1/bucket"};
    AUTO(backup_store) store = store_s3_new(&destination, NULL);
    store->expected_bytes = expected_bytes;
    assert_int_equal(store->ops->begin(NULL, store, "name"), OK);
    return store->file_bytes_max;
}

static void ten_terabytes_need_few_files_even_without_an_estimate(void **state)
{
    (void)state;
    const char *backup = "shale-0123456789abcdef-20260101T000000Z-2-77.backup";
    unsigned file_count = 1;
    for (uint64_t bytes = s3_file_bytes_max(0); bytes < UINT64_C(10) << 40; file_count++) {
        AUTO_STRING name = backup_file_name(backup, bytes);
        struct backup_entry entry;
        uint64_t offset = 0;
        assert_false(backup_entry_parse(name, &entry));
        assert_true(backup_continuation_parse(name, &entry, &offset));
        assert_string_equal(entry.name, backup);
        assert_int_equal(offset, bytes);
        assert_int_equal(s3_file_bytes_max(bytes), UINT64_C(10000) * store_s3_part_bytes(bytes));
        bytes += s3_file_bytes_max(bytes);
    }
    assert_in_range(file_count, 2, 45);
    static const char *const others[] = {"", ".", ".0", ".07", ".7.partial", ".-7", ".7x"};
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        AUTO_STRING name = mem_format("%s%s", backup, others[i]);
        struct backup_entry entry;
        uint64_t offset = 0;
        assert_false(backup_continuation_parse(name, &entry, &offset));
    }
}

static void the_longest_credentials_fit_and_older_ones_stay_direct(void **state)
{
    (void)state;
    static const uint8_t nonce[BACKUP_NONCE_BYTES];
    struct backup_destination given = {0}, found;
    struct backup_config config;
    memset(given.region, 'r', sizeof given.region - 1);
    memset(given.access_key, 'a', sizeof given.access_key - 1);
    memset(given.secret_key, 's', sizeof given.secret_key - 1);
    memset(given.ca_path, 'c', sizeof given.ca_path - 1);
    memset(given.session_token, 't', sizeof given.session_token - 1);
    for (unsigned is_direct = 0; is_direct < 2; is_direct++) {
        given.is_direct = is_direct == 1;
        backup_config_seal(&config, &given, keys.seal, nonce);
        assert_int_equal(backup_config_unseal(&config, keys.seal, &found), OK);
        assert_string_equal(found.ca_path, given.ca_path);
        assert_string_equal(found.session_token, given.is_direct ? "" : given.session_token);
        assert_int_equal(found.is_direct, given.is_direct);
    }
    /* Four texts with their lengths, as format version 10 has them. */
    assert_int_equal(config.credentials_bytes, 64 + 130 + 130 + 257 + BACKUP_BOX_OVERHEAD_BYTES);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(parts_are_large_enough_for_the_estimate),
        cmocka_unit_test(ten_terabytes_need_few_files_even_without_an_estimate),
        cmocka_unit_test(the_longest_credentials_fit_and_older_ones_stay_direct),
        cmocka_unit_test(no_damaged_file_is_read_or_blamed_on_the_passphrase),
        cmocka_unit_test(a_padded_passphrase_and_the_typed_one_open_the_same_backups),
        cmocka_unit_test(a_backup_is_due_by_interval_request_or_space),
        cmocka_unit_test(the_run_of_a_silent_host_is_taken_over),
        cmocka_unit_test(holds_are_given_up_only_when_full_and_failing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
