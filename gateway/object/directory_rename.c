/* See directory_rename.h. */
#include "directory_rename.h"

#include "authorize.h"
#include "context_events.h"
#include "decision.h"
#include "meta/prefix_rename.h"
#include "meta/ranges.h"
#include "object_rename.h"
#include "rename_across.h"
#include "s3/name.h"

enum { RENEW_MS = PREFIX_LOCK_IDLE_MS / 5 };

struct rename {
    struct context *context;
    struct prefix_rename request;
    struct bytes key;      /* see new_key */
    enum s3_error refusal; /* of `examine` or `copy` */
    /* Between ranges: */
    uint64_t lock; /* 0: nothing has been copied yet */
    struct fiber *renewer;
};

static void rename_deinit(struct rename *rename)
{
    bytes_deinit(&rename->key);
}

/* Valid until the next call. */
static enum s3_error new_key(struct rename *rename, struct slice key, struct slice *out_key)
{
    bytes_clear(&rename->key);
    bytes_append(&rename->key, rename->request.destination);
    bytes_append(&rename->key, slice_skip(key, rename->request.source.bytes));
    *out_key = bytes_slice(&rename->key);
    if (out_key->bytes > S3_KEY_BYTES_MAX)
        return S3_FAIL_SAY(&rename->context->failure, S3_KEY_TOO_LONG,
                           "cannot rename the directory: a key below it would exceed %d bytes; "
                           "choose a shorter name",
                           S3_KEY_BYTES_MAX);
    return S3_OK;
}

static enum err examine(struct io *io, const struct object *object, bool is_open, uint64_t index,
                        void *context)
{
    struct rename *rename = context;
    struct slice key = {0};
    rename->refusal = is_open ? authorize_rename(io, rename->context, object->key, NULL, key)
                              : new_key(rename, object->key, &key);
    if (rename->refusal == S3_OK && !is_open) {
        struct context *own = rename->context;
        object_changes_truncate(&own->changes, 2 * index);
        context_note_change(own, (struct object_change){LOGGED_DELETE, .key = object->key});
        context_note_change(own, (struct object_change){LOGGED_WRITE, .key = key});
        rename->refusal = object_rename_authorize(io, own, object, key);
    }
    return rename->refusal == S3_OK ? OK : ERR_CANCELED;
}

/* --- between ranges --- */

static enum err copy(struct io *io, const struct object *object, struct slice key, uint64_t lock,
                     void *context)
{
    struct rename *rename = context;
    enum err verdict = OK;
    rename->lock = lock;
    rename->refusal = rename_across_stage(io, rename->context, lock, object, key, &verdict);
    return rename->refusal == S3_OK ? verdict : ERR_CANCELED;
}

static void renew(struct io *io, void *argument)
{
    struct rename *rename = argument;
    rename->renewer = io_self(io);
    while (io_sleep_ms(io, RENEW_MS) == OK) {
        if (rename->lock != 0) /* the rename itself notices that it has lost its lock */
            (void)meta_prefix_renew(io, rename->context->gateway->options.meta, &rename->request,
                                    rename->lock);
    }
    rename->renewer = NULL;
}

static enum err rename_between_ranges(struct io *io, struct rename *rename)
{
    struct fiber_group fibers;
    fiber_group_init(&fibers);
    TRY(fiber_group_spawn(io, &fibers, renew, rename));
    enum err err = meta_prefix_rename_across(io, context_event_client(rename->context),
                                             &rename->request, examine, copy, rename);
    if (rename->renewer != NULL)
        io_cancel(io, rename->renewer);
    fiber_group_wait(io, &fibers);
    return err;
}

/* --- the calls --- */

enum s3_error directory_load_access_settings(struct io *io, struct context *context)
{
    enum err err = decision_load_settings(io, context);
    return context_written(context, &(struct write_conditions){0}, err, "bucket lookup");
}

static enum s3_error check_prefix(struct slice prefix)
{
    assert(prefix.bytes > 0 && prefix.data[prefix.bytes - 1] == '/');
    return s3_key_check(prefix);
}

enum s3_error directory_rename(struct io *io, struct context *context,
                               const struct directory_renaming *renaming,
                               enum directory_outcome *out_outcome)
{
    TRY(check_prefix(renaming->source));
    TRY(check_prefix(renaming->destination));
    TRY(context_bucket(io, context));
    *out_outcome = DIRECTORY_INSIDE_SOURCE;
    if (slice_starts_with(renaming->destination, renaming->source))
        return S3_OK;
    TRY(directory_load_access_settings(io, context));

    AUTO_VALUE(rename)
    rename = {.context = context,
              .request = {.bucket_id = context->bucket.id,
                          .source = renaming->source,
                          .destination = renaming->destination,
                          .replaces_empty = renaming->replaces_empty,
                          .step_keys = PREFIX_STEP_KEYS_MAX},
              .key = {.max = 2 * (size_t)META_KEY_BYTES_MAX}};
    assert(context->changes.count == 0); /* `examine` lists them ahead of the commit */
    enum err err =
        meta_prefix_rename(io, context_event_client(context), &rename.request, examine, &rename);
    if (err == ERR_MOVED)
        err = rename_between_ranges(io, &rename);
    if (err != OK)
        object_changes_truncate(&context->changes, 0);
    *out_outcome = DIRECTORY_RENAMED;
    context->source_key.max = META_KEY_BYTES_MAX;
    bytes_clear(&context->source_key);
    bytes_append(&context->source_key, renaming->source);
    TRY(rename.refusal);

    if (err == ERR_NOT_FOUND) {
        *out_outcome = DIRECTORY_SOURCE_MISSING;
        return object_rename_authorize_missing(io, context, renaming->source);
    }
    if (err == ERR_EXISTS || err == ERR_NOT_EMPTY) {
        *out_outcome =
            err == ERR_EXISTS ? DIRECTORY_DESTINATION_EXISTS : DIRECTORY_DESTINATION_NOT_EMPTY;
        return S3_OK;
    }
    if (err == ERR_LIMIT) /* of a key that has appeared since its page was read */
        return S3_FAIL(S3_KEY_TOO_LONG, "directory rename");
    return s3_error_from(err, "directory rename");
}

/* A full drive must not keep a client from deleting. */
enum s3_error directory_keep_renameable(struct io *io, struct context *context)
{
    struct meta_client *meta = context->gateway->options.meta;
    enum bucket_splits splits = SPLITS_BY_DEFAULT;
    TRY(context_bucket(io, context));
    enum err err = meta_bucket_splits_find(io, meta, context->bucket.id, &splits);
    if (err == OK && splits == SPLITS_BY_DEFAULT)
        err = meta_bucket_splits_put(io, meta, context->bucket.id, SPLITS_FORBIDDEN);
    if (err == ERR_NO_SPACE)
        return S3_OK;
    return context_written(context, &(struct write_conditions){0},
                           err == ERR_OUTCOME_UNKNOWN ? ERR_TIMEOUT : err,
                           "keeping a bucket together");
}
