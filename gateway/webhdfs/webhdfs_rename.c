/* RENAME, in the two forms of HDFS. Without `renameoptions`, a destination that is a directory
 * receives the source, and a rename that the tree does not permit returns false. With them, the
 * destination is the new name, and a refusal is an exception. */
#include "webhdfs_tree.h"

#include "directory_rename.h"
#include "object_rename.h"
#include "webhdfs_open_file.h"

struct renaming {
    struct webhdfs_call *call;
    const struct webhdfs_path *source;
    struct webhdfs_path destination;
    struct object *file; /* the source, if it is one */
    enum entry_kind source_kind, destination_kind;
    uint32_t source_facts, destination_facts;
};

static void renaming_deinit(struct renaming *renaming)
{
    object_free(renaming->file);
}

static struct inner_request rename_request(const struct webhdfs_path *path)
{
    static const struct s3_pair query = {.name = {(const uint8_t *)"renameObject", 12},
                                         .value = {(const uint8_t *)"", 0}};
    struct inner_request request = tree_request("PUT", S3_OP_RENAME_OBJECT, path);
    request.query = &query;
    request.query_count = 1;
    return request;
}

static struct path_status ask(const struct webhdfs_path *path, uint32_t facts)
{
    return (struct path_status){.key = webhdfs_path_key(path), .asked = PATH_KIND | facts};
}

/* Nothing is authorized yet, so nothing that this finds is reported yet. */
static enum s3_error find_both(struct io *io, struct renaming *renaming)
{
    struct context *context = renaming->call->context;
    struct slice name = webhdfs_path_name(renaming->source);
    struct webhdfs_path inside = renaming->destination;
    bool may_enter = !renaming->call->request.has_rename_options;
    bool is_bucket = webhdfs_path_key(&inside).bytes == 0;
    uint32_t facts = PATH_BELOW_FILE | PATH_PARENT | (may_enter ? 0 : PATH_CHILDREN);
    struct path_status paths[PATHS_MAX] = {ask(renaming->source, PATH_SIBLINGS)};
    uint32_t count = 1;
    if (!is_bucket)
        paths[count++] = ask(&renaming->destination, facts);
    if (may_enter && webhdfs_path_append(&inside, name, NULL) == S3_OK)
        paths[count++] = ask(&inside, facts);
    TRY(s3_error_from(
        meta_paths_find(io, context->gateway->options.meta, context->bucket.id, paths, count),
        "path lookup"));

    const struct path_status *destination = &paths[1];
    if (may_enter && (is_bucket || tree_entry(destination).kind == ENTRY_DIRECTORY)) {
        TRY(webhdfs_path_append(&renaming->destination, name, &context->failure));
        destination = &paths[count - 1];
    }
    struct webhdfs_entry source = tree_entry(&paths[0]);
    renaming->source_kind = source.is_open ? ENTRY_MISSING : source.kind;
    renaming->source_facts = paths[0].found;
    renaming->destination_kind = tree_entry(destination).kind;
    renaming->destination_facts = destination->found;
    if (renaming->source_kind != ENTRY_FILE)
        return S3_OK;
    TRY(tree_find_file(io, context, renaming->source, &renaming->file));
    return renaming->file != NULL ? S3_OK : tree_stale(renaming->call);
}

/* A directory stands for itself here as an object without tags. */
static enum s3_error authorize(struct io *io, struct context *context,
                               const struct renaming *renaming)
{
    if (renaming->source_kind == ENTRY_MISSING)
        return object_rename_authorize_missing(io, context, webhdfs_path_key(renaming->source));
    if (renaming->source_kind == ENTRY_FILE)
        return object_rename_authorize(io, context, renaming->file,
                                       webhdfs_path_key(&renaming->destination));
    struct object marker = {.bucket_id = context->bucket.id,
                            .key = webhdfs_path_prefix(renaming->source)};
    return object_rename_authorize(io, context, &marker,
                                   webhdfs_path_prefix(&renaming->destination));
}

static enum s3_error refuse_missing(const struct renaming *renaming)
{
    return webhdfs_fail(renaming->call, EXCEPTION_NOT_FOUND, "Rename source does not exist",
                        renaming->source);
}

static enum s3_error refuse_existing(const struct renaming *renaming)
{
    return webhdfs_fail(renaming->call, EXCEPTION_EXISTS, "Rename destination already exists",
                        &renaming->destination);
}

static enum s3_error refuse(const struct renaming *renaming, const char *why)
{
    return webhdfs_fail(renaming->call, EXCEPTION_IO, why, &renaming->destination);
}

static bool is_to_itself(const struct renaming *renaming)
{
    return slice_equal(webhdfs_path_text(renaming->source),
                       webhdfs_path_text(&renaming->destination));
}

static enum s3_error check_tree(const struct renaming *renaming)
{
    if (renaming->source_kind == ENTRY_MISSING)
        return refuse_missing(renaming);
    if (is_to_itself(renaming))
        return refuse_existing(renaming);
    if (renaming->source_kind == ENTRY_DIRECTORY &&
        webhdfs_path_within(&renaming->destination, renaming->source))
        return refuse(renaming, "cannot move a directory into itself");
    uint32_t facts = renaming->destination_facts;
    if (renaming->destination_kind == ENTRY_MISSING)
        return (facts & (PATH_BELOW_FILE | PATH_PARENT)) == PATH_PARENT
                   ? S3_OK
                   : tree_refuse_parent(renaming->call, &renaming->destination, facts);
    if (renaming->destination_kind != renaming->source_kind)
        return refuse(renaming, "cannot rename: only one of the two paths is a directory");
    if (!renaming->call->request.overwrites)
        return refuse_existing(renaming);
    return renaming->source_kind == ENTRY_DIRECTORY && (facts & PATH_CHILDREN) != 0
               ? refuse(renaming, "cannot rename: the destination is not empty")
               : S3_OK;
}

/* The rename itself checks that the source is still there. */
static struct path_guard guard_of(const struct renaming *renaming)
{
    uint32_t forbidden = !renaming->call->request.overwrites ? PATH_KIND
                         : renaming->source_kind == ENTRY_FILE
                             ? PATH_DIRECTORY
                             : PATH_OBJECT | PATH_OPEN | PATH_CHILDREN;
    struct path_condition destination = {.key = webhdfs_path_key(&renaming->destination),
                                         .required = PATH_PARENT,
                                         .forbidden = (forbidden | PATH_BELOW_FILE) &
                                                      ~renaming->destination_facts};
    return (struct path_guard){.paths = {{.key = webhdfs_path_key(renaming->source)}, destination},
                               .count = 2};
}

static enum s3_error move_file(struct io *io, struct context *context, void *argument)
{
    const struct renaming *renaming = argument;
    struct object_renaming file = {.source_key = renaming->file->key,
                                   .conditions = context->inner->conditions};
    enum s3_error error = object_rename(io, context, &file, &(struct object_written){0});
    if (error == S3_NO_SUCH_KEY || error == S3_PRECONDITION_FAILED)
        return tree_stale(renaming->call);
    TRY(error);
    if ((renaming->destination_facts & PATH_OPEN) != 0) /* its writer loses it */
        (void)open_file_delete(io, context, webhdfs_path_key(&renaming->destination)); /* or wins */
    return S3_OK;
}

static enum s3_error move_directory(struct io *io, struct context *context, void *argument)
{
    const struct renaming *renaming = argument;
    struct directory_renaming directory = {.source = webhdfs_path_prefix(renaming->source),
                                           .destination =
                                               webhdfs_path_prefix(&renaming->destination),
                                           .replaces_empty = renaming->call->request.overwrites};
    enum directory_outcome outcome = DIRECTORY_RENAMED;
    TRY(directory_rename(io, context, &directory, &outcome));
    return outcome == DIRECTORY_RENAMED ? S3_OK : tree_stale(renaming->call);
}

static enum s3_error move(struct io *io, struct context *context, void *argument)
{
    const struct renaming *renaming = argument;
    struct webhdfs_call *call = renaming->call;
    bool is_file = renaming->source_kind == ENTRY_FILE;
    if (renaming->source_kind == ENTRY_DIRECTORY) { /* its errors and its result reveal names */
        struct s3_pair query[3];
        struct inner_request listing = tree_listing(renaming->source, true, query);
        TRY(inner_request_run_aside(io, context, &listing, NULL, NULL));
    }
    enum s3_error refusal = check_tree(renaming);
    /* directory_rename authorizes each key, and a policy need not cover the prefix itself. */
    enum s3_error error = refusal != S3_OK || is_file ? authorize(io, context, renaming) : S3_OK;
    if (error != S3_OK) { /* forget the refusal, which tells what exists */
        call->exception = EXCEPTION_OF_ERROR;
        s3_failure_deinit(&context->failure);
        return error;
    }
    TRY(refusal);
    struct webhdfs_path parent = webhdfs_path_parent(renaming->source);
    struct path_guard guard = guard_of(renaming);
    inner_request_fn *write = is_file ? move_file : move_directory;
    TRY(webhdfs_path_within(&renaming->destination, &parent)
            ? tree_write(io, call, context, &guard, write, argument)
            : tree_remove(io, call, renaming->source_facts, &guard, write, argument));
    return directory_keep_renameable(io, context);
}

static enum s3_error rename_in_bucket(struct io *io, struct renaming *renaming)
{
    struct webhdfs_call *call = renaming->call;
    if (webhdfs_path_is_root(renaming->source))
        return webhdfs_fail(call, EXCEPTION_IO, "cannot rename the root", renaming->source);
    struct inner_request request = rename_request(renaming->source);
    TRY(inner_request_run(io, call->context, &request, NULL, NULL));
    TRY(find_both(io, renaming));
    if (webhdfs_path_key(&renaming->destination).bytes == 0)
        return refuse(renaming, "cannot replace a bucket");
    request = rename_request(&renaming->destination);
    request.conditions.kind = call->request.overwrites ? CONDITION_NONE : CONDITION_ABSENT;
    return inner_request_run(io, call->context, &request, move, renaming);
}

static enum s3_error attempt(struct io *io, struct webhdfs_call *call)
{
    const struct webhdfs_request *request = &call->request;
    AUTO_VALUE(renaming)
    renaming = {.call = call, .source = &request->path, .destination = request->destination};
    /* HDFS would do these, so `false` would leave the user without a reason. */
    if (!webhdfs_path_is_root(&request->path) &&
        (webhdfs_path_key(&request->path).bytes == 0 ||
         !slice_equal(webhdfs_path_bucket(&request->path),
                      webhdfs_path_bucket(&request->destination))))
        return refuse(&renaming, "cannot rename a bucket, or into another one; copy and delete");
    enum s3_error error = rename_in_bucket(io, &renaming);
    if (request->has_rename_options || call->is_stale) {
        TRY(error);
        return context_respond_empty(io, call->context, 200);
    }
    bool has_no_effect = call->exception == EXCEPTION_EXISTS && is_to_itself(&renaming);
    if (call->exception == EXCEPTION_OF_ERROR && error != S3_NO_SUCH_BUCKET &&
        error != S3_INVALID_BUCKET_NAME)
        TRY(error);
    return webhdfs_respond_boolean(io, call, error == S3_OK || has_no_effect);
}

enum s3_error webhdfs_rename(struct io *io, struct webhdfs_call *call)
{
    return tree_retry(io, call, attempt);
}
