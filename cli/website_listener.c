/* See website_listener.h. */
#include "website_listener.h"

#include "base/mem.h"
#include "base/text.h"

#include <stdio.h>

static void serve_client(struct io *io, void *context, struct exchange *exchange)
{
    struct website_listener *listener = context;
    gateway_serve_website(io, node_gateway(listener->node), &listener->domains, exchange);
}

static void serve(struct io *io, void *filter, struct exchange *exchange)
{
    proxy_filter_serve(io, filter, exchange);
}

static const char *port_of(const struct http_server *http)
{
    const char *colon = strrchr(http_server_address(http), ':');
    assert(colon != NULL);
    return colon + 1;
}

const char *website_listener_domain(const struct server_options *options)
{
    if (options->website_domain_count > 0)
        return options->website_domains[0];
    return options->website_address != NULL ? "localhost" : NULL;
}

bool website_listener_has_tls(const struct server_options *options)
{
    return (options->website_address != NULL ? options->website_tls_cert : options->tls_cert) !=
           NULL;
}

enum err website_listener_start(struct io *io, const struct server_options *options,
                                const struct http_options *s3_http,
                                const struct proxy_filter_options *s3_filter, struct node *node,
                                struct website_listener *listener)
{
    listener->node = node;
    listener->domains =
        (struct website_domains){options->website_domains, options->website_domain_count};
    if (options->website_address == NULL)
        return OK;
    struct proxy_filter_options filter = *s3_filter;
    filter.handler = serve_client;
    filter.context = listener;
    listener->filter = proxy_filter_new(io, &filter);
    struct http_options http = *s3_http;
    http.name = "website";
    http.address =
        listener->bound_address != NULL ? listener->bound_address : options->website_address;
    http.handler = serve;
    http.context = listener->filter;
    http.tls_certificate_path = options->website_tls_cert;
    http.tls_key_path = options->website_tls_key;
    TRY(http_server_start(io, &http, &listener->http));
    if (listener->bound_address == NULL && strcmp(strrchr(http.address, ':'), ":0") == 0)
        listener->bound_address = mem_format("%s", http_server_address(listener->http));
    uint64_t port = 0;
    TRY(text_parse_u64(slice_of_text(port_of(listener->http)), UINT16_MAX, &port));
    listener->port = (uint32_t)port;
    return OK;
}

bool website_listener_intercept(struct io *io, struct website_listener *listener,
                                struct exchange *exchange)
{
    if (listener->domains.count == 0 || listener->filter != NULL)
        return false;
    const struct s3_header *host = s3_head_find(&exchange->head, "host");
    if (host == NULL || !website_domains_contain(&listener->domains, host->value))
        return false;
    serve_client(io, listener, exchange);
    return true;
}

void website_listener_announce(const struct website_listener *listener,
                               const struct server_options *options,
                               const struct http_server *s3_http)
{
    const char *domain = website_listener_domain(options);
    if (domain != NULL)
        printf("websites: %s://BUCKET.%s:%s/\n",
               website_listener_has_tls(options) ? "https" : "http", domain,
               port_of(listener->http != NULL ? listener->http : s3_http));
}

void website_listener_stop(struct io *io, struct website_listener *listener, uint64_t deadline_ns)
{
    if (listener->http != NULL)
        http_server_stop(io, TAKE(listener->http), deadline_ns);
    proxy_filter_free(TAKE(listener->filter));
}

void website_listener_deinit(struct website_listener *listener)
{
    mem_free(listener->bound_address);
}
