/* Applies the lifecycle rules of buckets: it deletes objects, noncurrent versions, lone delete
 * markers and abandoned uploads. The leader of each key range does it for the keys of that range,
 * and its successor continues from the stored schedule (meta/lifecycle_schedule.h).
 *
 * The same host performs transitions to other storage classes, in passes of their own, so that
 * copying data never delays an expiration.
 *
 * A third kind of pass aborts idle uploads without a rule, if the host's options or the store ask
 * for that. It lists only uploads, and stores no schedule. */
#pragma once
#include "meta/client.h"
#include "meta/expire.h"
#include "s3/lifecycle.h"
#include <stdbool.h>

#define EXPIRY_DAY_MS UINT64_C(86400000)
#define EXPIRY_NEVER UINT64_MAX

struct expiry;
struct gateway;
struct gateway_request;
struct range_tasks;

struct expiry_options {
    struct meta_client *meta;
    struct gateway *gateway; /* transitions use its storage client and its memory for bodies */
    uint64_t day_ms; /* the length of a day, for tests; a bucket gets at most 24 passes in one */
    /* After how long an idle upload is aborted, or EXPIRY_NEVER, and how often a pass looks. 0
     * selects a default. If both are 0, the store decides. */
    uint64_t idle_upload_ms, idle_upload_interval_ms;
    bool (*may_run)(void *context);                     /* this host is ready, and knows the time */
    bool (*defers_transitions)(void *context);          /* they wait for a later pass */
    bool (*is_repairing)(struct io *io, void *context); /* they slow down; does not wait */
    void *context;
    /* Told of the deletions, page by page. May be NULL. */
    void (*log)(void *log_context, const struct gateway_request *record);
    void *log_context;
};
/* Add the jobs to `tasks` (meta/range_tasks.h). */
struct expiry *expiry_start(struct range_tasks *tasks, const struct expiry_options *options);
/* After range_tasks_stop. Accepts NULL. */
void expiry_free(struct expiry *expiry);

/* Make the store abort idle uploads by default, unless it has a bucket already. */
enum err expiry_adopt_new_store(struct io *io, struct meta_client *meta);

/* One pass over a bucket that reports instead of deleting. */
struct expiry_preview {
    struct lifecycle *rules; /* borrowed; they need not be stored */
    uint64_t day_ms;
    uint64_t at_ms; /* the time at which the pass is assumed to run */
    /* No further page of a listing is read after either limit. */
    uint64_t entries_max, until_ns;
    /* The object's tags are not set unless a rule needs them. */
    void (*found)(void *context, enum expire_kind kind, const struct lifecycle_object *object);
    void *context;
    /* Results. */
    uint64_t entries; /* versions and uploads that were examined */
    bool is_complete;
};
/* Changes nothing. Fails only if the metadata cannot be read. */
enum err expiry_preview(struct io *io, struct meta_client *meta, const struct bucket *bucket,
                        struct expiry_preview *preview);
