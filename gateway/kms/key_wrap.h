/* Wrapping one key with another, with AES-256-GCM. */
#pragma once
#include "kms/envelope.h"

/* HMAC-SHA-256 of `purpose` under `key`. */
void kms_derive(const struct kms_secret *key, struct slice purpose, struct kms_secret *out_key);

/* Encrypt `key`, and authenticate `associated` with it. `salt` is random and used once. */
void kms_key_wrap(const struct kms_secret *wrapping_key, const uint8_t salt[KMS_SALT_BYTES],
                  struct slice associated, const struct kms_secret *key,
                  uint8_t out_wrapped[KMS_WRAPPED_BYTES]);

/* ERR_MISMATCH: another wrapping key or other associated data. */
enum err kms_key_unwrap(const struct kms_secret *wrapping_key,
                        const uint8_t wrapped[KMS_WRAPPED_BYTES], struct slice associated,
                        struct kms_secret *out_key);
