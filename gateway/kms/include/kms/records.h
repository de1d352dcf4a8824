/* What the metadata stores about keys, as settings (meta/settings.h). Pure functions; the layouts
 * are in docs/formats.md. */
#pragma once
#include "kms/envelope.h"

enum {
    KMS_KEYS_MAX = 1000,
    KMS_FINGERPRINT_BYTES = 8,
    KMS_CIPHERTEXT_BYTES_MAX = 512,
};

/* The numbers are stored. */
enum kms_provider {
    KMS_PROVIDER_NONE = 0,
    KMS_PROVIDER_GENERATED = 1,
    KMS_PROVIDER_FILE = 2,
    KMS_PROVIDER_VAULT = 3,
};

/* Identifies a master key, or a transit engine of a Vault, without revealing any key. */
struct kms_master {
    enum kms_provider provider;
    uint8_t fingerprint[KMS_FINGERPRINT_BYTES];
    char label[KMS_NAME_BYTES_MAX + 1]; /* for operators; not part of the identity */
};

/* A named key. */
struct kms_key {
    char name[KMS_NAME_BYTES_MAX + 1];
    uint64_t created_ms;
    bool disabled;
    uint32_t version; /* the current one; all from 1 to this one exist */
    /* The last rewrapping pass found no envelope with a version below this one. */
    uint32_t rewrapped_version;
};

/* One version of a named key. */
struct kms_key_version {
    uint64_t created_ms;
    struct kms_master master;
    uint32_t ciphertext_bytes;
    uint8_t ciphertext[KMS_CIPHERTEXT_BYTES_MAX]; /* the key, wrapped by `master` */
};

/* Whether both name the same master key. */
bool kms_master_equal(const struct kms_master *a, const struct kms_master *b);

/* The id of a setting: of the key itself with version 0, otherwise of that version. Two names can
 * have the same id, so the caller compares the stored name. */
uint64_t kms_setting_id(struct slice name, uint32_t version);

/* Append the stored form to *out, which has room for META_SETTING_BYTES_MAX. */
void kms_master_encode(struct bytes *out, const struct kms_master *record);
/* Likewise. */
void kms_key_encode(struct bytes *out, const struct kms_key *record);
/* Likewise. */
void kms_key_version_encode(struct bytes *out, const struct kms_key_version *record);

/* Safe on any bytes. ERR_CORRUPT, ERR_UNSUPPORTED. */
enum err kms_master_decode(struct slice value, struct kms_master *out_record);
/* Likewise. */
enum err kms_key_decode(struct slice value, struct kms_key *out_record);
/* Likewise. */
enum err kms_key_version_decode(struct slice value, struct kms_key_version *out_record);
