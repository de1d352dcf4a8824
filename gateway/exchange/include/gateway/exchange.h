/* One HTTP request and its answer, without HTTP: what operations and the simulator know. http.c
 * makes exchanges from connections; tests make them from memory.
 *
 * Life: the transport fills the head and runs gateway_serve on a fiber of its own; the handler
 * reads the body or not, and answers exactly once: exchange_respond, or exchange_begin +
 * exchange_send until content_bytes were sent. A body that was not read when the answer is given is
 * drained by the transport up to EXCHANGE_DRAIN_BYTES_MAX, beyond which the connection closes. */
#pragma once
#include "base/buf.h"
#include "base/bytes.h"
#include "runtime/io.h"
#include "s3/head.h"

enum {
    EXCHANGE_DRAIN_BYTES_MAX = 8 << 20,
    EXCHANGE_HEADERS_MAX = 128,           /* of an answer */
    EXCHANGE_HEADER_BYTES_MAX = 24 << 10, /* names and values of an answer */
    EXCHANGE_BODY_BYTES_MAX = 16 << 20,   /* of an answer given as a whole */
    EXCHANGE_SEND_BYTES_MAX = 1 << 20,
};

/* The `content_bytes` of a streamed response that lasts until exchange_end. */
#define EXCHANGE_LENGTH_UNKNOWN UINT64_MAX

struct exchange;

struct exchange_withdrawal {
    size_t unsent_bytes; /* the end of the slice, which has to be sent again */
    size_t buffer_bytes; /* the size of the transport's own buffer */
};

enum exchange_state {
    EXCHANGE_OPEN,
    EXCHANGE_CLIENT_CLOSED, /* at least its own side of the connection */
    EXCHANGE_SERVER_STOPPING,
};

struct exchange_transport {
    /* Body bytes into dst: at least one, 0 when the body has ended. Waits at most for the slow-
     * client rule. ERR_CLOSED: the client left; ERR_TIMEOUT: too slow; ERR_INVALID: the framing
     * broke. */
    enum err (*read)(struct io *io, struct exchange *exchange, uint8_t *dst, size_t bytes,
                     size_t *out_bytes);
    /* Send status, headers and either the whole `body` (content_bytes == body.bytes) or the start
     * of a streamed one. */
    enum err (*respond)(struct io *io, struct exchange *exchange, struct slice body, bool streamed);
    /* Next bytes of a streamed body: waits until the transport took them all. ERR_CLOSED,
     * ERR_TIMEOUT. */
    enum err (*send)(struct io *io, struct exchange *exchange, struct slice bytes);
    /* See exchange_withdraw. NULL if the transport cannot. */
    bool (*withdraw)(struct exchange *exchange, struct exchange_withdrawal *out_withdrawal);
    /* See exchange_end. NULL if every response needs a length. */
    enum err (*end)(struct io *io, struct exchange *exchange);
    /* See exchange_state. NULL if it is always EXCHANGE_OPEN. */
    enum exchange_state (*state)(struct exchange *exchange);
    /* Whether the kernel takes in little of the request's body before it is read. It lasts until
     * the handler returns. NULL if the transport has no socket. */
    void (*set_small_buffer)(struct exchange *exchange, bool is_small);
};

/* Limits the rate at which the bodies of an exchange are received and sent. */
struct exchange_pacer {
    /* How many bytes to move at once, so that the pauses are short: at most
     * EXCHANGE_SEND_BYTES_MAX, or 0 while there is no limit. Does not wait. */
    size_t (*next_step)(struct io *io, struct exchange_pacer *pacer);
    /* Wait until the limit allows a step of 1 to *bytes, and set *bytes to it. ERR_CANCELED. */
    enum err (*await_step)(struct io *io, struct exchange_pacer *pacer, size_t *bytes);
    /* Right after a step: allow `bytes` more at once, as a debt. False: the debt of the user or
     * bucket would exceed `debt_bytes_max`. */
    bool (*borrow)(struct exchange_pacer *pacer, uint64_t bytes, uint64_t debt_bytes_max);
    size_t piece_bytes; /* for a download to hold at once */

    /* The exchange maintains these, about the request's body. */
    uint64_t paid_bytes;     /* that await_step and borrow have allowed */
    uint64_t readable_bytes; /* of those, without the ones that pay for the body's end */
    bool has_small_buffer;
};

struct exchange {
    const struct exchange_transport *transport;
    struct s3_head head;
    struct s3_framing framing;
    struct slice peer; /* the client as "ADDRESS:PORT"; see gateway/proxy_filter.h */
    const char
        *tls_version;    /* "1.2" or "1.3"; NULL: the client has no TLS session with this host */
    uint64_t request_id; /* unique in the process; x-amz-request-id is its hex form */
    uint64_t started_ns;
    uint64_t body_bytes_read;
    struct exchange_pacer *pacer; /* NULL: no limit can apply */

    /* The answer, filled by the handler before exchange_respond or exchange_begin. */
    unsigned status;
    struct bytes headers; /* "name: value\0" pairs as exchange_header writes them */
    uint32_t header_count;
    uint64_t content_bytes;
    uint64_t body_bytes_sent; /* or given to the transport */
    uint64_t responded_ns;    /* if `times_response` */
    bool times_response;
    bool responded;
    bool is_withdrawn; /* the slice of the last exchange_send */
    bool close;        /* close the connection after the answer */
};

/* Add an answer header; the value is checked (no control bytes: one that has some is dropped with a
 * warning). */
void exchange_header(struct exchange *exchange, const char *name, struct slice value);
void exchange_header_text(struct exchange *exchange, const char *name, const char *value);
void exchange_header_format(struct exchange *exchange, const char *name, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Remove a response header with exactly this name, if one was added. */
void exchange_remove_header(struct exchange *exchange, const char *name);
/* Walk the answer's headers: *offset starts at 0; false at the end. */
bool exchange_next_header(const struct exchange *exchange, size_t *offset, struct slice *out_name,
                          struct slice *out_value);
/* Forget status and headers set so far (before an error answer). */
void exchange_reset_answer(struct exchange *exchange);

enum err exchange_read(struct io *io, struct exchange *exchange, uint8_t *dst, size_t bytes,
                       size_t *out_bytes);
/* Append the rest of the body to `out`. ERR_LIMIT: it exceeds out->max. */
enum err exchange_read_all(struct io *io, struct exchange *exchange, struct bytes *out);
/* Answer as a whole. For HEAD the body is not sent, only its length. */
enum err exchange_respond(struct io *io, struct exchange *exchange, unsigned status,
                          struct slice body);
/* Begin a streamed answer of exactly `content_bytes`; without content (below) this ends it. */
enum err exchange_begin(struct io *io, struct exchange *exchange, unsigned status,
                        uint64_t content_bytes);
enum err exchange_send(struct io *io, struct exchange *exchange, struct slice bytes);
/* From another fiber, while exchange_send waits for the client: take its slice back, so that the
 * memory can be freed. The send returns when the client is ready for more. False: none waits. */
bool exchange_withdraw(struct exchange *exchange, struct exchange_withdrawal *out_withdrawal);
/* Whether exchange_begin accepts EXCHANGE_LENGTH_UNKNOWN. */
bool exchange_allows_unknown_length(const struct exchange *exchange);
/* Call it repeatedly while the request is made to wait. Behind an unread body, only a probe shows
 * that the client has left. The connection of a probed client ends with the response. */
enum exchange_state exchange_state(struct exchange *exchange);
/* Whether a response of unknown length should end now, because the exchange is not open. */
bool exchange_should_end(struct exchange *exchange);
/* Complete a response of unknown length. Without this call the client sees it as truncated. */
enum err exchange_end(struct io *io, struct exchange *exchange);
bool exchange_is_head(const struct exchange *exchange);
/* Whether bytes follow the head of the answer whose status is set. Not for HEAD, which only says
 * the length that a GET would have, nor in a 304, which has no length. */
bool exchange_has_content(const struct exchange *exchange);
