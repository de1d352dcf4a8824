/* Event notifications in the metadata: targets, their durable queues, and the rules of buckets.
 *
 * The entry that changes an object also appends an event to the queue of each target whose rule
 * matches, in the same batch. An event leaves its queue only when its delivery is
 * acknowledged or an administrator discards it. A queue never grows beyond the limit of its
 * target. A target cannot be removed while a rule names it, so rules never dangle.
 *
 * Errors beside those named: meta/client.h. */
#pragma once
#include "meta/client.h"

enum {
    EVENT_TARGETS_MAX = 64,
    EVENT_TARGET_NAME_BYTES_MAX = 64,
    EVENT_TARGET_CONFIG_BYTES_MAX = 32 << 10,
    EVENT_BACKLOG_DEFAULT = 100000,
    EVENT_BACKLOG_MAX = 10000000,
    EVENT_ERROR_BYTES_MAX = 255,
    EVENT_RULES_MAX = 100, /* of a bucket, as at Amazon */
    EVENT_RULE_ID_BYTES_MAX = 255,
    EVENT_PRINCIPAL_BYTES_MAX = 128,
    EVENT_SOURCE_BYTES_MAX = 64,
    EVENT_PAGE_MAX = 512, /* events of one read or acknowledgement */
};

/* --- events --- */

/* The numbers are stored: append only. */
enum event_type {
    EVENT_NONE = 0,
    EVENT_CREATED_PUT = 1,
    EVENT_CREATED_POST = 2,
    EVENT_CREATED_COPY = 3,
    EVENT_CREATED_MULTIPART = 4,
    EVENT_REMOVED_DELETE = 5,
    EVENT_REMOVED_MARKER = 6,
    EVENT_EXPIRED_DELETE = 7,
    EVENT_EXPIRED_MARKER = 8,
    EVENT_TRANSITION = 9,
    EVENT_TAGGING_PUT = 10,
    EVENT_TAGGING_DELETE = 11,
    EVENT_ACL_PUT = 12,
    EVENT_RETENTION_PUT = 13,
    EVENT_ACCESSED_GET = 14,
    EVENT_ACCESSED_HEAD = 15,
};
enum { EVENT_TYPE_MAX = EVENT_ACCESSED_HEAD };
/* A set of types is a mask of these bits. */
#define EVENT_BIT(type) (UINT32_C(1) << (type))

/* The request that caused an event, which the state machine cannot know by itself. */
struct event_origin {
    struct slice bucket;    /* its name */
    struct slice principal; /* empty: anonymous, or a lifecycle rule */
    struct slice source;    /* IP address of the client */
    uint64_t request_id;
    /* EVENT_CREATED_POST, EVENT_CREATED_COPY or EVENT_TAGGING_PUT, where the command alone would
     * suggest a plain put or a deletion of tags; otherwise EVENT_NONE. */
    enum event_type type;
};

struct event {
    enum event_type type;
    uint64_t position;    /* in the queue of a target, from 1; 0 in the feed */
    uint64_t term, index; /* of the log entry; the pair rises, also across a restore */
    uint64_t time_ms;
    struct event_origin origin;
    uint64_t bucket_id;
    struct slice key;
    struct slice rule_id, owner; /* `owner` is the bucket's; both are empty in the feed */
    /* Of the version that was written, changed, read or removed. */
    uint64_t stamp;
    bool has_id;   /* the stamp is its version id */
    bool shows_id; /* the bucket has versioning, so a version without an id is "null" */
    uint64_t bytes;
    struct object_etag etag;
    uint8_t storage_class;
};

/* The slices of the events point into `memory`. */
struct event_page {
    struct event *events;
    uint32_t count;
    struct bytes memory;
};
/* Accepts NULL. */
void event_page_free(struct event_page *page);
DEFINE_AUTO(event_page, event_page_free)

/* A client whose writes carry `origin`, for one request on one reactor. It borrows `client` and the
 * slices of `origin`. Writes through any other client cause the same events without an origin. */
struct meta_client *meta_client_with_origin(struct meta_client *client,
                                            const struct event_origin *origin);
/* The target whose full queue made a write through this client fail with ERR_BUSY, or NULL. */
const char *meta_client_full_target(const struct meta_client *client);

/* --- targets --- */

/* The numbers of both enums are stored. */
enum event_target_type {
    EVENT_TARGET_WEBHOOK = 1,
    EVENT_TARGET_NATS = 2,
    EVENT_TARGET_KAFKA = 3,
    EVENT_TARGET_AMQP = 4,
};
#define EVENT_TARGET_TYPE_MAX EVENT_TARGET_AMQP
enum event_when_full {
    EVENT_FULL_REJECT = 0, /* a write that would add an event fails with ERR_BUSY */
    EVENT_FULL_DROP = 1,   /* the write succeeds, and its event is counted as dropped */
};

/* The state of a target's queue. It is replicated, so every host reports the same. Each key range
 * has a queue, to which the limit applies; calls return the sum over the ranges that answer. */
struct event_backlog {
    uint64_t events, bytes;                /* queued now */
    uint64_t oldest_ms;                    /* time of the oldest queued event; 0: none */
    uint64_t delivered, dropped;           /* totals; discarded events count as dropped */
    uint64_t failures;                     /* total of failed attempts to deliver */
    uint64_t failing_since_ms;             /* 0: the latest attempts succeeded */
    char error[EVENT_ERROR_BYTES_MAX + 1]; /* of the latest failure, while failing */
    uint64_t buckets;                      /* that have a rule for the target */
    /* Not stored. */
    uint64_t longest; /* events in the longest queue */
    bool is_partial;  /* a range did not answer */
};

struct event_target {
    char name[EVENT_TARGET_NAME_BYTES_MAX + 1];
    enum event_target_type type;
    enum event_when_full when_full;
    uint64_t backlog_max; /* events, 1..EVENT_BACKLOG_MAX */
    /* The rest is set by the metadata service. */
    uint64_t id;       /* never reused */
    uint64_t revision; /* changes with every put; never 0 */
    uint64_t created_ms;
    struct event_backlog backlog;
};

/* As in ARNs. */
static inline const char *event_target_type_name(enum event_target_type type)
{
    static const char *const names[] = {"unknown", "webhook", "nats", "kafka", "amqp"};
    return names[type <= EVENT_TARGET_TYPE_MAX ? type : 0];
}

/* Whether the name has 1 to EVENT_TARGET_NAME_BYTES_MAX letters, digits, '-', '_' or '.'. */
bool event_target_name_is_valid(struct slice name);

/* Create a target (`target->revision` 0), or replace the one that has this revision, which keeps
 * its queue and rules. `config` is in the sender's encoding and is stored sealed, so it can hold
 * secrets. ERR_EXISTS: the name is taken. ERR_NOT_FOUND, ERR_PRECONDITION: the target was removed
 * or changed. ERR_INVALID: a field is out of range, or the type differs from the stored one.
 * ERR_LIMIT: too many targets, or `config` is too long. */
enum err meta_event_target_put(struct io *io, struct meta_client *client,
                               const struct event_target *target, struct slice config);
/* `out_config` may be NULL; otherwise it has room for EVENT_TARGET_CONFIG_BYTES_MAX and its
 * contents are replaced. ERR_NOT_FOUND. ERR_MISMATCH: this host has another seal key. */
enum err meta_event_target_find(struct io *io, struct meta_client *client, struct slice name,
                                struct event_target *out_target, struct bytes *out_config);

struct event_target_list {
    struct event_target targets[EVENT_TARGETS_MAX];
    uint32_t count;
};
/* Accepts NULL. */
void event_target_list_free(struct event_target_list *list);
DEFINE_AUTO(event_target_list, event_target_list_free)
/* All targets, ordered by name. */
enum err meta_event_target_list(struct io *io, struct meta_client *client,
                                struct event_target_list **out_list);
/* Up to `max` of the buckets that have a rule for the target, ordered by name. */
enum err meta_event_target_buckets(struct io *io, struct meta_client *client, uint64_t target_id,
                                   uint32_t max, struct bucket_page **out_page);
/* Discard the events that are queued now, in bounded steps. ERR_NOT_FOUND. */
enum err meta_event_target_purge(struct io *io, struct meta_client *client, struct slice name,
                                 uint64_t *out_discarded);
/* ERR_NOT_FOUND. ERR_LOCKED: a bucket has a rule for it. ERR_NOT_EMPTY: events are queued; checked
 * after the rules, so a caller may then purge the target and try again. */
enum err meta_event_target_remove(struct io *io, struct meta_client *client, struct slice name);

/* --- queues; meta/event_streams.h reads them --- */

/* The outcome of a round of deliveries. */
struct event_ack {
    uint64_t target_id;
    uint64_t *positions; /* of the delivered events; those no longer queued are ignored */
    uint32_t count;      /* 0..EVENT_PAGE_MAX */
    uint32_t failures;
    struct slice error; /* of a failure, at most EVENT_ERROR_BYTES_MAX */
};
/* Queue the event of a read, which has no entry of its own. A queue that is half full drops it.
 * ERR_NOT_FOUND: the bucket is gone. */
enum err meta_event_report_access(struct io *io, struct meta_client *client,
                                  const struct event *event);

/* --- rules: the value of BUCKET_CONFIG_NOTIFICATION --- */

/* A filter has two spellings, such as the literal and the URL-decoded one; either may match. */
enum { EVENT_FILTER_FORMS = 2 };
struct event_rule {
    uint64_t target_id;
    uint32_t types;
    struct slice id;
    struct slice prefixes[EVENT_FILTER_FORMS], suffixes[EVENT_FILTER_FORMS];
    struct slice document; /* what the gateway returns to clients; not interpreted here */
};
struct event_rules {
    struct slice bucket, owner; /* as in struct bucket */
    uint32_t count;
    struct event_rule rules[EVENT_RULES_MAX];
};
/* ERR_LIMIT: `out` is too small. */
enum err event_rules_encode(struct bytes *out, const struct event_rules *rules);
/* Borrows from `value`. Safe on any bytes. ERR_CORRUPT, ERR_UNSUPPORTED. */
enum err event_rules_decode(struct slice value, struct event_rules *out_rules);
/* Whether the rule selects an event of this type and key. */
bool event_rule_matches(const struct event_rule *rule, enum event_type type, struct slice key);
/* Replace the rules of a bucket; events that are already queued stay. ERR_NOT_FOUND: the bucket is
 * gone. ERR_STALE: a target is gone. ERR_LIMIT: the rules are too large. */
enum err meta_event_rules_put(struct io *io, struct meta_client *client, uint64_t bucket_id,
                              const struct event_rules *rules);

/* A position in the feed of one group (meta/event_streams.h). */
struct event_cursor {
    bool is_open; /* false: it starts at the end of the feed */
    uint64_t index;
};
