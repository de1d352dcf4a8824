/* Wrapping the versions of named keys with the cluster's current master key. The stored versions
 * show what remains to be done, so another coordinator simply continues. */
#include "base/encode.h"
#include "base/log.h"
#include "meta/catalog.h"
#include "meta/key_copies.h"
#include "service.h"

#include <stdio.h>

enum { RETRY_MS = 15000 };

/* The drives and backups keep a version's former wrapping, and also the generated key that opens
 * it. New objects therefore get a version that the generated key has never wrapped. */
static bool needs_successor(const struct kms_inventory *inventory,
                            const struct kms_inventory_version *version)
{
    return version->number == version->key->version &&
           version->master.provider == KMS_PROVIDER_GENERATED &&
           inventory->master.provider != KMS_PROVIDER_GENERATED;
}

/* --- former master keys (I67) --- */

static enum err set_retiring(struct io *io, struct kms *kms, const struct kms_master *master,
                             bool is_retiring)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    if (is_retiring)
        kms_master_encode(&value, master);
    return meta_setting_put(io, kms->meta, SETTING_KMS_RETIRING, load_u64(master->fingerprint),
                            NULL, bytes_slice(&value));
}

static enum err flush_all_members(struct io *io, struct kms *kms)
{
    uint64_t hosts[KMS_HOSTS_MAX] = {kms->host_id};
    const struct kms_cluster *cluster = &kms->cluster;
    uint32_t count = cluster->list_hosts != NULL ? cluster->list_hosts(cluster->context, hosts) : 1;
    for (uint32_t i = 0; i < count; i++)
        TRY(meta_catalog_flush_host(io, kms->meta, hosts[i]));
    return OK;
}

static bool wraps_a_version(const struct kms_inventory *inventory, const struct kms_master *master)
{
    for (uint32_t i = 0; i < inventory->version_count; i++) {
        const struct kms_inventory_version *version = &inventory->versions[i];
        if (kms_master_equal(&version->master, master) &&
            kms_version_is_outdated(inventory, version) &&
            !kms_version_is_dormant(inventory, version))
            return true;
    }
    return false;
}

/* Any host can be the only survivor, so each must know the new wrapping before the former master
 * key may be destroyed. */
static enum err retire_masters(struct io *io, struct kms *kms,
                               const struct kms_inventory *inventory)
{
    for (uint32_t i = 0; i < inventory->retiring_count; i++) {
        if (wraps_a_version(inventory, &inventory->retiring[i]))
            continue;
        TRY(flush_all_members(io, kms));
        TRY(meta_key_copies_refresh(io, kms->meta));
        TRY(set_retiring(io, kms, &inventory->retiring[i], false));
    }
    return OK;
}

/* --- versions --- */

static enum err rewrap(struct io *io, struct kms *kms, const struct kms_inventory *inventory,
                       const struct kms_inventory_version *version, struct kms_failure *failure)
{
    if (needs_successor(inventory, version))
        TRY(key_store_rotate(io, kms, version->key, failure));
    if (!version->is_stranded || kms_version_is_needed(version))
        TRY(set_retiring(io, kms, &version->master, true));
    return key_store_rewrap(io, kms, slice_of_text(version->key->name), version->number,
                            &inventory->master, kms_version_is_needed(version), failure);
}

static void note_refusal(struct version_sweep *sweep, const struct kms_inventory_version *version,
                         const struct kms_failure *failure)
{
    (void)snprintf(sweep->problem, sizeof sweep->problem,
                   "cannot rewrap version %u of key %s: %.200s; restore access to its master key, "
                   "or, if that is lost for good, %s",
                   version->number, version->key->name,
                   failure->detail[0] != '\0' ? failure->detail : failure->message,
                   version->number == version->key->version
                       ? "run `shale admin kms key rotate NAME force`"
                       : "delete the objects that need it and run `shale admin kms rewrap`");
    sweep->has_noted = true;
}

bool rewrap_versions(struct io *io, struct kms *kms, const struct kms_inventory *inventory,
                     uint64_t end_ns)
{
    struct version_sweep *sweep = &kms->sweep;
    if (!kms_master_equal(&sweep->master, &inventory->master) ||
        sweep->master.epoch != inventory->master.epoch)
        *sweep = (struct version_sweep){.master = inventory->master};
    if (io_now_ns(io) >= sweep->retire_ns && retire_masters(io, kms, inventory) != OK)
        sweep->retire_ns = io_now_ns(io) + RETRY_MS * IO_NS_PER_MS;
    if (io_now_ns(io) < sweep->retry_ns)
        return false;
    bool has_worked = false;
    for (; sweep->next < inventory->version_count; sweep->next++) {
        const struct kms_inventory_version *version = &inventory->versions[sweep->next];
        struct kms_failure failure = {0};
        if (!kms_version_is_outdated(inventory, version))
            continue;
        if (io_canceled(io) || (has_worked && io_now_ns(io) >= end_ns))
            return true;
        enum err err = rewrap(io, kms, inventory, version, &failure);
        has_worked = true;
        sweep->has_failed |= err != OK;
        kms->is_retry_due |= err == OK;
        if ((err == ERR_MISMATCH || err == ERR_CORRUPT) && kms_version_is_needed(version))
            note_refusal(sweep, version, &failure);
        if (err != OK && failure.message[0] != '\0' && kms_version_is_needed(version))
            log_warn("kms: cannot rewrap a key version; will retry name=%s version=%u cause=\"%s\"",
                     version->key->name, version->number,
                     failure.detail[0] != '\0' ? failure.detail : failure.message);
    }
    bool has_failed = sweep->has_failed;
    if (!sweep->has_noted)
        sweep->problem[0] = '\0';
    sweep->next = 0;
    sweep->has_failed = sweep->has_noted = false;
    sweep->retry_ns = has_failed ? io_now_ns(io) + RETRY_MS * IO_NS_PER_MS : 0;
    return has_worked && !has_failed;
}
