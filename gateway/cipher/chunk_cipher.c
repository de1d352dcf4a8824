/* See gateway/chunk_cipher.h. */
#include "gateway/chunk_cipher.h"

#include "base/aead.h"
#include "base/encode.h"
#include "base/hmac.h"
#include "base/mem.h"

#include <assert.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

enum {
    FLAG_BYTES = 1,
    /* The first byte of what a key is derived from. */
    LABEL_CHUNKS = 1,
    LABEL_CHECKSUM = 2,
    LABEL_CRC = 3,
};
static_assert(FLAG_BYTES + CHUNK_SALT_BYTES + AEAD_TAG_BYTES == CHUNK_TRAILER_BYTES);

/* The start of every salt. The other 88 bits suffice, since a data key serves only one upload. */
static const uint8_t MARKER[4] = {0xe5, 'S', 'S', 'E'};

struct chunk_encryptor {
    struct aead cipher;
    uint8_t salt[CHUNK_SALT_BYTES];
    uint32_t part_number;
    uint32_t chunk_number; /* of the open chunk */
    size_t chunk_bytes;    /* of plaintext in it */
};

struct chunk_decryptor {
    struct aead cipher;
    uint8_t data_key[CHUNK_KEY_BYTES];
    bool has_write; /* `cipher` has the key of the write that the next two fields name */
    uint32_t part_number;
    uint8_t salt[CHUNK_SALT_BYTES];
};

static void set_key(struct aead *cipher, const uint8_t *data_key, const uint8_t *salt)
{
    uint8_t input[1 + CHUNK_SALT_BYTES] = {LABEL_CHUNKS};
    uint8_t key[CHUNK_KEY_BYTES];
    memcpy(input + 1, salt, CHUNK_SALT_BYTES);
    hmac_sha256(slice_of(data_key, CHUNK_KEY_BYTES), slice_of(input, sizeof input), key);
    aead_set_key(cipher, key);
    OPENSSL_cleanse(key, sizeof key);
}

static void begin_chunk(struct aead *cipher, uint32_t part_number, uint32_t chunk_number)
{
    uint8_t nonce[AEAD_NONCE_BYTES];
    store_u32(nonce, part_number);
    store_u64(nonce + 4, chunk_number);
    aead_begin(cipher, nonce, slice_of(NULL, 0));
}

bool chunk_is_ciphertext(struct slice block)
{
    struct slice chunk = slice_first(block, CHUNK_BYTES);
    return chunk.bytes > CHUNK_TRAILER_BYTES &&
           memcmp(chunk.data + chunk.bytes - AEAD_TAG_BYTES - CHUNK_SALT_BYTES, MARKER,
                  sizeof MARKER) == 0;
}

/* --- encryption --- */

struct chunk_encryptor *chunk_encryptor_new(const uint8_t data_key[CHUNK_KEY_BYTES],
                                            const uint8_t salt[CHUNK_SALT_BYTES],
                                            uint32_t part_number)
{
    struct chunk_encryptor *encryptor = mem_new(struct chunk_encryptor);
    aead_init(&encryptor->cipher, AEAD_AES_GCM, true);
    encryptor->part_number = part_number;
    memcpy(encryptor->salt, salt, CHUNK_SALT_BYTES);
    memcpy(encryptor->salt, MARKER, sizeof MARKER);
    set_key(&encryptor->cipher, data_key, encryptor->salt);
    return encryptor;
}

void chunk_encryptor_free(struct chunk_encryptor *encryptor)
{
    if (encryptor == NULL)
        return;
    aead_deinit(&encryptor->cipher);
    mem_free(encryptor);
}

static void end_chunk(struct chunk_encryptor *encryptor, bool is_last, uint8_t *trailer)
{
    uint8_t flag = is_last;
    uint8_t *tag = trailer + FLAG_BYTES + CHUNK_SALT_BYTES;
    aead_update(&encryptor->cipher, slice_of(&flag, FLAG_BYTES), trailer);
    memcpy(trailer + FLAG_BYTES, encryptor->salt, CHUNK_SALT_BYTES);
    aead_finish(&encryptor->cipher, tag);
    encryptor->chunk_number++;
    encryptor->chunk_bytes = 0;
}

size_t chunk_encrypt(struct chunk_encryptor *encryptor, struct slice *plain, uint8_t *out,
                     size_t room)
{
    size_t written = 0;
    while (plain->bytes > 0 && written < room) {
        /* A full chunk stays open until more data shows that it is not the last. */
        if (encryptor->chunk_bytes == CHUNK_PLAIN_BYTES) {
            if (room - written < CHUNK_TRAILER_BYTES)
                break;
            end_chunk(encryptor, false, out + written);
            written += CHUNK_TRAILER_BYTES;
            continue;
        }
        if (encryptor->chunk_bytes == 0)
            begin_chunk(&encryptor->cipher, encryptor->part_number, encryptor->chunk_number);
        struct slice piece = slice_first(*plain, CHUNK_PLAIN_BYTES - encryptor->chunk_bytes);
        piece = slice_first(piece, room - written);
        aead_update(&encryptor->cipher, piece, out + written);
        encryptor->chunk_bytes += piece.bytes;
        written += piece.bytes;
        *plain = slice_skip(*plain, piece.bytes);
    }
    return written;
}

void chunk_encrypt_finish(struct chunk_encryptor *encryptor, uint8_t out[CHUNK_TRAILER_BYTES])
{
    assert(encryptor->chunk_bytes > 0);
    end_chunk(encryptor, true, out);
}

/* --- decryption --- */

struct chunk_decryptor *chunk_decryptor_new(const uint8_t data_key[CHUNK_KEY_BYTES])
{
    struct chunk_decryptor *decryptor = mem_new(struct chunk_decryptor);
    aead_init(&decryptor->cipher, AEAD_AES_GCM, false);
    memcpy(decryptor->data_key, data_key, CHUNK_KEY_BYTES);
    return decryptor;
}

void chunk_decryptor_free(struct chunk_decryptor *decryptor)
{
    if (decryptor == NULL)
        return;
    aead_deinit(&decryptor->cipher);
    OPENSSL_cleanse(decryptor, sizeof *decryptor);
    mem_free(decryptor);
}

static enum err decrypt_chunk(struct chunk_decryptor *decryptor, uint32_t part_number,
                              uint32_t chunk_number, bool is_last, uint8_t *chunk, size_t bytes)
{
    if (bytes <= CHUNK_TRAILER_BYTES)
        return FAIL(ERR_CORRUPT, "encrypted chunk is too short bytes=%zu", bytes);
    size_t plain_bytes = bytes - CHUNK_TRAILER_BYTES;
    uint8_t *salt = chunk + plain_bytes + FLAG_BYTES;
    uint8_t *tag = salt + CHUNK_SALT_BYTES;
    bool same_part = decryptor->has_write && decryptor->part_number == part_number;
    if (same_part && memcmp(salt, decryptor->salt, CHUNK_SALT_BYTES) != 0)
        return FAIL(ERR_CORRUPT, "encrypted chunk belongs to another write part=%u chunk=%u",
                    part_number, chunk_number);
    if (!same_part)
        set_key(&decryptor->cipher, decryptor->data_key, salt);
    decryptor->has_write = false;
    begin_chunk(&decryptor->cipher, part_number, chunk_number);
    aead_update(&decryptor->cipher, slice_of(chunk, plain_bytes + FLAG_BYTES), chunk);
    if (!aead_verify(&decryptor->cipher, tag) || chunk[plain_bytes] != is_last)
        return FAIL(ERR_CORRUPT, "encrypted chunk failed authentication part=%u chunk=%u",
                    part_number, chunk_number);
    decryptor->has_write = true;
    decryptor->part_number = part_number;
    memcpy(decryptor->salt, salt, CHUNK_SALT_BYTES);
    return OK;
}

enum err chunk_decrypt(struct chunk_decryptor *decryptor, const struct extent *extent,
                       uint32_t offset, uint8_t *data, size_t bytes)
{
    assert(offset % CHUNK_BYTES == 0);
    assert(offset + bytes <= extent->ref.bytes);
    assert(bytes % CHUNK_BYTES == 0 || offset + bytes == extent->ref.bytes);
    for (size_t at = 0, plain = 0; at < bytes; at += CHUNK_BYTES, plain += CHUNK_PLAIN_BYTES) {
        size_t chunk_bytes = bytes - at < CHUNK_BYTES ? bytes - at : CHUNK_BYTES;
        uint32_t number = extent->first_chunk + (uint32_t)((offset + at) / CHUNK_BYTES);
        bool is_last = extent->ends_part && offset + at + chunk_bytes == extent->ref.bytes;
        enum err err =
            decrypt_chunk(decryptor, extent->part_number, number, is_last, data + at, chunk_bytes);
        if (err != OK) {
            OPENSSL_cleanse(data, bytes);
            return err;
        }
        /* Closing the gap while the chunk is in the processor's cache saves a second buffer. */
        if (plain != at)
            memmove(data + plain, data + at, chunk_bytes - CHUNK_TRAILER_BYTES);
    }
    return OK;
}

/* --- checksums --- */

/* The length is part of the input, because the value changes with it under the same ETag. */
static void mask_crc(const uint8_t data_key[CHUNK_KEY_BYTES], const struct object_etag *etag,
                     struct prefix_crc *crc)
{
    uint8_t input[1 + 8 + 4 + sizeof etag->md5] = {LABEL_CRC};
    uint8_t mask[EVP_MAX_MD_SIZE];
    store_u64(input + 1, crc->bytes);
    store_u32(input + 9, etag->part_count);
    memcpy(input + 13, etag->md5, sizeof etag->md5);
    HMAC(EVP_sha256(), data_key, CHUNK_KEY_BYTES, input, sizeof input, mask, NULL);
    crc->value ^= load_u32(mask);
    OPENSSL_cleanse(mask, sizeof mask);
}

void checksum_mask(const uint8_t data_key[CHUNK_KEY_BYTES], const struct object_etag *etag,
                   struct object_checksum *checksum)
{
    uint8_t input[3 + 4 + sizeof etag->md5] = {LABEL_CHECKSUM, checksum->algorithm, checksum->type};
    uint8_t mask[EVP_MAX_MD_SIZE];
    unsigned mask_bytes = 0;
    store_u32(input + 3, etag->part_count);
    memcpy(input + 7, etag->md5, sizeof etag->md5);
    HMAC(EVP_sha512(), data_key, CHUNK_KEY_BYTES, input, sizeof input, mask, &mask_bytes);
    assert(mask_bytes == META_CHECKSUM_BYTES_MAX);
    for (size_t i = 0; i < checksum->bytes; i++)
        checksum->value[i] ^= mask[i];
    OPENSSL_cleanse(mask, sizeof mask);
    if (checksum->crc32c.bytes > 0)
        mask_crc(data_key, etag, &checksum->crc32c);
}
