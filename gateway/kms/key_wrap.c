/* See key_wrap.h.
 *
 * A named key wraps more data keys than the 2^32 for which random GCM nonces are safe (NIST SP
 * 800-38D §8.3). Each wrapping therefore derives a key of its own from the salt, and uses that key
 * once, with a fixed nonce. */
#include "key_wrap.h"

#include "base/aead.h"
#include "base/hmac.h"

#include <assert.h>
#include <openssl/crypto.h>

static_assert(KMS_WRAPPED_BYTES == KMS_SALT_BYTES + KMS_KEY_BYTES + AEAD_TAG_BYTES);
static const uint8_t NONCE[AEAD_NONCE_BYTES] = {0};

void kms_secret_deinit(struct kms_secret *secret)
{
    OPENSSL_cleanse(secret, sizeof *secret);
}

void kms_derive(const struct kms_secret *key, struct slice purpose, struct kms_secret *out_key)
{
    hmac_sha256(slice_of(key->bytes, KMS_KEY_BYTES), purpose, out_key->bytes);
}

void kms_key_wrap(const struct kms_secret *wrapping_key, const uint8_t salt[KMS_SALT_BYTES],
                  struct slice associated, const struct kms_secret *key,
                  uint8_t out_wrapped[KMS_WRAPPED_BYTES])
{
    AUTO_VALUE(kms_secret) once = {0};
    kms_derive(wrapping_key, slice_of(salt, KMS_SALT_BYTES), &once);
    memcpy(out_wrapped, salt, KMS_SALT_BYTES);
    aead_seal(AEAD_AES_GCM, once.bytes, NONCE, associated, slice_of(key->bytes, KMS_KEY_BYTES),
              out_wrapped + KMS_SALT_BYTES);
}

enum err kms_key_unwrap(const struct kms_secret *wrapping_key,
                        const uint8_t wrapped[KMS_WRAPPED_BYTES], struct slice associated,
                        struct kms_secret *out_key)
{
    AUTO_VALUE(kms_secret) key = {0};
    AUTO_VALUE(kms_secret) once = {0};
    struct slice sealed = slice_skip(slice_of(wrapped, KMS_WRAPPED_BYTES), KMS_SALT_BYTES);
    kms_derive(wrapping_key, slice_of(wrapped, KMS_SALT_BYTES), &once);
    if (!aead_open(AEAD_AES_GCM, once.bytes, NONCE, associated, sealed, key.bytes))
        return FAIL(ERR_MISMATCH, "key was wrapped by a different key");
    *out_key = key;
    return OK;
}
