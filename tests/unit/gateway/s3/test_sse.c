/* The headers of server-side encryption, with the errors that Amazon S3 returns for them. */
#include "base/mem.h"
#include "s3/sse.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define KEY "YSBrZXkgb2YgZXhhY3RseSB0aGlydHktdHdvIGJ5dGU="
#define KEY_MD5 "0gSH3R6iUD94sRq7CINr8Q=="
#define SHORT_KEY "c2hvcnQ="
#define SHORT_KEY_MD5 "TwnaqdlbyxZqMCQHoOC6vg=="

struct request {
    const char *algorithm, *key_id, *context, *bucket_key;
    const char *customer[3]; /* algorithm, key, MD5 */
};

static struct slice text(const char *value)
{
    return value == NULL ? slice_of(NULL, 0) : slice_of_text(value);
}

static struct sse_headers headers_of(const struct request *request)
{
    return (struct sse_headers){
        text(request->algorithm),
        text(request->key_id),
        text(request->context),
        text(request->bucket_key),
        {text(request->customer[0]), text(request->customer[1]), text(request->customer[2])}};
}

static const struct {
    struct request request;
    const char *code, *message;
} refusals[] = {
    {{.algorithm = "aes256"}, "InvalidArgument", "not supported"},
    {{.algorithm = "aws:kms:dsse"}, "NotImplemented", "use aws:kms"},
    {{.key_id = "k"}, "InvalidArgument", "requires HTTP header"},
    {{.algorithm = "AES256", .key_id = "k"}, "InvalidArgument", "requires HTTP header"},
    {{.algorithm = "AES256", .context = "e30="}, "InvalidArgument", "requires HTTP header"},
    {{.algorithm = "aws:kms", .context = "{}"}, "InvalidArgument", "string-string map"},
    {{.algorithm = "aws:kms", .context = "W10="}, "InvalidArgument", "string-string map"},
    {{.algorithm = "aws:kms", .context = "eyJhIjoxfQ=="}, "InvalidArgument", "string-string map"},
    {{.algorithm = "aws:kms", .bucket_key = "yes"}, "InvalidArgument", "true or false"},
    {{.algorithm = "AES256", .customer = {"AES256", KEY, KEY_MD5}},
     "InvalidArgument",
     "incompatible"},
    {{.customer = {"KMS", KEY, KEY_MD5}}, "InvalidEncryptionAlgorithmError", "AES256"},
    {{.customer = {NULL, KEY, KEY_MD5}}, "InvalidArgument", "valid encryption algorithm"},
    {{.customer = {NULL, NULL, KEY_MD5}}, "InvalidArgument", "valid encryption algorithm"},
    {{.customer = {"AES256", NULL, KEY_MD5}}, "InvalidArgument", "appropriate secret key"},
    {{.customer = {"AES256", KEY, NULL}}, "InvalidArgument", "client calculated MD5"},
    {{.customer = {"AES256", KEY, SHORT_KEY_MD5}}, "InvalidArgument", "did not match"},
    {{.customer = {"AES256", "not base64!", KEY_MD5}}, "InvalidArgument", "did not match"},
    {{.customer = {"AES256", SHORT_KEY, SHORT_KEY_MD5}}, "InvalidArgument", "key was invalid"},
};

static void bad_headers_are_refused_even_if_the_bucket_has_a_default(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof refusals / sizeof refusals[0]; i++) {
        AUTO_VALUE(s3_failure) failure = {0};
        struct sse_headers headers = headers_of(&refusals[i].request);
        struct sse_settings settings;
        struct sse_customer_key key;
        enum s3_error error = sse_settings_parse(
            &headers, &(struct sse_bucket_rule){.mode = SSE_KMS}, true, &failure, &settings, &key);
        assert_int_not_equal(error, S3_OK);
        AUTO_STRING message = slice_to_text(s3_failure_message(&failure, error));
        assert_string_equal(s3_error_code(error), refusals[i].code);
        if (strstr(message, refusals[i].message) == NULL)
            fail_msg("row %zu: %s", i, message);
    }
}

static void the_request_takes_precedence_over_the_default(void **state)
{
    (void)state;
    static const struct {
        struct request request;
        enum sse_mode mode;
        const char *key_id;
        bool bucket_key;
    } rows[] = {
        {{.algorithm = ""}, SSE_KMS, "default", true},
        {{.bucket_key = "false"}, SSE_KMS, "default", false},
        {{.algorithm = "AES256"}, SSE_S3, "", false},
        {{.algorithm = "aws:kms"}, SSE_KMS, "", true},
        {{"aws:kms", "own", "eyJhIjoiYiJ9", "FALSE", {NULL}}, SSE_KMS, "own", false},
        {{.customer = {"AES256", KEY, KEY_MD5}}, SSE_CUSTOMER, "", false},
    };
    struct sse_bucket_rule rule = {.mode = SSE_KMS, .key_id = text("default"), .bucket_key = true};
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct sse_headers headers = headers_of(&rows[i].request);
        struct sse_settings settings;
        struct sse_customer_key key;
        assert_int_equal(sse_settings_parse(&headers, &rule, true, NULL, &settings, &key), S3_OK);
        assert_int_equal(settings.mode, rows[i].mode);
        assert_true(slice_equal_text(settings.key_id, rows[i].key_id));
        assert_int_equal(settings.bucket_key, rows[i].bucket_key);
        assert_int_equal(key.present, rows[i].mode == SSE_CUSTOMER);
    }
}

static void a_read_may_omit_the_digest_of_its_key(void **state)
{
    (void)state;
    struct sse_customer_headers headers = {text("AES256"), text(KEY), text(NULL)};
    struct sse_customer_key key;
    assert_int_equal(sse_customer_key_parse(&headers, true, true, NULL, &key), S3_OK);
    assert_string_equal(key.md5, KEY_MD5);
    assert_memory_equal(key.key, "a key of exactly thirty-two byte", SSE_KEY_BYTES);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(bad_headers_are_refused_even_if_the_bucket_has_a_default),
        cmocka_unit_test(the_request_takes_precedence_over_the_default),
        cmocka_unit_test(a_read_may_omit_the_digest_of_its_key),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
