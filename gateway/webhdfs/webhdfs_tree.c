/* See webhdfs_tree.h. */
#include "webhdfs_tree.h"

#include "base/compare.h"
#include "context_events.h"
#include "object_find.h"
#include "object_put.h"

struct webhdfs_entry tree_entry(const struct path_status *status)
{
    uint32_t found = status->found;
    if ((found & (PATH_OBJECT | PATH_OBJECTS_BELOW)) != 0)
        return (struct webhdfs_entry){.kind = (found & PATH_OBJECT) != 0 ? ENTRY_FILE
                                                                         : ENTRY_DIRECTORY};
    if ((found & PATH_OPEN) != 0)
        return (struct webhdfs_entry){
            .kind = ENTRY_FILE, .modified_ms = status->opened_ms, .is_open = true};
    if ((found & PATH_DIRECTORY) != 0)
        return (struct webhdfs_entry){.kind = ENTRY_DIRECTORY, .is_open = true};
    return (struct webhdfs_entry){.kind = ENTRY_MISSING};
}

/* --- attempts --- */

#define PAUSE_NS_MAX IO_NS_PER_S

/* Two removals of a directory's last entries each give up because the other has locked its entry.
 * A random pause, of up to two attempts, keeps them from doing that in step for ever. */
static enum err pause_after(struct io *io, uint64_t began_ns)
{
    uint64_t random = 0;
    uint64_t now_ns = io_now_ns(io);
    io_random(io, &random, sizeof random);
    uint64_t pause_ns_max = MIN(2 * (now_ns - began_ns), PAUSE_NS_MAX);
    return io_sleep_until(io, now_ns + random % (pause_ns_max + 1));
}

enum s3_error tree_retry(struct io *io, struct webhdfs_call *call, webhdfs_operation_fn *attempt)
{
    for (unsigned i = 0; i < TREE_ATTEMPTS_MAX; i++) {
        uint64_t began_ns = io_now_ns(io);
        call->is_stale = false;
        enum s3_error error = attempt(io, call);
        if (!call->is_stale)
            return error;
        bytes_clear(&call->json);
        TRY(s3_error_from(pause_after(io, began_ns), "pause between attempts"));
    }
    return S3_FAIL_SAY(
        &call->context->failure, S3_SLOW_DOWN,
        "cannot complete the operation: other clients keep changing its paths; retry");
}

enum s3_error tree_stale(struct webhdfs_call *call)
{
    call->is_stale = true;
    return S3_FAIL(S3_PRECONDITION_FAILED, "the tree has changed");
}

enum s3_error tree_write(struct io *io, struct webhdfs_call *call, struct context *context,
                         struct path_guard *guard, inner_request_fn *write, void *argument)
{
    meta_client_set_guard(context_event_client(context), guard);
    enum s3_error error = write(io, context, argument);
    meta_client_set_guard(context_event_client(context), NULL);
    return guard->unmet != 0 ? tree_stale(call) : error;
}

/* --- without authorization --- */

enum s3_error tree_find_file(struct io *io, struct context *context,
                             const struct webhdfs_path *path, struct object **out_object)
{
    struct slice key = webhdfs_path_key(path);
    if (key.bytes == 0)
        return S3_OK;
    enum err err = meta_object_find(io, context->gateway->options.meta, context->bucket.id, key,
                                    false, out_object);
    return err == ERR_NOT_FOUND ? S3_OK : s3_error_from(err, "file lookup");
}

enum s3_error tree_has_keys(struct io *io, struct context *context, struct slice prefix,
                            bool *out_has_keys)
{
    AUTO(list_page) page = NULL;
    struct list_query query = {.bucket_id = context->bucket.id, .prefix = prefix, .max = 1};
    if (prefix.bytes <= S3_KEY_BYTES_MAX)
        TRY(s3_error_from(meta_object_list(io, context->gateway->options.meta, &query, &page),
                          "directory listing"));
    *out_has_keys = page != NULL && page->count > 0;
    return S3_OK;
}

enum s3_error tree_look(struct io *io, struct context *context, const struct webhdfs_path *path,
                        uint32_t facts, struct path_status *out_status)
{
    *out_status = (struct path_status){.key = webhdfs_path_key(path), .asked = PATH_KIND | facts};
    return s3_error_from(
        meta_paths_find(io, context->gateway->options.meta, context->bucket.id, out_status, 1),
        "path lookup");
}

enum s3_error tree_refuse_parent(struct webhdfs_call *call, const struct webhdfs_path *path,
                                 uint32_t unmet)
{
    struct webhdfs_path parent = webhdfs_path_parent(path);
    if ((unmet & PATH_BELOW_FILE) != 0)
        return webhdfs_fail(call, EXCEPTION_PARENT_NOT_DIRECTORY, "Parent is not a directory",
                            &parent);
    return webhdfs_fail(call, EXCEPTION_NOT_FOUND, "Parent does not exist", &parent);
}

/* The stamps of a key rise, so a file that began no later than `stamp` has been there since. */
enum s3_error tree_check_same_file(struct io *io, struct webhdfs_call *call,
                                   const struct object *object, uint64_t stamp)
{
    struct path_status now;
    if (stamp == 0 || stamp == object->stamp)
        return S3_OK;
    TRY(tree_look(io, call->context, &call->request.path, 0, &now));
    if ((now.found & PATH_OBJECT) != 0 && now.first_stamp <= stamp && stamp < object->stamp)
        return S3_OK;
    return webhdfs_fail(call, EXCEPTION_IO, "File has changed since it was opened",
                        &call->request.path);
}

/* --- as inner requests --- */

struct inner_request tree_request(const char *method, enum s3_operation operation,
                                  const struct webhdfs_path *path)
{
    return (struct inner_request){.method = method,
                                  .operation = operation,
                                  .bucket = webhdfs_path_bucket(path),
                                  .key = webhdfs_path_key(path)};
}

struct inner_request tree_listing(const struct webhdfs_path *path, bool is_recursive,
                                  struct s3_pair query[3])
{
    query[0] = (struct s3_pair){.name = SLICE_LITERAL("list-type"), .value = SLICE_LITERAL("2")};
    query[1] =
        (struct s3_pair){.name = SLICE_LITERAL("prefix"), .value = webhdfs_path_prefix(path)};
    query[2] = (struct s3_pair){.name = SLICE_LITERAL("delimiter"), .value = SLICE_LITERAL("/")};
    return (struct inner_request){.method = "GET",
                                  .operation = S3_OP_LIST_OBJECTS_V2,
                                  .bucket = webhdfs_path_bucket(path),
                                  .query = query,
                                  .query_count = is_recursive ? 2 : 3};
}

/* Sets the kind even if there is no object, which shows that the request was authorized. */
static enum s3_error stat_file(struct io *io, struct context *context, void *argument)
{
    struct webhdfs_entry *entry = argument;
    AUTO(object) object = NULL;
    *entry = (struct webhdfs_entry){.kind = ENTRY_FILE};
    TRY(context_find_object(io, context, false, &object));
    entry->bytes = object->bytes;
    entry->modified_ms = object->modified_ms;
    return S3_OK;
}

enum s3_error tree_stat(struct io *io, struct context *context, const struct webhdfs_path *path,
                        struct webhdfs_entry *out_entry)
{
    *out_entry = (struct webhdfs_entry){.kind = ENTRY_DIRECTORY};
    struct inner_request request = tree_request("HEAD", S3_OP_HEAD_OBJECT, path);
    if (request.bucket.bytes == 0)
        request = tree_request("GET", S3_OP_LIST_BUCKETS, path);
    else if (request.key.bytes == 0)
        request.operation = S3_OP_HEAD_BUCKET;
    if (request.key.bytes == 0)
        return inner_request_run(io, context, &request, NULL, NULL);
    enum s3_error error = inner_request_run(io, context, &request, stat_file, out_entry);
    if (error != S3_NO_SUCH_KEY && error != S3_ACCESS_DENIED)
        return error;
    bool may_read = out_entry->kind == ENTRY_FILE;

    /* A policy for "home/ann/" and below does not cover the key "home/ann". */
    struct s3_pair query[3];
    struct inner_request listing = tree_listing(path, false, query);
    TRY(inner_request_run(io, context, &listing, NULL, NULL));
    for (unsigned i = 0; i < TREE_ATTEMPTS_MAX; i++) {
        struct path_status status;
        TRY(tree_look(io, context, path, 0, &status));
        *out_entry = tree_entry(&status);
        if (out_entry->kind != ENTRY_FILE)
            return out_entry->kind == ENTRY_DIRECTORY ? S3_OK
                                                      : S3_FAIL(S3_NO_SUCH_KEY, "no such path");
        if (out_entry->is_open)
            return may_read ? S3_OK : S3_FAIL(S3_ACCESS_DENIED, "status of an open file");
        /* It is denied, or has just appeared. */
        error = inner_request_run(io, context, &request, stat_file, out_entry);
        if (error != S3_NO_SUCH_KEY)
            return error;
    }
    return S3_FAIL(S3_SLOW_DOWN, "the path keeps changing");
}

enum s3_error tree_put_marker(struct io *io, struct context *context, void *argument)
{
    (void)argument;
    AUTO_VALUE(object_draft) draft = {0};
    TRY(object_draft_read(io, context, &draft));
    draft.conditions.kind = CONDITION_ABSENT;
    enum s3_error error = object_put(io, context, &draft, NULL, &(struct object_stored){0});
    return error == S3_PRECONDITION_FAILED ? S3_OK : error;
}

/* The marker must not bring back a parent that has been removed meanwhile. */
static enum s3_error mark_existing(struct io *io, struct context *context, void *argument)
{
    struct webhdfs_call *call = argument;
    struct path_guard guard = {
        .paths = {{webhdfs_path_key(&call->request.path), .required = PATH_PARENT}}, .count = 1};
    return tree_write(io, call, context, &guard, tree_put_marker, NULL);
}

static enum s3_error mark_parent(struct io *io, struct webhdfs_call *call, inner_request_fn *put,
                                 bool *out_is_marked)
{
    struct webhdfs_path parent = webhdfs_path_parent(&call->request.path);
    struct inner_request request = tree_request("PUT", S3_OP_PUT_OBJECT, &parent);
    request.key = webhdfs_path_prefix(&parent);
    request.conditions.kind = CONDITION_ABSENT;
    enum s3_error error = inner_request_run_aside(io, call->context, &request, put, call);
    *out_is_marked = error == S3_OK;
    if (error != S3_ACCESS_DENIED && error != S3_QUOTA_EXCEEDED && error != S3_INSUFFICIENT_STORAGE)
        return error;
    s3_failure_deinit(&call->context->failure);
    return S3_OK;
}

enum s3_error tree_remove(struct io *io, struct webhdfs_call *call, uint32_t found,
                          struct path_guard *guard, inner_request_fn *write, void *argument)
{
    struct context *context = call->context;
    bool is_kept = (found & PATH_SIBLINGS) != 0;
    if (!is_kept)
        TRY(mark_parent(io, call, mark_existing, &is_kept));
    if (is_kept) {
        guard->paths[0].required |= PATH_SIBLINGS;
        return tree_write(io, call, context, guard, write, argument);
    }
    /* The removal may make room for the marker, or the siblings may go at the same time. */
    struct path_status after;
    TRY(tree_write(io, call, context, guard, write, argument));
    TRY(tree_look(io, context, &call->request.path, PATH_SIBLINGS | PATH_BELOW_FILE, &after));
    return (after.found & (PATH_SIBLINGS | PATH_BELOW_FILE)) != 0
               ? S3_OK
               : mark_parent(io, call, tree_put_marker, &is_kept);
}
