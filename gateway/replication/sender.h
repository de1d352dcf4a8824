/* How changes reach one kind of target. The worker decides what to send and when, and reports the
 * results; a sender speaks the target's protocol. It makes each request once, because the worker
 * owns the retries. */
#pragma once
#include "context.h"
#include "explanation.h"
#include "meta/storage_class.h"
#include "s3_encryption.h"
#include "wire.h"

/* This host's share of a link's rate limit. */
struct link_pace {
    _Atomic uint64_t bytes_per_second; /* 0: no limit */
    _Atomic uint64_t due_ns;           /* of the next byte */
};

enum { JOB_ITEMS_MAX = 64 };

/* One item, or those of one key, on one fiber and one connection. It runs on any reactor, so
 * what it points to is its own, constant or atomic, except for the gate. */
struct send_job {
    struct context *context; /* for reading versions; it has no request, bucket or caller */
    struct remote *remote;
    const struct replication_target *target;
    uint64_t bucket_id, link_id;
    const char *bucket; /* the name at the source */
    uint64_t bucket_created_ms;
    bool is_site;
    struct replication_peer origin, peer; /* of both buckets, from before the items were read */
    uint64_t read_ms;
    uint64_t counter;         /* one that the range had reached before the job began */
    struct access_gate *gate; /* touched on `home` only */
    struct io *home;
    const struct replication_item *items;
    uint32_t item_count;
    struct explanation error; /* of the link, see `send` */
    /* The cut was replaced after the target had asked for the data. The link works, and must say
     * so, or every further cut would be replaced too. */
    bool is_overtaken;
    struct encryption_choices encryption; /* a copy of the link's, which then adopts it */

    /* For the functions below. */
    const struct bytes *config; /* of the bucket, when the job began */
    struct link_pace *pace;
    struct replication_result *results; /* which own their reasons */
    uint32_t result_count;
    uint64_t sent_versions, refusals;
    _Atomic uint64_t sent_bytes; /* the worker reads it while the job runs */
};

struct replication_sender {
    /* A job has the items of one key, the null version and then oldest first, and this host runs
     * no other job of that key. Otherwise a job has one item. */
    bool sends_keys;
    /* With `sends_keys`: whether later versions must wait for one that has failed so. */
    bool (*holds_up_key)(struct slice reason);
    /* Describe the target, and change nothing there. The peer's id and, if the bucket exists, its
     * incarnation are not 0. `storage_class` may be empty. ERR_IO, or ERR_UNSUPPORTED if the target
     * is of another kind, both with *out_error. */
    enum err (*probe)(struct io *io, struct remote *remote, const struct replication_target *target,
                      struct slice storage_class, struct heartbeat *out_heartbeat,
                      struct explanation *out_error);
    /* Give each item at most one outcome, with the functions below; those without are sent again.
     * ERR_IO: the link has failed. ERR_STALE: the target may have another incarnation. Any other
     * error passes; job->error, if set, is reported only if it does not pass soon. */
    enum err (*send)(struct io *io, struct send_job *job);
};

extern const struct replication_sender SHALE_SENDER, S3_SENDER;
/* NULL: this release has none. */
const struct replication_sender *replication_sender_of(enum replication_target_kind kind);

/* What the connections to a target share. It borrows all three arguments. */
struct service sender_service(const struct http_transport *transport,
                              struct replication_target *target,
                              const struct replication_credentials *credentials);
/* The `probe` of the target's sender, with a short timeout. The service adopts the region that the
 * target asks for. */
enum err sender_probe(struct io *io, struct remote *remote, const struct replication_target *target,
                      struct slice storage_class, struct heartbeat *out_heartbeat,
                      struct explanation *out_error);

/* --- for `send` --- */

/* The target has the change. */
void job_confirm(struct send_job *job, const struct replication_item *item);
/* The version was gone, so nothing was sent. An item with a cut is read again, and no longer counts
 * as failed. */
void job_drop(struct send_job *job, const struct replication_item *item);
/* The item cannot be sent, though others can. It is retried later. */
void job_refuse(struct send_job *job, const struct replication_item *item,
                struct explanation reason);
/* After a failed remote_call: refuse the item and return OK, or set job->error and return
 * ERR_IO. */
enum err job_explain_remote(struct send_job *job, const struct replication_item *item);
/* After an error of version_source.h: give the item its outcome and return OK, unless it passes. */
enum err job_explain_source(struct send_job *job, const struct replication_item *item,
                            enum err err);

/* Whether the queue still has the item as it was read, and for the same cut. */
enum err job_find_unchanged(struct io *io, const struct send_job *job,
                            const struct replication_item *item, bool *out_is_unchanged);
/* Whether the rules still replicate the permanent deletion that the item is. */
bool job_wants_deletion(const struct send_job *job, const struct replication_item *item);
/* Whether the rules send such a version, so that the target may learn its key. */
bool job_selects(const struct send_job *job, struct slice key, struct slice tags);
/* The storage class that the rule names for this version; "" if it names none. */
void job_storage_class(const struct send_job *job, const struct object *object,
                       char out_name[STORAGE_CLASS_NAME_BYTES_MAX + 1]);

/* The largest piece of data to send at once. */
size_t job_piece_bytes(const struct send_job *job);
/* Before each piece of data: count it, and wait for the rate limit. ERR_CANCELED. */
enum err job_pace(struct io *io, struct send_job *job, size_t bytes);
