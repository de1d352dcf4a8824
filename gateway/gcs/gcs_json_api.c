/* The routes of the JSON API. */
#include "gcs_fields.h"
#include "gcs_operations.h"
#include "gzip_reader.h"
#include "s3/chunked.h"

#define IF "ifGenerationMatch ifGenerationNotMatch ifMetagenerationMatch ifMetagenerationNotMatch"
#define IF_SOURCE                                                                                  \
    "ifSourceGenerationMatch ifSourceGenerationNotMatch ifSourceMetagenerationMatch "              \
    "ifSourceMetagenerationNotMatch"
#define READ "generation softDeleted " IF
#define COPY "sourceGeneration destinationPredefinedAcl " IF " " IF_SOURCE
#define BUCKETS "/storage/v1/b"
#define OBJECT BUCKETS "/{bucket}/o/{key}"
#define UPLOAD "/upload" BUCKETS "/{bucket}/o"
#define DESTINATION "/b/{destination_bucket}/o/{destination_key}"

struct route {
    const char *methods, *path;
    const char *selector; /* a parameter that the call must have, or NULL */
    gcs_operation_fn *run;
    const char *parameters, *headers; /* see gcs_call_check */
    bool is_batchable;
};

/* The first that matches applies. */
static const struct route routes[] = {
    {"GET", BUCKETS, .run = gcs_bucket_list,
     .parameters = "project prefix maxResults pageToken softDeleted returnPartialSuccess"},
    {"POST", BUCKETS, .run = gcs_bucket_insert, .is_batchable = true,
     .parameters = "project predefinedAcl predefinedDefaultObjectAcl enableObjectRetention"},
    {"GET", BUCKETS "/{bucket}", .run = gcs_bucket_get, .is_batchable = true,
     .parameters = "softDeleted"},
    {"GET", BUCKETS "/{bucket}/storageLayout", .run = gcs_bucket_layout, .is_batchable = true},
    {"PATCH", BUCKETS "/{bucket}", .run = gcs_bucket_patch, .is_batchable = true},
    {"DELETE", BUCKETS "/{bucket}", .run = gcs_bucket_delete, .is_batchable = true},
    {"GET", BUCKETS "/{bucket}/o", .run = gcs_object_list,
     .parameters = "prefix delimiter startOffset endOffset maxResults pageToken versions "
                   "includeTrailingDelimiter includeFoldersAsPrefixes softDeleted"},
    {"GET HEAD", "/download" OBJECT, .run = gcs_object_download, .parameters = READ,
     .headers = GCS_READ_HEADERS},
    {"GET HEAD", OBJECT, "alt=media", gcs_object_download, READ, .headers = GCS_READ_HEADERS},
    {"GET", OBJECT, .run = gcs_object_get, .is_batchable = true, .parameters = READ,
     .headers = "if-match if-none-match"},
    {"PATCH", OBJECT, .run = gcs_object_patch, .is_batchable = true,
     .parameters = "generation overrideUnlockedRetention " IF},
    {"PUT", OBJECT, .run = gcs_object_update, .is_batchable = true,
     .parameters = "generation overrideUnlockedRetention " IF},
    {"DELETE", OBJECT, .run = gcs_object_delete, .is_batchable = true,
     .parameters = "generation " IF},
    {"POST", OBJECT "/compose", .run = gcs_object_compose, .is_batchable = true,
     .parameters = "destinationPredefinedAcl ifGenerationMatch ifMetagenerationMatch"},
    {"POST", OBJECT "/copyTo" DESTINATION, .run = gcs_object_copy, .is_batchable = true,
     .parameters = COPY},
    {"POST", OBJECT "/rewriteTo" DESTINATION, .run = gcs_object_rewrite, .is_batchable = true,
     .parameters = COPY " maxBytesRewrittenPerCall"},
    {"POST", OBJECT "/moveTo/o/{destination_key}", .run = gcs_object_move, .is_batchable = true,
     .parameters = "ifGenerationMatch ifSourceGenerationMatch"},
    {"PUT POST", UPLOAD, "upload_id", gcs_resumable_continue, "uploadType upload_id",
     .headers = "content-range x-goog-hash"},
    {"DELETE", UPLOAD, "upload_id", gcs_resumable_cancel, .parameters = "uploadType upload_id"},
    {"POST", UPLOAD, .run = gcs_object_insert, .headers = "content-md5 x-goog-hash x-goog-meta-*",
     .parameters = "uploadType name contentEncoding predefinedAcl " IF},
    {"POST", "/batch/storage/v1", .run = gcs_batch},
    {"POST", "/batch", .run = gcs_batch},
};

/* gsutil begins its resumable uploads there. */
static struct slice without_alias(struct slice path)
{
    return slice_starts_with(path, SLICE_LITERAL("/resumable/upload/"))
               ? slice_skip(path, strlen("/resumable"))
               : path;
}

bool gcs_is_json_target(struct slice target)
{
    return gcs_list_has("/storage/v1/* /upload/storage/v1/* /download/storage/v1/* "
                        "/batch/storage/v1 /batch",
                        without_alias(slice_take_field(&target, '?')));
}

enum { NAMES_MAX = 4 };

/* The segments that stand for {bucket}, {key}, {destination_bucket} and {destination_key} go to
 * `out_names` in this order. */
static bool path_matches(struct slice pattern, struct slice path, struct slice out_names[NAMES_MAX])
{
    bool ends_with_slash = path.bytes > 0 && path.data[path.bytes - 1] == '/';
    bool is_name = false;
    while (pattern.bytes > 0) {
        struct slice wanted = slice_take_field(&pattern, '/');
        struct slice segment = slice_take_field(&path, '/');
        is_name = slice_starts_with(wanted, SLICE_LITERAL("{"));
        if (is_name ? segment.bytes == 0 : !slice_equal(wanted, segment))
            return false;
        if (is_name)
            out_names[2 * gcs_list_has("{destination_*", wanted) +
                      gcs_names("{key} {destination_key}", wanted)] = segment;
    }
    return path.bytes == 0 && !(is_name && ends_with_slash);
}

static bool is_selected(const struct gcs_call *call, const char *selector)
{
    struct slice value = slice_of_text(selector);
    struct slice name = slice_take_field(&value, '=');
    for (uint32_t i = 0; i < call->parameter_count; i++)
        if (slice_equal(call->parameters[i].name, name))
            return value.bytes == 0 || slice_equal_nocase(call->parameters[i].value, value);
    return selector == NULL;
}

static bool selects_crc(const json_t *selection)
{
    if (!json_is_object(selection))
        return selection != NULL;
    return json_object_get(selection, "crc32c") != NULL ||
           selects_crc(json_object_get(selection, "*")) ||
           selects_crc(json_object_get(selection, "items")) ||
           selects_crc(json_object_get(selection, "resource"));
}

/* Here Content-Encoding is that of the request. In the XML API it is that of the object, and
 * clients may repeat it in the session that they have begun there. */
static enum s3_error run_decoded(struct io *io, struct gcs_call *call, const struct route *route)
{
    struct slice encoding = gcs_header(call, "content-encoding");
    if (encoding.bytes == 0 || call->body.bytes == 0 || gcs_list_has("identity", encoding) ||
        is_selected(call, GCS_XML_SESSION))
        return route->run(io, call);
    if (!gcs_list_has("gzip x-gzip", encoding) || call->is_batched)
        return gcs_refuse(call, "Content-Encoding", encoding);
    AUTO_VALUE(gzip_reader)
    reader = {.context = call->context, .source = call->body, .bytes_max = S3_BODY_BYTES_MAX};
    call->body = gzip_content(&reader);
    enum s3_error error = route->run(io, call);
    call->body = reader.source;
    return error;
}

static enum s3_error run(struct io *io, struct gcs_call *call, const struct route *route,
                         const struct slice names[NAMES_MAX])
{
    struct slice *decoded[NAMES_MAX] = {&call->bucket, &call->key, &call->destination_bucket,
                                        &call->destination_key};
    for (unsigned i = 0; i < NAMES_MAX; i++)
        TRY(gcs_decode_path(call, names[i], decoded[i]));
    if (call->is_batched && !route->is_batchable)
        return GCS_INVALID(call, "A batch cannot contain uploads, downloads, listings or batches.");
    TRY(gcs_call_check(call, route->parameters, route->headers));
    if (route->run != gcs_object_download && is_selected(call, "alt=media"))
        return gcs_refuse(call, "parameter", SLICE_LITERAL("alt=media"));
    json_auto_t *selection = NULL;
    struct slice fields = gcs_parameter(call, "fields");
    if (fields.bytes > 0 && !gcs_fields_parse(fields, &selection))
        return GCS_INVALID(call, "The value of fields is malformed.");
    call->omits_crc =
        selection != NULL && !selects_crc(selection) && route->run != gcs_object_download;
    TRY(run_decoded(io, call, route));
    if (selection != NULL && call->response != NULL)
        gcs_fields_apply(selection, call->response);
    return S3_OK;
}

enum s3_error gcs_json_run(struct io *io, struct gcs_call *call)
{
    struct slice method = call->head->method;
    struct slice override = gcs_header(call, "x-http-method-override");
    if (override.bytes > 0 && slice_equal_text(method, "POST"))
        method = override;
    for (size_t i = 0; i < sizeof routes / sizeof routes[0]; i++) {
        const struct route *route = &routes[i];
        struct slice names[NAMES_MAX] = {0};
        if (gcs_list_has(route->methods, method) &&
            path_matches(slice_of_text(route->path), without_alias(call->path), names) &&
            is_selected(call, route->selector))
            return run(io, call, route, names);
    }
    /* Not 404, which clients take for a missing object. */
    return S3_FAIL_SAY(&call->context->failure, S3_NOT_IMPLEMENTED,
                       "This method of the JSON API is not supported: %.*s %.*s",
                       SLICE_PRINT(slice_first(method, S3_METHOD_BYTES_MAX)),
                       SLICE_PRINT(slice_first(call->path, 200)));
}
