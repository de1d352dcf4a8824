/* What an operation works with: the exchange, the verified request and the gateway. One file per
 * operation: `enum s3_error op_<operation>(struct io *io, struct context *context)`. It answers and
 * returns S3_OK, or returns an error and has not answered; dispatch then sends the error document.
 * An error after exchange_begin (the client left, a block is damaged) also returns: the connection
 * closes, the answer stays short. */
#pragma once
#include "body_source.h"
#include "failure_log.h"
#include "gateway/gateway.h"
#include "memory_queue.h"
#include "meta/bucket_lookup.h"
#include "meta/features.h"
#include "runtime/sync.h"
#include "s3/checksum.h"
#include "s3/condition.h"
#include "s3/cors.h"
#include "s3/error.h"
#include "s3/request.h"
#include "s3/session.h"
#include "s3/xml.h"

struct access_cache;
struct class_names;
struct frame_cache;
struct frame_coder;
struct hash_pool;
struct permissions;
struct rate_limiter;
struct rate_usage;
struct recovery_reads;
struct request_metrics;
struct s3_policy;
struct source_counts;
struct web_identity;

/* What only one reactor changes; others read it for metrics. */
struct gateway_reactor {
    _Atomic uint32_t active; /* those that wait for a slot, too */
    struct semaphore slots;
    struct list replica_bodies; /* replica_body.h */
    struct failure_log failures;
    struct frame_coder *coder;   /* storaged/frames.h */
    struct source_counts *forms; /* whose fields still come; see access_enter_form */
};

/* A CREATE of WebHDFS that the metadata does not show yet (webhdfs_open_file.c). */
struct pending_create {
    _Atomic uint64_t hash, until_ns;
};
enum { PENDING_CREATE_SLOTS = 4096 };

struct gateway {
    struct gateway_options options;
    struct buf_pool *pool; /* bodies in flight, within the next two budgets (admission.h) */
    struct memory_queue *transfer_memory, *small_memory;
    _Atomic uint32_t wide_deletions; /* see op_delete_objects.c */
    struct digest_methods *methods;
    struct frame_cache *frame_cache;
    struct request_metrics *requests;
    struct access_cache *access;
    struct login_limiter *logins;
    struct rate_limiter *rates;
    struct web_identity *web_identity; /* or NULL */
    struct hash_pool **hash_pools;     /* one for each reactor, as the next */
    struct gateway_reactor *reactors;
    struct recovery_reads *recovery_reads; /* gateway/replication_identity.h */
    unsigned reactor_count;
    _Atomic unsigned streams;       /* answers under way that need several pieces (object_read.c) */
    _Atomic unsigned listeners;     /* see op_listen_notification.c */
    _Atomic uint32_t extra_extents; /* that readers hold beyond their first page (object_read.c) */
    struct pending_create pending_creates[PENDING_CREATE_SLOTS];
};

enum {
    CONTEXT_DOCUMENT_BYTES_MAX = 16 << 20,
    CONTEXT_INTENTS_MAX = 2,
};

/* How temporary credentials were issued. Their role, if they have one, is named like their user. */
struct context_session {
    enum session_kind kind;                      /* SESSION_NONE: an access key, or anonymous */
    char name[SESSION_NAME_BYTES_MAX + 1];       /* RoleSessionName; empty without a role */
    char subject[SESSION_SUBJECT_BYTES_MAX + 1]; /* of a web identity, else empty */
    uint64_t issued_ms, expires_ms;
    bool has_policy; /* of its own, not of its key */
};

/* How the caller of another protocol has authenticated, as policy conditions see it. */
struct context_proof {
    const char *auth_type;         /* s3:authType; NULL: the S3 request tells all three */
    const char *signature_version; /* s3:signatureversion; NULL: there is no signature */
    uint64_t signed_ms;            /* for s3:signatureAge; 0: likewise */
};
#define AUTH_TYPE_HEADER "REST-HEADER"
#define AUTH_TYPE_QUERY "REST-QUERY-STRING"

enum inner_effect {
    INNER_READS,
    INNER_CHECKS,  /* a change was only authorized */
    INNER_CHANGES, /* or tried to */
};

/* What an inner request (gateway/inner_request.h) has beyond its S3 form. */
struct context_inner {
    struct s3_head head; /* that the request borrows */
    struct bytes target;
    struct body_source body;
    struct write_conditions conditions;
    bool allows_small_parts;
    uint64_t started_ns;
    enum inner_effect effect;
    enum s3_error error;                 /* of INNER_CHANGES */
    struct memory_reservation documents; /* see context_charge */
};

struct context {
    struct gateway *gateway;
    struct exchange *exchange;
    const char *protocol;                      /* see struct protocol */
    char access_key[129];                      /* who signed; empty: nobody */
    char user[META_ACCESS_NAME_BYTES_MAX + 1]; /* whose key it is; empty: root's, or nobody's */
    uint64_t key_id, user_id; /* see struct identity; of a session, the key is its parent */
    struct context_session session;
    struct context_proof proof;
    bool is_root;
    bool has_self_named_key; /* see struct key_limits */
    bool is_site;            /* key_id is that of gateway/site_key.h */
    char long_term_key[129]; /* that has signed, or has requested the session; can be empty */
    struct permissions *permissions;  /* of the user, else NULL */
    struct s3_policy *session_policy; /* of the session and the key, which it limits; or NULL */
    uint64_t key_expires_ms; /* of the key that signed, or the session's parent; 0: never */
    /* For a page of another origin: filled by cross_origin_prepare. The grant borrows from the
     * rules. */
    bool has_cors; /* the bucket has rules */
    struct bytes cors_rules;
    struct cors_grant cors;
    struct fiber_group fibers;           /* that the end of the exchange waits for */
    struct memory_reservation documents; /* see context_charge */
    struct rate_usage *rates;            /* rate_limiter.h; NULL: no limits apply */
    bool is_admitted; /* as a large upload, which may go on in several inner requests */

    /* The members from here on belong to one S3 request, of which an exchange can have many. */
    struct s3_request *request;
    struct context_inner *inner; /* NULL: the client has sent the request itself */
    struct s3_failure failure;
    bool authorized_by_tags; /* a policy looked at the tags of an object; see authorize_found */
    struct bucket bucket;    /* filled by context_bucket */
    struct bytes source_key; /* of a rename, for the request log */
    struct object_changes changes; /* see context_events.h */
    struct request_trail *trail;   /* likewise; NULL until it is needed */
    const char *action;  /* of STS, IAM or S3 Control, for the record; NULL: the operation's name */
    struct bytes change; /* of access, in the form of an admin route, for the audit */
    struct class_names *class_names;  /* see context_class.h; NULL until they are needed */
    struct meta_client *event_client; /* see context_events.h; likewise */
    struct bucket_lookup lookup;      /* see context_look_up_bucket */
    struct read_guard guard;          /* see context_guard_begin */
    bool is_guarded;
    /* For the error's head: the version that was found is a delete marker. */
    bool found_marker, marker_has_id;
    uint64_t marker_stamp, marker_modified_ms;
    struct memory_reservation upload; /* see admit_upload */
    bool is_frugal;                   /* the upload has no memory for a window of writes */
    /* Staged blocks of writers that were not committed; given up after the answer. */
    uint64_t abandoned_intents[CONTEXT_INTENTS_MAX];
    uint32_t abandoned_intent_count;
};

/* Zero the members that belong to one S3 request, without releasing them. */
void context_clear_request(struct context *context);
/* Drop the request's abandoned intents, release those members and zero them. */
void context_end_request(struct io *io, struct context *context);

typedef enum s3_error operation_fn(struct io *io, struct context *context);

/* Whether `header` is absent, or names the account or the owner that the bucket's ACL shows. */
bool context_expects_owner(const struct context *context, const char *header,
                           const struct bucket *bucket);

/* The bucket of the request into context->bucket, if it is not there yet; also checks
 * x-amz-expected-bucket-owner. For the alias of a snapshot it is the live bucket with `snapshot`
 * set, which only the operations that dispatch.c lists for snapshots can see (I257).
 * S3_NO_SUCH_BUCKET, S3_ACCESS_DENIED (another owner). */
enum s3_error context_bucket(struct io *io, struct context *context);
/* The bucket of the request. GetObject and HeadObject look it up once, together with the values
 * that authorize them and those of `kinds` (BUCKET_CONFIG_BIT). Other requests keep nothing,
 * because they can be authorized long after they began. ERR_NOT_FOUND. */
enum err context_look_up_bucket(struct io *io, struct context *context, uint32_t kinds,
                                struct bucket *out_bucket);
/* Begin context->guard, unless it is active. A lookup that the guard protects must not be older
 * than it (I27), so this discards the read point of an earlier bucket lookup. */
void context_guard_begin(struct io *io, struct context *context);
/* End it, if it is active. */
void context_guard_end(struct io *io, struct context *context);
/* meta_bucket_config_find, from that lookup if it included the value. */
enum err context_bucket_config(struct io *io, struct context *context, uint64_t bucket_id,
                               enum bucket_config_kind kind, struct bytes *out_value);
/* Any bucket, but no snapshot. S3_NO_SUCH_BUCKET. */
enum s3_error context_find_bucket(struct io *io, struct context *context, struct slice name,
                                  struct bucket *out_bucket);
/* The bucket or snapshot of a copy source. Also the error of context_refuse_alias. */
enum s3_error context_find_source(struct io *io, struct context *context, struct slice name,
                                  struct bucket *out_bucket);
/* S3_NOT_IMPLEMENTED, for the other protocols, which read the metadata of buckets themselves. */
enum s3_error context_refuse_alias(struct context *context);

/* The IP address of the client, without brackets or port. */
struct slice context_client_address(const struct context *context);

/* The one place where enum err becomes enum s3_error. `what` goes to the log with errors that
 * become 500. Errors with a meaning of their own for an operation (ERR_NOT_FOUND, ERR_PRECONDITION)
 * are handled before. */
enum s3_error s3_error_from(enum err err, const char *what);

/* Query parameter as a number up to `max`; `missing` when absent. S3_INVALID_ARGUMENT names the
 * parameter. */
enum s3_error context_query_number(struct context *context, const char *name, uint64_t missing,
                                   uint64_t max, uint64_t *out_value);

/* The same for a header; `name` in lower case. */
enum s3_error context_header_number(struct context *context, const char *name, uint64_t missing,
                                    uint64_t max, uint64_t *out_value);

/* A version id, which a write cannot honor, is refused before anything is written. */
enum s3_error context_refuse_unsupported(struct context *context);

/* S3_NOT_IMPLEMENTED, "cannot WHAT: ...", while the cluster is below the level of the feature. */
enum s3_error context_require_feature(struct io *io, struct context *context, enum feature feature,
                                      const char *what);

/* Reserve memory for a document until the inner request ends, or without one, the exchange. Only
 * the first call waits for its turn (admission.h), so it must be the largest. S3_SLOW_DOWN. */
enum s3_error context_charge(struct io *io, struct context *context, size_t bytes);
/* The same, with a buffer of that size. */
enum s3_error context_buf(struct io *io, struct context *context, size_t bytes,
                          struct buf **out_buf);

/* Where the bodies that this reactor receives are hashed. */
struct hash_pool *context_hash_pool(struct io *io, const struct context *context);

/* The partner of this reactor, if it has no request and this one no other; else NULL. */
struct io *context_idle_reactor(struct io *io, const struct context *context);

/* Answer with an XML document (Content-Type application/xml). A long answer to a GET moves
 * into the gateway's budget and leaves *document empty, since the client may take its time:
 * S3_SLOW_DOWN. */
enum s3_error context_respond_xml(struct io *io, struct context *context, unsigned status,
                                  struct bytes *document);
/* Answer without a body. */
enum s3_error context_respond_empty(struct io *io, struct context *context, unsigned status);

/* ETag without quotes. */
struct etag etag_of_object(const struct object_etag *etag);
/* The other way; false when `text` (without quotes) is no ETag of Shale's. */
bool etag_parse(struct slice text, struct object_etag *out_etag);
/* ETag header with quotes. */
void context_etag_header(struct context *context, const struct object_etag *etag);
/* x-amz-checksum-* and x-amz-checksum-type headers; nothing for none. `type` is that of the
 * object's checksum, of which this may be a part's. */
void context_checksum_headers(struct context *context, const struct object_checksum *checksum,
                              uint32_t part_count, uint8_t type);
/* Between the metadata's and the API's form. */
struct checksum checksum_of_object(const struct object_checksum *checksum, uint32_t part_count);
struct object_checksum checksum_to_object(const struct checksum *checksum);
/* If-Match / If-None-Match of a write as conditions of the metadata. S3_NOT_IMPLEMENTED,
 * S3_INVALID_ARGUMENT. The conditions of an inner request take their place. */
enum s3_error context_write_conditions(struct context *context,
                                       struct write_conditions *out_conditions);
/* The same for a condition that was parsed elsewhere: sets kind and etag. */
void context_write_condition(const struct write_condition *condition,
                             struct write_conditions *conditions);
/* Whether such conditions hold for the current version, which is NULL if there is none. */
bool write_conditions_hold(const struct write_conditions *conditions, const struct object *current);
/* What the client hears of meta_object_put and its kin: S3_NO_SUCH_KEY for a condition on a missing
 * key, S3_NO_SUCH_BUCKET, S3_PRECONDITION_FAILED, else as s3_error_from. */
enum s3_error context_written(struct context *context, const struct write_conditions *conditions,
                              enum err err, const char *what);
