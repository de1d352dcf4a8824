/* DELETE. A directory is deleted atomically.
 * All keys are authorized first, so a refusal deletes nothing. A locked version stays behind a
 * delete marker, so it refuses nothing. */
#include "webhdfs_tree.h"

#include "authorize.h"
#include "base/log.h"
#include "bucket_request.h"
#include "context_events.h"
#include "decision.h"
#include "directory_rename.h"
#include "gateway/budget.h"
#include "meta/prefix_rename.h"
#include "meta/ranges.h"
#include "object_delete.h"
#include "operations.h"
#include "ownership.h"
#include "webhdfs_open_file.h"

#include <inttypes.h>

struct deletion {
    struct webhdfs_call *call;
    struct path_status status; /* without a key for a bucket */
    enum s3_error refusal;     /* of `examine` */
    uint64_t count;            /* of the objects that are gone */
};

static enum s3_error delete_one(struct io *io, struct context *context, struct slice key)
{
    struct object_deletion deletion = {.key = key, .version.choice = VERSION_LATEST};
    return object_delete(io, context, &deletion, &(struct version_deleted){0});
}

static enum s3_error authorize_one(struct io *io, struct context *context, struct slice key)
{
    struct version_ref latest = {.choice = VERSION_LATEST};
    return authorize_operation(io, context,
                               &(struct request_details){.key = key, .version = &latest});
}

/* --- all keys of a directory --- */

static enum err examine(struct io *io, const struct object *object, bool is_open, uint64_t index,
                        void *argument)
{
    struct deletion *deletion = argument;
    struct context *context = deletion->call->context;
    if (!is_open) {
        object_changes_truncate(&context->changes, index);
        context_note_change(context, (struct object_change){LOGGED_DELETE, .key = object->key});
    }
    deletion->refusal = authorize_one(io, context, object->key);
    return deletion->refusal == S3_OK ? OK : ERR_CANCELED;
}

static enum s3_error delete_at_once(struct io *io, struct context *context, struct slice prefix,
                                    struct deletion *deletion)
{
    struct prefix_rename request = {
        .bucket_id = context->bucket.id, .source = prefix, .step_keys = PREFIX_STEP_KEYS_MAX};
    uint64_t count = 0;
    TRY(directory_load_access_settings(io, context));
    assert(context->changes.count == 0); /* `examine` lists them ahead of the commit */
    enum err err =
        meta_prefix_delete(io, context_event_client(context), &request, examine, deletion, &count);
    object_changes_truncate(&context->changes, err == OK ? count : 0);
    TRY(deletion->refusal);
    if (err == ERR_NOT_FOUND)
        return prefix.bytes > 0 ? tree_stale(deletion->call) : S3_OK;
    TRY(s3_error_from(err, "directory deletion"));
    deletion->count = count;
    return S3_OK;
}

static enum s3_error delete_keys(struct io *io, struct context *context, void *argument)
{
    struct deletion *deletion = argument;
    struct slice prefix = webhdfs_path_prefix(&deletion->call->request.path);
    context->source_key.max = META_KEY_BYTES_MAX;
    bytes_append(&context->source_key, prefix);
    enum s3_error error = delete_at_once(io, context, prefix, deletion);
    if (deletion->count > 0)
        log_info("webhdfs: deleted recursively objects=%" PRIu64 " user=%s bucket=%s prefix=%.*s",
                 deletion->count, webhdfs_user(context), context->bucket.name, SLICE_PRINT(prefix));
    return error;
}

static enum s3_error delete_directory(struct io *io, struct context *context, void *argument)
{
    struct deletion *deletion = argument;
    struct path_guard guard = {.paths = {{.key = deletion->status.key}}, .count = 1};
    return deletion->status.key.bytes == 0 ? delete_keys(io, context, deletion)
                                           : tree_remove(io, deletion->call, deletion->status.found,
                                                         &guard, delete_keys, deletion);
}

static struct inner_request batch_request(const struct webhdfs_path *path)
{
    static const struct s3_pair query = {.name = {(const uint8_t *)"delete", 6},
                                         .value = {(const uint8_t *)"", 0}};
    return (struct inner_request){.method = "POST",
                                  .operation = S3_OP_DELETE_OBJECTS,
                                  .bucket = webhdfs_path_bucket(path),
                                  .query = &query,
                                  .query_count = 1};
}

/* The caller needs the same permissions as for doing this through S3. */
static enum s3_error delete_tree(struct io *io, struct deletion *deletion)
{
    struct webhdfs_call *call = deletion->call;
    struct s3_pair query[3];
    struct inner_request request = tree_listing(&call->request.path, true, query);
    TRY(inner_request_run(io, call->context, &request, NULL, NULL));
    request = batch_request(&call->request.path);
    return inner_request_run(io, call->context, &request, delete_directory, deletion);
}

static enum s3_error refuse_not_empty(struct webhdfs_call *call)
{
    return webhdfs_fail(call, EXCEPTION_NOT_EMPTY, "Directory is not empty", &call->request.path);
}

/* --- a file, or an empty directory --- */

static enum s3_error delete_key(struct io *io, struct context *context, void *argument)
{
    const struct deletion *deletion = argument;
    struct slice key = s3_request_key(context->request);
    if ((deletion->status.found & PATH_OPEN) != 0)
        TRY(open_file_delete(io, context, key));
    if (tree_entry(&deletion->status)
            .is_open) { /* no delete marker, unless it has just been closed */
        AUTO(object) file = NULL;
        TRY(tree_find_file(io, context, &deletion->call->request.path, &file));
        if (file == NULL)
            return S3_OK;
    }
    return delete_one(io, context, key);
}

static enum s3_error delete_entry(struct io *io, struct context *context, void *argument)
{
    (void)context;
    struct deletion *deletion = argument;
    const struct path_status *status = &deletion->status;
    struct path_guard guard = {.paths = {{status->key, .required = PATH_OBJECT}}, .count = 1};
    if (tree_entry(status).kind == ENTRY_DIRECTORY) {
        if ((status->found & PATH_CHILDREN) != 0)
            return refuse_not_empty(deletion->call);
        guard.paths[0].required = PATH_OBJECTS_BELOW;
        guard.paths[0].forbidden = PATH_CHILDREN;
    }
    return tree_remove(io, deletion->call, status->found, &guard, delete_key, deletion);
}

/* --- a bucket --- */

/* Whether the bucket differs from a new one in the settings that every bucket has. */
static enum s3_error has_changed_defaults(struct io *io, struct context *context, bool *out_has)
{
    const struct gateway_options *options = &context->gateway->options;
    enum ownership ownership = OWNERSHIP_ENFORCED;
    enum ownership usual = OWNERSHIP_ENFORCED;
    enum bucket_splits splits = SPLITS_BY_DEFAULT;
    (void)ownership_parse(slice_of_text(options->s3.default_ownership), &usual); /* if it is set */
    TRY(ownership_find(io, context, context->bucket.id, &ownership));
    TRY(s3_error_from(meta_bucket_splits_find(io, options->meta, context->bucket.id, &splits),
                      "bucket configuration"));
    *out_has = ownership != usual || splits == SPLITS_ALLOWED;
    return S3_OK;
}

/* A job that replaces its output deletes the directory and creates it again. If that is a bucket,
 * it must not lose its policy, encryption or versions on the way. */
static enum s3_error refuse_configured(struct io *io, struct webhdfs_call *call)
{
    struct context *context = call->context;
    bool is_configured = false;
    TRY(has_changed_defaults(io, context, &is_configured));
    if (!is_configured)
        TRY(s3_error_from(budget_has_own_quota(io, context->gateway->options.meta, &context->bucket,
                                               &is_configured),
                          "bucket quota"));
    for (unsigned kind = 1; kind <= BUCKET_CONFIG_KIND_MAX && !is_configured; kind++) {
        if (kind == BUCKET_CONFIG_SPLITS || kind == BUCKET_CONFIG_OWNERSHIP ||
            kind == BUCKET_CONFIG_SNAPSHOTS || kind == BUCKET_CONFIG_RESTORE ||
            kind == BUCKET_CONFIG_SLASHES)
            continue;
        AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
        enum err err = context_bucket_config(io, context, context->bucket.id,
                                             (enum bucket_config_kind)kind, &value);
        is_configured = err == OK;
        if (err != ERR_NOT_FOUND)
            TRY(s3_error_from(err, "bucket configuration"));
    }
    return is_configured ? webhdfs_fail(call, EXCEPTION_IO,
                                        "cannot delete a bucket that has settings; delete its "
                                        "contents, or use S3",
                                        &call->request.path)
                         : S3_OK;
}

static enum s3_error delete_empty_bucket(struct io *io, struct context *context, void *call)
{
    AUTO(list_page) open = NULL;
    bool has_keys = false;
    TRY(open_file_list(io, context, (struct list_query){.max = 1}, &open));
    TRY(tree_has_keys(io, context, slice_of(NULL, 0), &has_keys));
    if (open->count > 0 || has_keys)
        return refuse_not_empty(call);
    enum s3_error error = bucket_request_delete(io, context);
    return error == S3_BUCKET_NOT_EMPTY ? refuse_not_empty(call) : error;
}

static enum s3_error delete_bucket(struct io *io, struct webhdfs_call *call)
{
    struct inner_request request = tree_request("DELETE", S3_OP_DELETE_BUCKET, &call->request.path);
    TRY(inner_request_run(io, call->context, &request, NULL, NULL));
    TRY(bucket_request_check_deletion(io, call->context));
    TRY(refuse_configured(io, call));
    if (call->request.is_recursive)
        TRY(delete_tree(io, &(struct deletion){.call = call}));
    return inner_request_run(io, call->context, &request, delete_empty_bucket, call);
}

/* --- the operation --- */

static enum s3_error refuse_child(struct io *io, void *call, const struct webhdfs_entry *entry,
                                  bool *out_stop)
{
    (void)io;
    (void)entry;
    *out_stop = true;
    return refuse_not_empty(call);
}

/* S3_NO_SUCH_KEY if there is nothing to delete. As in HDFS, that includes the root. */
static enum s3_error delete_path(struct io *io, struct webhdfs_call *call)
{
    struct context *context = call->context;
    const struct webhdfs_path *path = &call->request.path;
    if (webhdfs_path_is_root(path)) {
        TRY(call->request.is_recursive
                ? tree_stat(io, context, path, &(struct webhdfs_entry){0})
                : tree_list(io, context, path, slice_of(NULL, 0), refuse_child, call));
        return S3_FAIL(S3_NO_SUCH_KEY, "the root stays");
    }
    if (webhdfs_path_key(path).bytes == 0)
        return delete_bucket(io, call);

    /* This only finds the bucket. What the path is decides which permission is needed. */
    struct inner_request request = batch_request(path);
    struct deletion deletion = {.call = call};
    TRY(inner_request_run(io, context, &request, NULL, NULL));
    TRY(open_file_await(io, context, path));
    TRY(tree_look(io, context, path, PATH_CHILDREN | PATH_SIBLINGS, &deletion.status));
    enum entry_kind kind = tree_entry(&deletion.status).kind;
    request = tree_request("DELETE", S3_OP_DELETE_OBJECT, path);
    if (kind == ENTRY_MISSING) {
        enum s3_error error = authorize_one(io, context, request.key);
        if (error == S3_ACCESS_DENIED)
            error = authorize_one(io, context, webhdfs_path_prefix(path));
        TRY(error);
        return S3_FAIL(S3_NO_SUCH_KEY, "no such path");
    }
    if (kind == ENTRY_DIRECTORY)
        request.key = webhdfs_path_prefix(path);
    TRY(kind == ENTRY_DIRECTORY && call->request.is_recursive
            ? delete_tree(io, &deletion)
            : inner_request_run(io, context, &request, delete_entry, &deletion));
    return directory_keep_renameable(io, context);
}

enum s3_error webhdfs_delete(struct io *io, struct webhdfs_call *call)
{
    enum s3_error error = tree_retry(io, call, delete_path);
    if (error != S3_NO_SUCH_KEY && error != S3_NO_SUCH_BUCKET && error != S3_INVALID_BUCKET_NAME)
        TRY(error);
    return webhdfs_respond_boolean(io, call, error == S3_OK);
}
