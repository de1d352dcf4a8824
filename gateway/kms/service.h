/* What the files of the key service share. Unless noted, functions run on the home reactor. */
#pragma once
#include "kms/kms.h"
#include "kms/records.h"

struct key_cache;
struct master_keys;

enum { KMS_UPDATE_ATTEMPTS_MAX = 16 };

struct kms {
    struct io *home;
    struct meta_client *meta;
    uint64_t host_id;
    struct master_keys *masters;
    struct key_cache *cache;
};

/* Set the message and return `err`. From any reactor. */
enum err kms_fail(struct kms_failure *failure, enum err err, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* ERR_LOCKED if the key is disabled. From any reactor. */
enum err kms_require_enabled(const struct kms_key *key, struct kms_failure *failure);

/* --- key_store.c --- */

/* ERR_NOT_FOUND. From any reactor. */
enum err key_store_find(struct io *io, struct kms *kms, struct slice name, struct kms_key *out_key,
                        struct kms_failure *failure);
/* Create the key with its first version. ERR_EXISTS. */
enum err key_store_create(struct io *io, struct kms *kms, struct slice name,
                          struct kms_failure *failure);
/* Unwrap a version with the master key, bypassing the cache. */
enum err key_store_unwrap(struct io *io, struct kms *kms, struct slice name, uint32_t version,
                          struct kms_secret *out_secret, struct kms_failure *failure);

/* --- agreement.c --- */

/* The master key that wraps new key versions. The first call in a cluster chooses it. */
enum err agreement_establish(struct io *io, struct kms *kms, struct kms_master *out_master,
                             struct kms_failure *failure);
