/* See request_log.h. */
#include "request_log.h"

#include "base/log.h"
#include "base/log_queue.h"
#include "base/mem.h"
#include "gateway/target_transport.h"
#include "request_format.h"
#include "trace_record.h"

#include <errno.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { WAITING_BYTES_MAX = 8 << 20, USUAL_LINE_BYTES = 1000, OPEN_MS = 5000 };

struct request_log {
    const char *path;
    struct log_queue *queue; /* NULL without a path */
    struct counter *dropped;
    struct gauge *dropped_at;
    _Atomic time_t next_warning_s; /* on the monotonic clock */
    _Atomic bool has_warned;       /* and has not yet said how many were dropped */
    const struct audit_target *targets;
    uint32_t target_count;
    struct audit {
        struct audit_queue *queue;
        struct event_transport transport;
    } audits[];
};

/* --- dropped lines --- */

/* Warnings are limited by time, because a nearly full disk accepts some writes between those that
 * fail. */
static void note_drop(void *context, uint64_t line_count, const char *cause)
{
    enum { WARNING_INTERVAL_S = 600 };
    struct request_log *log = context;
    counter_add(log->dropped, line_count);
    gauge_set(log->dropped_at, time(NULL));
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

/* --- records --- */

static void add_part(struct request_log *log, const struct request_part *part, int64_t now_s)
{
    const struct gateway_request *request = part->request;
    AUTO_VALUE(bytes) own = {.max = SIZE_MAX};
    AUTO_VALUE(bytes) minio = {.max = SIZE_MAX};
    bool is_change = part->change_count > 0 || request->caller != NULL;
    bytes_reserve(&own, USUAL_LINE_BYTES);
    request_format(&own, part);
    if (log->queue != NULL && request->target.bytes == 0) /* those are in the server's log */
        log_queue_add(log->queue, bytes_slice(&own), is_change);
    for (uint32_t i = 0; i < log->target_count; i++) {
        bool is_minios = log->targets[i].minio_config != NULL;
        if (is_minios && minio.bytes == 0)
            request_format_minio(&minio, part);
        audit_queue_add(log->audits[i].queue, bytes_slice(is_minios ? &minio : &own), is_change,
                        now_s);
    }
}

void request_log_add(void *context, const struct gateway_request *request)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now); /* cannot fail */
    uint64_t now_ns = (uint64_t)now.tv_sec * IO_NS_PER_S + (uint64_t)now.tv_nsec;
    struct gateway_request shown = *request;
    if (!request->is_authenticated) { /* whoever knows a key must not be able to blame its user */
        shown.user = REQUEST_USER_ANONYMOUS;
        shown.parent_key = shown.session = shown.subject = NULL;
        shown.session_expires_ms = 0;
        if (request->error != NULL)
            trace_cut_credentials(&shown);
    }
    struct request_part part = {.request = &shown,
                                .began_ms = (now_ns - request->ns) / IO_NS_PER_MS};
    while (request_part_next(&part))
        add_part(context, &part, now.tv_sec);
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

static enum err open_file(struct request_log *log, struct metrics *metrics, uint64_t deadline_ms)
{
    log->dropped = metrics_counter(metrics, "shale_request_log_dropped_total", NULL,
                                   "Request log entries that were dropped.");
    log->dropped_at = audit_drop_gauge(metrics);
    struct log_queue_options options = {.name = "request-log",
                                        .path = strcmp(log->path, "-") == 0 ? NULL : log->path,
                                        .fd = STDOUT_FILENO,
                                        .bytes_max = WAITING_BYTES_MAX,
                                        .on_drop = note_drop,
                                        .on_resume = note_resumption,
                                        .context = log};
    TRY(log_queue_open(&options, &log->queue));
    return options.path != NULL ? await_file(log, deadline_ms) : OK;
}

static enum err open_audits(struct request_log *log, uint32_t count, struct metrics *metrics)
{
    for (; log->target_count < count; log->target_count++) {
        const struct audit_target *target = &log->targets[log->target_count];
        struct audit *audit = &log->audits[log->target_count];
        audit->transport = target_transport_presenting(&target->certificate);
        TRY(audit_queue_open(target, metrics, &audit->queue));
    }
    return OK;
}

enum err request_log_open(const char *path, const struct audit_target *targets,
                          uint32_t target_count, struct metrics *metrics,
                          struct request_log **out_log)
{
    struct request_log *log = mem_alloc_array(1, sizeof *log + target_count * sizeof(struct audit));
    log->path = path;
    log->targets = targets;
    uint64_t deadline_ms = log_queue_deadline_ms(OPEN_MS);
    enum err err = open_audits(log, target_count, metrics);
    if (err == OK && path != NULL)
        err = open_file(log, metrics, deadline_ms);
    if (err == OK)
        *out_log = log;
    else
        request_log_close(log, deadline_ms);
    return err;
}

enum err request_log_start(struct io *io, struct request_log *log, struct meta_client *meta)
{
    for (uint32_t i = 0; log != NULL && i < log->target_count; i++)
        TRY(audit_queue_start(io, log->audits[i].queue, meta, &log->audits[i].transport));
    return OK;
}

void request_log_stop(struct io *io, struct request_log *log, uint64_t deadline_ns)
{
    for (uint32_t i = 0; log != NULL && i < log->target_count; i++)
        audit_queue_stop(io, log->audits[i].queue, deadline_ns);
}

void request_log_close(struct request_log *log, uint64_t deadline_ms)
{
    /* No signal ends a thread that waits for a frozen or hung disk. */
    if (log != NULL && log->queue != NULL && !log_queue_close(log->queue, deadline_ms))
        log_warn("requests: abandoning the request log, which accepts no entries; if its disk "
                 "hangs, the kernel keeps this process until it responds path=%s",
                 log->path);
    for (uint32_t i = 0; log != NULL && i < log->target_count; i++)
        audit_queue_close(log->audits[i].queue, deadline_ms);
    mem_free(log);
}
