/* See provision_postponed.h. */
#include "provision_postponed.h"

#include "base/log.h"
#include "base/mem.h"
#include "provision_apply.h"
#include "runtime/task.h"

enum { RETRY_MS = 1000, RETRY_MS_MAX = 30000 };

void postponed_steps_deinit(struct postponed_steps *steps)
{
    provision_plan_free(steps->plan);
    json_decref(steps->errors);
    *steps = (struct postponed_steps){0};
}

void postponed_steps_add(struct postponed_steps *steps, const struct provision_step *step)
{
    if (steps->plan == NULL) {
        steps->plan = provision_plan_new();
        steps->errors = json_object();
    }
    if (json_object_get(steps->errors, step->subject) != NULL)
        return;
    (void)json_object_set_new_nocheck(steps->errors, step->subject, json_null()); /* only memory */
    struct provision_step *copy =
        plan_append(steps->plan, step->kind, mem_format("%s", step->origin), step->item, step->name,
                    mem_format("%s", step->subject));
    bytes_append(&copy->value, bytes_slice(&step->value));
    copy->fields = json_deep_copy(step->fields);
}

static enum err apply_one(struct io *io, struct postponed_steps *steps, struct provision_step *step)
{
    const json_t *last = json_object_get(steps->errors, step->subject);
    if (json_is_true(last))
        return OK;
    AUTO_VALUE(provision_report) report = {0};
    struct provision_plan single = {.steps = step, .step_count = 1};
    enum err err = provision_apply(io, steps->node, &single, PROVISION_ALL, &report);
    if (err != OK && !slice_equal_text(slice_of_text(json_string_value(last)), report.error))
        log_warn("provision: not applied yet, will try again: %s", report.error);
    (void)json_object_set_new_nocheck(steps->errors, step->subject, /* only memory can fail */
                                      err == OK ? json_true() : json_string_nocheck(report.error));
    return err;
}

/* A step that fails does not hold up the others. */
static enum err apply_all(struct io *io, struct task *task)
{
    struct postponed_steps *steps = task->owner;
    enum err result = OK;
    for (uint32_t i = 0; i < steps->plan->step_count && !task->is_stopping; i++) {
        enum err err = apply_one(io, steps, &steps->plan->steps[i]);
        result = err != OK ? err : result;
    }
    if (result != OK || task->is_stopping)
        return result;
    postponed_steps_deinit(steps);
    return task_done(task);
}

static const struct task_type APPLY_TASK = TASK("provision-replication", apply_all, RETRY_MS,
                                                .retry_ms = RETRY_MS, .retry_ms_max = RETRY_MS_MAX);

enum err postponed_steps_start(struct io *io, struct postponed_steps *steps, struct node *node)
{
    steps->node = node;
    return steps->plan != NULL ? task_start(io, &APPLY_TASK, steps, NULL) : OK;
}
