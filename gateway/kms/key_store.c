/* Named keys and their versions in the metadata. */
#include "base/log.h"
#include "key_cache.h"
#include "kms/master_keys.h"
#include "meta/catalog.h"
#include "meta/iterators.h"
#include "meta/recovery.h"
#include "meta/settings.h"
#include "runtime/task.h"
#include "service.h"

enum { UPDATE_ATTEMPTS_MAX = 16, INCARNATION_VERSIONS = 1000 };

enum err key_store_find(struct io *io, struct kms *kms, struct slice name, struct kms_key *out_key,
                        struct kms_failure *failure)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    if (!kms_name_is_well_formed(name))
        return kms_fail(failure, ERR_NOT_FOUND, "cannot find the key: its name is not valid");
    enum err err =
        meta_setting_find(io, kms->meta, SETTING_KMS_KEY, kms_setting_id(name, 0), &value);
    if (err != ERR_NOT_FOUND) {
        TRY(err);
        TRY(kms_key_decode(bytes_slice(&value), out_key));
        if (slice_equal_text(name, out_key->name))
            return OK;
    }
    return kms_fail(failure, ERR_NOT_FOUND,
                    "cannot find key %.*s: it does not exist; an administrator can create it with "
                    "`shale admin kms key create`",
                    SLICE_PRINT(name));
}

static enum err find_version(struct io *io, struct kms *kms, struct slice name, uint32_t number,
                             struct kms_key_version *out_version)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    TRY(meta_setting_find(io, kms->meta, SETTING_KMS_KEY_VERSION, kms_setting_id(name, number),
                          &value));
    return kms_key_version_decode(bytes_slice(&value), out_version);
}

enum err key_store_unwrap(struct io *io, struct kms *kms, struct slice name, uint32_t version,
                          struct kms_secret *out_secret, struct kms_failure *failure)
{
    struct kms_key_version stored;
    enum err err = find_version(io, kms, name, version, &stored);
    if (err == ERR_NOT_FOUND)
        return kms_fail(failure, ERR_CORRUPT, "cannot use key %.*s: it has no version %u",
                        SLICE_PRINT(name), version);
    TRY(err);
    err = master_keys_unwrap(io, kms->masters, name, version, &stored, out_secret, failure);
    counter_add(err == OK ? kms->unwrapped : kms->unwrap_failures, 1);
    return err;
}

/* A version is stored before the key names it, and its secret is never replaced (I66). If another
 * host or an interrupted attempt has stored this one, that secret stays. */
static enum err add_version(struct io *io, struct kms *kms, struct slice name, uint32_t number,
                            struct kms_failure *failure)
{
    AUTO_VALUE(kms_secret) secret = {0};
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    struct kms_key_version version = {.created_ms = io_wall_ms(io)};
    TRY(agreement_establish(io, kms, &version.master, failure));
    io_random(io, secret.bytes, sizeof secret.bytes);
    TRY(master_keys_wrap(io, kms->masters, name, number, &secret, &version, failure));
    kms_key_version_encode(&value, &version);
    enum err err =
        meta_setting_put(io, kms->meta, SETTING_KMS_KEY_VERSION, kms_setting_id(name, number),
                         &(struct slice){0}, bytes_slice(&value));
    return err == ERR_PRECONDITION ? key_store_unwrap(io, kms, name, number, &secret, failure)
                                   : err;
}

/* Until a recovery is accepted, a catalog can still bring versions that it has lost (kms/merge.h).
 * New ones leave their numbers free. */
static enum err next_number(struct io *io, struct kms *kms, uint32_t last, uint32_t *out_number)
{
    struct meta_recovery recovery;
    TRY(meta_recovery_find(io, kms->meta, &recovery));
    uint64_t reserved = recovery.holds ? recovery.incarnation * INCARNATION_VERSIONS : 0;
    *out_number =
        1 + (last < reserved && reserved < KMS_KEY_VERSION_MAX ? (uint32_t)reserved : last);
    return OK;
}

/* For lost-and-found. Listed objects have a copy in their key range (I118). */
static void publish(struct io *io, struct kms *kms)
{
    (void)meta_catalog_flush(io, kms->meta); /* or the hosts catch up by themselves */
}

static enum err count_keys(struct io *io, struct kms *kms, uint32_t *out_count)
{
    *out_count = 0;
    AUTO_VALUE(setting_iterator) keys = {.client = kms->meta, .kind = SETTING_KMS_KEY};
    while (setting_iterator_next(io, &keys))
        ++*out_count;
    return keys.err;
}

static enum err fail_exists(struct slice name, struct kms_failure *failure)
{
    return kms_fail(failure, ERR_EXISTS, "cannot create key %.*s: it already exists",
                    SLICE_PRINT(name));
}

enum err key_store_create(struct io *io, struct kms *kms, struct slice name,
                          struct kms_failure *failure)
{
    if (!kms_name_is_valid(name))
        return kms_fail(
            failure, ERR_INVALID,
            "cannot create the key: its name is not valid; use up to %d letters, "
            "digits, '-', '_' and '.', without \"..\", and begin and end with a letter or digit",
            KMS_NAME_BYTES_MAX);
    struct kms_key key;
    enum err err = key_store_find(io, kms, name, &key, &(struct kms_failure){0});
    if (err != ERR_NOT_FOUND)
        return err == OK ? fail_exists(name, failure) : err;
    uint32_t count = 0;
    TRY(count_keys(io, kms, &count));
    if (count >= KMS_KEYS_MAX && !slice_equal_text(name, KMS_DEFAULT_KEY))
        return kms_fail(failure, ERR_LIMIT, "cannot create key %.*s: the limit is %d keys",
                        SLICE_PRINT(name), KMS_KEYS_MAX);
    uint32_t number = 0;
    TRY(next_number(io, kms, 0, &number));
    TRY(add_version(io, kms, name, number, failure));
    key = (struct kms_key){
        .created_ms = io_wall_ms(io), .version = number, .rewrapped_version = number};
    memcpy(key.name, name.data, name.bytes);
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    kms_key_encode(&value, &key);
    err = meta_setting_put(io, kms->meta, SETTING_KMS_KEY, kms_setting_id(name, 0),
                           &(struct slice){0}, bytes_slice(&value));
    if (err != OK)
        return err == ERR_PRECONDITION ? fail_exists(name, failure) : err;
    publish(io, kms);
    log_info("kms: created a key name=%s", key.name);
    return OK;
}

enum err key_store_update(struct io *io, struct kms *kms, struct slice name,
                          void (*change)(struct kms_key *key, const void *argument),
                          const void *argument, struct kms_failure *failure)
{
    enum err err = ERR_PRECONDITION;
    for (unsigned i = 0; i < UPDATE_ATTEMPTS_MAX && err == ERR_PRECONDITION; i++) {
        AUTO_VALUE(bytes) former = {.max = META_SETTING_BYTES_MAX};
        AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
        struct kms_key key;
        TRY(key_store_find(io, kms, name, &key, failure));
        kms_key_encode(&former, &key);
        change(&key, argument);
        kms_key_encode(&value, &key);
        struct slice expected = bytes_slice(&former);
        err = meta_setting_put(io, kms->meta, SETTING_KMS_KEY, kms_setting_id(name, 0), &expected,
                               bytes_slice(&value));
    }
    key_cache_invalidate(kms->cache, name);
    task_wake(io, NULL, kms);
    return err == ERR_PRECONDITION ? ERR_BUSY : err;
}

static void raise_version(struct kms_key *key, const void *argument)
{
    uint32_t number = *(const uint32_t *)argument;
    if (key->version < number)
        key->version = number;
}

enum err key_store_rotate(struct io *io, struct kms *kms, const struct kms_key *key,
                          struct kms_failure *failure)
{
    struct slice name = slice_of_text(key->name);
    uint32_t number = 0;
    TRY(next_number(io, kms, key->version, &number));
    if (number > KMS_KEY_VERSION_MAX)
        return kms_fail(failure, ERR_LIMIT,
                        "cannot rotate key %s: it has %d versions; create another key", key->name,
                        KMS_KEY_VERSION_MAX);
    TRY(add_version(io, kms, name, number, failure));
    TRY(key_store_update(io, kms, name, raise_version, &number, failure));
    publish(io, kms);
    log_info("kms: rotated a key name=%s version=%u", key->name, number);
    return OK;
}

static enum err replace_version(struct io *io, struct kms *kms, struct slice name, uint32_t number,
                                struct slice expected, const struct kms_key_version *version)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    kms_key_version_encode(&value, version);
    return meta_setting_put(io, kms->meta, SETTING_KMS_KEY_VERSION, kms_setting_id(name, number),
                            &expected, bytes_slice(&value));
}

enum err key_store_rewrap(struct io *io, struct kms *kms, struct slice name, uint32_t number,
                          const struct kms_master *master, bool is_needed,
                          struct kms_failure *failure)
{
    AUTO_VALUE(kms_secret) secret = {0};
    AUTO_VALUE(bytes) former = {.max = META_SETTING_BYTES_MAX};
    struct kms_key_version version;
    struct kms_master current;
    TRY(find_version(io, kms, name, number, &version));
    kms_key_version_encode(&former, &version);
    enum err err = master_keys_unwrap(io, kms->masters, name, number, &version, &secret, failure);
    if ((err == ERR_MISMATCH || err == ERR_CORRUPT) && !is_needed && !version.is_stranded) {
        version.is_stranded = true;
        TRY(replace_version(io, kms, name, number, bytes_slice(&former), &version));
    }
    TRY(err);
    version.master = *master;
    version.is_stranded = false;
    TRY(master_keys_wrap(io, kms->masters, name, number, &secret, &version, failure));
    /* A former coordinator must not move a version back to a master key that is being retired. */
    TRY(agreement_find(io, kms, &current));
    if (!kms_master_equal(&current, master))
        return FAIL(ERR_STALE, "the master key has changed");
    return replace_version(io, kms, name, number, bytes_slice(&former), &version);
}
