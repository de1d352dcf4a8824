/* See console_listener.h. */
#include "console_listener.h"

#include "admin_routes.h"
#include "console.h"
#include "website_listener.h"
#include "wrong_port.h"

#include <stdio.h>

static void serve_console(struct io *io, void *context, struct exchange *exchange)
{
    struct console_listener *listener = context;
    if (!wrong_port_serve(io, listener->options, listener->admin, exchange))
        console_serve(io, listener->console, exchange);
}

enum err console_listener_start(struct io *io, const struct server_options *options,
                                const struct http_options *admin_http,
                                struct console_listener *listener)
{
    listener->options = options;
    if (options->no_console || !host_roles_include(options->roles, HOST_ROLE_GATEWAY))
        return OK;
    struct console_options console = {
        .admin = listener->admin,
        .version = SHALE_VERSION,
        .region = options->region,
        .s3_url = options->console_s3_url,
        .s3_has_tls = options->tls_cert != NULL,
        .website_domain = website_listener_domain(options),
        .website_port = listener->website_port,
        .website_has_tls = website_listener_has_tls(options),
        .refuses_unsigned_payload = options->refuse_unsigned_payload,
        .day_ms = options->lifecycle_day_s * 1000,
        .sign_in = &options->sign_in,
    };
    TRY(console_new(io, &console, &listener->console));
    listener->shares_admin_listener = options->console_address == NULL;
    if (listener->shares_admin_listener)
        return OK;
    struct http_options http = *admin_http;
    http.name = "console";
    http.address = options->console_address;
    http.handler = serve_console;
    http.context = listener;
    http.proxies = &options->proxies;
    http.has_local_socket = false;
    /* Its clients are like those of S3, and must leave room for health checks. */
    http.urgent = false;
    http.descriptors_kept = 2 * admin_http->descriptors_kept;
    return http_server_start(io, &http, &listener->http);
}

void console_listener_serve_admin(struct io *io, void *context, struct exchange *exchange)
{
    struct console_listener *listener = context;
    bool may_reach_admin = !listener->options->admin_is_local || peer_is_loopback(exchange->peer) ||
                           admin_is_local_caller(exchange);
    if (listener->shares_admin_listener && (console_owns(exchange) || !may_reach_admin))
        serve_console(io, listener, exchange);
    else if (admin_route_find(exchange) != NULL ||
             !wrong_port_serve(io, listener->options, listener->admin, exchange))
        admin_serve(io, listener->admin, exchange);
}

void console_listener_announce(const struct console_listener *listener,
                               const struct server_options *options,
                               const struct http_server *admin_http, struct bytes *out)
{
    if (listener->console == NULL)
        return;
    const char *address = http_server_address(listener->http != NULL ? listener->http : admin_http);
    /* A browser cannot open the wildcard address. */
    bool is_wildcard = strncmp(address, "0.0.0.0:", 8) == 0 || strncmp(address, "[::]:", 5) == 0;
    bytes_append_format(
        out, "console: %s://%s%s/console/%s\n", options->admin_tls_cert != NULL ? "https" : "http",
        is_wildcard ? "localhost" : "", is_wildcard ? strrchr(address, ':') : address,
        console_has_assets() ? "" : " (API only: built without the web pages)");
}

void console_listener_stop(struct io *io, struct console_listener *listener)
{
    if (listener->http != NULL)
        http_server_stop(io, TAKE(listener->http), io_now_ns(io) + IO_NS_PER_S);
    console_free(TAKE(listener->console));
}
