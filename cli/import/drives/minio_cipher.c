/* See minio_cipher.h. */
#include "minio_cipher.h"

#include "base/encode.h"
#include "base/hmac.h"
#include "base/mem.h"
#include "base/secret_file.h"
#include "base/text.h"
#include "mc_crypto.h"
#include "s3/json_fields.h"

#include <jansson.h>
#include <openssl/evp.h>

enum {
    DARE_HEADER_BYTES = 16,
    DARE_VERSION = 0x20,
    DARE_LAST = 0x80,
    SEALED_KEY_BYTES = AEAD_KEY_BYTES + AEAD_TAG_BYTES,
    KMS_IV_BYTES = 16,
    VALUE_BYTES_MAX = 16 << 10,
    CONFIG_FORMAT = 1,
};
#define SEAL_ALGORITHM "DAREv2-HMAC-SHA256"
#define SSE "server-side-encryption-"

/* Nothing is appended if the text is not base64. */
static void append_decoded(struct bytes *out, struct slice text)
{
    AUTO_FREE uint8_t *decoded = mem_alloc(text.bytes);
    size_t bytes = 0;
    if (text_parse_base64(text, decoded, text.bytes, &bytes) == OK)
        bytes_append(out, slice_of(decoded, bytes));
}

static json_t *parse_json(struct slice text)
{
    return text.bytes > 0 ? json_loadb((const char *)text.data, text.bytes, 0, NULL) : NULL;
}

enum err minio_master_key_parse(const char *text, struct minio_master_key *out_key)
{
    struct slice all = secret_trim(slice_of_text(text));
    size_t colon = slice_find(all, ':');
    struct minio_master_key key = {0};
    size_t bytes = 0;
    TRY(text_parse_base64(slice_skip(all, colon + 1), key.bytes, sizeof key.bytes, &bytes));
    if (colon == 0 || colon > MINIO_KEY_NAME_BYTES_MAX || bytes != sizeof key.bytes)
        return FAIL(ERR_INVALID, "malformed master key");
    memcpy(key.name, text, colon);
    *out_key = key;
    return OK;
}

/* --- data --- */

uint64_t dare_plain_bytes(uint64_t stored_bytes)
{
    uint64_t rest = stored_bytes % DARE_PACKAGE_BYTES_MAX;
    return stored_bytes / DARE_PACKAGE_BYTES_MAX * DARE_PLAIN_BYTES_MAX +
           (rest > DARE_OVERHEAD_BYTES ? rest - DARE_OVERHEAD_BYTES : 0);
}

/* The header is a version, a cipher, the length less one as a u16, and the nonce of package 0,
 * whose first bit marks the last package. */
enum err dare_decrypt(const uint8_t key[AEAD_KEY_BYTES], uint32_t number, bool is_last,
                      struct slice package, struct bytes *out)
{
    const uint8_t *header = package.data;
    if (package.bytes <= DARE_OVERHEAD_BYTES || header[0] != DARE_VERSION || header[1] > 1 ||
        load_u16(header + 2) + 1U != package.bytes - DARE_OVERHEAD_BYTES ||
        ((header[4] & DARE_LAST) != 0) != is_last)
        return FAIL(ERR_CORRUPT, "malformed DARE package");
    enum aead_cipher cipher = header[1] == 0 ? AEAD_AES_GCM : AEAD_CHACHA20_POLY1305;
    uint8_t nonce[AEAD_NONCE_BYTES];
    memcpy(nonce, header + 4, sizeof nonce);
    store_u32(nonce + 8, load_u32(nonce + 8) ^ number);
    uint8_t *plain = bytes_extend(out, package.bytes - DARE_OVERHEAD_BYTES);
    if (plain == NULL || !aead_is_available(cipher) ||
        !aead_open(cipher, key, nonce, slice_first(package, 4),
                   slice_skip(package, DARE_HEADER_BYTES), plain))
        return FAIL(ERR_CORRUPT, "a DARE package is not authentic");
    return OK;
}

/* --- data keys --- */

/* As MinIO writes a JSON string, because the exact bytes are authenticated. */
static void append_quoted(struct bytes *out, const char *text)
{
    bytes_append_byte(out, '"');
    for (const uint8_t *c = (const uint8_t *)text; *c != '\0'; c++) {
        if (*c == '"' || *c == '\\') {
            bytes_append_format(out, "\\%c", *c);
        } else if (*c == '\n' || *c == '\r' || *c == '\t') {
            bytes_append_text(out, *c == '\n' ? "\\n" : *c == '\r' ? "\\r" : "\\t");
        } else if (*c < ' ' || strchr("<>&", *c) != NULL) {
            bytes_append_format(out, "\\u%04x", *c);
        } else if (c[0] == 0xe2 && c[1] == 0x80 && (c[2] == 0xa8 || c[2] == 0xa9)) {
            bytes_append_text(out, c[2] == 0xa8 ? "\\u2028" : "\\u2029");
            c += 2;
        } else {
            bytes_append_byte(out, *c);
        }
    }
    bytes_append_byte(out, '"');
}

/* The pairs in the order of their names. */
static void append_context(struct bytes *out, json_t *context)
{
    for (const char *previous = NULL;;) {
        const char *next = NULL;
        for (void *at = json_object_iter(context); at != NULL;
             at = json_object_iter_next(context, at)) {
            const char *name = json_object_iter_key(at);
            if ((previous == NULL || strcmp(name, previous) > 0) &&
                (next == NULL || strcmp(name, next) < 0))
                next = name;
        }
        if (next == NULL)
            break;
        const char *value = json_string_value(json_object_get(context, next));
        bytes_append_byte(out, previous == NULL ? '{' : ',');
        append_quoted(out, next);
        bytes_append_byte(out, ':');
        append_quoted(out, value != NULL ? value : "");
        previous = next;
    }
    bytes_append_byte(out, '}');
}

/* HChaCha20 (draft-irtf-cfrg-xchacha §2.2), which libcrypto lacks: the first and last rows of a
 * ChaCha20 block, without the final addition of the initial state. */
static bool hchacha20(const uint8_t key[AEAD_KEY_BYTES], const uint8_t iv[KMS_IV_BYTES],
                      uint8_t out[AEAD_KEY_BYTES])
{
    static const uint8_t constants[] = "expand 32-byte k";
    uint8_t block[64] = {0};
    int bytes = 0;
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    assert(context != NULL);
    bool is_available = EVP_EncryptInit_ex(context, EVP_chacha20(), NULL, key, iv) == 1 &&
                        EVP_EncryptUpdate(context, block, &bytes, block, sizeof block) == 1;
    EVP_CIPHER_CTX_free(context);
    for (size_t i = 0; i < KMS_IV_BYTES; i += 4) {
        store_u32(out + i, load_u32(block + i) - load_u32(constants + i));
        store_u32(out + 16 + i, load_u32(block + 48 + i) - load_u32(iv + i));
    }
    explicit_bzero(block, sizeof block);
    return is_available;
}

/* A sealed data key is its ciphertext, an IV and a nonce; older releases wrote them as JSON, and
 * used ChaCha20 on processors without AES instructions. */
static enum err open_data_key(const struct minio_master_key *master, struct slice base64,
                              json_t *context, uint8_t out_key[AEAD_KEY_BYTES])
{
    AUTO_VALUE(bytes) sealed = {.max = VALUE_BYTES_MAX};
    AUTO_VALUE(bytes) associated = {.max = VALUE_BYTES_MAX};
    append_decoded(&sealed, base64);
    json_auto_t *fields = parse_json(bytes_slice(&sealed));
    if (fields != NULL) {
        bytes_clear(&sealed);
        append_decoded(&sealed, text_slice_of(fields, "bytes"));
        append_decoded(&sealed, text_slice_of(fields, "iv"));
        append_decoded(&sealed, text_slice_of(fields, "nonce"));
    }
    if (master->name[0] == '\0' ||
        sealed.bytes != SEALED_KEY_BYTES + KMS_IV_BYTES + AEAD_NONCE_BYTES)
        return FAIL(ERR_MISMATCH, "no master key, or a data key of another service");
    const uint8_t *iv = sealed.data + SEALED_KEY_BYTES;
    uint8_t key[AEAD_KEY_BYTES];
    bool is_aes = !slice_equal_text(text_slice_of(fields, "aead"), "ChaCha20Poly1305");
    if (is_aes)
        hmac_sha256(slice_of(master->bytes, AEAD_KEY_BYTES), slice_of(iv, KMS_IV_BYTES), key);
    else if (!hchacha20(master->bytes, iv, key))
        return FAIL(ERR_MISMATCH, "libcrypto has no ChaCha20");
    append_context(&associated, context);
    if (!aead_open(is_aes ? AEAD_AES_GCM : AEAD_CHACHA20_POLY1305, key, iv + KMS_IV_BYTES,
                   bytes_slice(&associated), slice_of(sealed.data, SEALED_KEY_BYTES), out_key))
        return FAIL(ERR_MISMATCH, "the data key has another master key");
    return OK;
}

/* --- objects --- */

enum minio_encryption minio_encryption_of(const struct xl_version *version)
{
    if (xl_version_internal(version, SSE "s3-sealed-key").data != NULL)
        return MINIO_SSE_S3;
    if (xl_version_internal(version, SSE "kms-sealed-key").data != NULL)
        return MINIO_SSE_KMS;
    return xl_version_internal(version, SSE "iv").data != NULL ? MINIO_SSE_C : MINIO_PLAIN;
}

enum err minio_object_key(const struct minio_master_key *master, const struct xl_version *version,
                          const char *bucket, const char *key, uint8_t out_key[AEAD_KEY_BYTES])
{
    bool is_kms = minio_encryption_of(version) == MINIO_SSE_KMS;
    AUTO_STRING path = mem_format("%s/%s", bucket, key);
    if (path[strlen(path) - 1] == '/')
        path[strlen(path) - 1] = '\0';
    AUTO_VALUE(bytes) text = {.max = VALUE_BYTES_MAX};
    if (is_kms)
        append_decoded(&text, xl_version_internal(version, SSE "context"));
    json_auto_t *given = parse_json(bytes_slice(&text));
    json_auto_t *context = json_object();
    (void)json_object_set_new_nocheck(context, bucket, json_string_nocheck(path));
    (void)json_object_update(context, given); /* fails if the client gave none */
    uint8_t data_key[AEAD_KEY_BYTES], sealing_key[AEAD_KEY_BYTES];
    TRY(open_data_key(master, xl_version_internal(version, SSE "s3-kms-sealed-key"), context,
                      data_key));
    bytes_clear(&text);
    append_decoded(&text, xl_version_internal(version, SSE "iv"));
    bytes_append_format(&text, "%s" SEAL_ALGORITHM "%s", is_kms ? "SSE-KMS" : "SSE-S3", path);
    hmac_sha256(slice_of(data_key, sizeof data_key), bytes_slice(&text), sealing_key);
    bytes_clear(&text);
    append_decoded(
        &text, xl_version_internal(version, is_kms ? SSE "kms-sealed-key" : SSE "s3-sealed-key"));
    AUTO_VALUE(bytes) plain = {.max = AEAD_KEY_BYTES};
    if (dare_decrypt(sealing_key, 0, true, bytes_slice(&text), &plain) != OK ||
        plain.bytes != AEAD_KEY_BYTES)
        return FAIL(ERR_MISMATCH, "the object key has another data key");
    memcpy(out_key, plain.data, AEAD_KEY_BYTES);
    return OK;
}

void minio_part_key(const uint8_t object_key[AEAD_KEY_BYTES], const struct xl_version *version,
                    uint32_t part_number, uint8_t out_key[AEAD_KEY_BYTES])
{
    uint8_t number[sizeof part_number];
    store_u32(number, part_number);
    if (xl_version_internal(version, "encrypted-multipart").data != NULL)
        hmac_sha256(slice_of(object_key, AEAD_KEY_BYTES), slice_of(number, sizeof number), out_key);
    else
        memcpy(out_key, object_key, AEAD_KEY_BYTES);
}

enum err minio_value_decrypt(const uint8_t object_key[AEAD_KEY_BYTES], const char *label,
                             struct slice sealed, struct bytes *out)
{
    uint8_t key[AEAD_KEY_BYTES];
    hmac_sha256(slice_of(object_key, AEAD_KEY_BYTES), slice_of_text(label), key);
    return dare_decrypt(key, 0, true, sealed, out);
}

/* --- configuration files --- */

/* A format byte, a JSON header behind its length, and fragments as in MinIO's admin protocol. */
enum err minio_config_decrypt(const struct minio_master_key *master, const char *path,
                              struct slice file, struct bytes *out)
{
    struct decoder in = decoder_of(file);
    in.failed = decode_u8(&in) != CONFIG_FORMAT;
    json_auto_t *fields = parse_json(decode_raw(&in, decode_u32(&in)));
    json_auto_t *context = json_pack("{s:s+}", ".minio.sys", ".minio.sys/", path);
    uint8_t key[AEAD_KEY_BYTES];
    json_auto_t *early_context = json_pack("{s:s}", ".minio.sys", path);
    if (open_data_key(master, text_slice_of(fields, "kmskey"), context, key) != OK)
        TRY(open_data_key(master, text_slice_of(fields, "kmskey"), early_context, key));
    bool is_aes = slice_equal_text(text_slice_of(fields, "algorithm"), "AES-256-GCM");
    struct mc_header header = {.suite = is_aes ? MC_ARGON2_AES_GCM : MC_ARGON2_CHACHA20};
    size_t bytes = 0;
    if (text_parse_base64(text_slice_of(fields, "nonce"), header.nonce, MC_NONCE_BYTES, &bytes) !=
        OK)
        return FAIL(ERR_MISMATCH, "malformed nonce");
    return mc_decrypt_fragments(&header, key, in.rest, out) == OK ? OK : ERR_MISMATCH;
}

bool minio_config_needs_master_key(struct slice file)
{
    return file.bytes > 0 && file.data[0] == CONFIG_FORMAT &&
           slice_starts_with(slice_skip(file, 1 + sizeof(uint32_t)), SLICE_LITERAL("{\"keyid\""));
}

/* A message of MinIO's admin protocol. */
enum err minio_config_decrypt_as_root(const char *user, const char *password, struct slice file,
                                      struct bytes *out)
{
    struct mc_header header;
    uint8_t key[MC_KEY_BYTES];
    TRY(mc_header_parse(file, &header));
    char *pair = mem_format("%s:%s", user, password);
    enum err err = mc_derive_key(&header, slice_of_text(pair), key);
    secret_free(pair);
    return err == OK ? mc_decrypt(&header, key, file, out) : err;
}
