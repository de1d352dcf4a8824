/* HTTP/1.1 server on libmicrohttpd: turns connections into exchanges. How: http_private.h.
 *
 * When the limit on connections is reached, or descriptors or memory are short, new clients wait in
 * the backlog; they are taken as soon as that has passed.
 *
 * A head that is malformed, ambiguous or too large is answered with 400 (501 for a transfer coding
 * but `chunked`, 505 for HTTP that is neither 1.0 nor 1.1) in S3's XML, and the connection closes,
 * without the handler. The same goes for 503 SlowDown when no fiber is to be had. Every answer
 * carries x-amz-request-id, x-amz-id-2, Server and Date.
 *
 * A handler may respond before it has read the body. The rest of the body is then dropped first, up
 * to EXCHANGE_DRAIN_BYTES_MAX; if it is longer or stalls, the response is sent at once and the
 * connection closes. A client that closes its sending side gets its response, if that begins within
 * the window for slow clients.
 *
 * With a certificate the listener speaks HTTPS only, and answers plain HTTP with 400. A handshake
 * counts to the time of the head that follows it. */
#pragma once
#include "gateway/exchange.h"
#include "runtime/metrics.h"
#include "runtime/runtime.h"

struct http_server;
struct trusted_proxies;

enum { HTTP_CONNECTIONS_PER_SOURCE_DEFAULT = 512 };

/* The `peer` of an exchange on the local socket: "uid:N" for root and this process's user. Others
 * count as clients on the loopback interface. */
#define HTTP_TRUSTED_PEER_PREFIX "uid:"
#define HTTP_LOCAL_PEER "127.0.0.1:0"

/* Runs on a fiber of the reactor that owns the connection. The exchange lives until it returns. A
 * handler that returns without an answer, or in the middle of one, closes the connection. */
typedef void http_handler_fn(struct io *io, void *context, struct exchange *exchange);

struct http_options {
    const char *address; /* "HOST:PORT", "[v6]:PORT" or ":PORT"; port 0 = any free one, the same for
                            all reactors */
    http_handler_fn *handler;
    void *context;
    /* Can add headers to the error for a head that is refused, but must not respond; or NULL. */
    http_handler_fn *before_refusal;
    void *refusal_context;
    struct metrics *metrics;
    const char *name;                    /* "s3" or "admin", for metrics and logs */
    uint32_t connections_max;            /* per reactor, 0 = 10000; more wait in the backlog */
    uint32_t connections_per_source_max; /* per reactor, 0 = 512; more are closed at once */
    uint64_t head_timeout_ms;            /* 0 = 10 s for the whole head, from its first byte or the
                                            start of the connection */
    uint64_t idle_timeout_ms;            /* 0 = 60 s between requests */
    uint64_t slow_window_ms; /* 0 = 30 s: body and answer must move at least 1 KiB/s averaged over
                                  it */
    /* A body that a handler reads may be slower than that, until no byte has come for so long;
     * 0: it may not. At most `quiet_bodies_max` requests of the whole listener get this
     * exemption, each from its first slow window to its end. */
    uint64_t quiet_body_ms;
    uint32_t quiet_bodies_max;
    uint64_t long_queues_bytes; /* for the sockets of long responses, beyond what each one has */
    bool only_first_reactor;    /* the admin listener */
    bool urgent;                /* before other work of its reactors, but for turns in between */
    uint32_t descriptors_kept; /* of the process's file descriptors, clients leave so many to others
                                  (one client per 32 of them, and at least one, is served
                                  all the same) */
    /* Exempt from connections_per_source_max; borrowed, may be NULL. */
    const struct trusted_proxies *proxies;
    /* PEM files; both: HTTPS only, TLS 1.2 or 1.3. NULL: plain HTTP. */
    const char *tls_certificate_path; /* with its chain */
    const char *tls_key_path;
    /* Also serve on gateway/local_socket.h, without TLS and with connection limits of its own. */
    bool has_local_socket;
};

/* Whether servers with these options could start beside each other now: their addresses are free
 * and their certificates good. Blocks (names are looked up): for the time before there is a
 * runtime. ERR_UNSUPPORTED: the installed libmicrohttpd cannot be used. Others as
 * http_server_start; all are logged with what to do. */
enum err http_servers_check(const struct http_options *options, uint32_t count);
/* Listen on every reactor. `options` is copied, `name` and `context` are borrowed until the stop.
 * Called on reactor 0.
 *
 * ERR_EXISTS: the address is in use; ERR_INVALID: it cannot be parsed or bound, or the certificate
 * and its key cannot be used; all logged with what to do. */
enum err http_server_start(struct io *io, const struct http_options *options,
                           struct http_server **out_server);
/* Look at the certificate's files now; a change is taken by itself within about two seconds, too.
 * New handshakes get the new certificate, open connections go on. A pair that is not good is logged
 * and the old one stays. Called on reactor 0; nothing without TLS. */
void http_server_reload(struct io *io, struct http_server *server);
/* Whether a client can address the server as `name`: it has no TLS, and *out_issuer is 0, or its
 * certificate covers the name now, and *out_issuer identifies the authority. */
bool http_server_serves_name(struct io *io, const struct http_server *server, const char *name,
                             uint64_t *out_issuer);
/* "127.0.0.1:9000" as bound. */
const char *http_server_address(const struct http_server *server);
/* Stop accepting, let running exchanges end until `deadline_ns`, close the rest, cancel the
 * handlers that still run and wait for them. Frees it. */
void http_server_stop(struct io *io, struct http_server *server, uint64_t deadline_ns);
/* Open now, on all reactors. */
uint32_t http_server_connections(const struct http_server *server);
/* False while new clients of a reactor have to wait. */
bool http_server_accepts(const struct http_server *server);

/* Such as "Not Found". */
const char *http_status_text(unsigned status);
