/* Named keys and their versions in the metadata. */
#include "base/log.h"
#include "master_keys.h"
#include "meta/features.h"
#include "meta/settings.h"
#include "service.h"

#include <assert.h>

enum err key_store_find(struct io *io, struct kms *kms, struct slice name, struct kms_key *out_key,
                        struct kms_failure *failure)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    if (!kms_name_is_valid(name))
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
    return master_keys_unwrap(io, kms->masters, name, version, &stored, out_secret, failure);
}

/* A version is stored before the key names it, and its secret is never replaced. If another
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
    return err == ERR_PRECONDITION ? OK : err;
}

static enum err require_level(struct io *io, struct kms *kms, struct kms_failure *failure)
{
    uint32_t level = 0;
    TRY(meta_feature_level(io, kms->meta, &level));
    if (level >= FEATURE_LEVEL_8)
        return OK;
    return kms_fail(failure, ERR_UNSUPPORTED,
                    "cannot use encryption: some hosts run an earlier release; finish the upgrade "
                    "first");
}

static enum err count_keys(struct io *io, struct kms *kms, uint32_t *out_count)
{
    *out_count = 0;
    for (uint64_t from = 0;;) {
        AUTO(setting_page) page = NULL;
        TRY(meta_setting_list(io, kms->meta, SETTING_KMS_KEY, from, &page));
        *out_count += page->count;
        if (!page->truncated)
            return OK;
        from = page->settings[page->count - 1].id + 1;
    }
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
        return kms_fail(failure, ERR_INVALID,
                        "cannot create the key: its name is not valid; use up to %d letters, "
                        "digits, '-', '_' and '.', and begin and end with a letter or digit",
                        KMS_NAME_BYTES_MAX);
    TRY(require_level(io, kms, failure));
    struct kms_key key;
    enum err err = key_store_find(io, kms, name, &key, &(struct kms_failure){0});
    if (err != ERR_NOT_FOUND)
        return err == OK ? fail_exists(name, failure) : err;
    uint32_t count = 0;
    TRY(count_keys(io, kms, &count));
    if (count >= KMS_KEYS_MAX && !slice_equal_text(name, KMS_DEFAULT_KEY))
        return kms_fail(failure, ERR_LIMIT, "cannot create key %.*s: the limit is %d keys",
                        SLICE_PRINT(name), KMS_KEYS_MAX);
    TRY(add_version(io, kms, name, 1, failure));
    key = (struct kms_key){.created_ms = io_wall_ms(io), .version = 1, .rewrapped_version = 1};
    memcpy(key.name, name.data, name.bytes);
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    kms_key_encode(&value, &key);
    err = meta_setting_put(io, kms->meta, SETTING_KMS_KEY, kms_setting_id(name, 0),
                           &(struct slice){0}, bytes_slice(&value));
    if (err == OK)
        log_info("kms: created a key name=%s", key.name);
    return err == ERR_PRECONDITION ? fail_exists(name, failure) : err;
}
