/* See backup_file.h. */
#include "backup_file.h"

#include "base/aead.h"
#include "base/crc.h"
#include "base/mem.h"
#include "base/secret_file.h"
#include "meta/features.h"

#include <assert.h>
#include <inttypes.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

enum {
    WORD_BYTES = 4,
    HEADER_VERSION = 1,
    SCRYPT_BLOCK_SIZE = 8,
    SCRYPT_PASSES = 3,
    COST_LOG2_MAX = 18, /* bounds the memory that a file can demand to 256 MiB */
};
static_assert(BACKUP_BOX_OVERHEAD_BYTES == AEAD_NONCE_BYTES + AEAD_TAG_BYTES);
#define MAGIC "SHALEBAK"
#define LAST_FRAME (UINT32_C(1) << 31)
#define SCRYPT_MEMORY_BYTES_MAX (UINT64_C(512) << 20)

/* --- secrets --- */

void backup_box_seal(const uint8_t key[BACKUP_KEY_BYTES], const uint8_t nonce[BACKUP_NONCE_BYTES],
                     struct slice plain, struct bytes *out)
{
    bytes_append(out, slice_of(nonce, BACKUP_NONCE_BYTES));
    uint8_t *sealed = bytes_extend(out, plain.bytes + AEAD_TAG_BYTES);
    assert(sealed != NULL);
    aead_seal(AEAD_AES_GCM, key, nonce, slice_of(NULL, 0), plain, sealed);
}

enum err backup_box_open(const uint8_t key[BACKUP_KEY_BYTES], struct slice box, uint8_t *out_plain)
{
    if (box.bytes < BACKUP_BOX_OVERHEAD_BYTES ||
        !aead_open(AEAD_AES_GCM, key, box.data, slice_of(NULL, 0),
                   slice_skip(box, BACKUP_NONCE_BYTES), out_plain))
        return FAIL(ERR_MISMATCH, "secret was encrypted with a different key");
    return OK;
}

void backup_derive_key(const uint8_t key[BACKUP_KEY_BYTES], struct slice purpose,
                       uint8_t out_key[BACKUP_KEY_BYTES])
{
    const uint8_t *derived =
        HMAC(EVP_sha256(), key, BACKUP_KEY_BYTES, purpose.data, purpose.bytes, out_key, NULL);
    assert(derived != NULL);
}

static enum err stretch(struct slice passphrase, const struct backup_wrapped_key *wrapped,
                        uint8_t out_key[BACKUP_KEY_BYTES])
{
    if (EVP_PBE_scrypt((const char *)passphrase.data, passphrase.bytes, wrapped->salt,
                       sizeof wrapped->salt, UINT64_C(1) << wrapped->cost_log2, SCRYPT_BLOCK_SIZE,
                       SCRYPT_PASSES, SCRYPT_MEMORY_BYTES_MAX, out_key, BACKUP_KEY_BYTES) != 1)
        return FAIL(ERR_BUSY, "scrypt failed cost_log2=%u", wrapped->cost_log2);
    return OK;
}

void backup_keys_deinit(struct backup_keys *keys)
{
    OPENSSL_cleanse(keys, sizeof *keys);
}

enum err backup_key_wrap(struct slice passphrase, const struct backup_keys *keys,
                         struct backup_wrapped_key *wrapped)
{
    uint8_t key[BACKUP_KEY_BYTES];
    AUTO_VALUE(bytes) box = {.max = sizeof wrapped->box};
    TRY(stretch(passphrase, wrapped, key));
    /* The salt makes this key unique, so it can serve as the nonce too. */
    backup_box_seal(key, wrapped->salt, slice_of(keys, sizeof *keys), &box);
    OPENSSL_cleanse(key, sizeof key);
    memcpy(wrapped->box, box.data, sizeof wrapped->box);
    return OK;
}

static enum err unwrap_exactly(struct slice passphrase, const struct backup_wrapped_key *wrapped,
                               struct backup_keys *out_keys)
{
    uint8_t key[BACKUP_KEY_BYTES];
    TRY(stretch(passphrase, wrapped, key));
    enum err err =
        backup_box_open(key, slice_of(wrapped->box, sizeof wrapped->box), (uint8_t *)out_keys);
    OPENSSL_cleanse(key, sizeof key);
    return err;
}

/* A schedule that an earlier release set keeps the padding of its passphrase file, which nobody
 * types. These are a trailing space and a blank line, each also tried after a byte order mark. */
static const char *const OLD_ENDINGS[] = {"", " ", "\n", "\r\n", " \n", " \r\n"};

enum err backup_key_unwrap(struct slice passphrase, const struct backup_wrapped_key *wrapped,
                           struct backup_keys *out_keys)
{
    enum err err = unwrap_exactly(passphrase, wrapped, out_keys);
    struct slice trimmed = secret_trim(passphrase);
    for (size_t i = 0; err == ERR_MISMATCH && i < 2 * (sizeof OLD_ENDINGS / sizeof OLD_ENDINGS[0]);
         i++) {
        char *padded = mem_format("%s%.*s%s", i % 2 == 1 ? SECRET_BYTE_ORDER_MARK : "",
                                  SLICE_PRINT(trimmed), OLD_ENDINGS[i / 2]);
        if (!slice_equal_text(passphrase, padded))
            err = unwrap_exactly(slice_of_text(padded), wrapped, out_keys);
        secret_free(padded);
    }
    return err;
}

void backup_key_walk(struct codec *codec, struct backup_wrapped_key *wrapped)
{
    CODEC_NUMBER(codec, wrapped->cost_log2, COST_LOG2_MAX);
    codec_raw(codec, wrapped->salt, sizeof wrapped->salt);
    codec_raw(codec, wrapped->box, sizeof wrapped->box);
    if (codec_reading(codec) && wrapped->cost_log2 == 0)
        codec_fail(codec);
}

/* --- the header --- */

static void walk_header(struct codec *codec, struct backup_header *header,
                        struct slice *incarnation)
{
    struct meta_snapshot_info *snapshot = &header->snapshot;
    codec_version(codec, HEADER_VERSION);
    CODEC_NUMBER(codec, header->format_version, UINT8_MAX);
    codec_raw(codec, snapshot->cluster_id, sizeof snapshot->cluster_id);
    codec_number(codec, &header->created_ms, UINT64_MAX);
    codec_number(codec, &snapshot->position.term, UINT64_MAX);
    codec_number(codec, &snapshot->position.index, UINT64_MAX);
    codec_u64(codec, &snapshot->state_hash);
    codec_slice(codec, incarnation, META_INCARNATION_BYTES_MAX);
    codec_raw(codec, header->salt, sizeof header->salt);
    backup_key_walk(codec, &header->key);
}

void backup_header_encode(const struct backup_header *header, struct bytes *out)
{
    struct backup_header copy = *header;
    AUTO_VALUE(bytes) lineage = {.max = META_INCARNATION_BYTES_MAX};
    AUTO_VALUE(bytes) fields = {.max = BACKUP_HEADER_BYTES_MAX};
    meta_incarnation_encode(&header->snapshot.incarnation, &lineage);
    struct slice incarnation = bytes_slice(&lineage);
    struct codec codec = codec_writer(&fields);
    walk_header(&codec, &copy, &incarnation);
    size_t start = out->bytes;
    bytes_append_text(out, MAGIC);
    encode_slice(out, bytes_slice(&fields));
    encode_u32(out, crc32c_update(0, slice_skip(bytes_slice(out), start)));
    assert(!out->overflow);
}

enum err backup_header_decode(struct slice file, struct backup_header *out_header,
                              struct slice *out_encoded)
{
    struct slice start = slice_first(file, BACKUP_HEADER_BYTES_MAX);
    struct decoder in = decoder_of(start);
    if (!slice_equal_text(decode_raw(&in, strlen(MAGIC)), MAGIC))
        return FAIL(ERR_INVALID, "not a backup");
    struct slice fields = decode_slice(&in);
    struct slice summed = slice_first(start, start.bytes - in.rest.bytes);
    /* The checksum tells a damaged header from a wrong passphrase. */
    if (decode_u32(&in) != crc32c_update(0, summed) || in.failed)
        return FAIL(ERR_CORRUPT, "backup header checksum mismatch");
    struct backup_header header = {0};
    struct slice incarnation = {0};
    struct codec codec = codec_reader(fields);
    walk_header(&codec, &header, &incarnation);
    TRY(codec_finish(&codec, "backup header"));
    if (header.format_version > FEATURE_LEVEL_LATEST)
        return FAIL(ERR_UNSUPPORTED, "backup has format version=%u", header.format_version);
    TRY(meta_incarnation_decode(incarnation, &header.snapshot.incarnation));
    *out_header = header;
    *out_encoded = slice_first(start, summed.bytes + WORD_BYTES);
    return OK;
}

/* --- frames --- */

void backup_cipher_init(struct backup_cipher *cipher, const uint8_t backup_key[BACKUP_KEY_BYTES],
                        struct slice encoded_header)
{
    cipher->frame = 0;
    backup_derive_key(backup_key, encoded_header, cipher->key);
}

void backup_cipher_deinit(struct backup_cipher *cipher)
{
    OPENSSL_cleanse(cipher->key, sizeof cipher->key);
}

void backup_frame_seal(struct backup_cipher *cipher, struct slice rows, bool last,
                       struct bytes *out)
{
    assert(rows.bytes <= META_ROWS_BYTES_MAX);
    uint8_t nonce[BACKUP_NONCE_BYTES] = {0};
    uint8_t *frame = bytes_extend(out, WORD_BYTES + rows.bytes + AEAD_TAG_BYTES);
    assert(frame != NULL);
    store_u64(nonce, cipher->frame++);
    store_u32(frame, (uint32_t)rows.bytes | (last ? LAST_FRAME : 0));
    aead_seal(AEAD_AES_GCM, cipher->key, nonce, slice_of(frame, WORD_BYTES), rows,
              frame + WORD_BYTES);
}

enum err backup_frame_open(struct backup_cipher *cipher, struct slice *input,
                           struct bytes *out_rows, bool *out_last)
{
    if (input->bytes < WORD_BYTES)
        return ERR_WOULD_BLOCK;
    uint32_t word = load_u32(input->data);
    size_t bytes = word & ~LAST_FRAME;
    if (bytes > META_ROWS_BYTES_MAX)
        return FAIL(ERR_CORRUPT, "oversized frame=%" PRIu64, cipher->frame);
    struct slice sealed = slice_first(slice_skip(*input, WORD_BYTES), bytes + AEAD_TAG_BYTES);
    if (sealed.bytes < bytes + AEAD_TAG_BYTES)
        return ERR_WOULD_BLOCK;
    uint8_t nonce[BACKUP_NONCE_BYTES] = {0};
    uint8_t *rows = bytes > 0 ? bytes_extend(out_rows, bytes) : NULL;
    assert(!out_rows->overflow);
    store_u64(nonce, cipher->frame);
    if (!aead_open(AEAD_AES_GCM, cipher->key, nonce, slice_first(*input, WORD_BYTES), sealed, rows))
        return FAIL(ERR_CORRUPT, "authentication failed frame=%" PRIu64, cipher->frame);
    cipher->frame++;
    *input = slice_skip(*input, WORD_BYTES + sealed.bytes);
    *out_last = (word & LAST_FRAME) != 0;
    return OK;
}
