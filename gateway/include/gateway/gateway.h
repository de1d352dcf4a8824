/* The S3 API over exchanges: authenticate, authorise, admit, run the operation, answer. Stateless
 * but for caches and limits; any number of gateways serve the same cluster. */
#pragma once
#include "base/buf.h"
#include "gateway/exchange.h"
#include "gateway/object_changes.h"
#include "kms/kms.h"
#include "meta/client.h"
#include "runtime/metrics.h"
#include "s3/request.h"
#include "storaged/client.h"

struct event_transport;
struct gateway;
struct http_transport;
struct json_t;
struct login_limiter;
struct request_trail;
struct website_domains;

/* Callers who are not users. No user's name begins with a parenthesis. */
#define REQUEST_USER_ROOT "(root)"
#define REQUEST_USER_SITE "(site)"
#define REQUEST_USER_ANONYMOUS "(anonymous)"
#define REQUEST_USER_LIFECYCLE "(lifecycle)"

enum request_kind { REQUEST_READ, REQUEST_WRITE, REQUEST_LISTING, REQUEST_KINDS };

/* What a request adds to the bill of its bucket (docs/reference/bill.md). */
struct request_charge {
    const struct bucket *bucket; /* NULL: the request is not charged */
    enum request_kind kind;
};

/* A request that was answered, or whose client left, or one of several changes that it has made,
 * which then share its id. Lifecycle rules and administrators have such records too, without a
 * head, which only the request log gets. All borrowed. */
struct gateway_request {
    uint64_t id;
    const char *protocol;       /* NULL: S3 */
    const struct s3_head *head; /* as the client has sent it, with its credentials */
    const char *operation;
    struct slice bucket, key; /* empty: none, or not understood */
    struct slice source_key;  /* of a rename, else empty */
    struct slice source;      /* address of the client */
    struct slice agent;       /* what the client calls itself */
    const char *access_key;   /* "" unless the request names one that exists */
    const char *user;         /* whose key that is, or a REQUEST_USER_* */
    bool is_authenticated;    /* the key was proven and is in force */
    /* Of temporary credentials: the key that they were issued for, RoleSessionName, and the subject
     * of a web identity. Otherwise NULL or empty. */
    const char *parent_key, *session, *subject;
    uint64_t session_expires_ms;       /* likewise, or 0 */
    const struct json_t *claims;       /* as permissions_claims, or NULL */
    const struct request_trail *trail; /* gateway/request_trail.h; may be NULL */
    const struct exchange *response;   /* NULL: none was sent, or the request goes on */
    struct object_changes changes;     /* in `bucket`, if gateway_options.lists_changes */
    const char *caller;                /* of an administrator, as in node/audit.h; else NULL */
    struct slice target;               /* likewise, without secrets */
    struct slice change;               /* of access through IAM, to be audited like such a target */
    bool bucket_exists;                /* false also if it was not looked up */
    const char *owner;                 /* of the bucket; NULL or empty: unknown */
    struct request_charge charge;
    unsigned status;
    const char *error; /* S3's code; NULL: answered as asked */
    uint64_t received_bytes, sent_bytes;
    uint64_t ns;            /* from the head to the end of the answer */
    const char *cause;      /* of a 5xx; otherwise NULL or empty */
    const char *waited_for; /* in its longest wait, if that was long; likewise */
    uint64_t waited_ns;
};

struct directory;
struct sign_in_options;

struct gateway_options {
    struct meta_client *meta;
    struct storage_client *storage;
    struct kms *kms;
    const struct event_transport *event_transport; /* NULL: no target can be reached */
    const struct http_transport *remote_transport; /* likewise, for replication */
    uint8_t cluster_id[16];
    struct metrics *metrics;
    struct s3_config s3; /* borrowed strings */
    size_t
        body_budget_bytes; /* for bodies in flight, 0 = 256 MiB; used up: wait, then 503 SlowDown */
    size_t access_cache_bytes; /* for keys, policies and lifecycle rules of all reactors */
    /* The bodies of other protocols continue in parts of this size; 0 = 5 GiB. */
    uint64_t body_part_bytes;
    uint64_t day_ms;                       /* of lifecycle rules; 0: a day */
    uint64_t idle_upload_ms;               /* gateway/expiry.h */
    const struct sign_in_options *sign_in; /* borrowed; NULL: there are no identity providers */
    const struct trusted_proxies *proxies; /* borrowed; may be NULL */
    struct directory *directory;           /* gateway/directory.h; NULL: there is none */
    uint32_t requests_max; /* running at once per reactor, 0 = 2000; more wait for their turn, too
                              many or too long: 503 SlowDown */
    uint32_t connections_max;     /* of clients, on all reactors together; 0: no limit */
    bool is_clustered;            /* shards may be on other hosts */
    bool (*ready)(void *context); /* false: 503 ServiceUnavailable for every request */
    /* False: the time may be wrong, so no retention is taken as ended. May be NULL. */
    bool (*time_is_confirmed)(void *context);
    /* Whether some versions may be unreadable. Does not wait. May be NULL, with the next. */
    bool (*may_have_lost_data)(void *context);
    /* Whether the data or the key of this version is gone for good. Errors: meta/client.h. */
    enum err (*find_lost)(struct io *io, void *context, const char *bucket,
                          const struct object *version, bool *out_is_lost);
    void *ready_context; /* of these four */
    /* Told of each request, on its reactor; does not wait. May be NULL. */
    void (*finished)(struct io *io, void *context, const struct gateway_request *request);
    void *finished_context;
    bool lists_changes; /* for `finished`; also the trail, the claims and the response */
};

/* One for the process, shared by all reactors. */
struct gateway *gateway_new(struct io *io, const struct gateway_options *options);
void gateway_free(struct gateway *gateway);
DEFINE_AUTO(gateway, gateway_free)

/* Handle one exchange to its end, on the calling fiber. Always answers unless the client left. */
void gateway_serve(struct io *io, struct gateway *gateway, struct exchange *exchange);
/* The same for a request to a static website (s3/website.h). */
void gateway_serve_website(struct io *io, struct gateway *gateway,
                           const struct website_domains *domains, struct exchange *exchange);

/* Running requests and charged body bytes: 0 and 0 when idle. */
uint32_t gateway_active(const struct gateway *gateway);
size_t gateway_body_bytes(const struct gateway *gateway);
/* How much of body_budget_bytes requests have reserved, and how many wait for their turn. */
struct gateway_memory {
    size_t reserved_bytes;
    uint32_t waiting_count;
};
struct gateway_memory gateway_memory(const struct gateway *gateway);
/* Users, keys or policies changed: this host heeds it at once, others within seconds. From any
 * thread. */
void gateway_forget_access(struct gateway *gateway);
/* A region for which this gateway accepts signatures, whatever the bucket. */
const char *gateway_region(const struct gateway *gateway);
/* The limiter for all listeners of this host (gateway/login_limiter.h). */
struct login_limiter *gateway_login_limiter(const struct gateway *gateway);
/* Free the memory for bodies that nobody needed since the last call. From any thread. */
void gateway_trim(struct gateway *gateway);
