/* Authenticated encryption: a known answer, messages in pieces, and damage. */
#include "base/aead.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { PLAIN_BYTES = 16, SEALED_BYTES = PLAIN_BYTES + AEAD_TAG_BYTES };
static const uint8_t ZEROS[AEAD_KEY_BYTES];
static const uint8_t PLAIN[PLAIN_BYTES] = "fifteen letters";

/* Test case 14 of the GCM specification. */
static void aes_gcm_gives_the_known_answer(void **state)
{
    uint8_t sealed[SEALED_BYTES];
    (void)state;
    aead_seal(AEAD_AES_GCM, ZEROS, ZEROS, slice_of(NULL, 0), slice_of(ZEROS, PLAIN_BYTES), sealed);
    assert_memory_equal(sealed,
                        "\xce\xa7\x40\x3d\x4d\x60\x6b\x6e\x07\x4e\xc5\xd3\xba\xf3\x9d\x18"
                        "\xd0\xd1\xc8\xa7\x99\x99\x6b\xf0\x26\x5b\x98\xb5\xd4\x8a\xb9\x19",
                        SEALED_BYTES);
}

static void check_pieces(enum aead_cipher cipher, struct slice name, const uint8_t *expected)
{
    struct aead aead;
    aead_init(&aead, cipher, true);
    aead_set_key(&aead, ZEROS);
    for (size_t cut = 0; cut <= PLAIN_BYTES; cut++) {
        uint8_t sealed[SEALED_BYTES];
        aead_begin(&aead, ZEROS, name);
        aead_update(&aead, slice_of(PLAIN, cut), sealed);
        aead_update(&aead, slice_of(PLAIN + cut, PLAIN_BYTES - cut), sealed + cut);
        aead_finish(&aead, sealed + PLAIN_BYTES);
        assert_memory_equal(sealed, expected, SEALED_BYTES);
    }
    aead_deinit(&aead);
}

static void only_the_sealed_message_opens(void **state)
{
    struct slice name = SLICE_LITERAL("name");
    (void)state;
    for (enum aead_cipher cipher = AEAD_AES_GCM; cipher <= AEAD_CHACHA20_POLY1305; cipher++) {
        uint8_t bytes[SEALED_BYTES];
        uint8_t opened[PLAIN_BYTES];
        struct slice sealed = slice_of(bytes, sizeof bytes);
        assert_true(aead_is_available(cipher));
        aead_seal(cipher, ZEROS, ZEROS, name, slice_of(PLAIN, PLAIN_BYTES), bytes);
        check_pieces(cipher, name, bytes);
        assert_true(aead_open(cipher, ZEROS, ZEROS, name, sealed, opened));
        assert_memory_equal(opened, PLAIN, PLAIN_BYTES);
        assert_false(aead_open(cipher, ZEROS, ZEROS, SLICE_LITERAL("other"), sealed, opened));
        for (size_t i = 0; i < sizeof bytes; i++) {
            bytes[i] ^= 1;
            assert_false(aead_open(cipher, ZEROS, ZEROS, name, sealed, opened));
            assert_memory_equal(opened, ZEROS, PLAIN_BYTES);
            bytes[i] ^= 1;
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(aes_gcm_gives_the_known_answer),
        cmocka_unit_test(only_the_sealed_message_opens),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
