/* See server_output.h. */
#include "server_output.h"

#include "base/log.h"
#include "base/log_queue.h"
#include "base/log_redirect.h"
#include "base/thread.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    OUTPUT_BYTES_MAX = 64 << 10,
    LOG_BYTES_MAX = 1 << 20,
    CRASH_FLUSH_MS = 1000, /* short, because the other threads keep running */
};

static struct log_queue *standard_output, *standard_error;
static _Atomic uint64_t dropped_count;

static void count_drop(void *context, uint64_t line_count, const char *cause)
{
    (void)context, (void)cause;
    atomic_fetch_add(&dropped_count, line_count);
}

/* Past the queue, so that the line stands where the others are missing and finds room. */
static void report_gap(void *context, uint64_t line_count)
{
    (void)context;
    char line[128];
    (void)snprintf(
        line, sizeof line,
        "log: dropped lines because standard error was not accepting them count=%" PRIu64,
        line_count);
    log_past_queue(LOG_WARN, line);
}

static void collect(void *counter)
{
    counter_add(counter, atomic_exchange(&dropped_count, 0));
}

void server_output_register_metrics(struct metrics *metrics)
{
    metrics_on_collect(metrics, collect,
                       metrics_counter(metrics, "shale_log_dropped_total", NULL,
                                       "Log lines that standard error did not accept in time."));
}

/* --- crashes --- */

/* Replaces the C library's, which would wait for standard error for ever instead of aborting. */
/* NOLINTNEXTLINE(bugprone-reserved-identifier) */
void __assert_fail(const char *condition, const char *file, unsigned line, const char *function)
{
    log_print("%s: %s:%u: %s: Assertion `%s' failed.", program_invocation_short_name, file, line,
              function, condition);
    abort();
}

static void flush_and_crash(int number)
{
    uint64_t deadline_ms = log_queue_deadline_ms(CRASH_FLUSH_MS);
    (void)log_queue_flush(standard_error, deadline_ms); /* nothing else can be done */
    (void)raise(number); /* SA_RESETHAND has restored the default action */
}

static void flush_at_crashes(void)
{
    struct sigaction action = {.sa_handler = flush_and_crash, .sa_flags = SA_RESETHAND};
    for (const int *number = CRASH_SIGNALS; *number != 0; number++) {
        struct sigaction former;
        /* A sanitizer keeps its handlers. */
        if (sigaction(*number, NULL, &former) == 0 && former.sa_handler == SIG_DFL)
            (void)sigaction(*number, &action, NULL); /* fails for invalid signals only */
    }
}

/* --- life cycle --- */

enum err server_output_start(void)
{
    struct log_queue_options output = {
        .name = "output", .fd = STDOUT_FILENO, .bytes_max = OUTPUT_BYTES_MAX};
    struct log_queue_options log = {.name = "log",
                                    .fd = STDERR_FILENO,
                                    .bytes_max = LOG_BYTES_MAX,
                                    .on_drop = count_drop,
                                    .on_resume = report_gap};
    TRY(log_queue_open(&output, &standard_output));
    TRY(log_queue_open(&log, &standard_error));
    log_redirect(standard_error);
    flush_at_crashes();
    return OK;
}

void server_output_print(struct slice lines)
{
    log_queue_add(standard_output, lines, false);
}

void server_output_flush(uint64_t deadline_ms)
{
    /* There is nowhere to report a failure. */
    (void)log_queue_flush(standard_error, deadline_ms);
    (void)log_queue_flush(standard_output, deadline_ms);
}
