/* The XML API for objects and listings. The documents of multipart uploads are those of S3. */
#include "base/mem.h"
#include "dispatch.h"
#include "elements.h"
#include "gcs_metadata.h"
#include "gcs_operations.h"
#include "gcs_resource.h"
#include "gcs_write.h"
#include "multipart.h"
#include "multipart_complete.h"
#include "upload_text.h"
#include "xml_body.h"

#include <inttypes.h>

#define IF "x-goog-if-generation-match x-goog-if-metageneration-match"
#define HASHES "content-md5 x-goog-hash"
/* Clients repeat these in all requests of a multipart upload. */
#define NEW_OBJECT                                                                                 \
    "content-encoding x-goog-acl x-goog-custom-time x-goog-storage-class " GCS_META_PREFIX "*"
#define SOURCE "x-goog-copy-source"
#define IF_SOURCE                                                                                  \
    "x-goog-copy-source-if-generation-match x-goog-copy-source-if-metageneration-match "           \
    "x-goog-copy-source-if-match x-goog-copy-source-if-none-match "                                \
    "x-goog-copy-source-if-modified-since x-goog-copy-source-if-unmodified-since"
#define COPY SOURCE " " SOURCE "-generation " IF_SOURCE " x-goog-metadata-directive"

/* --- new objects --- */

static void set_member(json_t *resource, const char *name, struct slice value)
{
    if (value.data != NULL)
        (void)json_object_set_new(resource, name, gcs_string(value));
}

/* By way of the resource that the headers stand for. */
static enum s3_error read_write(struct gcs_call *call, struct gcs_write *write)
{
    call->request = json_object();
    for (const struct gcs_metadata_field *field = gcs_metadata_fields; field->member; field++)
        set_member(call->request, field->member, gcs_header(call, field->header));
    set_member(call->request, "storageClass", gcs_header(call, "x-goog-storage-class"));
    gcs_metadata_add_headers(call, call->request);
    *write = (struct gcs_write){.call = call, .bucket = call->bucket, .key = call->key};
    TRY(gcs_hashes_add_headers(call, &write->hashes));
    return gcs_write_read(write, call->request);
}

static enum s3_error put_object(struct io *io, struct gcs_call *call)
{
    AUTO_VALUE(gcs_write) write = {0};
    TRY(read_write(call, &write));
    TRY(gcs_write_put(io, &write, call->body));
    gcs_resource_identity_headers(call->response, call->context->exchange);
    return context_respond_empty(io, call->context, 200);
}

/* The source is the path of a URI, in which a plus is literal. S3 would read it as a space. */
static enum s3_error parse_source(struct gcs_call *call, struct bytes *arena,
                                  struct s3_copy_source *out_source)
{
    struct slice path = gcs_header(call, SOURCE);
    AUTO_VALUE(bytes) escaped = {.max = 3 * path.bytes + 1};
    for (size_t i = 0; i < path.bytes; i++)
        bytes_append(&escaped,
                     path.data[i] == '+' ? SLICE_LITERAL("%2B") : slice_of(path.data + i, 1));
    arena->max = escaped.max;
    return s3_copy_source_parse(bytes_slice(&escaped), arena, &call->context->failure, out_source);
}

static enum s3_error copy_object(struct io *io, struct gcs_call *call)
{
    struct context *context = call->context;
    struct slice directive = gcs_header(call, "x-goog-metadata-directive");
    AUTO_VALUE(bytes) arena = {0};
    AUTO_VALUE(gcs_write) write = {0};
    struct s3_copy_source source;
    struct gcs_number generation;
    if (directive.bytes > 0 && !gcs_list_has("COPY REPLACE", directive))
        return GCS_INVALID(call, "x-goog-metadata-directive must be COPY or REPLACE.");
    TRY(parse_source(call, &arena, &source));
    if (source.version_id.data != NULL)
        return GCS_INVALID(call, "Name the version of the source in " SOURCE "-generation.");
    TRY(gcs_number_parse(call, SOURCE "-generation", gcs_header(call, SOURCE "-generation"),
                         &generation));
    TRY(read_write(call, &write));
    write.has_metadata = gcs_list_has("REPLACE", directive);
    TRY(gcs_write_copy(
        io, &write, (struct gcs_read){source.bucket, source.key, .generation = generation.value}));
    gcs_resource_identity_headers(call->response, context->exchange);
    AUTO_VALUE(bytes) document = {.max = CONTEXT_DOCUMENT_BYTES_MAX};
    AUTO_STRING etag = mem_format("\"%.*s\"", SLICE_PRINT(gcs_member(call->response, "etag")));
    struct xml_writer xml = xml_document(&document, "CopyObjectResult", false);
    xml_element(&xml, "LastModified", gcs_member(call->response, "timeCreated"));
    xml_element_text(&xml, "ETag", etag);
    xml_finish(&xml);
    return context_respond_xml(io, context, 200, &document);
}

static enum s3_error begin_resumable(struct io *io, struct gcs_call *call)
{
    AUTO_VALUE(gcs_write) write = {0};
    if (!gcs_list_has("start", gcs_header(call, "x-goog-resumable")))
        return gcs_refuse(call, "request", SLICE_LITERAL("POST without x-goog-resumable: start"));
    TRY(read_write(call, &write));
    return gcs_write_begin_resumable(io, &write, 201);
}

static enum s3_error delete_object(struct io *io, struct gcs_call *call)
{
    TRY(gcs_object_delete(io, call));
    return context_respond_empty(io, call->context, 204);
}

/* --- multipart uploads --- */

static enum s3_error create_upload(struct io *io, struct context *context, void *write)
{
    AUTO_VALUE(object_draft) draft = {0};
    uint64_t id = 0;
    TRY(gcs_write_draft(io, write, &draft));
    TRY(multipart_create(io, context, &draft, &id));
    AUTO_VALUE(bytes) document = {.max = CONTEXT_DOCUMENT_BYTES_MAX};
    struct xml_writer xml = xml_document(&document, "InitiateMultipartUploadResult", true);
    xml_element_text(&xml, "Bucket", context->bucket.name);
    xml_element(&xml, "Key", s3_request_key(context->request));
    xml_element_text(&xml, "UploadId", upload_text_of(id).text);
    xml_finish(&xml);
    return context_respond_xml(io, context, 200, &document);
}

static enum s3_error begin_upload(struct io *io, struct gcs_call *call)
{
    AUTO_VALUE(gcs_write) write = {0};
    TRY(read_write(call, &write));
    struct inner_request request = gcs_write_request(&write, S3_OP_CREATE_MULTIPART_UPLOAD);
    return inner_request_run(io, call->context, &request, create_upload, &write);
}

/* The S3 request with the same method, parameters and body. */
static enum s3_error run_on_upload(struct io *io, struct gcs_call *call,
                                   struct inner_request request, inner_request_fn *run,
                                   void *argument)
{
    static const char *const names[] = {
        "uploadId",  "partNumber",    "max-parts",  "part-number-marker", "prefix",
        "delimiter", "encoding-type", "key-marker", "upload-id-marker",   "max-uploads"};
    enum { COUNT = sizeof names / sizeof names[0] };
    struct s3_pair query[COUNT + 1] = {
        [COUNT] = {SLICE_LITERAL("uploads"), .value = SLICE_LITERAL("")}};
    for (size_t i = 0; i < COUNT; i++)
        query[i] =
            (struct s3_pair){slice_of_text(names[i]), .value = gcs_parameter(call, names[i])};
    AUTO_STRING method = slice_to_text(call->head->method);
    request.method = method;
    request.bucket = call->bucket;
    request.key = call->key;
    request.query = query;
    request.query_count = request.operation == S3_OP_LIST_MULTIPART_UPLOADS ? COUNT + 1 : COUNT;
    request.body = call->body;
    return inner_request_run(io, call->context, &request, run, argument);
}

static enum s3_error store_part(struct io *io, struct context *context, void *argument)
{
    (void)argument;
    uint32_t number = 0;
    AUTO(upload) upload = NULL;
    AUTO_VALUE(encryption) encryption = {0};
    struct object_stored part;
    TRY(multipart_part_number(context, &number));
    TRY(multipart_find(io, context, &upload));
    TRY(encryption_open_upload(io, context, upload, ENCRYPTION_NEED_DATA, &encryption));
    TRY(multipart_put_part(io, context, upload, &encryption, number, &part));
    struct gcs_hashes hashes = gcs_hashes_of(&part.etag, &part.checksum, part.bytes,
                                             encryption_hides_digests(&encryption));
    gcs_hashes_to_response(&hashes, context->exchange);
    context_etag_header(context, &part.etag);
    return context_respond_empty(io, context, 200);
}

static enum s3_error put_part(struct io *io, struct gcs_call *call)
{
    struct gcs_hashes hashes = {0};
    struct s3_header headers[2];
    TRY(gcs_hashes_add_headers(call, &hashes));
    gcs_hashes_to_inner(&hashes, headers);
    struct inner_request request = {
        .operation = S3_OP_UPLOAD_PART, .headers = headers, .header_count = 2};
    return run_on_upload(io, call, request, store_part, NULL);
}

static enum s3_error commit_upload(struct io *io, struct context *context, void *preconditions)
{
    AUTO(body_parser) parser = NULL;
    AUTO_VALUE(multipart_result) result = {0};
    const struct body *body = NULL;
    TRY(xml_body_read(io, context, BODY_COMPLETE_MULTIPART, &parser, &body));
    TRY(gcs_preconditions_pin(io, context, preconditions, false));
    TRY(gcs_written(multipart_complete(io, context, &body->complete, &result)));
    const struct object_stored *stored = &result.stored;
    struct gcs_hashes hashes = gcs_hashes_of(&stored->etag, &stored->checksum, stored->bytes, true);
    gcs_hashes_to_response(&hashes, context->exchange);
    exchange_header_format(context->exchange, "x-goog-generation", "%" PRIu64,
                           stored->written.stamp);
    AUTO_VALUE(bytes) document = {.max = CONTEXT_DOCUMENT_BYTES_MAX};
    struct xml_writer xml = xml_document(&document, "CompleteMultipartUploadResult", true);
    xml_element_text(&xml, "Bucket", context->bucket.name);
    xml_element(&xml, "Key", s3_request_key(context->request));
    element_object_etag(&xml, &stored->etag);
    xml_finish(&xml);
    return context_respond_xml(io, context, 200, &document);
}

static enum s3_error complete_upload(struct io *io, struct gcs_call *call)
{
    static const char *const passed[] = {"content-md5", NULL};
    struct gcs_preconditions preconditions;
    TRY(gcs_preconditions_read(call, "if", &preconditions));
    struct inner_request request = {.operation = S3_OP_COMPLETE_MULTIPART_UPLOAD,
                                    .passed = passed,
                                    .conditions = gcs_conditions_of(&preconditions)};
    return run_on_upload(io, call, request, commit_upload, &preconditions);
}

static enum s3_error abort_upload(struct io *io, struct gcs_call *call)
{
    struct inner_request request = {.operation = S3_OP_ABORT_MULTIPART_UPLOAD};
    return run_on_upload(io, call, request, dispatch_handle, NULL);
}

static enum s3_error list_parts(struct io *io, struct gcs_call *call)
{
    struct inner_request request = {.operation = S3_OP_LIST_PARTS};
    return run_on_upload(io, call, request, dispatch_handle, NULL);
}

static enum s3_error list_uploads(struct io *io, struct gcs_call *call)
{
    struct inner_request request = {.operation = S3_OP_LIST_MULTIPART_UPLOADS};
    return run_on_upload(io, call, request, dispatch_handle, NULL);
}

/* --- buckets --- */

static enum s3_error list_buckets(struct io *io, struct gcs_call *call)
{
    struct s3_pair prefix = {SLICE_LITERAL("prefix"), .value = gcs_parameter(call, "prefix")};
    struct inner_request request = {
        .method = "GET", .operation = S3_OP_LIST_BUCKETS, .query = &prefix, .query_count = 1};
    return inner_request_run(io, call->context, &request, dispatch_handle, NULL);
}

static enum s3_error head_bucket(struct io *io, struct gcs_call *call)
{
    TRY(gcs_bucket_get(io, call));
    return context_respond_empty(io, call->context, 200);
}

/* --- routes; the first that matches applies --- */

struct route {
    const char *methods;  /* NULL ends a table */
    const char *selector; /* a parameter or x-goog header that the call must have, or NULL */
    gcs_operation_fn *run;
    const char *parameters, *headers; /* see gcs_call_check */
};

static const struct route service_routes[] = {{"GET", .run = list_buckets}, {0}};

static const struct route bucket_routes[] = {
    {"GET", "uploads", list_uploads, "uploads key-marker upload-id-marker", NULL},
    {"GET", NULL, gcs_xml_list, "versions generation-marker", NULL},
    {"HEAD", .run = head_bucket},
    {0},
};

static const struct route object_routes[] = {
    {"POST", "uploads", begin_upload, "uploads", NEW_OBJECT},
    {"PUT", "uploadId", put_part, "uploadId partNumber", NEW_OBJECT " " HASHES},
    {"POST", "uploadId", complete_upload, "uploadId", NEW_OBJECT " content-md5 " IF},
    {"DELETE", "uploadId", abort_upload, "uploadId", NEW_OBJECT},
    {"GET", "uploadId", list_parts, "uploadId max-parts part-number-marker", NULL},
    {"GET HEAD", NULL, gcs_object_download,
     "generation response-content-type response-content-disposition", GCS_READ_HEADERS " " IF},
    {"PUT", SOURCE, copy_object, NULL, NEW_OBJECT " " COPY " " IF},
    {"PUT", NULL, put_object, NULL, NEW_OBJECT " " HASHES " " IF},
    {"POST", NULL, begin_resumable, NULL, NEW_OBJECT " x-goog-hash x-goog-resumable " IF},
    {"DELETE", NULL, delete_object, "generation", IF},
    {0},
};

static bool is_selected(const struct gcs_call *call, const char *selector)
{
    if (selector == NULL)
        return true;
    return gcs_list_has("x-goog-*", slice_of_text(selector))
               ? gcs_header(call, selector).data != NULL
               : gcs_has_parameter(call, selector);
}

enum s3_error gcs_xml_run(struct io *io, struct gcs_call *call)
{
    struct slice key = slice_skip(call->path, 1);
    TRY(gcs_decode_path(call, slice_take_field(&key, '/'), &call->bucket));
    TRY(gcs_decode_path(call, key, &call->key));
    const struct route *route = call->key.bytes > 0      ? object_routes
                                : call->bucket.bytes > 0 ? bucket_routes
                                                         : service_routes;
    for (; route->methods != NULL; route++) {
        if (gcs_names(route->methods, call->head->method) && is_selected(call, route->selector)) {
            TRY(gcs_call_check(call, route->parameters, route->headers));
            return route->run(io, call);
        }
    }
    return S3_FAIL_SAY(&call->context->failure, S3_NOT_IMPLEMENTED,
                       "This request of the XML API is not supported; use the "
                       "JSON API under /storage/v1/, or S3.");
}
