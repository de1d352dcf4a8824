/* See meta_renames_start. */
#include "meta/prefix_rename.h"
#include "meta/range_tasks.h"
#include "meta/rename.h"

enum { INTERVAL_MS = 5000 };

struct finisher {
    struct range_task range;
    bool is_due;
};

static enum err step(struct io *io, struct task *task)
{
    struct finisher *finisher = range_task_begin(task);
    finisher->is_due |= range_task_take_change(&finisher->range);
    if (!finisher->is_due)
        return OK;
    enum err err = meta_prefix_renames_finish(io, finisher->range.owner, finisher->range.group);
    TRY(meta_renames_finish(io, finisher->range.owner, finisher->range.group));
    finisher->is_due = err != OK;
    return err == ERR_BUSY ? OK : err;
}

static const struct task_type RENAME_TASK =
    TASK("renames", step, INTERVAL_MS, .delay_ms = INTERVAL_MS);

void meta_renames_start(struct range_tasks *tasks, struct meta_client *client)
{
    range_tasks_add(tasks, &(struct range_job){.work = RANGE_WORK_RENAMES,
                                               .type = &RENAME_TASK,
                                               .state_bytes = sizeof(struct finisher),
                                               .owner = client});
}
