/* Session tokens: what is sealed comes back for its access key and key alone. */
#include "s3/policy_dialect.h"
#include "s3/session.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

static const uint8_t nonce[SESSION_NONCE_BYTES] = {1, 2, 3};
static const struct session example = {
    .expires_ms = 1234567890123,
    .access_key = {.data = (const uint8_t *)"TEMPORARY", .bytes = 9},
    .secret_key = {.data = (const uint8_t *)"secret", .bytes = 6},
    .parent = {.data = (const uint8_t *)"parent", .bytes = 6},
    .policy = {.data = (const uint8_t *)"{}", .bytes = 2},
    .kind = SESSION_WEB_IDENTITY,
    .parent_id = 7,
    .user_id = UINT64_MAX,
    .name = {.data = (const uint8_t *)"job", .bytes = 3},
    .subject = {.data = (const uint8_t *)"pod", .bytes = 3},
};

static void what_is_sealed_comes_back(void **state)
{
    (void)state;
    uint8_t key[SESSION_SEAL_BYTES];
    AUTO_VALUE(bytes) token = {.max = SESSION_TOKEN_BYTES_MAX};
    AUTO_VALUE(bytes) arena = {.max = SESSION_TOKEN_BYTES_MAX};
    struct session session;
    session_seal_key(SLICE_LITERAL("root secret"), key);
    session_token_seal(key, nonce, &example, &token);
    assert_int_equal(
        session_token_open(key, bytes_slice(&token), example.access_key, &arena, &session), S3_OK);
    assert_int_equal(session.expires_ms, example.expires_ms);
    assert_true(slice_equal(session.secret_key, example.secret_key));
    assert_true(slice_equal(session.parent, example.parent));
    assert_int_equal(session.user.bytes, 0);
    assert_true(slice_equal(session.policy, example.policy));
    assert_int_equal(session.kind, SESSION_WEB_IDENTITY);
    assert_int_equal(session.parent_id, example.parent_id);
    assert_int_equal(session.user_id, example.user_id);
    assert_true(slice_equal(session.name, example.name));
    assert_true(slice_equal(session.subject, example.subject));
    bytes_append_byte(&token, 0);
    assert_null(strstr((const char *)token.data, "secret"));
}

static void others_and_changed_ones_are_refused(void **state)
{
    (void)state;
    uint8_t key[SESSION_SEAL_BYTES];
    uint8_t other[SESSION_SEAL_BYTES];
    AUTO_VALUE(bytes) token = {.max = SESSION_TOKEN_BYTES_MAX};
    struct session session;
    session_seal_key(SLICE_LITERAL("root secret"), key);
    session_seal_key(SLICE_LITERAL("new secret"), other);
    session_token_seal(key, nonce, &example, &token);
    struct slice text = bytes_slice(&token);
    AUTO_VALUE(bytes) first = {.max = SESSION_TOKEN_BYTES_MAX};
    AUTO_VALUE(bytes) second = {.max = SESSION_TOKEN_BYTES_MAX};
    assert_int_equal(session_token_open(other, text, example.access_key, &first, &session),
                     S3_INVALID_TOKEN);
    assert_int_equal(session_token_open(key, text, SLICE_LITERAL("OTHER"), &second, &session),
                     S3_INVALID_TOKEN);
    for (size_t i = 0; i < text.bytes; i++) {
        AUTO_VALUE(bytes) arena = {.max = SESSION_TOKEN_BYTES_MAX};
        AUTO_VALUE(bytes) again = {.max = SESSION_TOKEN_BYTES_MAX};
        uint8_t kept = token.data[i];
        token.data[i] = kept == 'A' ? 'B' : 'A';
        if (kept !=
            '=') /* in place of padding there are bits that nobody reads, or it is refused */
            assert_int_equal(session_token_open(key, text, example.access_key, &arena, &session),
                             S3_INVALID_TOKEN);
        token.data[i] = kept;
        assert_int_equal(
            session_token_open(key, slice_first(text, i), example.access_key, &again, &session),
            S3_INVALID_TOKEN);
    }
}

/* Sealed by the release with format version 4, for the root secret "root secret". */
static const char version_1_token[] =
    "AQECAwAAAAAAAAAAAIzVu8jJvD40501d1bnk8Gh0cu6wUi/JFu8qoAxaGYfSD6dwhFc55mA=";

static void version_1_is_read_and_written_unchanged(void **state)
{
    (void)state;
    uint8_t key[SESSION_SEAL_BYTES];
    AUTO_VALUE(bytes) token = {.max = SESSION_TOKEN_BYTES_MAX};
    AUTO_VALUE(bytes) arena = {.max = SESSION_TOKEN_BYTES_MAX};
    struct session session;
    session_seal_key(SLICE_LITERAL("root secret"), key);
    assert_int_equal(session_token_open(key, slice_of_text(version_1_token), example.access_key,
                                        &arena, &session),
                     S3_OK);
    assert_int_equal(session.kind, SESSION_UNSPECIFIED);
    assert_int_equal(session.parent_id, 0);
    assert_int_equal(session.user_id, 0);
    assert_true(slice_equal(session.policy, example.policy));
    session_token_seal(key, nonce, &session, &token);
    assert_true(slice_equal_text(bytes_slice(&token), version_1_token));
}

static void the_largest_session_fits_in_a_token(void **state)
{
    (void)state;
    static const uint8_t filler[SESSION_POLICY_BYTES_MAX + S3_POLICY_MARK_BYTES];
    uint8_t key[SESSION_SEAL_BYTES] = {1};
    AUTO_VALUE(bytes) token = {.max = SESSION_TOKEN_BYTES_MAX};
    AUTO_VALUE(bytes) arena = {.max = SESSION_TOKEN_BYTES_MAX};
    struct session session = example;
    session.secret_key = session.parent = session.user = slice_of(filler, SESSION_WORD_BYTES_MAX);
    session.policy = slice_of(filler, sizeof filler);
    session.name = slice_of(filler, SESSION_NAME_BYTES_MAX);
    session.subject = slice_of(filler, SESSION_SUBJECT_BYTES_MAX);
    session_token_seal(key, nonce, &session, &token);
    assert_false(token.overflow);
    assert_int_equal(
        session_token_open(key, bytes_slice(&token), example.access_key, &arena, &session), S3_OK);
    assert_int_equal(session.subject.bytes, SESSION_SUBJECT_BYTES_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_sealed_comes_back),
        cmocka_unit_test(version_1_is_read_and_written_unchanged),
        cmocka_unit_test(the_largest_session_fits_in_a_token),
        cmocka_unit_test(others_and_changed_ones_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
