/* See provision_apply.h. */
#include "provision_apply.h"

#include "base/log.h"
#include "base/mem.h"
#include "gateway/bucket.h"
#include "meta/bucket_lookup.h"
#include "provision_account.h"
#include "provision_history.h"
#include "provision_step.h"
#include "runtime/fan_out.h"
#include "s3/json_fields.h"

/* How long an item may meet concurrent changes before it counts as a conflict. */
#define CONTENTION_NS (5 * IO_NS_PER_S)

enum { RETRY_MS = 250 };
enum pass { PASS_CHECK, PASS_PREVIEW, PASS_APPLY };

/* Consecutive steps of a plan. */
struct job {
    struct node *node;
    const struct provision_step *steps;
    uint32_t step_count;
    struct provision_report *report;
    json_t *changes; /* an array; it and `error` go to the report in the order of the plan */
    char *error;
    bool differs;           /* a step was found not to be current */
    bool only_protects;     /* of an item that was skipped; see protect */
    uint32_t initial_kinds; /* of the latest STEP_BUCKET */
};

void provision_report_deinit(struct provision_report *report)
{
    json_decref(report->changes);
    json_decref(report->skipped);
    mem_free(report->error);
    provision_ledger_deinit(&report->ledger);
}

static void add_lines(struct provision_report *report, const json_t *changes)
{
    for (size_t i = 0; i < json_array_size(changes); i++) {
        if (report->changes == NULL)
            report->changes = json_array();
        if (report->change_count++ < PROVISION_CHANGES_LISTED_MAX)
            (void)json_array_append(report->changes, json_array_get(changes, i)); /* only memory */
    }
}

static void add_change(struct job *job, const struct provision_step *step, enum step_state state,
                       enum pass pass)
{
    AUTO_STRING change =
        mem_format("%s %s", state == STEP_MISSING ? "add" : "change", step->subject);
    if (pass == PASS_APPLY)
        log_info("provision: %s", change);
    (void)json_array_append_new(job->changes, json_string(change)); /* only memory */
}

static enum err apply_step(struct step_run *run)
{
    TRY(provision_history_record(run)); /* the secrets that are about to be replaced */
    return provision_step_apply(run);
}

/* The file's applications must not store their data in a bucket that somebody has taken first. */
static enum err check_unclaimed(struct step_run *run)
{
    struct bucket bucket;
    bool is_claimed = false;
    TRY(meta_bucket_find(run->io, run->meta, slice_of_text(run->step->name), &bucket));
    TRY(provision_account_check_bucket(run, &bucket));
    if (slice_starts_with(slice_of_text(bucket.owner), SLICE_LITERAL(TENANT_OWNER_PREFIX)))
        TRY(bucket_has_tenant(run->io, run->meta, &bucket, &is_claimed));
    if (!is_claimed)
        return OK;
    run->cause = mem_format("a Kubernetes namespace has created this bucket; choose another name, "
                            "or run `shale admin tenants release %s`",
                            run->step->name);
    return ERR_INVALID;
}

static enum err run_step(struct step_run *run, enum pass pass, struct job *job)
{
    enum step_state state = STEP_CURRENT;
    if (pass == PASS_PREVIEW && run->step->only_lowers)
        return OK; /* the later step reports the change */
    TRY(provision_step_examine(run, &state));
    /* Create no user or key, and replace no encryption that works. */
    if (job->only_protects && (state == STEP_MISSING) != (run->step->kind == STEP_BUCKET_CONFIG))
        return OK;
    if (state == STEP_CURRENT && run->step->kind == STEP_BUCKET)
        TRY(check_unclaimed(run));
    if (state == STEP_CURRENT && pass == PASS_APPLY && run->step->kind == STEP_BUCKET_CONFIG &&
        (job->initial_kinds & BUCKET_CONFIG_BIT(run->step->config)) != 0)
        add_change(job, run->step, STEP_MISSING, pass);
    if (state == STEP_CURRENT)
        return pass == PASS_APPLY ? provision_history_record(run) : OK;
    job->differs = true;
    TRY(provision_history_check(run));
    TRY(provision_ledger_check(run, &job->report->ledger));
    if (pass == PASS_CHECK)
        return OK;
    if (job->report->postponed != NULL && run->step->kind == STEP_BUCKET_REPLICATION) {
        postponed_steps_add(job->report->postponed, run->step);
        return OK;
    }
    enum err err = pass == PASS_APPLY ? apply_step(run) : OK;
    if (err == ERR_EXISTS && run->step->kind == STEP_BUCKET)
        return check_unclaimed(run);
    if (err != OK)
        return err == ERR_EXISTS ? OK : err;
    add_change(job, run->step, state, pass);
    return pass == PASS_APPLY ? provision_history_record(run) : OK;
}

/* Fails as `provision_classify`, and then sets the error of the job. */
static enum err run_pass(struct io *io, struct job *job, enum pass pass)
{
    for (uint32_t i = 0; i < job->step_count; i++) {
        const struct provision_step *step = &job->steps[i];
        struct step_run run = {.io = io,
                               .node = job->node,
                               .meta = node_meta_client(job->node),
                               .step = step,
                               .avoids_contact =
                                   pass == PASS_APPLY || job->report->postponed != NULL};
        uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + PROVISION_STEP_TIMEOUT_NS);
        enum err err = run_step(&run, pass, job);
        (void)io_set_deadline(io, former_ns); /* a value, not a result */
        if (step->kind == STEP_BUCKET)
            job->initial_kinds = run.initial_kinds;
        if (err != OK) {
            job->error = provision_step_error(&run, err);
            return provision_classify(err);
        }
        mem_free(run.cause);
    }
    return OK;
}

/* --- item by item --- */

/* `uses` has the items that this one refers to as its keys. */
static enum err try_item(struct io *io, struct job *job, json_t *uses)
{
    job->differs = false;
    TRY(run_pass(io, job, PASS_CHECK));
    for (void *at = json_object_iter(uses); job->differs && at != NULL;
         at = json_object_iter_next(uses, at)) {
        const char *used = json_object_iter_key(at);
        if (json_object_get(job->report->skipped, used) == NULL)
            continue;
        job->error = mem_format("%s: it needs %s, which was skipped", job->steps[0].origin, used);
        return ERR_INVALID;
    }
    return run_pass(io, job, PASS_APPLY);
}

static void skip(struct provision_report *report, const char *item, const char *error)
{
    log_error("provision: skipped %s: %s", item, error);
    if (report->skipped == NULL)
        report->skipped = json_object();
    (void)json_object_set_new_nocheck(report->skipped, item, json_true()); /* only memory */
}

/* A slip in one line must not cancel a protection in another. So a skipped item still disables its
 * user, replaces the secret of its key, and turns on the encryption of its bucket. */
static enum err protect(struct io *io, struct job *skipped)
{
    json_auto_t *disabling = json_pack("{s:b}", "disabled", true);
    bool has_bucket = false; /* it exists, and is no tenant's */
    bool is_refused = false; /* a secret may then be the very slip */
    for (uint32_t i = 0; i < skipped->step_count; i++) {
        struct provision_step step = skipped->steps[i];
        bool is_bucket = step.kind == STEP_BUCKET;
        bool disables = step.kind == STEP_USER && flag_of(step.fields, "disabled");
        bool encrypts = has_bucket && step.kind == STEP_BUCKET_CONFIG &&
                        step.config == BUCKET_CONFIG_ENCRYPTION;
        is_refused |= step.kind == STEP_REFUSED;
        if (!is_bucket && !disables && !encrypts && (step.kind != STEP_KEY || is_refused))
            continue;
        step.fields = disables ? disabling : step.fields;
        struct job job = {.node = skipped->node,
                          .steps = &step,
                          .step_count = 1,
                          .report = skipped->report,
                          .changes = skipped->changes,
                          .only_protects = !is_bucket};
        enum err err = run_pass(io, &job, is_bucket ? PASS_CHECK : PASS_APPLY);
        if (err == ERR_BUSY) {
            skipped->error = job.error;
            return err;
        }
        has_bucket |= is_bucket && err == OK && !job.differs;
        mem_free(job.error); /* the item's conflict is reported */
    }
    return OK;
}

static enum err apply_or_skip(struct io *io, struct job *job, json_t *uses)
{
    enum err err = try_item(io, job, uses);
    uint64_t until_ns = io_now_ns(io) + CONTENTION_NS;
    while (err == ERR_PRECONDITION && io_now_ns(io) < until_ns) {
        TRY(io_sleep_ms(io, RETRY_MS));
        mem_free(TAKE(job->error));
        err = try_item(io, job, uses);
    }
    if (err == OK || err == ERR_BUSY)
        return err;
    AUTO_STRING error = TAKE(job->error);
    TRY(protect(io, job));
    skip(job->report, job->steps[0].item, error);
    return OK;
}

/* How many of the steps belong to the item of the first. */
static uint32_t item_length(const struct provision_step *steps, uint32_t count)
{
    uint32_t length = 0;
    while (length < count && strcmp(steps[length].item, steps[0].item) == 0)
        length++;
    return length;
}

static enum err apply_each(struct io *io, struct job *job, json_t *uses)
{
    const struct provision_step *end = job->steps + job->step_count;
    for (; job->steps < end; job->steps += job->step_count) {
        const char *item = job->steps[0].item;
        job->step_count = item_length(job->steps, (uint32_t)(end - job->steps));
        if (json_object_get(job->report->skipped, item) == NULL)
            TRY(apply_or_skip(io, job, json_object_get(uses, item)));
    }
    return OK;
}

/* --- many users at a time --- */

/* Jobs that do not depend on each other: users with their keys, or else a single item. */
struct batch {
    const struct provision_plan *plan;
    enum pass pass;
    bool skips_conflicts; /* PROVISION_EACH, which makes its own passes */
    struct job jobs[PROVISION_AT_ONCE];
    uint32_t count;
};

/* The length of the item that begins at `first`, or 0 unless it has a step of that kind. */
static uint32_t item_length_if(const struct provision_plan *plan, uint32_t first,
                               enum step_kind kind)
{
    uint32_t length = item_length(plan->steps + first, plan->step_count - first);
    for (uint32_t i = first; i < first + length; i++) {
        if (plan->steps[i].kind == kind)
            return length;
    }
    return 0;
}

/* The number of steps of the user that begins at `first` and of its keys; 0: it is no user. */
static uint32_t user_length(const struct provision_plan *plan, uint32_t first)
{
    uint32_t length = 0;
    for (uint32_t more = item_length_if(plan, first, STEP_USER); more > 0;
         more = item_length_if(plan, first + length, STEP_KEY))
        length += more;
    return length;
}

/* Returns the first step that it has not taken. */
static uint32_t fill_batch(struct batch *batch, struct job job, uint32_t first)
{
    const struct provision_plan *plan = batch->plan;
    bool has_users = user_length(plan, first) > 0;
    for (batch->count = 0; batch->count < (has_users ? PROVISION_AT_ONCE : 1);) {
        job.steps = plan->steps + first;
        job.step_count =
            has_users ? user_length(plan, first) : item_length(job.steps, plan->step_count - first);
        if (job.step_count == 0)
            break;
        job.changes = json_array();
        batch->jobs[batch->count++] = job;
        first += job.step_count;
    }
    return first;
}

static enum err run_job(struct io *io, uint32_t index, void *context)
{
    struct batch *batch = context;
    struct job *job = &batch->jobs[index];
    return batch->skips_conflicts ? apply_each(io, job, batch->plan->uses)
                                  : run_pass(io, job, batch->pass);
}

static void report_batch(struct batch *batch, struct provision_report *report)
{
    for (uint32_t i = 0; i < batch->count; i++) {
        json_auto_t *changes = batch->jobs[i].changes;
        AUTO_STRING error = batch->jobs[i].error;
        add_lines(report, changes);
        if (report->error == NULL)
            report->error = TAKE(error);
    }
}

/* Fails as run_pass, and then sets the error of the report. */
static enum err run_plan(struct io *io, struct node *node, struct batch *batch,
                         struct provision_report *report)
{
    for (uint32_t first = 0; first < batch->plan->step_count;) {
        first = fill_batch(batch, (struct job){.node = node, .report = report}, first);
        enum err err = fan_out_try(io, batch->count, PROVISION_AT_ONCE, run_job, batch);
        report_batch(batch, report);
        if (err != OK && report->error == NULL)
            report->error = mem_format("the server is busy or is stopping");
        if (err != OK)
            return provision_classify(err);
    }
    return OK;
}

/* --- withdrawing access --- */

/* Fails as provision_apply. A host must start even if it cannot withdraw something (I141). */
static enum err result_of_ledger(struct provision_report *report, enum provision_mode mode,
                                 enum err err)
{
    AUTO_STRING cause = TAKE(report->ledger.cause);
    if (err == OK)
        return OK;
    report->error = mem_format("cannot record or withdraw the access that the file grants: %s",
                               cause != NULL ? cause : err_text(err));
    if (provision_classify(err) != ERR_INVALID)
        return ERR_BUSY;
    if (mode != PROVISION_EACH)
        return ERR_INVALID;
    AUTO_STRING error = TAKE(report->error);
    skip(report, "withdrawals", error);
    return OK;
}

static enum err open_ledger(struct io *io, struct node *node, enum provision_mode mode,
                            struct provision_report *report)
{
    enum err err = provision_ledger_open(io, node, &report->ledger, mode == PROVISION_PREVIEW);
    return result_of_ledger(report, mode, err);
}

static enum err withdraw(struct io *io, struct node *node, enum provision_mode mode,
                         struct provision_report *report)
{
    json_auto_t *changes = json_array();
    enum err err = provision_ledger_settle(io, node, &report->ledger, mode == PROVISION_PREVIEW,
                                           report->skipped, changes);
    for (size_t i = 0; mode != PROVISION_PREVIEW && i < json_array_size(changes); i++)
        log_info("provision: %s", json_string_value(json_array_get(changes, i)));
    add_lines(report, changes);
    return result_of_ledger(report, mode, err);
}

/* --- the plan --- */

static enum err apply_plan(struct io *io, struct node *node, const struct provision_plan *plan,
                           enum provision_mode mode, struct provision_report *report)
{
    struct batch batch = {.plan = plan,
                          .pass = mode == PROVISION_PREVIEW ? PASS_PREVIEW : PASS_CHECK,
                          .skips_conflicts = mode == PROVISION_EACH};
    if (mode != PROVISION_EACH) {
        TRY(run_plan(io, node, &batch, report));
        TRY(provision_accounts_check_room(io, node, plan, &report->error));
    }
    TRY(open_ledger(io, node, mode, report));
    batch.pass = PASS_APPLY;
    return mode != PROVISION_PREVIEW ? run_plan(io, node, &batch, report) : OK;
}

enum err provision_apply(struct io *io, struct node *node, const struct provision_plan *plan,
                         enum provision_mode mode, struct provision_report *report)
{
    assert(report->error == NULL);
    provision_ledger_init(&report->ledger, plan);
    enum err err = apply_plan(io, node, plan, mode, report);
    TRY(err == ERR_PRECONDITION ? ERR_BUSY : err);
    return withdraw(io, node, mode, report);
}
