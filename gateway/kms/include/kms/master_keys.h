/* The master keys that one host has: the generated key, those of a key file, and a Vault. It needs
 * no cluster, so offline tools use it too. All functions run on one reactor. */
#pragma once
#include "kms/kms.h"
#include "kms/records.h"

struct master_keys;

/* `config` is borrowed for the object's lifetime. `generated_key` is copied, and may be NULL. Call
 * master_keys_refresh next. */
struct master_keys *master_keys_new(const struct kms_config *config,
                                    const struct kms_secret *generated_key);
/* Add a key that was the generated one earlier, for what is still wrapped by it. Copied; keys
 * beyond the first KMS_FORMER_KEYS_MAX are not used. */
void master_keys_add_former(struct master_keys *masters, const struct kms_secret *generated_key);
/* Count failed logins to Vault together with the other hosts. Call it before the first refresh. */
void master_keys_share_logins(struct master_keys *masters, struct meta_client *meta);
/* Erases the keys. */
void master_keys_free(struct master_keys *masters);
DEFINE_AUTO(master_keys, master_keys_free)

/* Read the key file again, and probe Vault if that is due. If the file has become unreadable, its
 * keys stay. Does not wait if neither is configured. */
void master_keys_refresh(struct io *io, struct master_keys *masters);

/* The configured master key, all that this host has, and what the last refresh found wrong. */
void master_keys_report(const struct master_keys *masters, struct kms_report *out_report);

/* Fill in the ciphertext of *version with `secret`, which is version `number` of the key `name`,
 * wrapped by version->master. The result has been unwrapped once as a check. ERR_MISMATCH and
 * ERR_CLOSED as in kms/kms.h. */
enum err master_keys_wrap(struct io *io, struct master_keys *masters, struct slice name,
                          uint32_t number, const struct kms_secret *secret,
                          struct kms_key_version *version, struct kms_failure *failure);
/* The inverse of master_keys_wrap. Also ERR_CORRUPT. */
enum err master_keys_unwrap(struct io *io, struct master_keys *masters, struct slice name,
                            uint32_t number, const struct kms_key_version *version,
                            struct kms_secret *out_secret, struct kms_failure *failure);
