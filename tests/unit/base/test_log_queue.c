/* Every line that is added is either written whole and in order, or counted as dropped. */
#include "base/log_queue.h"
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

enum { QUEUE_BYTES = 800, LINE_BYTES = 10, LINE_COUNT = 1000, PATIENCE_MS = 30000 };

struct trial {
    int pipe[2];
    size_t filler_bytes;
    struct log_queue *queue;
    _Atomic uint64_t dropped_count, reported_count;
};

static void on_drop(void *context, uint64_t line_count, const char *cause)
{
    (void)cause;
    atomic_fetch_add(&((struct trial *)context)->dropped_count, line_count);
}

static void on_resume(void *context, uint64_t line_count)
{
    atomic_fetch_add(&((struct trial *)context)->reported_count, line_count);
}

static void open_queue(struct trial *trial, int fd)
{
    struct log_queue_options options = {.name = "test",
                                        .fd = fd,
                                        .bytes_max = QUEUE_BYTES,
                                        .on_drop = on_drop,
                                        .on_resume = on_resume,
                                        .context = trial};
    assert_int_equal(log_queue_open(&options, &trial->queue), OK);
}

static void add_line(struct trial *trial, unsigned number, bool is_error)
{
    char line[32];
    (void)snprintf(line, sizeof line, "%09u\n", number);
    log_queue_add(trial->queue, slice_of_text(line), is_error);
}

static void overflow_full_pipe(int status_flags)
{
    struct trial trial = {0};
    char text[LINE_BYTES + 1] = "";
    assert_int_equal(pipe2(trial.pipe, O_NONBLOCK), 0);
    while (write(trial.pipe[1], text, 1) == 1)
        trial.filler_bytes++;
    assert_int_equal(fcntl(trial.pipe[1], F_SETFL, status_flags), 0);
    open_queue(&trial, trial.pipe[1]);
    for (unsigned i = 0; i < LINE_COUNT; i++)
        add_line(&trial, i, false);
    add_line(&trial, LINE_COUNT, true);
    assert_false(log_queue_flush(trial.queue, log_queue_deadline_ms(10)));
    assert_true(trial.dropped_count >= LINE_COUNT - 2 * QUEUE_BYTES / LINE_BYTES);

    for (size_t i = 0; i < trial.filler_bytes; i++)
        assert_int_equal(read(trial.pipe[0], text, 1), 1);
    assert_true(log_queue_flush(trial.queue, log_queue_deadline_ms(PATIENCE_MS)));
    uint64_t written_count = 0;
    long last = -1;
    for (; read(trial.pipe[0], text, LINE_BYTES) == LINE_BYTES; written_count++) {
        assert_int_equal(text[LINE_BYTES - 1], '\n');
        assert_true(strtol(text, NULL, 10) > last);
        last = strtol(text, NULL, 10);
    }
    assert_int_equal(last, LINE_COUNT); /* the error */
    assert_int_equal(written_count + trial.dropped_count, LINE_COUNT + 1);
    assert_int_equal(trial.reported_count, trial.dropped_count);
    assert_true(log_queue_close(trial.queue, log_queue_deadline_ms(PATIENCE_MS)));
    assert_int_equal(close(trial.pipe[0]) | close(trial.pipe[1]), 0);
}

static void a_full_queue_drops_lines_but_keeps_an_error(void **state)
{
    (void)state;
    overflow_full_pipe(0);
}

static void a_non_blocking_output_loses_no_further_lines(void **state)
{
    (void)state;
    overflow_full_pipe(O_NONBLOCK);
}

static void failed_writes_are_reported_after_the_next_success(void **state)
{
    (void)state;
    struct trial trial = {0};
    int fd = open("/dev/full", O_WRONLY);
    int working = open("/dev/null", O_WRONLY);
    open_queue(&trial, fd);
    for (unsigned i = 0; i < 3; i++)
        add_line(&trial, i, false);
    assert_true(log_queue_flush(trial.queue, log_queue_deadline_ms(PATIENCE_MS)));
    assert_int_equal(trial.dropped_count, 3);
    assert_int_equal(trial.reported_count, 0);
    assert_int_equal(dup2(working, fd), fd);
    add_line(&trial, 3, false);
    assert_true(log_queue_close(trial.queue, log_queue_deadline_ms(PATIENCE_MS)));
    assert_int_equal(trial.reported_count, 3);
    assert_int_equal(close(fd) | close(working), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_full_queue_drops_lines_but_keeps_an_error),
        cmocka_unit_test(a_non_blocking_output_loses_no_further_lines),
        cmocka_unit_test(failed_writes_are_reported_after_the_next_success),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
