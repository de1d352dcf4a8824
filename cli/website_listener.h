/* Where static websites are served: on a listener of their own, below a domain on the S3 listener,
 * or nowhere. Never on the admin listener, whose origin the console has. */
#pragma once
#include "gateway/http.h"
#include "gateway/proxy_filter.h"
#include "node/node.h"
#include "options.h"
#include "s3/website.h"

/* Zero-initialized before the first start. It outlives restarts of the node. */
struct website_listener {
    struct node *node;
    struct website_domains domains;
    struct proxy_filter *filter;
    struct http_server *http; /* with --website-address while it runs, else NULL */
    char *bound_address;      /* with the port that the kernel chose for port 0 */
    _Atomic uint32_t port;    /* of `bound_address`, for the console; 0: none yet */
};

/* The domain that is shown in the URLs of websites; NULL: none are served. */
const char *website_listener_domain(const struct server_options *options);
/* Whether the listener that serves websites uses HTTPS. */
bool website_listener_has_tls(const struct server_options *options);

/* Start serving the websites of `node`. A listener of their own shares the limits of `s3_http` and
 * `s3_filter`, and its errors are those of http_server_start. */
enum err website_listener_start(struct io *io, const struct server_options *options,
                                const struct http_options *s3_http,
                                const struct proxy_filter_options *s3_filter, struct node *node,
                                struct website_listener *listener);
/* For the S3 listener: serve the exchange if it addresses a website there, or return false. */
bool website_listener_intercept(struct io *io, struct website_listener *listener,
                                struct exchange *exchange);
/* Print the URL of websites, if they are served. */
void website_listener_announce(const struct website_listener *listener,
                               const struct server_options *options,
                               const struct http_server *s3_http);
/* Let running requests finish until `deadline_ns`. Also after a failed start. */
void website_listener_stop(struct io *io, struct website_listener *listener, uint64_t deadline_ns);
/* After the last stop. */
void website_listener_deinit(struct website_listener *listener);
