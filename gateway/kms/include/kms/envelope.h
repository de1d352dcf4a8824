/* The envelope of an encrypted object version or upload: its data key, wrapped by one version of a
 * named key or by the customer's key. Pure functions; the layout is in docs/internals/formats.md.
 *
 * The wrapping authenticates every other field, so an envelope that opens has not been altered. */
#pragma once
#include "base/bytes.h"
#include "base/err.h"

enum {
    KMS_KEY_BYTES = 32,
    KMS_SALT_BYTES = 16,
    KMS_WRAPPED_BYTES = KMS_SALT_BYTES + KMS_KEY_BYTES + 16,
    KMS_NAME_BYTES_MAX = 80,
    KMS_KEY_VERSION_MAX = 65535,
    KMS_CONTEXT_BYTES_MAX = 3072,
    KMS_EXTRA_BYTES_MAX = 512,
    KMS_ENVELOPE_BYTES_MAX = 4096,
};

/* The named key of SSE-S3, and of SSE-KMS without a key id. It is created on first use. */
#define KMS_DEFAULT_KEY "shale-default"

/* A 256-bit key. Declare it with AUTO_VALUE(kms_secret), so that it is erased. */
struct kms_secret {
    uint8_t bytes[KMS_KEY_BYTES];
};
/* Overwrite the key. */
void kms_secret_deinit(struct kms_secret *secret);

/* The numbers are stored. */
enum kms_mode { KMS_MODE_S3 = 1, KMS_MODE_KMS = 2, KMS_MODE_CUSTOMER = 3 };

/* Slices are borrowed, from the encoded form after decoding. */
struct kms_envelope {
    enum kms_mode mode;
    struct slice key_name; /* empty for KMS_MODE_CUSTOMER */
    uint32_t key_version;  /* from 1; 0 for KMS_MODE_CUSTOMER */
    struct slice context;  /* the client's encryption context; stored in clear */
    struct slice extra;    /* the data path's own fields; stored in clear, kept by rewrapping */
    uint8_t wrapped[KMS_WRAPPED_BYTES];
};

/* Append the envelope with `data_key` wrapped by `wrapping_key` to *out, which has room for
 * KMS_ENVELOPE_BYTES_MAX. `fields` is within the limits above; its `wrapped` is ignored. `salt` is
 * random and used once. */
void kms_envelope_seal(const struct kms_envelope *fields, const struct kms_secret *wrapping_key,
                       const uint8_t salt[KMS_SALT_BYTES], const struct kms_secret *data_key,
                       struct bytes *out);

/* Read the fields, which needs no key and verifies nothing. Safe on any bytes. ERR_CORRUPT,
 * ERR_UNSUPPORTED. */
enum err kms_envelope_decode(struct slice encoded, struct kms_envelope *out_envelope);

/* Unwrap the data key. ERR_MISMATCH: it was wrapped by another key, or a field was altered. */
enum err kms_envelope_open(const struct kms_envelope *envelope,
                           const struct kms_secret *wrapping_key, struct kms_secret *out_data_key);

/* 1 to KMS_NAME_BYTES_MAX letters, digits, '-', '_' and '.', of which the first and the last are
 * letters or digits. Vault accepts all such names. */
bool kms_name_is_valid(struct slice name);

/* The name in a key id as S3 clients send it: NAME, alias/NAME, arn:aws:kms:NAME or
 * arn:aws:kms:REGION:ACCOUNT:key/NAME (or :alias/NAME). An empty id and the alias aws/s3 mean
 * KMS_DEFAULT_KEY. The result is borrowed. ERR_INVALID. */
enum err kms_name_of_key_id(struct slice key_id, struct slice *out_name);
