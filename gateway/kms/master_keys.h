/* The master keys that this host has. All functions run on one reactor. */
#pragma once
#include "kms/kms.h"
#include "kms/records.h"

struct master_keys;

/* The key is copied. */
struct master_keys *master_keys_new(const struct kms_secret *generated_key);
/* Erases the keys. */
void master_keys_free(struct master_keys *masters);
/* The one that this host is configured to use. */
const struct kms_master *master_keys_preferred(const struct master_keys *masters);
/* Fill in the ciphertext of *version with `secret` wrapped by version->master. ERR_MISMATCH. */
enum err master_keys_wrap(struct io *io, struct master_keys *masters, struct slice name,
                          uint32_t number, const struct kms_secret *secret,
                          struct kms_key_version *version, struct kms_failure *failure);
/* ERR_MISMATCH. */
enum err master_keys_unwrap(struct io *io, struct master_keys *masters, struct slice name,
                            uint32_t number, const struct kms_key_version *version,
                            struct kms_secret *out_secret, struct kms_failure *failure);
