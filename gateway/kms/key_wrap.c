/* See key_wrap.h.
 *
 * A named key wraps more data keys than the 2^32 for which random GCM nonces are safe (NIST SP
 * 800-38D §8.3). Each wrapping therefore derives a key of its own from the salt, and uses that key
 * once, with a fixed nonce. */
#include "key_wrap.h"

#include "base/hmac.h"

#include <assert.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>

enum { TAG_AT = KMS_SALT_BYTES + KMS_KEY_BYTES, TAG_BYTES = KMS_WRAPPED_BYTES - TAG_AT };

void kms_secret_deinit(struct kms_secret *secret)
{
    OPENSSL_cleanse(secret, sizeof *secret);
}

void kms_derive(const struct kms_secret *key, struct slice purpose, struct kms_secret *out_key)
{
    hmac_sha256(slice_of(key->bytes, KMS_KEY_BYTES), purpose, out_key->bytes);
}

static EVP_CIPHER_CTX *cipher_new(const struct kms_secret *wrapping_key, const uint8_t *salt,
                                  struct slice associated, bool encrypts)
{
    static const uint8_t nonce[12] = {0};
    AUTO_VALUE(kms_secret) once = {0};
    int bytes = 0;
    kms_derive(wrapping_key, slice_of(salt, KMS_SALT_BYTES), &once);
    EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
    int done = EVP_CipherInit_ex(cipher, EVP_aes_256_gcm(), NULL, once.bytes, nonce, encrypts);
    done &= EVP_CipherUpdate(cipher, NULL, &bytes, associated.data, (int)associated.bytes);
    assert(done == 1);
    return cipher;
}

void kms_key_wrap(const struct kms_secret *wrapping_key, const uint8_t salt[KMS_SALT_BYTES],
                  struct slice associated, const struct kms_secret *key,
                  uint8_t out_wrapped[KMS_WRAPPED_BYTES])
{
    int bytes = 0;
    memcpy(out_wrapped, salt, KMS_SALT_BYTES);
    EVP_CIPHER_CTX *cipher = cipher_new(wrapping_key, salt, associated, true);
    int done =
        EVP_CipherUpdate(cipher, out_wrapped + KMS_SALT_BYTES, &bytes, key->bytes, KMS_KEY_BYTES);
    done &= EVP_CipherFinal_ex(cipher, out_wrapped + TAG_AT, &bytes);
    done &= EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_GET_TAG, TAG_BYTES, out_wrapped + TAG_AT);
    EVP_CIPHER_CTX_free(cipher);
    assert(done == 1);
}

enum err kms_key_unwrap(const struct kms_secret *wrapping_key,
                        const uint8_t wrapped[KMS_WRAPPED_BYTES], struct slice associated,
                        struct kms_secret *out_key)
{
    AUTO_VALUE(kms_secret) key = {0};
    uint8_t tag[TAG_BYTES];
    int bytes = 0;
    memcpy(tag, wrapped + TAG_AT, TAG_BYTES);
    EVP_CIPHER_CTX *cipher = cipher_new(wrapping_key, wrapped, associated, false);
    int done = EVP_CipherUpdate(cipher, key.bytes, &bytes, wrapped + KMS_SALT_BYTES, KMS_KEY_BYTES);
    done &= EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_SET_TAG, TAG_BYTES, tag);
    done &= EVP_CipherFinal_ex(cipher, tag, &bytes) == 1;
    EVP_CIPHER_CTX_free(cipher);
    if (done != 1)
        return FAIL(ERR_MISMATCH, "key was wrapped by a different key");
    *out_key = key;
    return OK;
}
