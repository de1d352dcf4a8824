/* See provision_apply.h. */
#include "provision_apply.h"

#include "admin_json.h"
#include "base/log.h"
#include "base/mem.h"
#include "meta/features.h"
#include "provision_step.h"

#define STEP_TIMEOUT_NS (10 * IO_NS_PER_S)

enum pass { PASS_CHECK, PASS_PREVIEW, PASS_APPLY };

void provision_report_deinit(struct provision_report *report)
{
    json_decref(report->changes);
    mem_free(report->error);
}

static void add_change(struct provision_report *report, const char *change)
{
    if (report->changes == NULL)
        report->changes = json_array();
    if (report->change_count++ < PROVISION_CHANGES_LISTED_MAX)
        (void)json_array_append_new(report->changes, admin_json_text(change)); /* only memory */
}

static enum err run_step(struct step_run *run, enum pass pass, struct provision_report *report)
{
    enum step_state state = STEP_CURRENT;
    TRY(provision_step_examine(run, &state));
    if (state == STEP_CURRENT || pass == PASS_CHECK)
        return OK;
    enum err err = pass == PASS_APPLY ? provision_step_apply(run) : OK;
    if (err != OK)
        return err == ERR_EXISTS ? OK : err;
    AUTO_STRING change =
        mem_format("%s %s", state == STEP_MISSING ? "add" : "change", run->step->subject);
    if (pass == PASS_APPLY)
        log_info("provision: %s", change);
    add_change(report, change);
    return OK;
}

/* ERR_NOT_FOUND, ERR_LOCKED, ERR_STALE and ERR_PRECONDITION follow from a concurrent change. */
static bool is_transient(enum err err)
{
    return meta_err_passes(err) || err == ERR_NOT_FOUND || err == ERR_LOCKED ||
           err == ERR_PRECONDITION || err == ERR_CLOSED || err == ERR_CANCELED ||
           err == ERR_FENCED || err == ERR_STALE || err == ERR_STALE_EPOCH;
}

static enum err run_pass(struct io *io, const struct admin *admin,
                         const struct provision_plan *plan, enum pass pass,
                         struct provision_report *report)
{
    for (uint32_t i = 0; i < plan->step_count; i++) {
        const struct provision_step *step = &plan->steps[i];
        struct step_run run = {
            .io = io, .admin = admin, .meta = node_meta_client(admin->node), .step = step};
        uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + STEP_TIMEOUT_NS);
        enum err err = run_step(&run, pass, report);
        (void)io_set_deadline(io, former_ns); /* a value, not a result */
        AUTO_STRING cause = run.cause;
        if (err == OK)
            continue;
        if (cause == NULL)
            cause = mem_format("%s", is_transient(err) ? "the metadata is unavailable or busy"
                                                       : err_text(err));
        report->error = mem_format("%s: %s: %s", step->origin, step->subject, cause);
        return is_transient(err) ? ERR_BUSY : ERR_INVALID;
    }
    return OK;
}

/* The plan's values are validated and encoded for the current format only. */
static enum err check_level(struct io *io, const struct admin *admin,
                            const struct provision_plan *plan, struct provision_report *report)
{
    uint32_t i = 0;
    while (i < plan->step_count && plan->steps[i].kind == STEP_BUCKET)
        i++;
    if (i == plan->step_count)
        return OK;
    uint32_t level = 0;
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + STEP_TIMEOUT_NS);
    enum err err = meta_feature_level(io, node_meta_client(admin->node), &level);
    (void)io_set_deadline(io, former_ns); /* a value, not a result */
    if (err == OK && level >= FEATURE_LEVEL_8)
        return OK;
    report->error = mem_format(
        "%s", err != OK ? "the metadata is unavailable"
                        : "a provisioning file needs format version 8; finish the upgrade first");
    return err != OK ? ERR_BUSY : ERR_UNSUPPORTED;
}

enum err provision_apply(struct io *io, const struct admin *admin,
                         const struct provision_plan *plan, bool dry_run,
                         struct provision_report *report)
{
    assert(report->error == NULL);
    TRY(check_level(io, admin, plan, report));
    if (dry_run)
        return run_pass(io, admin, plan, PASS_PREVIEW, report);
    TRY(run_pass(io, admin, plan, PASS_CHECK, report));
    return run_pass(io, admin, plan, PASS_APPLY, report);
}
