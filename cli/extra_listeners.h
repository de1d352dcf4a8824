/* The optional listeners of a gateway beside the S3 listener: one row of the table in
 * extra_listeners.c and one flag each. They share the S3 listener's proxy filter rules, connection
 * limits and, unless the row has its own, its certificate. */
#pragma once
#include "gateway/http.h"
#include "gateway/proxy_filter.h"
#include "node/node.h"
#include "options.h"

enum { EXTRA_LISTENERS_MAX = 4 };

struct extra_listener;

struct extra_listener_row {
    const char *name;    /* in metrics, errors and the announcement */
    const char *address; /* NULL: off */
    /* Runs on the reactor of the connection, behind the proxy filter. */
    void (*serve)(struct io *io, struct node *node, const struct server_options *options,
                  struct exchange *exchange);
    /* Called once it runs, and before it stops. May be NULL. */
    void (*publish)(const struct extra_listener *listener, bool is_running);
    uint64_t quiet_body_ms; /* see struct http_options, as for the next */
    uint32_t quiet_bodies_max;
    bool has_own_tls; /* the next two apply, even if they are NULL */
    const char *tls_cert, *tls_key;
    bool is_unannounced;
};

struct extra_listener {
    struct extra_listener_row row;
    const struct server_options *options;
    struct node *node;
    struct proxy_filter *filter;
    struct http_server *http; /* while it runs, else NULL */
    char *bound_address;      /* with the port that the kernel chose for port 0 */
    _Atomic uint32_t port;    /* 0: it has not started yet */
};

/* Those that are on. They outlive restarts of the node, and keep their ports. */
struct extra_listeners {
    struct extra_listener of[EXTRA_LISTENERS_MAX];
    uint32_t count;
};

/* Borrows `options`. */
void extra_listeners_init(struct extra_listeners *listeners, const struct server_options *options);
/* After the last stop. */
void extra_listeners_deinit(struct extra_listeners *listeners);
/* NULL: it is off. */
const struct extra_listener *extra_listeners_find(const struct extra_listeners *listeners,
                                                  const char *name);
/* The options of the S3 listener, changed as the row says. */
struct http_options extra_listener_http(const struct extra_listener *listener,
                                        const struct http_options *s3_http);

/* Errors of http_server_start; the caller then stops those that have started. */
enum err extra_listeners_start(struct io *io, struct extra_listeners *listeners, struct node *node,
                               const struct http_options *s3_http,
                               const struct proxy_filter_options *s3_filter);
/* Print "NAME: URL" for each. */
void extra_listeners_announce(const struct extra_listeners *listeners, struct bytes *out);
/* http_server_reload for each that runs. */
void extra_listeners_reload(struct io *io, const struct extra_listeners *listeners);
/* http_server_stop for each that runs, and for `s3` unless it is NULL. They stop together, so that
 * none accepts requests which the deadline would cut off. */
void extra_listeners_stop(struct io *io, struct extra_listeners *listeners, struct http_server *s3,
                          uint64_t deadline_ns);
