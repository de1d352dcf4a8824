/* See key_wrap.h. */
#include "key_wrap.h"

#include <assert.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>
#include <string.h>

enum { FORMAT_AES_GCM = 1 };

struct wrapped {
    uint8_t format;
    uint8_t nonce[AEAD_NONCE_BYTES];
    uint8_t sealed[KEY_WRAP_KEY_BYTES + AEAD_TAG_BYTES]; /* with `format` as associated data */
};
static_assert(sizeof(struct wrapped) == 61, "it is sent as it is");

/* The secret is text, and also authenticates handshakes, so it is not used as the key itself. */
static void derive_key(struct slice secret, uint8_t out[AEAD_KEY_BYTES])
{
    struct slice info = SLICE_LITERAL("shale key wrap 1");
    size_t bytes = AEAD_KEY_BYTES;
    EVP_PKEY_CTX *hkdf = EVP_PKEY_CTX_new_id(EVP_PKEY_HKDF, NULL);
    bool done = EVP_PKEY_derive_init(hkdf) == 1 &&
                EVP_PKEY_CTX_set_hkdf_md(hkdf, EVP_sha256()) == 1 &&
                EVP_PKEY_CTX_set1_hkdf_key(hkdf, secret.data, (int)secret.bytes) == 1 &&
                EVP_PKEY_CTX_add1_hkdf_info(hkdf, info.data, (int)info.bytes) == 1 &&
                EVP_PKEY_derive(hkdf, out, &bytes) == 1;
    assert(done); /* fails for lack of memory only */
    EVP_PKEY_CTX_free(hkdf);
}

struct slice key_wrap_request(void)
{
    static const uint8_t newest = FORMAT_AES_GCM;
    return slice_of(&newest, sizeof newest);
}

void key_wrap(struct slice secret, const uint8_t nonce[AEAD_NONCE_BYTES],
              const uint8_t key[KEY_WRAP_KEY_BYTES], struct bytes *out)
{
    struct wrapped wrapped = {.format = FORMAT_AES_GCM};
    uint8_t wrapping_key[AEAD_KEY_BYTES];
    memcpy(wrapped.nonce, nonce, AEAD_NONCE_BYTES);
    derive_key(secret, wrapping_key);
    aead_seal(AEAD_AES_GCM, wrapping_key, wrapped.nonce, slice_of(&wrapped.format, 1),
              slice_of(key, KEY_WRAP_KEY_BYTES), wrapped.sealed);
    OPENSSL_cleanse(wrapping_key, sizeof wrapping_key);
    bytes_append(out, slice_of(&wrapped, sizeof wrapped));
}

enum err key_unwrap(struct slice secret, struct slice response, uint8_t out_key[KEY_WRAP_KEY_BYTES])
{
    struct wrapped wrapped;
    uint8_t key[KEY_WRAP_KEY_BYTES];
    uint8_t wrapping_key[AEAD_KEY_BYTES];
    if (response.bytes != sizeof wrapped || response.data[0] != FORMAT_AES_GCM)
        return FAIL(ERR_CORRUPT, "wrapped key has an unknown format bytes=%zu", response.bytes);
    memcpy(&wrapped, response.data, sizeof wrapped);
    derive_key(secret, wrapping_key);
    bool authentic =
        aead_open(AEAD_AES_GCM, wrapping_key, wrapped.nonce, slice_of(&wrapped.format, 1),
                  slice_of(wrapped.sealed, sizeof wrapped.sealed), key);
    OPENSSL_cleanse(wrapping_key, sizeof wrapping_key);
    if (authentic)
        memcpy(out_key, key, sizeof key);
    OPENSSL_cleanse(key, sizeof key);
    return authentic ? OK : FAIL(ERR_CORRUPT, "wrapped key fails authentication");
}
