/* An HTTP/1.1 client for one server, on libcurl. One fiber uses it at a time, and waits without
 * blocking its reactor. The connection is opened on first use and reused.
 *
 * It connects directly unless `uses_proxy` is set, reads no .netrc, follows no redirect and sends
 * the request target byte for byte, as signatures require. Not available in the simulator. */
#pragma once
#include "base/bytes.h"
#include "gateway/http_trust.h"
#include "runtime/lane.h"

struct http_client;

struct http_client_options {
    const char *address;            /* "HOST" or "HOST:PORT"; also sent as the Host header */
    bool https;                     /* with TLS 1.2 or later */
    const struct http_trust *trust; /* borrowed for the client's lifetime */
    /* The PEM files of a client certificate, which each new connection reads; or both NULL. */
    const char *certificate_file, *key_file;
    /* Honour HTTPS_PROXY, HTTP_PROXY and NO_PROXY, in lower or upper case, unless the address is
     * "localhost" or a loopback address. */
    bool uses_proxy;
    /* Where libcurl runs; NULL: on the calling fiber. A TLS handshake reads files and computes for
     * tens of milliseconds, so a server must give a lane. */
    struct lane *lane;
    /* The name of an abstract Unix socket to use instead of TCP, or NULL. Nothing is sent unless
     * the user with this uid listens there. */
    const char *socket_name;
    uint32_t socket_owner;
};

/* Opens no connection. A malformed address is reported by the first call. */
struct http_client *http_client_new(const struct http_client_options *options);
/* Accepts NULL. Does not wait, not even for a name lookup in progress. */
void http_client_free(struct http_client *client);
DEFINE_AUTO(http_client, http_client_free)

/* A request body that is produced while it is sent. */
struct http_upload {
    uint64_t bytes; /* of all pieces together */
    /* Supply the next piece, which is not empty and stays valid until the next call. Runs on the
     * calling fiber and can wait; each piece moves the fiber's deadline to renew the time limit.
     * An error closes the connection and becomes the result of the request. */
    enum err (*next)(struct io *io, void *context, struct slice *out_piece);
    void *context;
};

/* A response body that is consumed while it arrives. */
struct http_download {
    /* Gets `response_body` whenever that of a 200 has grown, and removes what it used. Each call
     * renews the time limit. An error closes the connection and becomes the result. */
    enum err (*consume)(void *context, struct bytes *body);
    void *context;
};

struct http_call {
    const char *method;
    const char *target;   /* path and query, percent-encoded */
    struct slice headers; /* lines, each ending in CRLF; Host and Content-Length are added */
    struct slice body;    /* for PUT and POST */
    const struct http_upload *upload; /* for PUT, in place of `body`; never sent twice */
    /* The response body is appended here, up to its `max`; NULL: it is discarded. */
    struct bytes *response_body;
    const struct http_download *download; /* may be NULL */
    /* For a response that stays open: end the call with OK, and close the connection, as soon as
     * the body begins. */
    bool ends_at_body;
    bool is_sent_once; /* fail rather than repeat it on a new connection */
};
struct http_result {
    unsigned status;
    uint64_t body_bytes;
};
/* Send a request and receive the response, all before the fiber's deadline. OK for any status.
 * If a reused connection turns out to be closed, the request is sent once more on a new one.
 *
 * ERR_INVALID: malformed address or target. ERR_NOT_FOUND: no such host. ERR_CLOSED: not reachable,
 * or disconnected. ERR_MISMATCH: the TLS handshake or verification failed. ERR_CORRUPT: the
 * response is not HTTP. ERR_LIMIT: its body is too long. ERR_BUSY, ERR_TIMEOUT, ERR_CANCELED. */
enum err http_client_call(struct io *io, struct http_client *client, const struct http_call *call,
                          struct http_result *out_result);
/* Why the last call failed, in printable ASCII. Valid until the next call. */
const char *http_client_failure(const struct http_client *client);
/* Whether the last call connected and began to send its request. */
bool http_client_sent_request(const struct http_client *client);
/* A header of the last response, or an empty slice. Valid until the client is used again. */
struct slice http_client_header(const struct http_client *client, const char *name);
/* Call `visit` for each header of the last response, in order. */
void http_client_each_header(const struct http_client *client,
                             void (*visit)(void *context, const char *name, const char *value),
                             void *context);
