/* What the files of the HTTP server share. libmicrohttpd parses requests, decodes chunked bodies,
 * runs TLS and writes responses; these files connect it to reactors and fibers. http.c starts and
 * stops, http_accept.c accepts clients, http_connection.c holds them between requests,
 * http_library.c has the library's callbacks, http_head.c and http_guard.c refuse what the library
 * tolerates, http_request.c serves a request, http_answer.c responds, http_socket.c waits for the
 * client.
 *
 * Each connection has a daemon of its own, which has no thread and does nothing unless
 * http_library_run is called. So every callback, including the log, belongs to a known connection,
 * one run never serves other clients, and not running the daemon is all the back pressure needed.
 * The price is a second descriptor per connection, the daemon's epoll set.
 *
 * Each reactor listens by itself. A connection that waits for a request has no fiber: the reactor's
 * watcher runs its daemon when the socket has an event, and starts a fiber once a head is complete.
 * The fiber calls the handler and runs the daemon whenever the handler reads or sends. It goes on
 * with pipelined requests and then leaves the connection to the watcher again.
 *
 *     listening socket -> http_accept -> http_connection_open
 *     epoll -> watcher -> http_receive_head, complete -> http_serve on a fiber -> handler
 *           -> a fiber that waits: http_wait returns
 *
 * The watcher's epoll set reports a change once (EPOLLET), so a fiber waits only after the library
 * has blocked; `readable` remembers input that the library may not know of. */
#pragma once
#include "certificate.h"
#include "gateway/http.h"
#include "gateway/source_counts.h"
#include "http_address.h"
#include "http_head.h"
#include "http_pace.h"
#include "runtime/sync.h"
#include "s3/error.h"

#include <gnutls/gnutls.h>
#include <microhttpd.h>

enum { HTTP_CLASS_COUNT = 6 };

struct http_metrics {
    struct gauge *connections;
    struct counter *connections_total;
    struct gauge *full; /* reactors on which new clients wait */
    struct counter *requests;
    struct counter *answers[HTTP_CLASS_COUNT]; /* by the first digit of the status */
    struct counter *refused;
    struct counter *aborted;
    struct counter *timed_out;
    struct counter *received_bytes;
    struct counter *sent_bytes;
};

struct reactor {
    struct http_server *server;
    struct io *io;
    int listen_fd;           /* -1: closed */
    struct poller *listener; /* NULL: not started */
    int epoll_fd;            /* of the connections; -1: none */
    struct poller *news;
    struct list connections;
    struct connection *spare;          /* for the next client; NULL: resources are short */
    _Atomic uint32_t connection_count; /* open, or handed over and on their way here */
    struct source_counts *sources;     /* of connections */
    struct fiber_group accepting;
    struct fiber_group watching;
    struct fiber_group serving;
    struct signal left;       /* a connection closed */
    _Atomic bool full;        /* new clients wait: the limit is reached or something is short */
    uint64_t next_warning_ns; /* of waiting clients */
    uint64_t next_sweep_ns;
    uint64_t next_request_id;
    bool stopping; /* no new clients, and each connection ends with its request */
    bool stopped;  /* and the watcher ends */
};

struct http_server {
    struct http_options options;
    struct http_metrics metrics;
    struct http_address address;
    char address_text[HTTP_ADDRESS_TEXT_BYTES_MAX];
    uint64_t sweep_ns;
    uint64_t window_ns;
    int descriptor_end;              /* those from here on are not for clients */
    _Atomic uint32_t reserve_claims; /* reactors that are about to take reserved descriptors */
    _Atomic uint32_t quiet_bodies;   /* requests with `is_quiet` */
    _Atomic uint32_t long_queues;    /* open connections with `has_long_queue` */
    struct http_tls *tls;            /* NULL: plain HTTP */
    struct http_server *local;       /* serves the local socket; NULL: none */
    bool is_local;                   /* it is the `local` of another */
    unsigned reactor_count;
    struct reactor reactors[];
};

/* See http_guard.h. */
struct http_guard {
    uint64_t accounted_bytes; /* input that was delivered, plus an allowance for its framing */
    uint64_t decrypted_bytes; /* payload of all complete TLS records */
    size_t record_bytes;      /* received of the current TLS record */
    bool awaits_input;        /* the last read found none, so that record is incomplete */
    bool chunks_just_ended;   /* this run completed a request whose chunks are unverified */
};

struct connection {
    struct reactor *reactor;
    struct list_node node;
    int fd;       /* -1: closed */
    bool owns_fd; /* false: the library closes it */
    bool open;    /* counted; false while a fiber still has a connection that was shut */
    char peer[HTTP_ADDRESS_TEXT_BYTES_MAX];
    bool from_proxy;       /* the peer is a trusted proxy */
    struct fiber *fiber;   /* serves a request; NULL: the watcher has the connection */
    bool waits;            /* the fiber, in http_wait */
    bool readable;         /* there may be something to receive */
    bool half_closed;      /* the client sends no more than what came already */
    bool has_small_buffer; /* for receiving */
    bool has_long_queue;   /* for sending */
    bool answered;         /* the answer to the present request has begun */
    bool lingers;          /* answered and closed; what the client still sends is dropped */
    size_t dropped_bytes;  /* while it lingers */
    uint64_t deadline_ns;  /* then it is closed, unless the fiber waits for the client; 0 = none */

    /* The library. */
    struct MHD_Daemon *daemon;
    struct MHD_Connection *library;
    struct request *current; /* the one that the library works on; borrowed */
    struct request *next;    /* owned until a fiber takes it */
    bool running;            /* inside http_library_run */
    bool blocked;            /* the last run ended waiting for the socket */
    bool suspended;
    bool prefaulted;    /* the pages of its memory are present */
    bool intercepted;   /* suspended in this run, because the library logged something */
    bool library_ended; /* it closed the connection, or must not run again */
    struct http_guard guard;

    /* TLS. */
    bool secure;                     /* accepted by an HTTPS listener */
    gnutls_session_t tls;            /* the library's; NULL: plain HTTP, or the session ended */
    bool tls_established;            /* `tls` has completed its handshake */
    bool tls_blocked;                /* the socket would have blocked in this run */
    bool is_corked;                  /* more TLS records follow at once */
    bool received;                   /* bytes, below TLS */
    bool speaks_plainly;             /* the client, on the port for HTTPS */
    unsigned key_types;              /* that its hello allows; client_hello.h */
    struct certificate *certificate; /* of its handshake */
};

enum request_phase {
    REQUEST_HEAD,     /* the head is incomplete */
    REQUEST_HELD,     /* stopped after the head: it is refused, or awaits "100 Continue" */
    REQUEST_BODY,     /* the library delivers the body, then waits for the response */
    REQUEST_RESPONSE, /* the library has the response */
};

struct request {
    struct exchange exchange;
    struct connection *connection;
    enum request_phase phase;

    /* Head. */
    char *target;
    const char *target_in_head;
    void *head_memory;
    bool follows_chunks;   /* see http_guard_follows_chunks */
    bool owes_continue;    /* the client expects "100 Continue", and the library will send none */
    enum s3_error refusal; /* S3_OK: the handler gets the request */
    struct s3_failure failure;

    /* Body. */
    uint8_t *destination; /* the handler's buffer, during a read */
    size_t destination_room;
    struct bytes surplus; /* delivered, and not read by the handler yet */
    size_t surplus_used;
    uint64_t body_bytes_received;
    bool body_ended; /* the library has delivered all of it */
    bool dropping;
    enum err body_error; /* no byte is received after it */
    unsigned runs;
    struct http_pace pace;
    uint64_t silent_ns; /* waited since the last byte */
    bool is_quiet;      /* see http_options.quiet_body_ms */

    /* Response. */
    struct MHD_Response *response; /* NULL: the library has none yet */
    bool bypasses_library;         /* the response is written directly to the socket */
    size_t probe_bytes;            /* of the status line, which http_send_probe has sent */
    uint64_t probe_ns;             /* when the next probe is due */
    bool deferred;                 /* until the handler has returned and the body is dropped */
    struct bytes deferred_body;
    struct slice sending; /* what the library has yet to take of a streamed piece */
    size_t block_bytes;   /* the library's buffer for a streamed response; 0: there is none */
    bool starved;         /* the library has sent all that it was given */
    bool stream_ended;    /* by exchange_end */
    bool send_failed;
    bool sent; /* the kernel has the last byte */
};

static inline struct request *http_request_of(struct exchange *exchange)
{
    return CONTAINER_OF(exchange, struct request, exchange);
}

/* --- http_accept.c --- */

/* The fiber that takes a reactor's clients, until it stops. */
void http_accept(struct io *io, void *reactor);

/* --- http_connection.c --- */

/* A connection for the next client. It is made before that client is accepted, so that a shortage
 * leaves clients waiting in the backlog. ERR_BUSY: no descriptor or no memory. */
enum err http_connection_new(const struct http_server *server, struct connection **out_connection);
/* Only for a connection that was never opened; NULL is allowed. */
void http_connection_free(struct connection *connection);
/* Serve the client of `fd`, which is counted already; on its reactor. Takes `connection` and `fd`.
 * The connection is closed when its source has too many, or something is short. */
void http_connection_open(struct reactor *reactor, struct connection *connection, int fd,
                          const struct sockaddr *address, socklen_t address_bytes);
/* The client is gone or has to go. The memory stays as long as a fiber has the connection. */
void http_connection_shut(struct connection *connection);
/* The fiber that takes the kernel's news of all connections, and ends those whose time is up. */
void http_watch(struct io *io, void *reactor);
/* Run the library until `next` is a request to serve or to refuse. ERR_WOULD_BLOCK: its head is
 * incomplete. ERR_CLOSED: the client left. ERR_INVALID: plain HTTP on the port for HTTPS. */
enum err http_receive_head(struct connection *connection);
/* After an answer, or when there will be none. `linger`: the client may still be sending. */
void http_connection_end(struct connection *connection, bool linger);

/* --- http_library.c --- */

/* Start the connection's daemon. ERR_BUSY: no descriptor or no memory. */
enum err http_library_start(struct connection *connection);
/* Give it the connection's socket. ERR_BUSY: no memory. */
enum err http_library_attach(struct connection *connection, const struct sockaddr *address,
                             socklen_t address_bytes);
/* Let the library receive or send once; look at the request for what happened, whatever the result.
 * OK: it can go on. ERR_WOULD_BLOCK: it waits for the socket. ERR_CLOSED: it has ended. */
enum err http_library_run(struct connection *connection);
/* Let the library go on with a request in REQUEST_HELD. */
void http_library_resume(struct connection *connection);
/* Make `next` a refused request, for a head that the library rejected with `status`. */
void http_library_refuse_head(struct connection *connection, unsigned status);
/* Stop the daemon and close the socket. May be repeated. */
void http_library_stop(struct connection *connection);
/* The library does not run again if it has not finished the request. NULL is allowed. */
void request_free(struct request *request);
DEFINE_AUTO(request, request_free)

/* --- http_request.c --- */

/* Give the request its id, start time and transport. */
void http_request_begin(struct request *request);
/* The fiber of a connection whose next head is there, whole or not to be read. */
void http_serve(struct io *io, void *connection);

/* --- http_answer.c --- */

/* exchange_transport's respond, send, withdraw and end. */
enum err http_respond(struct io *io, struct exchange *exchange, struct slice body, bool streamed);
enum err http_send(struct io *io, struct exchange *exchange, struct slice bytes);
bool http_withdraw(struct exchange *exchange, struct exchange_withdrawal *out_withdrawal);
enum err http_end(struct io *io, struct exchange *exchange);
/* As http_respond, but never deferred until the request body has ended. */
enum err http_send_response(struct io *io, struct request *request, struct slice body,
                            bool streamed);
/* Send "100 Continue" if the request is owed one. After an error the connection must end. */
enum err http_send_continue(struct io *io, struct request *request);
/* Send the next byte with which every response begins, if one is left, without waiting. The kernel
 * of a client that has closed its socket responds with a reset. No "100 Continue" may follow. */
void http_send_probe(struct request *request);
/* Answer in S3's form without a handler. */
void http_refuse(struct io *io, struct request *request, enum s3_error error,
                 const struct s3_failure *failure);
/* The same without a fiber, as far as the socket takes it at once. `message` may be NULL. */
void http_refuse_now(struct connection *connection, enum s3_error error, const char *message);

/* --- http_socket.c --- */

/* Bypassing the library, take from the front of `bytes` what the socket takes now.
 * ERR_WOULD_BLOCK: not all of it. ERR_CLOSED. */
enum err http_socket_send(struct connection *connection, struct slice *bytes);
/* Send the partial segment that the kernel has held back since `is_corked` was set. */
void http_socket_uncork(struct connection *connection);
/* Limit the unsent bytes in the socket, which otherwise takes megabytes for a paused client. Bytes
 * in flight do not count. */
void http_socket_limit_queue(struct connection *connection, int bytes);
enum { HTTP_QUEUE_BYTES = 128 << 10, HTTP_LONG_QUEUE_BYTES = 1 << 20 };
/* For a long response, which then wakes its fiber less often, if `long_queues_bytes` has room. */
void http_socket_lengthen_queue(struct connection *connection);
/* Fix the receive buffer at a small size, or let the kernel tune it again. */
void http_socket_set_small_buffer(struct connection *connection, bool is_small);
/* Wait on the connection's fiber for news of the client, until `deadline_ns` or the fiber's own
 * deadline. */
enum err http_wait(struct io *io, struct connection *connection, uint64_t deadline_ns);
/* The same for room to send. ERR_TIMEOUT, counted: the client does not take its answer. */
enum err http_wait_for_room(struct io *io, struct connection *connection);
