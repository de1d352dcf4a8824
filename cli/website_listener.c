/* See website_listener.h. */
#include "website_listener.h"

#include "s3/website.h"

#include <stdio.h>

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

void website_listener_serve(struct io *io, struct node *node, const struct server_options *options,
                            struct exchange *exchange)
{
    struct website_domains domains = {options->website_domains, options->website_domain_count};
    gateway_serve_website(io, node_gateway(node), &domains, exchange);
}

bool website_listener_intercept(struct io *io, struct node *node,
                                const struct server_options *options, struct exchange *exchange)
{
    struct website_domains domains = {options->website_domains, options->website_domain_count};
    if (domains.count == 0 || options->website_address != NULL)
        return false;
    const struct s3_header *host = s3_head_find(&exchange->head, "host");
    if (host == NULL || !website_domains_contain(&domains, host->value))
        return false;
    website_listener_serve(io, node, options, exchange);
    return true;
}

void website_listener_announce(const struct server_options *options, const struct http_server *http,
                               struct bytes *out)
{
    const char *domain = website_listener_domain(options);
    if (domain != NULL)
        bytes_append_format(out, "websites: %s://BUCKET.%s:%s/\n",
                            website_listener_has_tls(options) ? "https" : "http", domain,
                            port_of(http));
}
