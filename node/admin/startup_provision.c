/* See startup_provision.h. */
#include "startup_provision.h"

#include "base/log.h"
#include "base/mem.h"
#include "plan_files.h"
#include "provision_apply.h"
#include "s3/body.h"

enum { RETRY_MS = 250, WARNING_INTERVAL_S = 10 };

enum err startup_provision_read(const char *path, const char *buckets,
                                struct provision_plan **out_plan)
{
    *out_plan = NULL;
    if (path == NULL && buckets == NULL)
        return OK;
    AUTO(provision_plan) plan = provision_plan_new();
    AUTO_STRING error = NULL;
    struct provision_source source = provision_local_source(NULL);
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
    *out_plan = TAKE(plan);
    return OK;
}

static enum err apply_until_done(struct io *io, struct admin *admin,
                                 const struct provision_plan *plan, struct provision_report *report)
{
    uint64_t warning_ns = io_now_ns(io) + IO_NS_PER_S;
    for (;;) {
        mem_free(TAKE(report->error));
        enum err err = provision_apply(io, admin, plan, false, report);
        if (err != ERR_BUSY && err != ERR_UNSUPPORTED)
            return err;
        if (node_must_restart(admin->node) || node_was_removed(admin->node))
            return ERR_FENCED;
        if (err == ERR_UNSUPPORTED)
            admin->provisioning = "waiting for all hosts to be upgraded, which --provision needs";
        if (io_now_ns(io) >= warning_ns) {
            log_warn("provision: waiting: %s", report->error);
            warning_ns = io_now_ns(io) + WARNING_INTERVAL_S * IO_NS_PER_S;
        }
        TRY(io_sleep_ms(io, RETRY_MS));
    }
}

enum err startup_provision_apply(struct io *io, struct admin *admin,
                                 const struct provision_plan *plan)
{
    /* This lasts until an operator recovers the metadata, and reads must work meanwhile. */
    if (node_reads_only(admin->node)) {
        log_error("provision: not applied: the metadata is read-only; recover it and restart");
        return OK;
    }
    AUTO_VALUE(provision_report) report = {0};
    admin->provisioning = "applying --provision and --buckets";
    enum err err = apply_until_done(io, admin, plan, &report);
    admin->provisioning = NULL;
    if (err == ERR_INVALID)
        log_error("provision: %s", report.error);
    else if (err == OK && report.change_count == 0)
        log_info("provision: nothing to change");
    else if (err == OK)
        log_info("provision: applied changes=%u", report.change_count);
    return err;
}
