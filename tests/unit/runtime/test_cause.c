/* base/cause.h and base/request_notes.h, on fibers of the simulator. */
#include "base/request_notes.h"
#include "runtime/lane.h"
#include "runtime/sim.h"
#include "runtime/task.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#define DESCRIBED "cannot write ... to the log (test_cause.c:"

static enum err fail_to_write(void)
{
    return FAIL(ERR_IO, "cannot write %s to the log key=%s", "planted", "planted");
}

static void assert_described(struct cause_text cause)
{
    assert_memory_equal(cause.text, DESCRIBED, strlen(DESCRIBED));
}

static void fail_on_fiber(struct io *io, void *err)
{
    (void)io;
    *(enum err *)err = fail_to_write();
}

static void fail_on_lane(struct lane *lane, void *err)
{
    (void)lane;
    *(enum err *)err = fail_to_write();
}

static enum err failing_step(struct io *io, struct task *task)
{
    (void)io;
    return task->steps == 1 ? fail_to_write() : ERR_IO;
}

static void check_handled_errors(struct io *io)
{
    enum err err = fail_to_write();
    assert_described(cause_of(err));
    assert_string_equal(cause_of(ERR_BUSY).text, err_text(ERR_BUSY));
    assert_int_equal(io_sleep_ms(io, 1), OK);
    assert_string_equal(cause_of(err).text, err_text(err));
    assert_int_equal(io_spawn(io, fail_on_fiber, &err), OK);
    assert_string_equal(cause_of(err).text, err_text(err));
}

static void check_calls(struct io *io)
{
    enum err err = OK;
    io_call(io, io_reactor(io, 1), fail_on_fiber, &err);
    assert_described(cause_of(err));
    assert_int_equal(io_sleep_ms(io, 1), OK);
    AUTO(lane) lane = NULL;
    assert_int_equal(lane_new(io, "test", 1, &lane), OK);
    assert_int_equal(lane_run(io, lane, fail_on_lane, &err), OK);
    assert_described(cause_of(err));
}

static void check_tasks(struct io *io)
{
    static const struct task_type type = TASK("failing", failing_step, 10);
    assert_int_equal(task_start(io, &type, io, NULL), OK);
    const struct task *task = CONTAINER_OF(list_first(task_all(io)), struct task, node);
    assert_described(cause_describe(&task->error));
    assert_int_equal(io_sleep_ms(io, 100), OK);
    assert_string_equal(cause_describe(&task->error).text, err_text(ERR_IO));
    task_stop(io, NULL, io);
}

/* Far more requests than the table holds never drop their notes. The latest keep their own. */
static void check_notes(struct io *io)
{
    enum { COUNT = 10000, KEPT = 1000, REACTORS = 64 };
    for (uint64_t i = 1; i <= COUNT; i++) {
        io_set_request(io, i * REACTORS);
        request_note_wait(REQUEST_WAIT_NS_MIN + i, "host", "a");
        request_note_wait(REQUEST_WAIT_NS_MIN, "memory", NULL);
    }
    for (uint64_t i = COUNT - KEPT; i <= COUNT; i++) {
        io_set_request(io, i * REACTORS);
        assert_int_equal(request_notes_get().waited_ns, REQUEST_WAIT_NS_MIN + i);
        assert_string_equal(request_notes_get().waited_for.text, "host a");
        request_notes_drop();
        assert_int_equal(request_notes_get().waited_ns, 0);
    }
}

static void run_checks(struct io *io, void *has_ended)
{
    check_handled_errors(io);
    check_calls(io);
    check_tasks(io);
    check_notes(io);
    *(bool *)has_ended = true;
}

static bool is_set(void *flag)
{
    return *(const bool *)flag;
}

static void a_cause_explains_its_own_error_only(void **state)
{
    (void)state;
    bool has_ended = false;
    AUTO(sim) sim = sim_new(&(struct sim_options){.seed = 1});
    assert_int_equal(sim_spawn(sim_machine_new(sim, 2), 0, run_checks, &has_ended), OK);
    assert_true(sim_run(sim, is_set, &has_ended, sim_now_ns(sim) + 60 * IO_NS_PER_S));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_cause_explains_its_own_error_only)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
