/* See mc_crypto.h. */
#include "mc_crypto.h"

#include "base/encode.h"

#include <argon2.h>
#include <openssl/evp.h>

enum {
    HEADER_BYTES = MC_SALT_BYTES + 1 + MC_NONCE_BYTES,
    FRAGMENT_BYTES = 16 << 10,
    TAG_BYTES = 16,
    LAST_FRAGMENT = 0x80,
    ARGON2_PASSES = 1,
    ARGON2_KIB = 64 << 10,
    ARGON2_LANES = 4,
    PBKDF2_ITERATIONS = 8192,
};

enum err mc_header_parse(struct slice message, struct mc_header *out_header)
{
    if (message.bytes < HEADER_BYTES + TAG_BYTES || message.data[MC_SALT_BYTES] > MC_PBKDF2_AES_GCM)
        return FAIL(ERR_INVALID, "not an encrypted message bytes=%zu", message.bytes);
    memcpy(out_header->salt, message.data, MC_SALT_BYTES);
    out_header->suite = (enum mc_suite)message.data[MC_SALT_BYTES];
    memcpy(out_header->nonce, message.data + MC_SALT_BYTES + 1, MC_NONCE_BYTES);
    return OK;
}

enum err mc_derive_key(const struct mc_header *header, struct slice password,
                       uint8_t out_key[MC_KEY_BYTES])
{
    if (header->suite == MC_PBKDF2_AES_GCM)
        return PKCS5_PBKDF2_HMAC((const char *)password.data, (int)password.bytes, header->salt,
                                 MC_SALT_BYTES, PBKDF2_ITERATIONS, EVP_sha256(), MC_KEY_BYTES,
                                 out_key) == 1
                   ? OK
                   : FAIL(ERR_BUSY, "PBKDF2 failed");
    /* Without flags, the library does not write to the password or the salt. */
    argon2_context context = {
        .out = out_key,
        .outlen = MC_KEY_BYTES,
        .pwd = (uint8_t *)(uintptr_t)password.data,
        .pwdlen = (uint32_t)password.bytes,
        .salt = (uint8_t *)(uintptr_t)header->salt,
        .saltlen = MC_SALT_BYTES,
        .t_cost = ARGON2_PASSES,
        .m_cost = ARGON2_KIB,
        .lanes = ARGON2_LANES,
        .threads = 1,
        .version = ARGON2_VERSION_13,
    };
    int result = argon2id_ctx(&context);
    return result == ARGON2_OK ? OK : FAIL(ERR_BUSY, "Argon2: %s", argon2_error_message(result));
}

struct fragments {
    const struct mc_header *header;
    const uint8_t *key;
    uint32_t number; /* of the next fragment */
    uint8_t associated[1 + TAG_BYTES];
};

/* Process the next fragment into `out`. `tag` is written when encrypting, and read otherwise. */
static bool run_cipher(struct fragments *fragments, bool encrypts, struct slice in, uint8_t *out,
                       uint8_t tag[TAG_BYTES])
{
    uint8_t nonce[MC_NONCE_BYTES + 4];
    int bytes = 0;
    int associated_bytes = fragments->number == 0 ? 0 : (int)sizeof fragments->associated;
    memcpy(nonce, fragments->header->nonce, MC_NONCE_BYTES);
    store_u32(nonce + MC_NONCE_BYTES, fragments->number++);
    const EVP_CIPHER *type = fragments->header->suite == MC_ARGON2_CHACHA20
                                 ? EVP_chacha20_poly1305()
                                 : EVP_aes_256_gcm();
    EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
    bool done =
        cipher != NULL && EVP_CipherInit_ex(cipher, type, NULL, fragments->key, nonce, encrypts) &&
        EVP_CipherUpdate(cipher, NULL, &bytes, fragments->associated, associated_bytes) &&
        (in.bytes == 0 || EVP_CipherUpdate(cipher, out, &bytes, in.data, (int)in.bytes)) &&
        (encrypts || EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_AEAD_SET_TAG, TAG_BYTES, tag) == 1) &&
        EVP_CipherFinal_ex(cipher, out + in.bytes, &bytes) == 1 &&
        (!encrypts || EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_AEAD_GET_TAG, TAG_BYTES, tag) == 1);
    EVP_CIPHER_CTX_free(cipher);
    return done;
}

static enum err fragments_init(struct fragments *fragments, const struct mc_header *header,
                               const uint8_t *key)
{
    uint8_t *tag = fragments->associated + 1;
    *fragments = (struct fragments){.header = header, .key = key};
    return run_cipher(fragments, true, slice_of(NULL, 0), tag, tag)
               ? OK
               : FAIL(ERR_BUSY, "the cipher is unavailable");
}

enum err mc_decrypt(const struct mc_header *header, const uint8_t key[MC_KEY_BYTES],
                    struct slice message, struct bytes *out)
{
    struct fragments fragments;
    struct slice rest = slice_skip(message, HEADER_BYTES);
    TRY(fragments_init(&fragments, header, key));
    do {
        struct slice fragment = slice_first(rest, FRAGMENT_BYTES + TAG_BYTES);
        uint8_t tag[TAG_BYTES];
        if (fragment.bytes < TAG_BYTES)
            return FAIL(ERR_INVALID, "truncated fragment");
        struct slice text = slice_first(fragment, fragment.bytes - TAG_BYTES);
        memcpy(tag, fragment.data + text.bytes, TAG_BYTES);
        rest = slice_skip(rest, fragment.bytes);
        fragments.associated[0] = rest.bytes == 0 ? LAST_FRAGMENT : 0;
        uint8_t *plain = text.bytes > 0 ? bytes_extend(out, text.bytes) : tag;
        if (plain == NULL)
            return FAIL(ERR_LIMIT, "plaintext too large");
        if (!run_cipher(&fragments, false, text, plain, tag))
            return FAIL(ERR_INVALID, "fragment is not authentic");
    } while (rest.bytes > 0);
    return OK;
}

enum err mc_encrypt(const struct mc_header *header, const uint8_t key[MC_KEY_BYTES],
                    struct slice plaintext, struct bytes *out)
{
    struct fragments fragments;
    TRY(fragments_init(&fragments, header, key));
    bytes_append(out, slice_of(header->salt, MC_SALT_BYTES));
    bytes_append_byte(out, (uint8_t)header->suite);
    bytes_append(out, slice_of(header->nonce, MC_NONCE_BYTES));
    do {
        struct slice text = slice_first(plaintext, FRAGMENT_BYTES);
        plaintext = slice_skip(plaintext, text.bytes);
        fragments.associated[0] = plaintext.bytes == 0 ? LAST_FRAGMENT : 0;
        uint8_t *fragment = bytes_extend(out, text.bytes + TAG_BYTES);
        if (out->overflow)
            return FAIL(ERR_LIMIT, "ciphertext too large");
        if (!run_cipher(&fragments, true, text, fragment, fragment + text.bytes))
            return FAIL(ERR_BUSY, "the cipher is unavailable");
    } while (plaintext.bytes > 0);
    return OK;
}
