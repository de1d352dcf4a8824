/* What the metadata stores about keys, as settings (meta/settings.h). Pure functions; the layouts
 * are in docs/internals/formats.md. */
#pragma once
#include "kms/config.h"
#include "kms/envelope.h"

enum {
    KMS_KEYS_MAX = 1000,
    KMS_FINGERPRINT_BYTES = 8,
    KMS_CIPHERTEXT_BYTES_MAX = 512,
    KMS_MASTER_TEXT_BYTES = 160,
    KMS_PROBLEM_BYTES = 512,
    KMS_REPORT_MASTERS_MAX = 18,
    KMS_PASS_CURSOR_BYTES_MAX = 1200,
    KMS_OBJECT_KEY_BYTES_MAX = 1024,
};

/* Identifies a master key, or a transit engine of a Vault, without revealing any key. */
struct kms_master {
    enum kms_provider provider;
    uint8_t fingerprint[KMS_FINGERPRINT_BYTES];
    char label[KMS_NAME_BYTES_MAX + 1]; /* for operators; not part of the identity */
    uint32_t epoch; /* raised to have everything wrapped again; not part of the identity */
};

/* A named key. */
struct kms_key {
    char name[KMS_NAME_BYTES_MAX + 1];
    uint64_t created_ms;
    bool disabled;
    uint32_t version; /* the current one; a recovery can leave a gap below it */
    /* The last rewrapping pass found no envelope with a version below this one. */
    uint32_t rewrapped_version;
    uint32_t rewrapped_epoch; /* of the cluster's master key during that pass */
};

/* One version of a named key. */
struct kms_key_version {
    uint64_t created_ms;
    struct kms_master master;
    uint32_t ciphertext_bytes;
    uint8_t ciphertext[KMS_CIPHERTEXT_BYTES_MAX]; /* the key, wrapped by `master` */
    bool is_stranded; /* no envelope needed it, and `master` was missing or refused to unwrap it */
};

/* What a host says about its master keys. */
struct kms_report {
    struct kms_master configured; /* KMS_PROVIDER_NONE: that key is unavailable */
    uint32_t held_count;
    struct kms_master held[KMS_REPORT_MASTERS_MAX];
    char problem[KMS_PROBLEM_BYTES]; /* "cannot X: cause; remedy", or empty */
    /* When its Vault token expires, once an operator has to replace it; otherwise 0. */
    uint64_t token_expiry_ms;
};

/* An envelope that could not be rewrapped. */
struct kms_pass_failure {
    char key_name[KMS_NAME_BYTES_MAX + 1]; /* empty: none */
    uint32_t key_version;
    bool is_upload;
    uint64_t bucket_id;
    uint32_t object_bytes;
    uint8_t object[KMS_OBJECT_KEY_BYTES_MAX];
};

/* One pass over all envelopes. */
struct kms_pass {
    uint64_t targets; /* a digest of the key versions that it rewraps with */
    uint64_t started_ms;
    uint64_t finished_ms; /* 0: still running */
    uint64_t examined, rewrapped, failed;
    uint64_t rewrapped_before; /* by earlier passes with the same targets */
    uint64_t failed_keys;      /* one bit per hash of a key's name */
    uint32_t cursor_bytes;
    uint8_t cursor[KMS_PASS_CURSOR_BYTES_MAX];
    struct kms_pass_failure first_failure;
};

/* Whether a stored key can have this name. Unlike kms_name_is_valid, it admits "..". */
bool kms_name_is_well_formed(struct slice name);

/* "generated", "file" or "vault"; "none" for KMS_PROVIDER_NONE. */
const char *kms_provider_name(enum kms_provider provider);
/* For messages, such as "master key NAME (fingerprint 0123456789abcdef)". Returns `out`. */
const char *kms_master_text(const struct kms_master *master, char out[KMS_MASTER_TEXT_BYTES]);
/* Whether the reporting host has this master key. */
bool kms_report_holds(const struct kms_report *report, const struct kms_master *master);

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
/* Likewise. */
void kms_report_encode(struct bytes *out, const struct kms_report *record);
/* Likewise. */
void kms_pass_encode(struct bytes *out, const struct kms_pass *record);

/* Safe on any bytes. ERR_CORRUPT, ERR_UNSUPPORTED. */
enum err kms_master_decode(struct slice value, struct kms_master *out_record);
/* Likewise. */
enum err kms_key_decode(struct slice value, struct kms_key *out_record);
/* Likewise. */
enum err kms_key_version_decode(struct slice value, struct kms_key_version *out_record);
/* Likewise. */
enum err kms_report_decode(struct slice value, struct kms_report *out_record);
/* Likewise. */
enum err kms_pass_decode(struct slice value, struct kms_pass *out_record);
