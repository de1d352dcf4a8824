/* OPEN and GETFILEBLOCKLOCATIONS. */
#include "webhdfs_tree.h"

#include "base/compare.h"
#include "meta/pack.h"
#include "object_download.h"
#include "object_find.h"
#include "storaged/locate.h"

#include <inttypes.h>

enum { EXTENTS_MIN = 4, EXTENTS_MAX = 256 }; /* of a page; they double */

/* `run_open` responds for an open file, which is empty. */
static enum s3_error run_on_file(struct io *io, struct webhdfs_call *call,
                                 struct inner_request request, inner_request_fn *run,
                                 inner_request_fn *run_open)
{
    struct context *context = call->context;
    if (request.key.bytes == 0)
        return webhdfs_fail(call, EXCEPTION_NOT_FOUND, "Path is not a file", &call->request.path);
    enum s3_error error = inner_request_run(io, context, &request, run, call);
    if ((error != S3_NO_SUCH_KEY && error != S3_ACCESS_DENIED) || call->stamp != 0)
        return error;
    struct webhdfs_entry entry;
    error = tree_stat(io, context, &call->request.path, &entry);
    if (error != S3_NO_SUCH_KEY && error != S3_ACCESS_DENIED)
        TRY(error);
    /* Otherwise the file has just been closed, or this repeats the error. */
    bool is_open = error == S3_OK && entry.kind == ENTRY_FILE && entry.is_open;
    return inner_request_run(io, context, &request, is_open ? run_open : run, call);
}

/* The part of the object that `offset` and `length` select. Beyond the end it is empty: after an
 * error there, Hadoop's stream would report the end of the file at every position. */
static struct range select_range(const struct webhdfs_request *request, const struct object *object)
{
    uint64_t offset = request->offset < object->bytes ? request->offset : object->bytes;
    uint64_t rest = object->bytes - offset;
    return (struct range){offset, request->length < rest ? request->length : rest};
}

/* --- OPEN --- */

static enum s3_error find_opened(struct io *io, struct webhdfs_call *call,
                                 struct object **out_object)
{
    const struct webhdfs_request *request = &call->request;
    AUTO(object) object = NULL;
    TRY(context_find_object(io, call->context, request->has_data, &object));
    TRY(tree_check_same_file(io, call, object, call->stamp));
    *out_object = TAKE(object);
    return S3_OK;
}

static enum s3_error redirect_read(struct io *io, struct context *context, void *argument)
{
    (void)context;
    struct webhdfs_call *call = argument;
    AUTO(object) object = NULL;
    TRY(find_opened(io, call, &object));
    call->stamp = object->stamp;
    call->has_blocks = !object_is_small(object);
    return webhdfs_redirect(io, call);
}

static enum s3_error redirect_open(struct io *io, struct context *context, void *call)
{
    (void)context;
    return webhdfs_redirect(io, call);
}

static enum s3_error select_file(struct io *io, struct context *context, void *argument,
                                 struct download *download)
{
    struct webhdfs_call *call = argument;
    TRY(find_opened(io, call, &download->object));
    download->range = select_range(&call->request, download->object);
    return encryption_open_object(io, context, download->object, ENCRYPTION_NEED_DATA,
                                  &download->encryption);
}

/* A file is only bytes: a client would act on a stored Content-Type or Content-Encoding. */
static enum s3_error describe_file(struct io *io, struct context *context, void *call,
                                   const struct download *download)
{
    (void)io;
    (void)call;
    (void)download;
    exchange_reset_answer(context->exchange);
    exchange_header_text(context->exchange, "Content-Type", "application/octet-stream");
    exchange_header_text(context->exchange, "X-Content-Type-Options", "nosniff");
    exchange_header_text(context->exchange, "Cache-Control", "no-store");
    return S3_OK;
}

static enum s3_error send_file(struct io *io, struct context *context, void *call)
{
    static const struct download_steps steps = {select_file, describe_file};
    return object_download(io, context, &steps, call);
}

static enum s3_error send_open(struct io *io, struct context *context, void *call)
{
    TRY(describe_file(io, context, call, NULL));
    return context_respond_empty(io, context, 200);
}

enum s3_error webhdfs_open(struct io *io, struct webhdfs_call *call)
{
    const struct webhdfs_path *path = &call->request.path;
    /* The first step is logged as a HeadObject, so that each read counts once. */
    return call->request.has_data
               ? run_on_file(io, call, tree_request("GET", S3_OP_GET_OBJECT, path), send_file,
                             send_open)
               : run_on_file(io, call, tree_request("HEAD", S3_OP_HEAD_OBJECT, path), redirect_read,
                             redirect_open);
}

/* --- GETFILEBLOCKLOCATIONS --- */

#define LOCATIONS_START "{\"BlockLocations\":{\"BlockLocation\":["

/* "HOST" of "HOST:PORT" or "[HOST]:PORT", where the port may be absent. */
static struct slice host_of(struct slice address)
{
    bool is_ipv6 = slice_starts_with(address, SLICE_LITERAL("["));
    address = slice_skip(address, is_ipv6);
    return slice_first(address, slice_find(address, is_ipv6 ? ']' : ':'));
}

enum host_form { FORM_HOST, FORM_ADDRESS, FORM_TOPOLOGY, FORM_STORAGE_TYPE };

static void write_hosts(struct webhdfs_call *call, const char *name, enum host_form form,
                        const struct block_hosts *hosts, struct slice own_address)
{
    AUTO_VALUE(bytes) text = {.max = 2 * (size_t)STORAGE_HOST_NAME_BYTES + own_address.bytes};
    bytes_append_format(&call->json, ",\"%s\":[", name);
    for (uint32_t i = 0; i < hosts->count; i++) {
        struct slice address =
            hosts->names[i] != NULL ? slice_of_text(hosts->names[i]) : own_address;
        bytes_clear(&text);
        bytes_append_text(&text, form == FORM_TOPOLOGY ? "/default-rack/" : "");
        bytes_append(&text, form == FORM_STORAGE_TYPE ? SLICE_LITERAL("DISK")
                            : form == FORM_HOST       ? host_of(address)
                                                      : address);
        bytes_append_text(&call->json, i > 0 ? "," : "");
        webhdfs_json_string(call, bytes_slice(&text));
    }
    bytes_append_byte(&call->json, ']');
}

/* `block` is NULL for a small file, which is not worth moving a task for. */
static enum s3_error write_location(struct io *io, struct webhdfs_call *call, struct range range,
                                    const struct block_ref *block, uint64_t *count)
{
    struct block_hosts hosts = {.count = 0};
    struct slice own_address = slice_of_text(call->hosts.own_address);
    if (call->hosts.own_address == NULL)
        TRY(webhdfs_authority(call, &own_address));
    enum err err = block == NULL ? OK
                                 : storage_locate_block(io, call->context->gateway->options.storage,
                                                        block, &hosts);
    if (err != ERR_NOT_FOUND)
        TRY(s3_error_from(err, "block location"));
    TRY(webhdfs_json_element(io, call, count));
    bytes_append_format(&call->json,
                        "{\"offset\":%" PRIu64 ",\"length\":%" PRIu64
                        ",\"corrupt\":false,\"cachedHosts\":[]",
                        range.offset, range.bytes);
    write_hosts(call, "hosts", FORM_HOST, &hosts, own_address);
    write_hosts(call, "names", FORM_ADDRESS, &hosts, own_address);
    write_hosts(call, "topologyPaths", FORM_TOPOLOGY, &hosts, own_address);
    write_hosts(call, "storageTypes", FORM_STORAGE_TYPE, &hosts, own_address);
    bytes_append_byte(&call->json, '}');
    return S3_OK;
}

static enum s3_error write_blocks(struct io *io, struct webhdfs_call *call,
                                  const struct object *object, struct range range)
{
    uint64_t count = 0;
    if (object_is_small(object))
        return write_location(io, call, (struct range){0, object->bytes}, NULL, &count);
    for (uint64_t at = range.offset, end = at + range.bytes; at < end;) {
        AUTO(extent_page) page = NULL;
        enum err err =
            meta_object_extents(io, call->context->gateway->options.meta, object, at,
                                (uint32_t)MIN(EXTENTS_MIN + count, (uint64_t)EXTENTS_MAX), &page);
        if (err == ERR_STALE || (err == OK && page->count == 0))
            return S3_FAIL(S3_SLOW_DOWN, "the object was overwritten");
        TRY(s3_error_from(err, "object extents"));
        for (uint32_t i = 0; i < page->count && at < end; i++) {
            const struct extent *extent = &page->extents[i];
            TRY(write_location(io, call, (struct range){extent->offset, extent->bytes},
                               &extent->ref, &count));
            at = extent->offset + extent->bytes;
        }
    }
    return S3_OK;
}

static enum s3_error send_locations(struct io *io, struct context *context, void *argument)
{
    struct webhdfs_call *call = argument;
    AUTO(object) object = NULL;
    TRY(context_find_object(io, context, false, &object));
    struct range range = select_range(&call->request, object);
    bytes_append_text(&call->json, LOCATIONS_START);
    if (range.bytes > 0)
        TRY(write_blocks(io, call, object, range));
    return webhdfs_respond_json(io, call, "]}}");
}

static enum s3_error send_no_locations(struct io *io, struct context *context, void *call)
{
    (void)context;
    return webhdfs_respond_json(io, call, LOCATIONS_START "]}}");
}

enum s3_error webhdfs_get_block_locations(struct io *io, struct webhdfs_call *call)
{
    return run_on_file(io, call, tree_request("HEAD", S3_OP_HEAD_OBJECT, &call->request.path),
                       send_locations, send_no_locations);
}
