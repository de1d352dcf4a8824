/* Decrypts what MinIO has encrypted with the key in MINIO_KMS_SECRET_KEY. Pure functions.
 *
 * That master key seals a data key, bound to the object's path. The data key seals the object's own
 * key, from which the keys of its parts, its ETag and its checksum are derived with HMAC-SHA256.
 * Data is in the format DARE 2.0: packages of a 16-byte header, up to 64 KiB and a 16-byte tag. */
#pragma once
#include "base/aead.h"
#include "base/bytes.h"
#include "xl_meta.h"

enum {
    MINIO_KEY_NAME_BYTES_MAX = 255,
    DARE_PLAIN_BYTES_MAX = 64 << 10,
    DARE_OVERHEAD_BYTES = 32,
    DARE_PACKAGE_BYTES_MAX = DARE_PLAIN_BYTES_MAX + DARE_OVERHEAD_BYTES,
};

/* Zeroed: there is none. */
struct minio_master_key {
    char name[MINIO_KEY_NAME_BYTES_MAX + 1];
    uint8_t bytes[AEAD_KEY_BYTES];
};

/* `text` is NAME:BASE64. ERR_INVALID. */
enum err minio_master_key_parse(const char *text, struct minio_master_key *out_key);

enum minio_encryption { MINIO_PLAIN, MINIO_SSE_S3, MINIO_SSE_KMS, MINIO_SSE_C };
enum minio_encryption minio_encryption_of(const struct xl_version *version);

/* The key of an SSE-S3 or SSE-KMS object. ERR_MISMATCH: `master` has not sealed it. */
enum err minio_object_key(const struct minio_master_key *master, const struct xl_version *version,
                          const char *bucket, const char *key, uint8_t out_key[AEAD_KEY_BYTES]);
/* The key of the data of one part. */
void minio_part_key(const uint8_t object_key[AEAD_KEY_BYTES], const struct xl_version *version,
                    uint32_t part_number, uint8_t out_key[AEAD_KEY_BYTES]);
/* Append the plaintext of a metadata value, such as the one with the `label` "SSE-etag". */
enum err minio_value_decrypt(const uint8_t object_key[AEAD_KEY_BYTES], const char *label,
                             struct slice sealed, struct bytes *out);

/* The size of the plaintext of a part. */
uint64_t dare_plain_bytes(uint64_t stored_bytes);
/* Append the plaintext of the package with this number, from 0. ERR_CORRUPT. */
enum err dare_decrypt(const uint8_t key[AEAD_KEY_BYTES], uint32_t number, bool is_last,
                      struct slice package, struct bytes *out);

/* Append the plaintext of the configuration file `path` below .minio.sys. ERR_MISMATCH. */
enum err minio_config_decrypt(const struct minio_master_key *master, const char *path,
                              struct slice file, struct bytes *out);
/* Whether an encrypted configuration file is of that kind. */
bool minio_config_needs_master_key(struct slice file);
/* The other kind: until April 2021, MinIO encrypted these files with root's credentials. Takes
 * about 0.1 s. Errors: mc_crypto.h. */
enum err minio_config_decrypt_as_root(const char *user, const char *password, struct slice file,
                                      struct bytes *out);
