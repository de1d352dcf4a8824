/* The background task of the key service. Every host checks its master keys against what the
 * metadata needs and publishes the result; the coordinator also rewraps. */
#include "base/hash.h"
#include "base/log.h"
#include "key_cache.h"
#include "kms/master_keys.h"
#include "runtime/task.h"
#include "service.h"

#include <stdio.h>

enum { INTERVAL_MS = 2000, SLICE_MS = 1000, CHECKS_PER_STEP_MAX = 8, CHECK_INTERVAL_MS = 10000 };

/* --- this host's report --- */

static void find_missing_master(const struct kms_inventory *inventory, struct kms_report *report)
{
    const struct kms_master *missing = NULL;
    for (uint32_t i = 0; i < inventory->version_count; i++) {
        const struct kms_inventory_version *version = &inventory->versions[i];
        if (kms_version_is_needed(version) && !kms_report_holds(report, &version->master))
            missing = &version->master;
    }
    if (!kms_report_holds(report, &inventory->master))
        missing = &inventory->master;
    if (missing == NULL)
        return;
    char text[KMS_MASTER_TEXT_BYTES];
    (void)snprintf(report->problem, sizeof report->problem,
                   "cannot %s encrypted objects: this host does not have %s; %s",
                   missing == &inventory->master ? "read or write" : "read some",
                   kms_master_text(missing, text),
                   missing->provider == KMS_PROVIDER_FILE ? "add it to the file of --kms-key-file"
                   : missing->provider == KMS_PROVIDER_VAULT
                       ? "set the --kms-vault flags to that Vault"
                       : "copy the earlier seal-key file to seal-key.former on one of its drives "
                         "and restart it, or restore a backup");
}

static enum err find_disagreement(struct io *io, struct kms *kms, struct kms_report *report)
{
    struct agreement agreement;
    char text[KMS_MASTER_TEXT_BYTES];
    TRY(agreement_count(io, kms, &agreement));
    if (agreement.differing > 0 && agreement.differing >= agreement.agreeing)
        (void)snprintf(report->problem, sizeof report->problem,
                       "cannot encrypt objects: this host is configured with %s, unlike other "
                       "hosts; give all hosts the same master key",
                       kms_master_text(&agreement.configured, text));
    return OK;
}

/* Having a master key does not prove that it works: Vault may deny the token or have lost a transit
 * key. So unwrap all needed versions after a start and when one is added, and then one at a time.
 * A version that fails is tried again at each step. */
static enum err check_unwrapping(struct io *io, struct kms *kms,
                                 const struct kms_inventory *inventory)
{
    struct unwrap_check *check = &kms->check;
    uint32_t count = inventory->version_count;
    if (check->version_count != count)
        *check = (struct unwrap_check){.next = check->next, .version_count = count, .owed = count};
    for (uint32_t visited = 0, tried = 0; visited < count && tried < CHECKS_PER_STEP_MAX;
         visited++) {
        if (check->owed == 0 && io_now_ns(io) < check->due_ns)
            break;
        const struct kms_inventory_version *version = &inventory->versions[check->next % count];
        const struct kms_key *key = version->key;
        if (!key->disabled && version->number <= key->version && kms_version_is_needed(version)) {
            AUTO_VALUE(kms_secret) secret = {0};
            struct kms_failure failure = {0};
            enum err err = key_store_unwrap(io, kms, slice_of_text(key->name), version->number,
                                            &secret, &failure);
            if (err != OK && failure.message[0] == '\0')
                return err; /* of the metadata */
            if (err != OK) {
                (void)snprintf(check->problem, sizeof check->problem, "%.250s%s%.250s",
                               failure.message, failure.detail[0] != '\0' ? ": " : "",
                               failure.detail);
                check->owed = count; /* others may have the same fault */
                break;
            }
            tried++;
            check->due_ns = io_now_ns(io) + CHECK_INTERVAL_MS * IO_NS_PER_MS;
        }
        check->problem[0] = '\0';
        check->next = (check->next + 1) % count;
        check->owed -= check->owed > 0;
    }
    return OK;
}

static void set_report(struct kms *kms, const struct kms_report *report)
{
    if (strcmp(report->problem, kms->report.problem) != 0) {
        if (report->problem[0] != '\0')
            log_error("kms: %s", report->problem);
        else
            log_info("kms: this host has the master keys that it needs");
    }
    if (report->token_expiry_ms != 0 && report->token_expiry_ms != kms->report.token_expiry_ms)
        log_warn(
            "kms: the Vault token expires soon and cannot be renewed; replace it or the secret "
            "ID, see `shale admin kms status`");
    kms->report = *report;
    gauge_set(kms->token_expiry, (int64_t)(report->token_expiry_ms / 1000));
    gauge_set(kms->problem, report->problem[0] != '\0');
}

/* What failed with other master keys, or before this host started, is worth another attempt. */
static void notice_new_masters(struct kms *kms, const struct kms_report *report)
{
    uint64_t digest = 0;
    for (uint32_t i = 0; i < report->held_count; i++)
        digest += hash64_of(slice_of(report->held[i].fingerprint, KMS_FINGERPRINT_BYTES));
    if (digest == kms->held_digest)
        return;
    kms->held_digest = digest;
    kms->is_retry_due = true;
    kms->sweep = (struct version_sweep){0};
    key_cache_forget_refusals(kms->cache);
}

static enum err examine(struct io *io, struct kms *kms, struct kms_inventory *inventory)
{
    struct kms_report report;
    master_keys_report(kms->masters, &report);
    kms->report.configured = report.configured;
    notice_new_masters(kms, &report);
    if (report.problem[0] != '\0') /* which needs no metadata */
        set_report(kms, &report);
    TRY(kms_inventory_read(io, kms, inventory));
    key_cache_drop_orphans(kms->cache, inventory, &report);
    if (report.problem[0] == '\0' && inventory->master.provider == KMS_PROVIDER_NONE)
        TRY(find_disagreement(io, kms, &report));
    else if (report.problem[0] == '\0')
        find_missing_master(inventory, &report);
    if (report.problem[0] != '\0') {
        key_cache_forget_refusals(kms->cache); /* it explains them */
    } else {
        key_cache_find_refusal(io, kms->cache, inventory, report.problem);
        if (kms->sweep.problem[0] != '\0') /* preferred, because it names the remedy */
            memcpy(report.problem, kms->sweep.problem, sizeof report.problem);
    }
    if (report.problem[0] == '\0') {
        TRY(check_unwrapping(io, kms, inventory));
        memcpy(report.problem, kms->check.problem, sizeof report.problem);
    }
    set_report(kms, &report);
    gauge_set(kms->pending, kms_rewraps_pending(inventory));
    gauge_set(kms->change_pending, inventory->master.provider != KMS_PROVIDER_NONE &&
                                       !kms_master_equal(&report.configured, &inventory->master));
    return agreement_publish(io, kms);
}

/* --- the task --- */

static enum err step(struct io *io, struct task *task)
{
    struct kms *kms = task->owner;
    AUTO_VALUE(kms_inventory) inventory = {0};
    master_keys_refresh(io, kms->masters);
    key_cache_refresh(io, kms);
    TRY(io_canceled(io) ? ERR_CANCELED : examine(io, kms, &inventory));
    if (inventory.master.provider == KMS_PROVIDER_NONE)
        return OK;
    const struct kms_cluster *cluster = &kms->cluster;
    if (cluster->is_coordinator != NULL && !cluster->is_coordinator(cluster->context)) {
        kms->sweep = (struct version_sweep){0};
        return OK;
    }
    TRY(agreement_follow(io, kms, &inventory));
    uint64_t end_ns = io_now_ns(io) + SLICE_MS * IO_NS_PER_MS;
    if (rewrap_versions(io, kms, &inventory, end_ns) ||
        rewrap_envelopes(io, kms, &inventory, end_ns))
        task->pause_ms = 0; /* more work is waiting */
    task->is_woken = false; /* by its own changes of keys, which may have failed */
    return OK;
}

static const struct task_type MONITOR_TASK = TASK("key-service", step, INTERVAL_MS);

enum err kms_start(struct io *io, struct kms *kms)
{
    if (kms_config_provider(&kms->config) == KMS_PROVIDER_GENERATED)
        log_info("kms: encrypted objects use a generated master key that is stored on the drives: "
                 "it protects data files that are copied without the seal-key file, but not a "
                 "stolen drive or host; for that, set --kms-key-file or --kms-vault-address");
    struct kms_report report;
    master_keys_refresh(io, kms->masters);
    master_keys_report(kms->masters, &report);
    set_report(kms, &report);
    return task_start(io, &MONITOR_TASK, kms, NULL);
}
