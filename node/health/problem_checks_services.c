/* The checks of listeners, keys and background services; see problem_check.h. */
#include "problem_check.h"

#include "backup_runner.h"
#include "base/compare.h"
#include "gateway/import_notices.h"
#include "gateway/replicator.h"
#include "kms/manage.h"
#include "runtime/metric_range.h"
#include "runtime/task.h"
#include "site.h"

#include <inttypes.h>
#include <string.h>

/* The summaries in the table repeat these. */
enum {
    REPLICATION_LAG_S_MAX = 3600,
    SITE_LAG_S_MAX = 900,
    RECENT_REFUSAL_S = 300,
    RECENT_DROP_S = 86400
};

void check_metric(struct io *io, struct check *check)
{
    (void)io;
    assert(check->problem->metric != NULL);
    check_report_if(check, metrics_range(check->self->of.metrics, check->problem->metric).max > 0);
}

static bool is_recent(struct io *io, const struct check *check, const char *metric, int64_t max_s)
{
    int64_t time_s = metrics_range(check->self->of.metrics, metric).max;
    int64_t age_s = (int64_t)(io_wall_ms(io) / 1000) - time_s;
    return time_s != 0 && age_s >= 0 && age_s < max_s;
}

void check_memory_refusals(struct io *io, struct check *check)
{
    check_report_if(check,
                    is_recent(io, check, "shale_pool_refusal_timestamp_seconds", RECENT_REFUSAL_S));
}

/* Some tasks retry only after minutes. If an outage has ended since, they must fail once more. */
void check_tasks(struct io *io, struct check *check)
{
    const struct task_type *reported = NULL;
    LIST_EACH(struct task, task, task_all(io), node)
    {
        if (task->type == reported || !task_is_failing(io, task) ||
            task->error_ns < check->self->outage_ended_ns)
            continue;
        check_report(check, "the task %s of this host keeps failing", task->type->name);
        reported = task->type;
    }
}

/* --- certificates, of all listeners --- */

/* Whether the earliest time in the metric has come. */
static bool has_passed(struct io *io, const struct check *check, const char *metric)
{
    int64_t time_s = metrics_range(check->self->of.metrics, metric).min;
    return time_s != 0 && time_s <= (int64_t)(io_wall_ms(io) / 1000);
}

void check_certificate_validity(struct io *io, struct check *check)
{
    int64_t start_s =
        metrics_range(check->self->of.metrics, "shale_tls_certificate_start_seconds").max;
    if (has_passed(io, check, "shale_tls_certificate_expiry_seconds"))
        check_report(check, "a TLS certificate of this host has expired");
    else if (start_s > (int64_t)(io_wall_ms(io) / 1000))
        check_report(check, "a TLS certificate of this host is not valid yet");
}

void check_certificate_expiry(struct io *io, struct check *check)
{
    check_report_if(check, has_passed(io, check, "shale_tls_certificate_warning_seconds") &&
                               !has_passed(io, check, "shale_tls_certificate_expiry_seconds"));
}

/* --- keys --- */

typedef bool key_fault_fn(const struct kms_report *report, const struct kms_master *master);

static void report_keys(struct io *io, struct check *check, key_fault_fn *has_fault)
{
    const struct kms_reports *reports = check->facts->key_reports;
    uint64_t own = storage_identity_of(check->self->of.storage)->node_id;
    check_metric(io, check);
    check->covers_members = reports != NULL;
    for (uint32_t i = 0; reports != NULL && i < reports->count; i++) {
        const struct kms_host *host = &reports->hosts[i];
        if (host->id != own && has_fault(&host->report, &check->facts->keys->master))
            check_report_host(check, host->id);
    }
}

static bool lacks_key(const struct kms_report *report, const struct kms_master *master)
{
    (void)master;
    return report->problem[0] != '\0';
}

static bool has_other_key(const struct kms_report *report, const struct kms_master *master)
{
    return master->provider != KMS_PROVIDER_NONE && !kms_master_equal(&report->configured, master);
}

static bool has_expiring_token(const struct kms_report *report, const struct kms_master *master)
{
    (void)master;
    return report->token_expiry_ms != 0;
}

void check_master_keys(struct io *io, struct check *check)
{
    report_keys(io, check, lacks_key);
}

void check_key_change(struct io *io, struct check *check)
{
    report_keys(io, check, has_other_key);
}

void check_vault_token(struct io *io, struct check *check)
{
    report_keys(io, check, has_expiring_token);
}

void check_rewrap(struct io *io, struct check *check)
{
    struct kms_pass pass;
    if (kms_rewraps_pending(check->facts->keys) == 0)
        return;
    if (kms_pass_read(io, health_services(check->self).kms, &pass) != OK)
        check_report_unknown(check);
    else
        check_report_if(check, pass.failed > 0);
}

void check_seal_key(struct io *io, struct check *check)
{
    AUTO_STRING text = check->self->of.seal_key_problem(io, check->self->of.context);
    if (text != NULL)
        check_report(check, "%s", text);
}

/* --- backups and snapshots --- */

void check_backup(struct io *io, struct check *check)
{
    (void)io;
    const char *text = backup_runner_problem(health_services(check->self).backup);
    if (text != NULL) /* the remedy follows its colon */
        check_report(check, "%.*s", (int)strcspn(text, ":"), text);
}

void check_snapshots(struct io *io, struct check *check)
{
    (void)io;
    check_report_if(check, check->facts->process.snapshots.has_damaged);
}

void check_schedules(struct io *io, struct check *check)
{
    (void)io;
    check_report_if(check, check->facts->process.snapshots.has_failing_schedule);
}

/* --- replication and sites --- */

void check_replication_credentials(struct io *io, struct check *check)
{
    (void)io;
    check_report_if(
        check, replicator_problems(health_services(check->self).replicator).has_lost_credentials);
}

void check_replication(struct io *io, struct check *check)
{
    (void)io;
    check_report_if(check, replicator_problems(health_services(check->self).replicator).is_failing);
}

void check_replication_lag(struct io *io, struct check *check)
{
    uint64_t lag_s = replicator_totals(io, health_services(check->self).replicator).lag_s;
    check_report_if(check, lag_s > REPLICATION_LAG_S_MAX);
}

/* The site's task has stored the status in the root, so this never waits for the other site. */
void check_site(struct io *io, struct check *check)
{
    json_auto_t *status = NULL;
    struct site *site = health_services(check->self).site;
    if (site != NULL && site_status(io, site, &status) != OK)
        check_report_unknown(check);
    check_report_if(check, json_integer_value(json_object_get(status, "problem_count")) > 0);
}

void check_site_lag(struct io *io, struct check *check)
{
    (void)io;
    int64_t lag_s = metrics_range(check->self->of.metrics, "shale_site_lag_seconds").max;
    check_report_if(check, lag_s > SITE_LAG_S_MAX);
}

/* --- imports --- */

/* False: the notice needs no step before it is acknowledged. */
static bool report_manual_step(struct check *check, const struct import_notice *notice)
{
    bool is_policies = slice_equal_text(notice->subject, IMPORT_SUBJECT_POLICIES);
    if (!is_policies && !slice_equal_text(notice->subject, IMPORT_SUBJECT_PARITY))
        return false;
    AUTO_STRING remedy = mem_format(
        "%s, then run `shale admin imports acknowledge %" PRIu64 "`",
        is_policies ? "follow \"Upgrading from 0.11\" in docs/reference/minio-policies.md"
                    : "raise it with `shale admin redundancy set`",
        notice->id);
    check->remedy = remedy;
    check_report(check, "%s",
                 is_policies ? "after a move from MinIO with 0.11.0, policies may grant more than "
                               "they did there"
                             : "the data that 0.11.0 imported may have less parity than in MinIO");
    check->remedy = NULL;
    return true;
}

void check_imports(struct io *io, struct check *check)
{
    static const struct {
        const char *message, *remedy;
    } texts[IMPORT_OUTCOME_COUNT] = {
        [IMPORT_OUTCOME_UNFINISHED] = {"an import is running or was interrupted", NULL},
        [IMPORT_OUTCOME_INCOMPLETE] = {"an import has left out data", NULL},
        [IMPORT_OUTCOME_UNCHECKED] =
            {"objects that 0.11.0 imported from MinIO's erasure sets may be damaged",
             "keep MinIO's files, and follow \"Imports by 0.11.0\" in docs/reference/releases.md"},
    };
    AUTO(setting_page) page = NULL;
    enum err err = import_notices_list(io, check->self->of.meta, &page);
    if (err != OK) {
        check_report_unknown(check);
        return;
    }
    bool is_reported[IMPORT_OUTCOME_COUNT] = {[IMPORT_OUTCOME_COMPLETE] = true};
    for (uint32_t i = 0; i < page->count; i++) {
        struct import_notice notice = import_notice_of(&page->settings[i]);
        if (report_manual_step(check, &notice) || is_reported[notice.outcome])
            continue;
        check->remedy = texts[notice.outcome].remedy;
        check_report(check, "%s", texts[notice.outcome].message);
        is_reported[notice.outcome] = true;
    }
}

/* --- notifications --- */

void check_audit(struct io *io, struct check *check)
{
    struct metrics *metrics = check->self->of.metrics;
    int64_t dropped = MAX(metrics_range(metrics, "shale_audit_dropped_total").max,
                          metrics_range(metrics, "shale_request_log_dropped_total").max);
    if (is_recent(io, check, "shale_audit_drop_timestamp_seconds", RECENT_DROP_S))
        check_report(check, "this host has dropped at least %" PRId64 " audit records", dropped);
    else if (metrics_range(metrics, "shale_audit_target_failing").max > 0)
        check_report(check, "this host cannot deliver audit records");
    else if (metrics_range(metrics, "shale_audit_queue_dir_failing").max > 0)
        check_report(check, "this host cannot use the queue directory of an audit target");
}

/* `fault_of` returns NULL for a target without the problem. */
static void report_targets(struct check *check,
                           const char *(*fault_of)(const struct event_target *target))
{
    const struct event_target_list *list = check->facts->targets;
    bool is_partial = list == NULL;
    for (uint32_t i = 0; list != NULL && i < list->count; i++) {
        const struct event_target *target = &list->targets[i];
        AUTO_STRING remedy = mem_format("see `shale admin targets show %s`", target->name);
        check->remedy = remedy;
        if (fault_of(target) != NULL)
            check_report(check, "notification target %s %s", target->name, fault_of(target));
        check->remedy = NULL;
        is_partial |= target->backlog.is_partial;
    }
    if (is_partial && check->count == 0)
        check_report_unknown(check);
}

static const char *delivery_fault(const struct event_target *target)
{
    return target->backlog.failing_since_ms != 0 ? "is failing" : NULL;
}

static const char *queue_fault(const struct event_target *target)
{
    if (target->backlog.longest < target->backlog_max)
        return NULL;
    return target->when_full == EVENT_FULL_DROP ? "has a full queue, so its events are dropped"
                                                : "has a full queue, so writes are rejected";
}

void check_notifications(struct io *io, struct check *check)
{
    (void)io;
    report_targets(check, delivery_fault);
}

void check_notification_queues(struct io *io, struct check *check)
{
    (void)io;
    report_targets(check, queue_fault);
}
