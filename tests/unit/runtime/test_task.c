/* runtime/task.h, on the simulator's clock. */
#include "base/log.h"
#include "runtime/sim.h"
#include "runtime/task.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

enum { STEPS_MAX = 16 };

/* The owner of a task: what its steps do, and what they saw. */
struct script {
    enum err result;
    bool is_idle, is_skipped, is_done;
    uint64_t work_ms;
    const struct task_type *starts; /* after the work */
    uint64_t zero_ns, begun_ms[STEPS_MAX], deadline_ns;
    unsigned steps, finishes;
    enum err work_result;
};

static enum err step(struct io *io, struct task *task)
{
    struct script *script = task->owner;
    if (script->steps < STEPS_MAX)
        script->begun_ms[script->steps] = (io_now_ns(io) - script->zero_ns) / IO_NS_PER_MS;
    script->steps++;
    script->deadline_ns = io_deadline(io);
    if (script->work_ms > 0)
        script->work_result = io_sleep_ms(io, script->work_ms);
    const struct task_type *starts = TAKE(script->starts);
    if (starts != NULL)
        assert_int_equal(task_start(io, starts, script, NULL), OK);
    task->is_idle = script->is_idle;
    task->is_skipped = script->is_skipped;
    task->is_done = script->is_done;
    return script->result;
}

static void finish(struct io *io, struct task *task)
{
    (void)io;
    ((struct script *)task->owner)->finishes++;
}

static const struct task_type PLAIN = TASK("plain", step, 1000, .finish = finish);
static const struct task_type PATIENT = TASK("patient", step, 1000, .completes_step = true);

static const struct task *start(struct io *io, const struct task_type *type, struct script *script)
{
    script->zero_ns = io_now_ns(io);
    assert_int_equal(task_start(io, type, script, mem_new(uint64_t)), OK);
    LIST_EACH(struct task, task, task_all(io), node)
    {
        if (task->owner == script && task->type == type)
            return task;
    }
    return NULL;
}

static void pass_ms(struct io *io, uint64_t ms)
{
    assert_int_equal(io_sleep_ms(io, ms), OK);
}

static void assert_steps(const struct script *script, const uint64_t *expected_ms, unsigned count)
{
    assert_int_equal(script->steps, count);
    for (unsigned i = 0; i < count; i++) /* the simulator's timers are a little late */
        assert_in_range(script->begun_ms[i], expected_ms[i], expected_ms[i] + 5);
}

static void steps_follow_the_delay_and_the_interval(struct io *io)
{
    static const struct task_type type = TASK("t", step, 1000, .delay_ms = 300, .timeout_ms = 700);
    struct script script = {.work_ms = 100};
    const struct task *task = start(io, &type, &script);
    pass_ms(io, 3000);
    assert_steps(&script, (const uint64_t[]){300, 1400, 2500}, 3);
    assert_int_equal(script.deadline_ns, task->run_ns + 700 * IO_NS_PER_MS);
    assert_true(task->success_ns > task->run_ns);
    task_stop(io, NULL, &script);
}

static void backoff_doubles_to_its_bound_and_ends_with_a_success(struct io *io)
{
    static const struct task_type type =
        TASK("t", step, 5000, .retry_ms = 100, .retry_ms_max = 300);
    struct script script = {.result = ERR_IO};
    (void)start(io, &type, &script);
    pass_ms(io, 800);
    script.result = OK;
    pass_ms(io, 200);
    script.result = ERR_IO;
    pass_ms(io, 5050);
    assert_steps(&script, (const uint64_t[]){0, 100, 300, 600, 900, 5900, 6000}, 7);
    task_stop(io, NULL, &script);
}

static void a_wake_is_never_lost_and_reaches_only_its_task(struct io *io)
{
    struct script script = {.work_ms = 100}, other = {0};
    (void)start(io, &PLAIN, &script);
    (void)start(io, &PLAIN, &other);
    task_wake(io, &PLAIN, &script); /* during the step */
    task_wake(io, &PLAIN, &script);
    pass_ms(io, 400);
    task_wake(io, &PATIENT, &script);
    pass_ms(io, 100);
    task_wake(io, NULL, &script); /* during the pause */
    pass_ms(io, 300);
    assert_steps(&script, (const uint64_t[]){0, 100, 500}, 3);
    assert_int_equal(other.steps, 1);
    task_stop(io, NULL, &script);
    assert_int_equal(task_all(io)->count, 1);
    task_stop(io, NULL, &other);
}

static void count_warnings(void *context, enum log_level level, const char *line)
{
    *(unsigned *)context += level == LOG_WARN && strstr(line, "name=plain") != NULL;
}

static void only_lasting_failures_count_and_warn_once(struct io *io)
{
    struct script script = {.result = ERR_IO};
    unsigned warnings = 0;
    log_set_sink(count_warnings, &warnings);
    const struct task *task = start(io, &PLAIN, &script);
    pass_ms(io, TASK_FAILING_S * 1000 - 500);
    assert_int_equal(task->failures, TASK_FAILING_S);
    assert_false(task_is_failing(io, task));
    pass_ms(io, 10000);
    assert_true(task_is_failing(io, task));
    script = (struct script){.is_skipped = true};
    pass_ms(io, 2000);
    assert_true(task_is_failing(io, task));
    assert_int_equal(task->success_ns, 0);
    script = (struct script){.work_ms = UINT64_C(2000) * TASK_PROGRESS_S};
    pass_ms(io, TASK_PROGRESS_S * 1000 + 2000);
    assert_false(task_is_failing(io, task)); /* a long pass after an outage */
    script.work_ms = 0;
    pass_ms(io, UINT64_C(1000) * TASK_PROGRESS_S);
    assert_false(task_is_failing(io, task));
    assert_int_equal(task->failures, 0);
    assert_int_equal(task->error.code, ERR_IO);
    assert_int_equal(warnings, 1);
    log_set_sink(NULL, NULL);
    task_stop(io, NULL, &script);
}

static void an_idle_task_neither_fails_nor_succeeds(struct io *io)
{
    struct script scripts[] = {
        {.is_idle = true}, {.is_idle = true, .result = ERR_IO}, {.result = ERR_UNSUPPORTED}};
    for (size_t i = 0; i < sizeof scripts / sizeof scripts[0]; i++) {
        const struct task *task = start(io, &PLAIN, &scripts[i]);
        pass_ms(io, UINT64_C(2000) * TASK_FAILING_S);
        assert_true(task->was_idle);
        assert_int_equal(task->failures + task->success_ns + task->error_ns, 0);
        task_stop(io, NULL, &scripts[i]);
    }
}

static void stopping_cancels_a_step_unless_it_must_complete(struct io *io)
{
    struct script plain = {.work_ms = 500}, patient = {.work_ms = 500, .starts = &PLAIN};
    (void)start(io, &PLAIN, &plain);
    (void)start(io, &PATIENT, &patient);
    task_stop(io, &PLAIN, &plain);
    assert_int_equal(plain.work_result, ERR_CANCELED);
    assert_int_equal(plain.finishes, 1);
    io_cancel(io, io_self(io));
    task_stop(io, NULL, &patient); /* also the task that its last step starts */
    assert_true(io_now_ns(io) - patient.zero_ns >= 500 * IO_NS_PER_MS);
    assert_int_equal(patient.finishes, 1);
    assert_true(list_empty(task_all(io)));
}

static void no_step_follows_the_last_or_a_cancellation(struct io *io)
{
    struct script done = {.is_done = true}, canceled = {0};
    assert_null(start(io, &PLAIN, &done));
    (void)start(io, &PATIENT, &canceled);
    task_cancel(io, NULL, &canceled);
    task_wake(io, NULL, &canceled);
    pass_ms(io, 5000);
    assert_int_equal(done.steps + canceled.steps, 2);
    assert_int_equal(done.finishes, 1);
    assert_true(list_empty(task_all(io)));
}

struct scenario {
    void (*run)(struct io *io);
    bool has_ended;
};

static void run_scenario(struct io *io, void *argument)
{
    struct scenario *scenario = argument;
    scenario->run(io);
    scenario->has_ended = true;
}

static bool has_ended(void *context)
{
    return ((const struct scenario *)context)->has_ended;
}

static void simulate(void **state)
{
    AUTO(sim) sim = sim_new(&(struct sim_options){.seed = 1});
    assert_int_equal(sim_spawn(sim_machine_new(sim, 1), 0, run_scenario, *state), OK);
    assert_true(sim_run(sim, has_ended, *state, sim_now_ns(sim) + 3600 * IO_NS_PER_S));
}

#define SCENARIO(function)                                                                         \
    {                                                                                              \
        .name = #function, .test_func = simulate, .initial_state = &(struct scenario)              \
        {                                                                                          \
            .run = (function)                                                                      \
        }                                                                                          \
    }

int main(void)
{
    const struct CMUnitTest tests[] = {
        SCENARIO(steps_follow_the_delay_and_the_interval),
        SCENARIO(backoff_doubles_to_its_bound_and_ends_with_a_success),
        SCENARIO(a_wake_is_never_lost_and_reaches_only_its_task),
        SCENARIO(only_lasting_failures_count_and_warn_once),
        SCENARIO(an_idle_task_neither_fails_nor_succeeds),
        SCENARIO(stopping_cancels_a_step_unless_it_must_complete),
        SCENARIO(no_step_follows_the_last_or_a_cancellation),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
