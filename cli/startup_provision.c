/* See startup_provision.h. */
#include "startup_provision.h"

#include "base/log.h"
#include "base/mem.h"
#include "meta/features.h"
#include "meta/site_fence.h"
#include "node/health.h"
#include "plan_files.h"
#include "runtime/metrics.h"
#include "s3/body.h"

enum { RETRY_MS = 250, WARNING_INTERVAL_S = 10 };
#define METADATA_TIMEOUT_NS (10 * IO_NS_PER_S)

enum err startup_provision_read(const char *path, const char *buckets,
                                struct provision_plan **out_plan)
{
    *out_plan = NULL;
    if (path == NULL && buckets == NULL)
        return OK;
    AUTO(provision_plan) plan = provision_plan_new();
    AUTO_STRING error = NULL;
    struct provision_source source = provision_local_source(NULL);
    source.tolerant = true;
    body_library_init();
    enum err err = OK;
    if (path != NULL)
        err = provision_plan_read(plan, &source, path, &error);
    if (err == OK)
        err = provision_plan_add_buckets(plan, "--buckets", buckets, &error);
    if (err != OK) {
        log_error("provision: %s", error);
        return err;
    }
    plan->path = path != NULL ? mem_format("%s", path) : NULL;
    plan->is_start = true;
    *out_plan = TAKE(plan);
    return OK;
}

static enum err is_established(struct io *io, struct meta_client *meta, bool *out_established)
{
    AUTO(bucket_page) buckets = NULL;
    AUTO(access_page) users = NULL;
    TRY(meta_bucket_list(io, meta, slice_of(NULL, 0), slice_of(NULL, 0), 1, &buckets));
    TRY(meta_access_list(io, meta, ACCESS_USER, slice_of(NULL, 0), &users));
    uint32_t level = 0;
    TRY(meta_feature_level(io, meta, &level));
    /* An item that needs the new level must not stop a host that the upgrade waits for. */
    bool is_upgrading = level < FEATURE_LEVEL_LATEST;
    *out_established = buckets->count > 0 || users->count > 0 || is_upgrading;
    return OK;
}

enum err startup_provision_try(struct io *io, const struct admin *admin,
                               const struct provision_plan *plan, struct provision_report *report)
{
    bool established = false;
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + METADATA_TIMEOUT_NS);
    AUTO_STRING cause = NULL;
    enum err err = is_established(io, node_meta_client(admin->node), &established);
    if (err == OK)
        err = meta_site_check_open(io, node_meta_client(admin->node), &cause);
    (void)io_set_deadline(io, former_ns); /* a value, not a result */
    if (cause != NULL) {
        log_warn("provision: not applied: %s", cause);
        return OK;
    }
    if (err == OK)
        return provision_apply(io, admin->node, plan, established ? PROVISION_EACH : PROVISION_ALL,
                               report);
    report->error = mem_format("the metadata is unavailable");
    return ERR_BUSY;
}

static enum err apply_until_done(struct io *io, struct admin *admin,
                                 const struct provision_plan *plan, struct provision_report *report)
{
    uint64_t warning_ns = io_now_ns(io) + IO_NS_PER_S;
    for (;;) {
        mem_free(TAKE(report->error));
        enum err err = startup_provision_try(io, admin, plan, report);
        if (err != ERR_BUSY)
            return err;
        if (node_must_restart(admin->node) || node_was_removed(admin->node))
            return ERR_FENCED;
        if (io_now_ns(io) >= warning_ns) {
            log_warn("provision: waiting: %s", report->error);
            warning_ns = io_now_ns(io) + WARNING_INTERVAL_S * IO_NS_PER_S;
        }
        TRY(io_sleep_ms(io, RETRY_MS));
    }
}

enum err startup_provision_apply(struct io *io, struct postponed_steps *postponed,
                                 struct admin *admin, const struct provision_plan *plan)
{
    /* This lasts until an operator recovers the metadata, and reads must work meanwhile. */
    if (node_reads_only(admin->node)) {
        log_error("provision: not applied: the metadata is read-only; recover it and restart");
        return OK;
    }
    AUTO_VALUE(provision_report) report = {.postponed = postponed};
    admin->provisioning = "applying --provision and --buckets";
    enum err err = apply_until_done(io, admin, plan, &report);
    admin->provisioning = NULL;
    if (err == ERR_INVALID)
        log_error("provision: %s", report.error);
    TRY(err);
    admin->provision_skipped += (uint32_t)json_object_size(report.skipped);
    gauge_set(node_provision_gauge(admin->metrics), admin->provision_skipped);
    if (report.change_count == 0 && admin->provision_skipped == 0 && postponed->plan == NULL)
        log_info("provision: nothing to change");
    else
        log_info("provision: applied changes=%u skipped=%u", report.change_count,
                 admin->provision_skipped);
    return OK;
}
