/* See seal.h. */
#include "seal.h"

#include "base/aead.h"
#include "base/text.h"
#include <assert.h>
#include <openssl/crypto.h>
#include <string.h>

enum {
    CLEAR = 0,
    SEALED = 1,
    OVERHEAD_BYTES = SEAL_NONCE_BYTES + AEAD_TAG_BYTES,
    RAW_BYTES_MAX = SEAL_NONCE_BYTES + META_SECRET_BYTES_MAX + AEAD_TAG_BYTES
};
static_assert(META_SECRET_TEXT_BYTES >= 1 + (RAW_BYTES_MAX + 2) / 3 * 4 + 1);

/* `out` gets nonce, ciphertext and tag. */
static void encrypt(const uint8_t *key, const uint8_t nonce[SEAL_NONCE_BYTES], struct slice name,
                    struct slice clear, uint8_t *out)
{
    memcpy(out, nonce, SEAL_NONCE_BYTES);
    aead_seal(AEAD_AES_GCM, key, nonce, name, clear, out + SEAL_NONCE_BYTES);
}

/* `out` gets raw.bytes - OVERHEAD_BYTES bytes. */
static bool decrypt(const uint8_t *key, struct slice raw, struct slice name, uint8_t *out)
{
    return aead_open(AEAD_AES_GCM, key, raw.data, name, slice_skip(raw, SEAL_NONCE_BYTES), out);
}

void seal_secret(const uint8_t key[META_SEAL_KEY_BYTES], const uint8_t nonce[SEAL_NONCE_BYTES],
                 const char *access_key, const char *secret, char out[META_SECRET_TEXT_BYTES])
{
    uint8_t raw[RAW_BYTES_MAX];
    struct slice clear = slice_of_text(secret);
    assert(clear.bytes <= META_SECRET_BYTES_MAX);
    encrypt(key, nonce, slice_of_text(access_key), clear, raw);
    AUTO_VALUE(bytes) text = {.max = META_SECRET_TEXT_BYTES};
    bytes_append_byte(&text, SEALED);
    text_base64(&text, slice_of(raw, OVERHEAD_BYTES + clear.bytes));
    bytes_append_byte(&text, '\0');
    assert(!text.overflow);
    memcpy(out, text.data, text.bytes);
}

enum err seal_open_secret(const uint8_t *key, struct identity *identity)
{
    uint8_t raw[RAW_BYTES_MAX];
    size_t bytes = 0;
    if (identity->secret_key[0] != SEALED)
        return OK;
    if (key == NULL ||
        text_parse_base64(slice_of_text(identity->secret_key + 1), raw, sizeof raw, &bytes) != OK ||
        bytes < SEAL_NONCE_BYTES + AEAD_TAG_BYTES)
        return FAIL(ERR_MISMATCH, "encrypted secret is damaged or its key is missing");
    identity->sealed = true;
    identity->secret_key[bytes - OVERHEAD_BYTES] = '\0';
    if (decrypt(key, slice_of(raw, bytes), slice_of_text(identity->access_key),
                (uint8_t *)identity->secret_key))
        return OK;
    OPENSSL_cleanse(identity->secret_key, sizeof identity->secret_key);
    return FAIL(ERR_MISMATCH, "secret was encrypted with a different key");
}

void seal_value(const uint8_t *key, const uint8_t nonce[SEAL_NONCE_BYTES], struct slice name,
                struct slice value, struct bytes *out)
{
    bytes_append_byte(out, key != NULL ? SEALED : CLEAR);
    if (key == NULL) {
        bytes_append(out, value);
        return;
    }
    uint8_t *raw = bytes_extend(out, OVERHEAD_BYTES + value.bytes);
    assert(raw != NULL);
    encrypt(key, nonce, name, value, raw);
}

enum err seal_open_value(const uint8_t *key, struct slice name, struct slice sealed,
                         struct bytes *out_value)
{
    struct slice raw = slice_skip(sealed, 1);
    bytes_clear(out_value);
    if (sealed.bytes > 0 && sealed.data[0] == CLEAR) {
        bytes_append(out_value, raw);
        return out_value->overflow ? FAIL(ERR_LIMIT, "stored value is too long") : OK;
    }
    if (key == NULL || raw.bytes < OVERHEAD_BYTES || sealed.data[0] != SEALED)
        return FAIL(ERR_MISMATCH, "encrypted value is damaged or its key is missing");
    size_t bytes = raw.bytes - OVERHEAD_BYTES;
    uint8_t *clear = bytes > 0 ? bytes_extend(out_value, bytes) : NULL;
    if (out_value->overflow)
        return FAIL(ERR_LIMIT, "stored value is too long");
    if (decrypt(key, raw, name, clear))
        return OK;
    bytes_clear(out_value);
    return FAIL(ERR_MISMATCH, "value was encrypted with a different key");
}
