/* See request_log.h. */
#include "request_log.h"

#include "base/log.h"
#include "base/log_queue.h"
#include "base/mem.h"

#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { WAITING_BYTES_MAX = 8 << 20, LINE_BYTES_MAX = 16 << 10, MS_PER_S = 1000, OPEN_MS = 5000 };

struct request_log {
    const char *path;
    struct log_queue *queue;
    struct counter *dropped;
    _Atomic time_t next_warning_s; /* on the monotonic clock */
    _Atomic bool has_warned;       /* and has not yet said how many were dropped */
};

/* --- dropped lines --- */

/* Warnings are limited by time, because a nearly full disk accepts some writes between those that
 * fail. */
static void note_drop(void *context, uint64_t line_count, const char *cause)
{
    enum { WARNING_INTERVAL_S = 600 };
    struct request_log *log = context;
    counter_add(log->dropped, line_count);
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now); /* cannot fail */
    time_t next_s = atomic_load(&log->next_warning_s);
    if (now.tv_sec < next_s || !atomic_compare_exchange_strong(&log->next_warning_s, &next_s,
                                                               now.tv_sec + WARNING_INTERVAL_S))
        return;
    atomic_store(&log->has_warned, true);
    log_warn("requests: dropping request log entries: %s", cause);
}

static void note_resumption(void *context, uint64_t line_count)
{
    struct request_log *log = context;
    if (atomic_exchange(&log->has_warned, false))
        log_warn("requests: the request log is written again dropped=%" PRIu64, line_count);
}

/* --- lines --- */

/* Keys are UTF-8; what else a client may send is not always. */
static json_t *text_of(struct slice text)
{
    json_t *string = json_stringn((const char *)text.data, text.bytes);
    return text.bytes == 0 ? json_null() : string != NULL ? string : json_string("(not UTF-8)");
}

static void format_time(char out[32], uint64_t ns_ago)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now); /* cannot fail */
    uint64_t ms =
        (uint64_t)now.tv_sec * MS_PER_S + (uint64_t)now.tv_nsec / 1000000 - ns_ago / 1000000;
    time_t seconds = (time_t)(ms / MS_PER_S);
    struct tm parts;
    size_t bytes = strftime(out, 32, "%Y-%m-%dT%H:%M:%S", gmtime_r(&seconds, &parts));
    (void)snprintf(out + bytes, 32 - bytes, ".%03uZ", (unsigned)(ms % MS_PER_S)); /* it fits */
}

void request_log_add(void *context, const struct gateway_request *request)
{
    struct request_log *log = context;
    char time[32];
    char id[17];
    char line[LINE_BYTES_MAX];
    format_time(time, request->ns);
    (void)snprintf(id, sizeof id, "%016" PRIx64, request->id); /* it fits */
    json_t *object = json_pack(
        "{s:s, s:s, s:s, s:o, s:o, s:i, s:s?, s:I, s:I, s:f, s:o, s:s?, s:o}", "time", time, "id",
        id, "operation", request->operation, "bucket", text_of(request->bucket), "key",
        text_of(request->key), "status", (int)request->status, "error", request->error,
        "received_bytes", (json_int_t)request->received_bytes, "sent_bytes",
        (json_int_t)request->sent_bytes, "ms", (double)request->ns / 1e6, "source",
        text_of(request->source), "access_key",
        request->access_key[0] == '\0' ? NULL : request->access_key, "agent",
        text_of(request->agent));
    if (request->protocol != NULL)
        json_object_set_new(object, "protocol", json_string(request->protocol));
    if (request->source_key.bytes > 0)
        json_object_set_new(object, "source_key", text_of(request->source_key));
    size_t bytes = json_dumpb(object, line, sizeof line - 1, JSON_COMPACT | JSON_REAL_PRECISION(6));
    json_decref(object);
    if (bytes == 0 || bytes >= sizeof line) {
        note_drop(log, 1, "an entry is too long");
        return;
    }
    line[bytes++] = '\n';
    log_queue_add(log->queue, slice_of(line, bytes), false);
}

/* --- life --- */

static enum err await_file(struct request_log *log, uint64_t deadline_ms)
{
    log_info("requests: opening the request log path=%s", log->path);
    enum err err = log_queue_await_path(log->queue, deadline_ms);
    if (err == ERR_INVALID)
        log_error("requests: cannot write the request log %s: %s", log->path,
                  strerrordesc_np(errno));
    if (err != ERR_TIMEOUT)
        return err;
    log_warn("requests: the request log is a FIFO without a reader, or its disk does not respond; "
             "starting and queueing its entries path=%s",
             log->path);
    return OK;
}

enum err request_log_open(const char *path, struct metrics *metrics, struct request_log **out_log)
{
    struct request_log *log = mem_new(struct request_log);
    log->path = path;
    log->dropped = metrics_counter(metrics, "shale_request_log_dropped_total", NULL,
                                   "Request log entries that were dropped.");
    struct log_queue_options options = {.name = "request-log",
                                        .path = strcmp(path, "-") == 0 ? NULL : path,
                                        .fd = STDOUT_FILENO,
                                        .bytes_max = WAITING_BYTES_MAX,
                                        .on_drop = note_drop,
                                        .on_resume = note_resumption,
                                        .context = log};
    uint64_t deadline_ms = log_queue_deadline_ms(OPEN_MS);
    enum err err = log_queue_open(&options, &log->queue);
    if (err == OK && options.path != NULL)
        err = await_file(log, deadline_ms);
    if (err == OK)
        *out_log = log;
    else
        request_log_close(log, deadline_ms);
    return err;
}

void request_log_close(struct request_log *log, uint64_t deadline_ms)
{
    /* No signal ends a thread that waits for a frozen or hung disk. */
    if (log != NULL && log->queue != NULL && !log_queue_close(log->queue, deadline_ms))
        log_warn("requests: abandoning the request log, which accepts no entries; if its disk "
                 "hangs, the kernel keeps this process until it responds path=%s",
                 log->path);
    mem_free(log);
}
