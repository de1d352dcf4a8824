/* CREATE, APPEND and MKDIRS. The first step of a write makes the same checks as the second, because
 * Hadoop reports an error of the second only when the file is closed. */
#include "webhdfs_tree.h"

#include "bucket_request.h"
#include "directory_rename.h"
#include "object_append.h"
#include "object_put.h"
#include "operations.h"
#include "webhdfs_open_file.h"

static enum s3_error refuse_open(struct webhdfs_call *call)
{
    return webhdfs_fail(call, EXCEPTION_BEING_CREATED, "File is being created by another client",
                        &call->request.path);
}

/* --- CREATE --- */

static enum s3_error refuse_existing(struct webhdfs_call *call, enum entry_kind kind)
{
    return webhdfs_fail(call, EXCEPTION_EXISTS,
                        kind == ENTRY_FILE ? "File already exists"
                                           : "Path already exists as a directory",
                        &call->request.path);
}

static enum s3_error refuse_create(struct webhdfs_call *call, uint32_t unmet)
{
    struct webhdfs_entry entry = tree_entry(&(struct path_status){.found = unmet});
    if (unmet == PATH_CLOSED)
        return webhdfs_fail(call, EXCEPTION_NOT_FOUND,
                            "File was deleted, replaced or moved while it was open",
                            &call->request.path);
    if (entry.kind == ENTRY_MISSING)
        return tree_refuse_parent(call, &call->request.path, unmet);
    return entry.kind == ENTRY_FILE && entry.is_open ? refuse_open(call)
                                                     : refuse_existing(call, entry.kind);
}

struct creation {
    struct webhdfs_call *call;
    struct path_guard guard;
    bool replaces_open;
    /* Of the second step: */
    struct body_source body; /* of the exchange */
    struct open_file file;
};

/* Make the guard, and check it for the first time. */
static enum s3_error check_create(struct io *io, struct creation *creation)
{
    struct webhdfs_call *call = creation->call;
    const struct webhdfs_request *request = &call->request;
    struct path_status status;
    struct path_condition condition = {.key = webhdfs_path_key(&request->path),
                                       .required = request->creates_parent ? 0 : PATH_PARENT,
                                       .forbidden = PATH_DIRECTORY | PATH_BELOW_FILE};
    if (!request->overwrites)
        TRY(open_file_await(io, call->context, &request->path));
    TRY(tree_look(io, call->context, &request->path, condition.required | PATH_BELOW_FILE,
                  &status));
    if (!request->overwrites)
        condition.forbidden |= PATH_KIND;
    else if ((status.found & PATH_OBJECT) != 0)
        condition.forbidden &= ~status.found; /* what S3 clients have written may stay */
    creation->guard = (struct path_guard){.paths = {condition}, .count = 1};
    creation->replaces_open = (status.found & PATH_OPEN) != 0;
    uint32_t unmet = path_condition_unmet(&condition, status.found);
    return unmet != 0 ? refuse_create(call, unmet) : S3_OK;
}

/* The end of the body precedes the commit. */
static enum s3_error read_created(struct io *io, void *state, uint8_t *dst, size_t bytes,
                                  size_t *out_bytes)
{
    struct creation *creation = state;
    TRY(creation->body.read(io, creation->body.state, dst, bytes, out_bytes));
    if (*out_bytes == 0)
        open_file_settle(io, &creation->file);
    return S3_OK;
}

static enum s3_error put_file(struct io *io, struct context *context, void *argument)
{
    struct creation *creation = argument;
    const struct webhdfs_path *path = &creation->call->request.path;
    AUTO_VALUE(object_draft) draft = {.allows_any_size = true};
    TRY(object_draft_read(io, context, &draft));
    if (creation->replaces_open) /* as in HDFS, an earlier writer loses the file */
        TRY(open_file_delete(io, context, webhdfs_path_key(path)));
    open_file_begin(io, context, path, &creation->guard, &creation->file);
    enum s3_error error = object_put(io, context, &draft, NULL, &(struct object_stored){0});
    open_file_end(io, &creation->file);
    return error;
}

/* The body cannot be read again, so an unmet guard is the result. */
static enum s3_error store_file(struct io *io, struct context *context, void *argument)
{
    struct creation *creation = argument;
    struct webhdfs_call *call = creation->call;
    TRY(check_create(io, creation));
    TRY(directory_keep_renameable(io, context));
    enum s3_error error = tree_write(io, call, context, &creation->guard, put_file, creation);
    if (error == S3_PRECONDITION_FAILED)
        return refuse_create(call, call->is_stale ? creation->guard.unmet : PATH_OBJECT);
    TRY(error);
    return context_respond_empty(io, context, 201);
}

enum s3_error webhdfs_create(struct io *io, struct webhdfs_call *call)
{
    const struct webhdfs_path *path = &call->request.path;
    struct inner_request request = tree_request("PUT", S3_OP_PUT_OBJECT, path);
    if (webhdfs_path_is_root(path))
        return refuse_existing(call, ENTRY_DIRECTORY);
    if (request.key.bytes == 0)
        return webhdfs_fail(call, EXCEPTION_IO, "cannot create a file outside a bucket", path);
    request.conditions.kind = call->request.overwrites ? CONDITION_NONE : CONDITION_ABSENT;
    struct creation creation = {.call = call};
    if (!call->request.has_data) {
        TRY(inner_request_run(io, call->context, &request, NULL, NULL));
        TRY(check_create(io, &creation));
        open_file_announce(io, call->context, path);
        return webhdfs_redirect(io, call);
    }
    creation.body = body_source_of_exchange(call->context->exchange);
    request.body = (struct body_source){read_created, &creation, creation.body.bytes};
    return inner_request_run(io, call->context, &request, store_file, &creation);
}

/* --- APPEND --- */

/* The body of the exchange, of which one byte may have been read ahead. */
struct peeked_body {
    struct body_source source;
    uint8_t first;
    size_t first_bytes;
};

static enum s3_error read_peeked(struct io *io, void *state, uint8_t *dst, size_t bytes,
                                 size_t *out_bytes)
{
    struct peeked_body *body = state;
    if (body->first_bytes == 0)
        return body->source.read(io, body->source.state, dst, bytes, out_bytes);
    dst[0] = body->first;
    *out_bytes = 1;
    body->first_bytes = 0;
    return S3_OK;
}

static enum s3_error find_appended(struct io *io, struct webhdfs_call *call,
                                   struct object **out_object)
{
    TRY(tree_find_file(io, call->context, &call->request.path, out_object));
    if (*out_object != NULL) {
        TRY(tree_check_same_file(io, call, *out_object, call->request.opened));
        return object_append_check_bucket(io, call->context);
    }
    struct path_status status;
    TRY(tree_look(io, call->context, &call->request.path, 0, &status));
    return (status.found & PATH_OPEN) != 0 ? refuse_open(call)
                                           : S3_FAIL(S3_NO_SUCH_KEY, "append to a missing file");
}

/* From now on, the call appends to this file or to none. */
static enum s3_error open_appended(struct io *io, struct webhdfs_call *call)
{
    AUTO(object) object = NULL;
    TRY(find_appended(io, call, &object));
    call->request.opened = object->stamp;
    return S3_OK;
}

static enum s3_error append_to(struct io *io, struct webhdfs_call *call,
                               const struct object *object)
{
    struct context *context = call->context;
    AUTO_VALUE(object_draft) draft = {0};
    TRY(directory_keep_renameable(io, context));
    TRY(object_draft_read(io, context, &draft));
    /* Otherwise an empty file that has just been deleted would be created again. */
    draft.conditions = (struct write_conditions){.kind = CONDITION_STAMP, .stamp = object->stamp};
    enum s3_error error =
        object_append(io, context, &draft, object->bytes, &(struct object_stored){0});
    if (error == S3_PRECONDITION_FAILED || error == S3_INVALID_WRITE_OFFSET)
        return webhdfs_fail(call, EXCEPTION_IO,
                            "cannot append: another client has changed the file",
                            &call->request.path);
    if (error == S3_SLOW_DOWN) /* a retry is of no use if the file or its bucket has changed */
        TRY(open_appended(io, call));
    return error;
}

/* S3 refuses an empty append, which clients send when they close a file without writing. */
static enum s3_error store_addition(struct io *io, struct context *context, void *call)
{
    struct peeked_body *body = context->inner->body.state;
    AUTO(object) object = NULL;
    TRY(open_appended(io, call));
    TRY(body->source.read(io, body->source.state, &body->first, 1, &body->first_bytes));
    TRY(find_appended(io, call, &object));
    if (body->first_bytes > 0)
        TRY(append_to(io, call, object));
    return context_respond_empty(io, context, 200);
}

enum s3_error webhdfs_append(struct io *io, struct webhdfs_call *call)
{
    const struct webhdfs_path *path = &call->request.path;
    struct inner_request request = tree_request("PUT", S3_OP_PUT_OBJECT, path);
    if (request.key.bytes == 0)
        return webhdfs_fail(call, EXCEPTION_NOT_FOUND, "Path is not a file", path);
    if (!call->request.has_data) {
        TRY(inner_request_run(io, call->context, &request, NULL, NULL));
        TRY(open_appended(io, call));
        return webhdfs_redirect(io, call);
    }
    struct peeked_body body = {.source = body_source_of_exchange(call->context->exchange)};
    request.body = (struct body_source){read_peeked, &body, body.source.bytes};
    return inner_request_run(io, call->context, &request, store_addition, call);
}

/* --- MKDIRS --- */

static enum s3_error create_bucket(struct io *io, struct context *context, void *argument)
{
    (void)argument;
    return bucket_request_create(io, context, &(struct bucket_options){.is_renameable = true});
}

static enum s3_error make_bucket(struct io *io, struct webhdfs_call *call)
{
    struct inner_request request = {.method = "PUT",
                                    .operation = S3_OP_CREATE_BUCKET,
                                    .bucket = webhdfs_path_bucket(&call->request.path)};
    enum s3_error error = inner_request_run(io, call->context, &request, create_bucket, NULL);
    return error == S3_BUCKET_ALREADY_OWNED_BY_YOU ? S3_OK : error;
}

static enum s3_error put_marker(struct io *io, struct context *context, void *argument)
{
    struct webhdfs_call *call = argument;
    struct path_guard guard = {.paths = {{webhdfs_path_key(&call->request.path),
                                          .forbidden = PATH_OBJECT | PATH_OPEN | PATH_BELOW_FILE}},
                               .count = 1};
    TRY(directory_keep_renameable(io, context));
    return tree_write(io, call, context, &guard, tree_put_marker, NULL);
}

/* Only the deepest directory needs a marker. */
static enum s3_error make_directory(struct io *io, struct webhdfs_call *call)
{
    const struct webhdfs_path *path = &call->request.path;
    struct inner_request request = tree_request("PUT", S3_OP_PUT_OBJECT, path);
    struct webhdfs_entry entry;
    if (request.key.bytes == 0)
        return tree_stat(io, call->context, path, &entry);
    request.key = webhdfs_path_prefix(path);
    request.conditions.kind = CONDITION_ABSENT;
    TRY(inner_request_run(io, call->context, &request, NULL, NULL));
    struct path_status status;
    TRY(tree_look(io, call->context, path, PATH_BELOW_FILE, &status));
    entry = tree_entry(&status);
    if (entry.kind == ENTRY_FILE)
        return refuse_existing(call, entry.kind);
    if (entry.kind == ENTRY_DIRECTORY && !entry.is_open) /* an open file may never be committed */
        return S3_OK;
    if ((status.found & PATH_BELOW_FILE) != 0)
        return tree_refuse_parent(call, path, PATH_BELOW_FILE);
    return inner_request_run(io, call->context, &request, put_marker, call);
}

enum s3_error webhdfs_mkdirs(struct io *io, struct webhdfs_call *call)
{
    enum s3_error error = tree_retry(io, call, make_directory);
    if (error == S3_INVALID_BUCKET_NAME)
        return S3_FAIL_SAY(&call->context->failure, S3_INVALID_ARGUMENT,
                           "cannot create the directory: its first name is a bucket, which must "
                           "have 3 to 63 lower-case letters, digits, dots and hyphens");
    if (error == S3_NO_SUCH_BUCKET) {
        TRY(make_bucket(io, call));
        error = webhdfs_path_key(&call->request.path).bytes > 0
                    ? tree_retry(io, call, make_directory)
                    : S3_OK;
    }
    TRY(error);
    return webhdfs_respond_boolean(io, call, true);
}
