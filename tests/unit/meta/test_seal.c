/* Secrets as the metadata keeps them. */
#include "seal.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static const uint8_t key[META_SEAL_KEY_BYTES] = "a key only for this test";
static const uint8_t other_key[META_SEAL_KEY_BYTES] = "another one";
static const uint8_t nonce[SEAL_NONCE_BYTES] = "once";

static struct identity sealed(const char *access_key, const char *secret)
{
    struct identity identity = {0};
    (void)snprintf(identity.access_key, sizeof identity.access_key, "%s", access_key);
    seal_secret(key, nonce, access_key, secret, identity.secret_key);
    return identity;
}

static void what_was_sealed_opens_with_its_key_and_name_only(void **unused)
{
    (void)unused;
    char longest[META_SECRET_BYTES_MAX + 1];
    memset(longest, 'x', META_SECRET_BYTES_MAX);
    longest[META_SECRET_BYTES_MAX] = '\0';
    const char *const secrets[] = {"12345678", "correct-horse-battery", longest};
    for (unsigned i = 0; i < 3; i++) {
        struct identity identity = sealed("operator", secrets[i]);
        assert_null(strstr(identity.secret_key, secrets[i]));
        struct identity copy = identity;
        assert_int_equal(seal_open_secret(key, &copy), OK);
        assert_string_equal(copy.secret_key, secrets[i]);
        assert_true(copy.sealed);
        copy = identity;
        assert_int_equal(seal_open_secret(other_key, &copy), ERR_MISMATCH);
        assert_string_equal(copy.secret_key, "");
        copy = identity;
        copy.access_key[0] = 'O';
        assert_int_equal(seal_open_secret(key, &copy), ERR_MISMATCH);
        copy = identity;
        assert_int_equal(seal_open_secret(NULL, &copy), ERR_MISMATCH);
    }
}

static void damage_is_refused(void **unused)
{
    (void)unused;
    struct identity identity = sealed("operator", "correct-horse-battery");
    size_t bytes = strlen(identity.secret_key);
    for (size_t i = 1; i < bytes; i++) {
        struct identity copy = identity;
        copy.secret_key[i] = copy.secret_key[i] == 'A' ? 'B' : 'A';
        assert_int_equal(seal_open_secret(key, &copy), ERR_MISMATCH);
        copy = identity;
        copy.secret_key[i] = '\0';
        assert_int_equal(seal_open_secret(key, &copy), ERR_MISMATCH);
    }
}

/* Version 0 of the format is the text itself. */
static void secrets_of_earlier_releases_are_read(void **unused)
{
    (void)unused;
    struct identity identity = {.access_key = "operator", .secret_key = "correct-horse-battery"};
    assert_int_equal(seal_open_secret(key, &identity), OK);
    assert_string_equal(identity.secret_key, "correct-horse-battery");
    assert_false(identity.sealed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_was_sealed_opens_with_its_key_and_name_only),
        cmocka_unit_test(damage_is_refused),
        cmocka_unit_test(secrets_of_earlier_releases_are_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
