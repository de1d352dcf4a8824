/* Where static websites are served: on a listener of their own (extra_listeners.h), below a domain
 * on the S3 listener, or nowhere. Never on the admin listener, whose origin the console has. */
#pragma once
#include "gateway/http.h"
#include "node/node.h"
#include "options.h"

#define WEBSITE_LISTENER "website"

/* The domain that is shown in the URLs of websites; NULL: none are served. */
const char *website_listener_domain(const struct server_options *options);
/* Whether the listener that serves websites uses HTTPS. */
bool website_listener_has_tls(const struct server_options *options);

/* Serve a request to a website. */
void website_listener_serve(struct io *io, struct node *node, const struct server_options *options,
                            struct exchange *exchange);
/* For the S3 listener: serve the exchange if it addresses a website there, or return false. */
bool website_listener_intercept(struct io *io, struct node *node,
                                const struct server_options *options, struct exchange *exchange);
/* Append the URL of websites, if they are served; `http` is the listener that does. */
void website_listener_announce(const struct server_options *options, const struct http_server *http,
                               struct bytes *out);
