/* Signed requests to another S3 service, with retries. */
#pragma once
#include "gateway/http_transport.h"
#include "gateway/s3_listing.h"
#include "s3/operation.h"

enum {
    REMOTE_PIECE_BYTES = 8 << 20, /* the most object data that one request reads */
    REMOTE_DOCUMENT_BYTES_MAX = 16 << 20,
    REMOTE_HEADERS_BYTES_MAX = 32 << 10,
    REMOTE_CAUSE_BYTES_MAX = 900,
};

struct remote;
struct remote_request;

/* Responds in place of a server. It keeps its state in remote->session. */
struct remote_stand_in {
    enum err (*call)(struct io *io, struct remote *remote, const struct remote_request *request);
    struct slice (*header)(const struct remote *remote, const char *name);
    void (*each_header)(const struct remote *remote, http_header_fn *visit, void *context);
    void (*free_session)(void *session);
};

/* What all connections to one server share. They run on one reactor. */
struct service {
    const char *role; /* such as "source", for messages */
    char *address;
    const struct http_transport *transport;
    struct remote_stand_in *stand_in; /* or NULL */
    bool https, uses_proxy;
    struct http_trust *trust;
    const char *access_key, *secret_key; /* NULL: requests are anonymous */
    const char *session_token;           /* or NULL */
    const char *agent;                   /* for User-Agent, or NULL */
    char region[64]; /* replaced by the one that the server asks for, unless it is fixed */
    bool is_region_fixed;
    bool writable;           /* false: anything but GET and HEAD fails an assertion */
    bool is_minio, is_shale; /* by the Server header */
    uint32_t timeout_ms;     /* of a request, renewed by each piece of a stream; 0: two minutes */
    uint32_t retries;        /* of one request */
    uint32_t failures;       /* consecutive requests that used up their retries */
    /* The fiber's deadline applies too, and a timeout or a failed TLS handshake is final. */
    bool fails_fast;
    /* NULL, or sets remote->cause after a 403 and returns ERR_INVALID. `reason` can be empty. */
    enum err (*explain_denial)(struct remote *remote, const struct remote_request *request,
                               const char *reason);
};

/* Whether so many requests have failed that the caller should stop. */
bool service_is_down(const struct service *service);

/* One connection, used by one fiber at a time. The results are those of the last request. */
struct remote {
    struct service *service;
    struct lane *lane;            /* for TLS and digests; NULL: they run on the calling fiber */
    struct http_channel *channel; /* NULL with a stand-in */
    unsigned status;              /* 0: no response */
    enum err transport_error;     /* why there is none, as from http_client_call */
    bool is_unknown;              /* it has failed, but may have taken effect or still do so */
    char code[64];                /* of an S3 error */
    char cause[REMOTE_CAUSE_BYTES_MAX];
    struct bytes body;
    struct s3_reply reply; /* the body, if it is XML and not object data */
    void *session;         /* of the stand-in */
};

/* Opens no connection. Borrows `service` and `lane`. */
struct remote remote_of(struct service *service, struct lane *lane);
/* Accepts a zeroed remote. */
void remote_deinit(struct remote *remote);

/* A request body of more than one piece. */
struct remote_stream {
    uint64_t bytes;
    /* Supply the next REMOTE_PIECE_BYTES, or the rest. A retry starts again at offset 0. An error
     * ends the request before the server has the complete body, and is not retried. */
    enum err (*read)(struct io *io, void *context, uint64_t offset, struct slice *out_piece);
    void *context;
    /* Both NULL: it is sent as signed chunks. Otherwise it authenticates itself, and is sent as it
     * is with this x-amz-content-sha256. `begin`, if set, precedes the reads of each attempt, with
     * its signature, and pieces may have any size. */
    const char *payload_hash;
    void (*begin)(void *context, const struct s3_chunk_signing *signing);
};

struct remote_request {
    const char *method;
    const char *bucket, *key, *query; /* each can be NULL; only the query is already encoded */
    struct slice headers;             /* as in struct s3_call; at most REMOTE_HEADERS_MAX */
    struct slice body;
    bool with_md5;     /* send Content-MD5, which S3 requires with most documents */
    bool is_sent_once; /* as in struct http_call; the service must have no retries */
    const struct remote_stream *stream;
    struct bytes *data; /* receives object data, up to its `max`; NULL: a document is expected */
    uint64_t range_offset, range_bytes; /* of the data; 0 bytes: all of it */
    const struct listed *version;       /* NULL, or the size and ETag of what is being read */
    const char *admin_operation;        /* its name, if it is a request to MinIO's admin API */
};
enum { REMOTE_HEADERS_MAX = S3_CALL_HEADERS_MAX - 7 };
/* S3_OP_NONE if it is not part of the S3 API. */
enum s3_operation remote_request_operation(const struct remote_request *request);
/* Whether it has this query parameter or header. */
bool remote_request_has(const struct remote_request *request, const char *name);

/* Send the request, and repeat it after network errors, incomplete results and the statuses 408,
 * 429 and 5xx. The signature covers the body. OK means that the response is the operation's
 * complete result: its document with the required fields, or the requested bytes, which are fewer
 * only at the end of the object. On failure, remote->cause is a message for the user.
 * ERR_NOT_FOUND: the service says that it lacks the bucket, object or setting. ERR_UNSUPPORTED: it
 * lacks the operation. ERR_PRECONDITION: 412. ERR_LOCKED: the object is archived. ERR_INVALID: any
 * other refusal. ERR_IO: the retries were used up, or cannot help. */
enum err remote_call(struct io *io, struct remote *remote, const struct remote_request *request);
/* Whether the last request was refused because the object has a customer's key (SSE-C). */
bool remote_needs_customer_key(const struct remote *remote);
/* A header of the last response, or an empty slice. */
struct slice remote_header(const struct remote *remote, const char *name);
/* Call `visit` for each header of the last response. */
void remote_each_header(const struct remote *remote, http_header_fn *visit, void *context);
/* Set remote->cause, and return `err`. */
enum err remote_fail(struct remote *remote, enum err err, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
