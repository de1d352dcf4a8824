/* See waiting_listener.h. */
#include "waiting_listener.h"

#include "minio_health.h"
#include "runtime/task.h"

enum { CHECK_MS = 1000, DELAY_CHECKS = 5 };

void waiting_listener_respond(struct io *io, struct exchange *exchange, const char *message)
{
    if (slice_starts_with(exchange->head.target, SLICE_LITERAL("/minio/health/live")) &&
        minio_health_serve(io, NULL, exchange))
        return;
    AUTO_STRING body =
        mem_format("<Error><Code>ServiceUnavailable</Code><Message>%s</Message></Error>", message);
    exchange_header_text(exchange, "Retry-After", "5");
    exchange_header_text(exchange, "Content-Type", "application/xml");
    (void)exchange_respond(io, exchange, 503, slice_of_text(body)); /* the client left */
}

static void serve(struct io *io, void *context, struct exchange *exchange)
{
    const struct waiting_listener *listener = context;
    /* As in MinIO. A StatefulSet can wait for this probe before it starts the next pod, and a
     * headless Service before it publishes this pod's name. A host that is only slow must fail it,
     * or a rolling update would stop the next one. */
    if (listener->absence_count >= DELAY_CHECKS &&
        slice_equal_text(exchange->head.target, "/minio/health/ready") &&
        (slice_equal_text(exchange->head.method, "GET") || exchange_is_head(exchange))) {
        exchange_header_text(exchange, "X-Minio-Server-Status", "offline");
        (void)exchange_respond(io, exchange, 200, slice_of(NULL, 0)); /* the client left */
        return;
    }
    waiting_listener_respond(io, exchange, "The server is waiting for its cluster.");
}

/* Before its hosts have met, a node has no members that could be unreachable. */
static bool waits_for_absent_hosts(const struct readiness_report *report)
{
    return report->state == READINESS_MEETING ||
           (report->state == READINESS_WAITING && report->unreachable_hosts > 0);
}

static enum err check(struct io *io, struct task *task)
{
    struct waiting_listener *listener = task->owner;
    bool waits = waits_for_absent_hosts(listener->readiness);
    listener->absence_count = waits ? listener->absence_count + 1 : 0;
    if (listener->http != NULL || task->steps < DELAY_CHECKS)
        return OK;
    return http_server_start(io, &listener->options, &listener->http);
}

static const struct task_type LISTEN_TASK =
    TASK("waiting-listener", check, CHECK_MS, .delay_ms = CHECK_MS, .completes_step = true);

enum err waiting_listener_start(struct io *io, struct waiting_listener *listener,
                                const struct http_options *s3_options,
                                const struct readiness_report *readiness)
{
    *listener = (struct waiting_listener){.options = *s3_options, .readiness = readiness};
    listener->options.handler = serve;
    listener->options.context = listener;
    return task_start(io, &LISTEN_TASK, listener, NULL);
}

void waiting_listener_stop(struct io *io, struct waiting_listener *listener)
{
    task_stop(io, &LISTEN_TASK, listener);
    if (listener->http != NULL)
        http_server_stop(io, TAKE(listener->http), io_now_ns(io) + IO_NS_PER_S);
}
