/* Key files, key ids and envelopes, as docs/operate/keys.md and docs/internals/formats.md describe
 * them. */
#include "base/text.h"
#include "kms/key_file.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* The bytes fb, then 31 times ff. */
#define BASE64 "+/////////////////////////////////////////8="
#define URL_SAFE "-_________________________________________8"
#define HEX "FBffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff"

static void key_files_are_read_as_people_write_them(void **state)
{
    (void)state;
    static const struct {
        const char *text, *label;
        uint32_t count;
    } cases[] = {
        {"my-minio-key:" BASE64, "my-minio-key", 1},
        {BASE64 "\n", "", 1},
        {URL_SAFE, "", 1},
        {HEX "\r\n", "", 1},
        {"\xef\xbb\xbf# note: two keys\r\n\r\n\tkey 2 : " BASE64 " # new\r\nold:" HEX, "key 2", 2},
        {"a:" HEX "\rb:" HEX "\r", "a", 2},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct key_file file = {0};
        struct kms_secret expected;
        char cause[KEY_FILE_CAUSE_BYTES];
        memset(&expected, 0xff, sizeof expected);
        expected.bytes[0] = 0xfb;
        assert_int_equal(key_file_parse(slice_of_text(cases[i].text), &file, cause), OK);
        assert_int_equal(file.count, cases[i].count);
        assert_string_equal(file.keys[0].label, cases[i].label);
        assert_memory_equal(&file.keys[0].secret, &expected, sizeof expected);
    }
}

#define FOUR(line) line line line line

static void a_bad_line_refuses_the_whole_file(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"# nothing\n", "no key"},
        {"a:" BASE64 "\r\nb:c2hvcnQ=\r\n", "line 2 "},
        {"a passphrase of thirty-two bytes", "line 1 "},
        {"a:" BASE64 BASE64, "line 1 "},
        {"a\x1b:" BASE64, "not ASCII"},
        {FOUR(FOUR(HEX "\n")) HEX, "line 17 "},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct key_file file = {0};
        char cause[KEY_FILE_CAUSE_BYTES];
        assert_int_equal(key_file_parse(slice_of_text(cases[i][0]), &file, cause), ERR_INVALID);
        assert_int_equal(file.count, 0);
        assert_non_null(strstr(cause, cases[i][1]));
    }
}

static void every_form_of_a_key_id_names_the_key(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"a.b-c", "a.b-c"},
        {"alias/k", "k"},
        {"arn:aws:kms:k", "k"},
        {"arn:aws:kms:eu-west-1:123456789012:key/k", "k"},
        {"arn:aws:kms:eu-west-1:123456789012:alias/aws/s3", KMS_DEFAULT_KEY},
        {"", KMS_DEFAULT_KEY},
        {"arn:aws:kms:", NULL},
        {"a/b", NULL},
        {"..", NULL},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct slice name = {0};
        assert_int_equal(kms_name_of_key_id(slice_of_text(cases[i][0]), &name),
                         cases[i][1] != NULL ? OK : ERR_INVALID);
        assert_true(slice_equal_text(name, cases[i][1]));
    }
}

/* Computed from docs/internals/formats.md with Python's cryptography package. */
static const char envelope_hex[] =
    "01020766696e616e636503027b7d0178090000000000000000000000000000006140d04b40eccb49"
    "aba8a59ea01540d2a1e5bc749f7fb89f139c71acfa89a665530ef41cda97d85567f879f47f3e17ab";

static void an_envelope_has_its_format_and_authenticates_every_byte(void **state)
{
    (void)state;
    const struct kms_secret wrapping_key = {{1}};
    const struct kms_secret data_key = {{2}};
    struct kms_envelope envelope = {.mode = KMS_MODE_KMS,
                                    .key_name = SLICE_LITERAL("finance"),
                                    .key_version = 3,
                                    .context = SLICE_LITERAL("{}"),
                                    .extra = SLICE_LITERAL("x")};
    AUTO_VALUE(bytes) encoded = {.max = KMS_ENVELOPE_BYTES_MAX};
    char hex[sizeof envelope_hex];
    kms_envelope_seal(&envelope, &wrapping_key, (uint8_t[KMS_SALT_BYTES]){9}, &data_key, &encoded);
    assert_int_equal(2 * encoded.bytes + 1, sizeof hex);
    text_hex(bytes_slice(&encoded), hex);
    assert_string_equal(hex, envelope_hex);

    struct kms_secret opened;
    assert_int_equal(kms_envelope_decode(bytes_slice(&encoded), &envelope), OK);
    assert_int_equal(kms_envelope_open(&envelope, &data_key, &opened), ERR_MISMATCH);
    assert_int_equal(kms_envelope_open(&envelope, &wrapping_key, &opened), OK);
    assert_memory_equal(&opened, &data_key, sizeof opened);
    for (size_t i = 0; i < encoded.bytes; i++) {
        encoded.data[i] ^= 1;
        assert_true(kms_envelope_decode(bytes_slice(&encoded), &envelope) != OK ||
                    kms_envelope_open(&envelope, &wrapping_key, &opened) != OK);
        encoded.data[i] ^= 1;
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(key_files_are_read_as_people_write_them),
        cmocka_unit_test(a_bad_line_refuses_the_whole_file),
        cmocka_unit_test(every_form_of_a_key_id_names_the_key),
        cmocka_unit_test(an_envelope_has_its_format_and_authenticates_every_byte),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
