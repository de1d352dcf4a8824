/* What the files of the key service share. Unless noted, functions run on the home reactor. */
#pragma once
#include "kms/manage.h"
#include "runtime/sync.h"

struct key_cache;
struct master_keys;

/* How far the coordinator has come in rewrapping key versions with `master`. */
struct version_sweep {
    struct kms_master master;
    uint32_t next;                   /* an index into the inventory */
    bool has_failed, has_noted;      /* in this round: any failure; one that set `problem` */
    uint64_t retry_ns, retire_ns;    /* of the next attempts after a failure */
    char problem[KMS_PROBLEM_BYTES]; /* a refusal that concerns a needed version, or empty */
};

/* How far this host has come in unwrapping each needed key version as a test. */
struct unwrap_check {
    uint32_t next;                   /* an index into the inventory */
    uint32_t version_count;          /* of the inventory when `owed` was set */
    uint32_t owed;                   /* versions to visit without a pause */
    uint64_t due_ns;                 /* of the next version after those */
    char problem[KMS_PROBLEM_BYTES]; /* with version `next`, or empty */
};

struct kms {
    struct io *home;
    struct meta_client *meta;
    uint64_t host_id;
    struct master_keys *masters;
    struct key_cache *cache;
    struct kms_config config;
    struct kms_cluster cluster;
    struct kms_report report; /* of this host */
    struct version_sweep sweep;
    struct unwrap_check check;
    uint64_t held_digest; /* of the master keys that this host had at the last look */
    bool is_retry_due;    /* a pass that had failures is to be repeated without delay */
    struct gauge *problem, *pending, *change_pending, *token_expiry;
    struct counter *unwrapped, *unwrap_failures, *rewrapped;
};

/* Set the message and return `err`. From any reactor. */
enum err kms_fail(struct kms_failure *failure, enum err err, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* ERR_LOCKED if the key is disabled. From any reactor. */
enum err kms_require_enabled(const struct kms_key *key, struct kms_failure *failure);

/* False if the last pass found no envelope that uses this version or an earlier one. */
bool kms_version_is_needed(const struct kms_inventory_version *version);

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
/* Change the key's record with `change`, which is repeated after a concurrent change. */
enum err key_store_update(struct io *io, struct kms *kms, struct slice name,
                          void (*change)(struct kms_key *key, const void *argument),
                          const void *argument, struct kms_failure *failure);
/* Add the version after key->version and make it current, unless that has happened meanwhile. */
enum err key_store_rotate(struct io *io, struct kms *kms, const struct kms_key *key,
                          struct kms_failure *failure);
/* Wrap a stored version with `master`; its secret stays the same. If unwrapping it is refused and
 * `is_needed` is false, it is marked as stranded. */
enum err key_store_rewrap(struct io *io, struct kms *kms, struct slice name, uint32_t number,
                          const struct kms_master *master, bool is_needed,
                          struct kms_failure *failure);

/* --- rewrap_versions.c, rewrap_envelopes.c --- */

/* Work until about `end_ns`. True if the caller should read the inventory again and continue at
 * once. */
bool rewrap_versions(struct io *io, struct kms *kms, const struct kms_inventory *inventory,
                     uint64_t end_ns);
/* Likewise. */
bool rewrap_envelopes(struct io *io, struct kms *kms, const struct kms_inventory *inventory,
                      uint64_t end_ns);

/* --- agreement.c --- */

/* How many hosts are configured with this host's master key, and how many with another one. */
struct agreement {
    struct kms_master configured;
    uint32_t hosts, agreeing, differing;
};
/* Hosts that have not reported, or whose key is unavailable, neither agree nor differ. */
enum err agreement_count(struct io *io, struct kms *kms, struct agreement *out_agreement);
/* Whether every member and every gateway is configured with this host's master key. */
enum err agreement_is_unanimous(struct io *io, struct kms *kms, bool *out_unanimous);
/* Store kms->report if it has changed. */
enum err agreement_publish(struct io *io, struct kms *kms);
/* The cluster's master key; KMS_PROVIDER_NONE if none has been chosen. */
enum err agreement_find(struct io *io, struct kms *kms, struct kms_master *out_master);
/* ERR_PRECONDITION: the cluster's master key is no longer `former`. */
enum err agreement_replace(struct io *io, struct kms *kms, const struct kms_master *former,
                           const struct kms_master *master);
/* Change the cluster's master key if all hosts are configured with another one. */
enum err agreement_follow(struct io *io, struct kms *kms, const struct kms_inventory *inventory);
/* The master key that wraps new key versions. The first call in a cluster chooses it. */
enum err agreement_establish(struct io *io, struct kms *kms, struct kms_master *out_master,
                             struct kms_failure *failure);
