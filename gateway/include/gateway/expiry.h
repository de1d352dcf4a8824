/* Ends what the lifecycle rules of buckets say: objects, old versions, lone delete markers, uploads
 * that nobody completes. One host does it, the one that leads the metadata; whoever takes over
 * begins anew, which finds what is left.
 *
 * The same host performs transitions to other storage classes, in passes of their own, so that
 * copying data never delays an expiration. */
#pragma once
#include "meta/client.h"
#include "meta/expire.h"
#include "s3/lifecycle.h"
#include <stdbool.h>

#define EXPIRY_DAY_MS UINT64_C(86400000)

struct gateway;

struct expiry_options {
    struct meta_client *meta;
    struct gateway *gateway; /* transitions use its storage client and its memory for bodies */
    uint64_t day_ms; /* the length of a day, for tests; rules are looked at 24 times in one */
    bool (*is_ours)(void *context);            /* this host does it */
    bool (*defers_transitions)(void *context); /* they wait for a later pass */
    void *context;
};
/* Start the tasks, whose owner is `options` (runtime/task.h). ERR_BUSY. */
enum err expiry_start(struct io *io, struct expiry_options *options);

/* One pass over a bucket that reports instead of deleting. */
struct expiry_preview {
    struct lifecycle *rules; /* borrowed; they need not be stored */
    bool with_uploads;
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
