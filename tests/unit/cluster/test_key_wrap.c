/* cluster/key_wrap.h. The expected bytes were computed from the headers' descriptions with
 * Python's cryptography and hmac modules. */
#include "key_wrap.h"

#include "base/text.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#define SECRET SLICE_LITERAL("a cluster secret of 32 characters")

static const char aes_gcm[] = "01000102030405060708090a0b00e754dce9b9cbeee8ec5e5ca4beadca37d988"
                              "2fdcf2af52245df29463e9766765e459cd91bea02e2b7d6778362b9f4c";

static void count_up(uint8_t *out, size_t bytes, uint8_t first)
{
    for (size_t i = 0; i < bytes; i++)
        out[i] = (uint8_t)(first + i);
}

static void a_key_is_wrapped_as_documented(void **state)
{
    (void)state;
    uint8_t nonce[AEAD_NONCE_BYTES], key[KEY_WRAP_KEY_BYTES], unwrapped[sizeof key];
    uint8_t expected[64];
    size_t bytes = strlen(aes_gcm) / 2;
    AUTO_VALUE(bytes) response = {.max = sizeof expected};
    count_up(nonce, sizeof nonce, 0);
    count_up(key, sizeof key, 100);
    assert_int_equal(text_parse_hex(slice_of_text(aes_gcm), expected, bytes), OK);
    key_wrap(SECRET, nonce, key, &response);
    assert_int_equal(response.bytes, bytes);
    assert_memory_equal(response.data, expected, bytes);
    assert_int_equal(key_unwrap(SECRET, bytes_slice(&response), unwrapped), OK);
    assert_memory_equal(unwrapped, key, sizeof key);
}

static void a_changed_response_or_secret_yields_no_key(void **state)
{
    (void)state;
    const uint8_t untouched[KEY_WRAP_KEY_BYTES] = {0};
    uint8_t data[80] = {0}, key[KEY_WRAP_KEY_BYTES] = {0};
    struct slice response = slice_of(data, strlen(aes_gcm) / 2);
    assert_int_equal(text_parse_hex(slice_of_text(aes_gcm), data, response.bytes), OK);
    assert_int_equal(key_unwrap(slice_skip(SECRET, 1), response, key), ERR_CORRUPT);
    for (size_t at = 0; at < response.bytes; at++) {
        data[at] ^= 1;
        assert_int_equal(key_unwrap(SECRET, response, key), ERR_CORRUPT);
        data[at] ^= 1;
    }
    for (size_t bytes = 0; bytes <= sizeof data; bytes++) {
        if (bytes != response.bytes)
            assert_int_equal(key_unwrap(SECRET, slice_of(data, bytes), key), ERR_CORRUPT);
    }
    assert_memory_equal(key, untouched, sizeof key);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_key_is_wrapped_as_documented),
        cmocka_unit_test(a_changed_response_or_secret_yields_no_key),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
