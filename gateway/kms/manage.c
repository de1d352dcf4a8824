/* Changing keys; see kms/manage.h. */
#include "service.h"

#include "runtime/task.h"

enum err kms_key_rotate(struct io *io, struct kms *kms, struct slice name, bool force,
                        struct kms_failure *failure)
{
    struct kms_key key;
    TRY(key_store_find(io, kms, name, &key, failure));
    TRY(kms_require_enabled(&key, failure));
    /* Vault would silently create a deleted transit key again, which undoes the revocation. */
    AUTO_VALUE(kms_secret) secret = {0};
    if (!force)
        TRY(key_store_unwrap(io, kms, name, key.version, &secret, failure));
    return key_store_rotate(io, kms, &key, failure);
}

static void set_disabled(struct kms_key *key, const void *argument)
{
    key->disabled = *(const bool *)argument;
}

enum err kms_key_set_disabled(struct io *io, struct kms *kms, struct slice name, bool disabled,
                              struct kms_failure *failure)
{
    return key_store_update(io, kms, name, set_disabled, &disabled, failure);
}

static enum err rotate_unusable_keys(struct io *io, struct kms *kms,
                                     const struct kms_inventory *inventory,
                                     struct kms_failure *failure)
{
    for (uint32_t i = 0; i < inventory->version_count; i++) {
        const struct kms_inventory_version *version = &inventory->versions[i];
        if (version->number == version->key->version &&
            !kms_report_holds(&kms->report, &version->master))
            TRY(key_store_rotate(io, kms, version->key, failure));
    }
    return OK;
}

enum err kms_rewrap_all(struct io *io, struct kms *kms, bool force, struct kms_failure *failure)
{
    AUTO_VALUE(kms_inventory) inventory = {0};
    TRY(kms_inventory_read(io, kms, &inventory));
    if (inventory.master.provider == KMS_PROVIDER_NONE)
        return OK;
    struct kms_master master = inventory.master;
    if (force) {
        bool unanimous = false;
        TRY(agreement_is_unanimous(io, kms, &unanimous));
        if (!unanimous)
            return kms_fail(failure, ERR_MISMATCH,
                            "cannot replace the master key: not all hosts are configured with the "
                            "same usable one; see `shale admin kms status`");
        master = kms->report.configured;
    }
    master.epoch = inventory.master.epoch + 1;
    TRY(agreement_replace(io, kms, &inventory.master, &master));
    task_wake(io, NULL, kms);
    return force ? rotate_unusable_keys(io, kms, &inventory, failure) : OK;
}
