/* See extra_listeners.h. */
#include "extra_listeners.h"

#include "base/mem.h"
#include "base/text.h"
#include "gateway/gcs.h"
#include "minio_health.h"
#include "runtime/sync.h"
#include "webhdfs_listener.h"
#include "website_listener.h"

#include <stdio.h>

static void serve_gcs(struct io *io, struct node *node, const struct server_options *options,
                      struct exchange *exchange)
{
    (void)options;
    if (!minio_health_serve(io, node, exchange))
        gcs_serve(io, node_gateway(node), exchange);
}

void extra_listeners_init(struct extra_listeners *listeners, const struct server_options *options)
{
    const struct extra_listener_row rows[] = {
        /* Hadoop keeps the request of a file open while its task computes. */
        {.name = WEBHDFS_LISTENER,
         .address = options->webhdfs_address,
         .serve = webhdfs_listener_serve,
         .publish = webhdfs_listener_publish,
         .quiet_body_ms = 3600 * UINT64_C(1000),
         .quiet_bodies_max = 128},
        {.name = GCS_PROTOCOL, .address = options->gcs_address, .serve = serve_gcs},
        {.name = WEBSITE_LISTENER,
         .address = options->website_address,
         .serve = website_listener_serve,
         .has_own_tls = true,
         .tls_cert = options->website_tls_cert,
         .tls_key = options->website_tls_key,
         .is_unannounced = true},
    };
    static_assert(sizeof rows / sizeof rows[0] <= EXTRA_LISTENERS_MAX);
    listeners->count = 0;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct extra_listener_row row = rows[i];
        if (!row.has_own_tls) {
            row.tls_cert = options->tls_cert;
            row.tls_key = options->tls_key;
        }
        if (row.address != NULL)
            listeners->of[listeners->count++] =
                (struct extra_listener){.row = row, .options = options};
    }
}

void extra_listeners_deinit(struct extra_listeners *listeners)
{
    for (uint32_t i = 0; i < listeners->count; i++)
        mem_free(listeners->of[i].bound_address);
}

const struct extra_listener *extra_listeners_find(const struct extra_listeners *listeners,
                                                  const char *name)
{
    for (uint32_t i = 0; i < listeners->count; i++)
        if (strcmp(listeners->of[i].row.name, name) == 0)
            return &listeners->of[i];
    return NULL;
}

struct http_options extra_listener_http(const struct extra_listener *listener,
                                        const struct http_options *s3_http)
{
    const struct extra_listener_row *row = &listener->row;
    struct http_options http = *s3_http;
    http.name = row->name;
    http.address = listener->bound_address != NULL ? listener->bound_address : row->address;
    http.tls_certificate_path = row->tls_cert;
    http.tls_key_path = row->tls_key;
    http.quiet_body_ms = row->quiet_body_ms;
    http.quiet_bodies_max = row->quiet_bodies_max;
    return http;
}

static void serve_client(struct io *io, void *context, struct exchange *exchange)
{
    const struct extra_listener *listener = context;
    listener->row.serve(io, listener->node, listener->options, exchange);
}

static void serve(struct io *io, void *filter, struct exchange *exchange)
{
    proxy_filter_serve(io, filter, exchange);
}

static enum err start(struct io *io, struct extra_listener *listener,
                      const struct http_options *s3_http,
                      const struct proxy_filter_options *s3_filter)
{
    struct proxy_filter_options filter = *s3_filter;
    filter.handler = serve_client;
    filter.context = listener;
    listener->filter = proxy_filter_new(io, &filter);
    struct http_options http = extra_listener_http(listener, s3_http);
    http.handler = serve;
    http.context = listener->filter;
    TRY(http_server_start(io, &http, &listener->http));
    const char *address = http_server_address(listener->http);
    if (listener->bound_address == NULL && strcmp(strrchr(http.address, ':'), ":0") == 0)
        listener->bound_address = mem_format("%s", address);
    uint64_t port = 0;
    TRY(text_parse_u64(slice_of_text(strrchr(address, ':') + 1), UINT16_MAX, &port));
    listener->port = (uint32_t)port;
    if (listener->row.publish != NULL)
        listener->row.publish(listener, true);
    return OK;
}

enum err extra_listeners_start(struct io *io, struct extra_listeners *listeners, struct node *node,
                               const struct http_options *s3_http,
                               const struct proxy_filter_options *s3_filter)
{
    for (uint32_t i = 0; i < listeners->count; i++) {
        listeners->of[i].node = node;
        TRY(start(io, &listeners->of[i], s3_http, s3_filter));
    }
    return OK;
}

void extra_listeners_announce(const struct extra_listeners *listeners, struct bytes *out)
{
    for (uint32_t i = 0; i < listeners->count; i++) {
        const struct extra_listener *listener = &listeners->of[i];
        if (listener->http != NULL && !listener->row.is_unannounced)
            bytes_append_format(out, "%s: %s://%s\n", listener->row.name,
                                listener->row.tls_cert != NULL ? "https" : "http",
                                http_server_address(listener->http));
    }
}

void extra_listeners_reload(struct io *io, const struct extra_listeners *listeners)
{
    for (uint32_t i = 0; i < listeners->count; i++)
        if (listeners->of[i].http != NULL)
            http_server_reload(io, listeners->of[i].http);
}

struct stopping {
    struct http_server *http;
    uint64_t deadline_ns;
};

static void stop(struct io *io, void *argument)
{
    const struct stopping *stopping = argument;
    if (stopping->http != NULL)
        http_server_stop(io, stopping->http, stopping->deadline_ns);
}

void extra_listeners_stop(struct io *io, struct extra_listeners *listeners, struct http_server *s3,
                          uint64_t deadline_ns)
{
    struct stopping stoppings[EXTRA_LISTENERS_MAX];
    struct fiber_group fibers;
    fiber_group_init(&fibers);
    for (uint32_t i = 0; i < listeners->count; i++) {
        if (listeners->of[i].http != NULL && listeners->of[i].row.publish != NULL)
            listeners->of[i].row.publish(&listeners->of[i], false);
        stoppings[i] = (struct stopping){TAKE(listeners->of[i].http), deadline_ns};
        if (fiber_group_spawn(io, &fibers, stop, &stoppings[i]) != OK)
            stop(io, &stoppings[i]);
    }
    stop(io, &(struct stopping){s3, deadline_ns});
    fiber_group_wait(io, &fibers);
    for (uint32_t i = 0; i < listeners->count; i++)
        proxy_filter_free(TAKE(listeners->of[i].filter));
}
