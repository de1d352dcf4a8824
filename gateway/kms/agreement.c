/* Which master key the cluster uses (I67).
 *
 * Each host publishes the master key that it is configured with. The first choice needs a majority
 * of the hosts, and a change needs all of them, so a misconfigured host never decides. Gateways
 * are not part of the majority, but a change waits for them too, or they would lose access. */
#include "base/log.h"
#include "base/mem.h"
#include "kms/master_keys.h"
#include "meta/gateways.h"
#include "meta/recovery.h"
#include "meta/settings.h"
#include "service.h"

enum { ESTABLISH_MS = 6000, ESTABLISH_POLL_MS = 200, PROOF_ATTEMPTS_MAX = 8 };

/* --- reports --- */

enum err agreement_publish(struct io *io, struct kms *kms)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    AUTO_VALUE(bytes) stored = {.max = META_SETTING_BYTES_MAX};
    kms_report_encode(&value, &kms->report);
    enum err err = meta_setting_find(io, kms->meta, SETTING_KMS_HOST, kms->host_id, &stored);
    if (err != ERR_NOT_FOUND)
        TRY(err);
    if (slice_equal(bytes_slice(&value), bytes_slice(&stored)))
        return OK;
    return meta_setting_put(io, kms->meta, SETTING_KMS_HOST, kms->host_id, NULL,
                            bytes_slice(&value));
}

void kms_reports_free(struct kms_reports *reports)
{
    mem_free(reports);
}

enum err kms_report_read(struct io *io, struct kms *kms, uint64_t id, struct kms_host *out_host)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    *out_host = (struct kms_host){.id = id};
    if (id == kms->host_id) {
        out_host->report = kms->report;
    } else {
        enum err err = meta_setting_find(io, kms->meta, SETTING_KMS_HOST, id, &value);
        if (err != OK)
            return err == ERR_NOT_FOUND ? OK : err;
        TRY(kms_report_decode(bytes_slice(&value), &out_host->report));
    }
    out_host->has_reported = true;
    return OK;
}

enum err kms_reports_read(struct io *io, struct kms *kms, struct kms_reports **out_reports)
{
    AUTO(kms_reports) reports = mem_new(struct kms_reports);
    uint64_t ids[KMS_HOSTS_MAX] = {kms->host_id};
    reports->count =
        kms->cluster.list_hosts != NULL ? kms->cluster.list_hosts(kms->cluster.context, ids) : 1;
    for (uint32_t i = 0; i < reports->count; i++)
        TRY(kms_report_read(io, kms, ids[i], &reports->hosts[i]));
    *out_reports = TAKE(reports);
    return OK;
}

enum err agreement_count(struct io *io, struct kms *kms, struct agreement *out_agreement)
{
    struct agreement agreement = {.configured = kms->report.configured};
    AUTO(kms_reports) reports = NULL;
    TRY(kms_reports_read(io, kms, &reports));
    agreement.hosts = reports->count;
    for (uint32_t i = 0; i < reports->count; i++) {
        const struct kms_host *host = &reports->hosts[i];
        if (host->report.configured.provider == KMS_PROVIDER_NONE)
            continue;
        if (kms_master_equal(&host->report.configured, &agreement.configured))
            agreement.agreeing++;
        else
            agreement.differing++;
    }
    *out_agreement = agreement;
    return OK;
}

enum err agreement_is_unanimous(struct io *io, struct kms *kms, bool *out_unanimous)
{
    struct agreement agreement;
    AUTO(gateway_list) gateways = NULL;
    TRY(agreement_count(io, kms, &agreement));
    TRY(meta_gateways_list(io, kms->meta, &gateways));
    bool unanimous = agreement.agreeing == agreement.hosts;
    for (uint32_t i = 0; unanimous && i < gateways->count; i++) {
        struct kms_host gateway;
        if (gateways->of[i].expired)
            continue;
        TRY(kms_report_read(io, kms, gateways->of[i].id, &gateway));
        unanimous = kms_master_equal(&gateway.report.configured, &agreement.configured);
    }
    /* The configuration may have changed during the reads. */
    *out_unanimous = unanimous && kms_master_equal(&agreement.configured, &kms->report.configured);
    return OK;
}

/* --- the cluster's master key --- */

enum err agreement_find(struct io *io, struct kms *kms, struct kms_master *out_master)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    *out_master = (struct kms_master){0};
    enum err err = meta_setting_find(io, kms->meta, SETTING_KMS_MASTER, 0, &value);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    return kms_master_decode(bytes_slice(&value), out_master);
}

enum err agreement_replace(struct io *io, struct kms *kms, const struct kms_master *former,
                           const struct kms_master *master)
{
    AUTO_VALUE(bytes) expected = {.max = META_SETTING_BYTES_MAX};
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    char text[KMS_MASTER_TEXT_BYTES];
    if (former->provider != KMS_PROVIDER_NONE)
        kms_master_encode(&expected, former);
    kms_master_encode(&value, master);
    struct slice expected_slice = bytes_slice(&expected);
    TRY(meta_setting_put(io, kms->meta, SETTING_KMS_MASTER, 0, &expected_slice,
                         bytes_slice(&value)));
    if (!kms_master_equal(former, master))
        log_info("kms: the cluster now uses %s", kms_master_text(master, text));
    return OK;
}

/* ERR_STALE: more hosts may yet report. */
static enum err choose_first(struct io *io, struct kms *kms)
{
    struct agreement agreement;
    TRY(agreement_count(io, kms, &agreement));
    if (agreement.configured.provider == KMS_PROVIDER_NONE ||
        2 * agreement.differing >= agreement.hosts)
        return ERR_MISMATCH;
    if (2 * agreement.agreeing <= agreement.hosts)
        return ERR_STALE;
    enum err err = agreement_replace(io, kms, &(struct kms_master){0}, &agreement.configured);
    return err == ERR_PRECONDITION ? OK : err;
}

enum err agreement_establish(struct io *io, struct kms *kms, struct kms_master *out_master,
                             struct kms_failure *failure)
{
    uint64_t end_ns = io_now_ns(io) + ESTABLISH_MS * IO_NS_PER_MS;
    for (;;) {
        TRY(agreement_find(io, kms, out_master));
        if (out_master->provider != KMS_PROVIDER_NONE)
            return OK;
        enum err err = choose_first(io, kms);
        if (err == ERR_MISMATCH || (err == ERR_STALE && io_now_ns(io) >= end_ns))
            return kms_fail(failure, ERR_MISMATCH,
                            "cannot create the first key: this host has no master key, or most "
                            "hosts do not have the same one; an administrator must correct that "
                            "(`shale admin kms status`)");
        TRY(err == ERR_STALE ? io_sleep_ms(io, ESTABLISH_POLL_MS) : err);
    }
}

/* Proof that the new configuration is a successor and not a mistake, such as the wrong key file on
 * a single host: it can still unwrap something. */
static bool can_unwrap_any(struct io *io, struct kms *kms, const struct kms_inventory *inventory)
{
    uint32_t attempts = 0;
    for (uint32_t i = 0; i < inventory->version_count && attempts < PROOF_ATTEMPTS_MAX; i++) {
        const struct kms_inventory_version *version = &inventory->versions[i];
        AUTO_VALUE(kms_secret) secret = {0};
        if (!kms_master_equal(&version->master, &inventory->master))
            continue;
        attempts++;
        if (key_store_unwrap(io, kms, slice_of_text(version->key->name), version->number, &secret,
                             &(struct kms_failure){0}) == OK)
            return true;
    }
    return attempts == 0;
}

enum err agreement_follow(struct io *io, struct kms *kms, const struct kms_inventory *inventory)
{
    if (kms_master_equal(&kms->report.configured, &inventory->master))
        return OK;
    bool unanimous = false;
    TRY(agreement_is_unanimous(io, kms, &unanimous));
    struct kms_master master = kms->report.configured;
    if (!unanimous || !can_unwrap_any(io, kms, inventory))
        return OK;
    /* The higher epoch keeps a catalog from bringing the former key back (kms/merge.h). */
    struct meta_recovery recovery;
    TRY(meta_recovery_find(io, kms->meta, &recovery));
    master.epoch = inventory->master.epoch + recovery.holds;
    return agreement_replace(io, kms, &inventory->master, &master);
}
