/* The background tasks of this process (runtime/task.h), which all run on reactor 0. */
#include "admin.h"
#include "admin_call.h"
#include "admin_json.h"
#include "runtime/task.h"

static uint64_t wall_ms(struct io *io, uint64_t ns)
{
    return ns == 0 ? 0 : io_wall_ms(io) - (io_now_ns(io) - ns) / IO_NS_PER_MS;
}

static json_t *time_of(struct io *io, uint64_t ns)
{
    return ns == 0 ? json_null() : admin_json_time(wall_ms(io, ns));
}

struct admin_result admin_list_tasks(struct io *io, const struct admin_call *call)
{
    (void)call;
    json_t *list = json_array();
    LIST_EACH(struct task, task, task_all(io), node)
    {
        const char *state = task_is_failing(io, task) ? "failing"
                            : task->failures > 0      ? "retrying"
                            : task->was_idle          ? "idle"
                                                      : "ok";
        (void)json_array_append_new(
            list,
            json_pack("{s:s, s:o?, s:s, s:o, s:o, s:o, s:o?, s:o}", "name", task->type->name,
                      "subject", task->subject != NULL ? admin_json_text(task->subject) : NULL,
                      "state", state, "last_run", time_of(io, task->run_ns), "last_success",
                      time_of(io, task->success_ns), "last_failure", time_of(io, task->error_ns),
                      "last_error",
                      task->error.code != OK ? admin_json_text(cause_describe(&task->error).text)
                                             : NULL,
                      "consecutive_failures", admin_json_number(task->failures)));
    }
    return admin_ok(json_pack("{s:o}", "tasks", list));
}

/* Tasks of one type share a series, which has the largest of their values. */
static void raise_gauge(struct metrics *metrics, const struct task *task, const char *name,
                        uint64_t value, const char *help)
{
    AUTO_STRING labels = mem_format("task=\"%s\"", task->type->name);
    struct gauge *gauge = metrics_gauge(metrics, name, labels, help);
    if ((int64_t)value > gauge_value(gauge))
        gauge_set(gauge, (int64_t)value);
}

void admin_render_task_metrics(struct io *io, struct bytes *out)
{
    AUTO(metrics) metrics = metrics_new(); /* so that a task that has ended leaves no series */
    LIST_EACH(struct task, task, task_all(io), node)
    {
        raise_gauge(metrics, task, "shale_task_failing", task_is_failing(io, task),
                    "1 while a background task keeps failing.");
        raise_gauge(metrics, task, "shale_task_consecutive_failures", task->failures,
                    "Failures since the task last succeeded or was idle.");
        raise_gauge(metrics, task, "shale_task_last_success_seconds",
                    wall_ms(io, task->success_ns) / 1000,
                    "Time of the task's last success in seconds since the Unix epoch; 0 if none.");
    }
    metrics_render(metrics, out);
}
