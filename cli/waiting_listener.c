/* See waiting_listener.h. */
#include "waiting_listener.h"

#include "minio_health.h"
#include "runtime/task.h"

enum { DELAY_MS = 5000 };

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
    (void)context;
    /* As in MinIO. A StatefulSet can wait for this probe before it starts the next pod, and a
     * headless Service before it publishes this pod's name. */
    if (slice_equal_text(exchange->head.target, "/minio/health/ready") &&
        (slice_equal_text(exchange->head.method, "GET") || exchange_is_head(exchange))) {
        exchange_header_text(exchange, "X-Minio-Server-Status", "offline");
        (void)exchange_respond(io, exchange, 200, slice_of(NULL, 0)); /* the client left */
        return;
    }
    waiting_listener_respond(io, exchange, "The server is waiting for its cluster.");
}

static enum err begin_listening(struct io *io, struct task *task)
{
    struct waiting_listener *listener = task->owner;
    TRY(http_server_start(io, &listener->options, &listener->http));
    return task_done(task);
}

static const struct task_type LISTEN_TASK = TASK("waiting-listener", begin_listening, DELAY_MS,
                                                 .delay_ms = DELAY_MS, .completes_step = true);

enum err waiting_listener_start(struct io *io, struct waiting_listener *listener,
                                const struct http_options *s3_options)
{
    listener->options = *s3_options;
    listener->options.handler = serve;
    return task_start(io, &LISTEN_TASK, listener, NULL);
}

void waiting_listener_stop(struct io *io, struct waiting_listener *listener)
{
    task_stop(io, &LISTEN_TASK, listener);
    if (listener->http != NULL)
        http_server_stop(io, TAKE(listener->http), io_now_ns(io) + IO_NS_PER_S);
}
