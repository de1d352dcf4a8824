/* See remote_result.h. Source: the responses in the S3 API Reference. */
#include "remote_result.h"

#include "base/array.h"
#include "base/md5.h"
#include "base/mem.h"
#include "base/text.h"
#include "s3/json_fields.h"

#include <inttypes.h>
#include <stdio.h>

/* --- operations --- */

static const struct route {
    const char *method, *subresource, *requirement;
    enum s3_operation operation;
    enum s3_scope scope;
} ROUTES[] = {
#define X(name, text, method, scope, subresource, requirement)                                     \
    {#method, subresource, requirement, name, scope},
    S3_OPERATION_LIST(X)
#undef X
};

static bool has_name(struct slice list, uint8_t separator, uint8_t end_of_name, const char *name)
{
    while (list.bytes > 0) {
        struct slice item = slice_take_field(&list, separator);
        if (slice_equal_nocase(slice_take_field(&item, end_of_name), slice_of_text(name)))
            return true;
    }
    return false;
}

bool remote_request_has(const struct remote_request *request, const char *name)
{
    return has_name(slice_of_text(request->query), '&', '=', name) ||
           has_name(request->headers, '\n', ':', name);
}

enum s3_operation remote_request_operation(const struct remote_request *request)
{
    enum s3_scope scope = slice_of_text(request->key).bytes > 0      ? S3_SCOPE_OBJECT
                          : slice_of_text(request->bucket).bytes > 0 ? S3_SCOPE_BUCKET
                                                                     : S3_SCOPE_SERVICE;
    enum s3_operation plain = S3_OP_NONE;
    for (size_t i = 0; i < COUNT_OF(ROUTES) && request->admin_operation == NULL; i++) {
        const struct route *route = &ROUTES[i];
        if (route->scope != scope || strcmp(route->method + strlen("S3_"), request->method) != 0 ||
            (route->requirement[0] != '\0' && !remote_request_has(request, route->requirement)))
            continue;
        if (route->subresource[0] == '\0' && plain == S3_OP_NONE)
            plain = route->operation;
        else if (route->subresource[0] != '\0' && remote_request_has(request, route->subresource))
            return route->operation;
    }
    return plain;
}

/* --- documents --- */

static const struct document {
    const char *root;
    const char *part;  /* an element that it must have */
    const char *field; /* one that must have a text */
    const char *next;  /* of a listing: the field that it must have if it is truncated */
} DOCUMENTS[S3_OP_END] = {
    [S3_OP_LIST_BUCKETS] = {"ListAllMyBucketsResult", .part = "Buckets"},
    [S3_OP_LIST_OBJECTS] = {"ListBucketResult", .field = "IsTruncated"},
    [S3_OP_LIST_OBJECTS_V2] = {"ListBucketResult", .next = "NextContinuationToken"},
    [S3_OP_LIST_OBJECT_VERSIONS] = {"ListVersionsResult", .next = "NextKeyMarker"},
    [S3_OP_LIST_MULTIPART_UPLOADS] = {"ListMultipartUploadsResult", .next = "NextKeyMarker"},
    [S3_OP_CREATE_MULTIPART_UPLOAD] = {"InitiateMultipartUploadResult", .field = "UploadId"},
    [S3_OP_COMPLETE_MULTIPART_UPLOAD] = {"CompleteMultipartUploadResult", .field = "ETag"},
    [S3_OP_COPY_OBJECT] = {"CopyObjectResult", .field = "ETag"},
    [S3_OP_UPLOAD_PART_COPY] = {"CopyPartResult", .field = "ETag"},
    [S3_OP_DELETE_OBJECTS] = {.root = "DeleteResult"},
    [S3_OP_GET_OBJECT_ACL] = {"AccessControlPolicy", .part = "AccessControlList"},
    [S3_OP_GET_OBJECT_LEGAL_HOLD] = {.root = "LegalHold"},
    [S3_OP_GET_OBJECT_RETENTION] = {.root = "Retention"},
    [S3_OP_GET_OBJECT_TAGGING] = {.root = "Tagging"},
    [S3_OP_GET_BUCKET_ACL] = {"AccessControlPolicy", .part = "AccessControlList"},
    [S3_OP_GET_BUCKET_CORS] = {.root = "CORSConfiguration"},
    [S3_OP_GET_BUCKET_ENCRYPTION] = {.root = "ServerSideEncryptionConfiguration"},
    [S3_OP_GET_BUCKET_LIFECYCLE] = {.root = "LifecycleConfiguration"},
    [S3_OP_GET_BUCKET_LOCATION] = {.root = "LocationConstraint"},
    [S3_OP_GET_BUCKET_LOGGING] = {.root = "BucketLoggingStatus"},
    [S3_OP_GET_BUCKET_NOTIFICATION] = {.root = "NotificationConfiguration"},
    [S3_OP_GET_BUCKET_OWNERSHIP] = {.root = "OwnershipControls"},
    [S3_OP_GET_BUCKET_REPLICATION] = {.root = "ReplicationConfiguration"},
    [S3_OP_GET_BUCKET_TAGGING] = {.root = "Tagging"},
    [S3_OP_GET_BUCKET_VERSIONING] = {.root = "VersioningConfiguration"},
    [S3_OP_GET_BUCKET_WEBSITE] = {.root = "WebsiteConfiguration"},
    [S3_OP_GET_OBJECT_LOCK] = {.root = "ObjectLockConfiguration"},
    [S3_OP_GET_PUBLIC_ACCESS_BLOCK] = {.root = "PublicAccessBlockConfiguration"},
};

static bool has_text(const xmlNode *root, const char *name)
{
    return s3_reply_text(root, name)[0] != '\0';
}

static bool is_complete(const struct document *document, const xmlNode *root)
{
    const char *truncated = s3_reply_text(root, "IsTruncated");
    return s3_reply_is(root, document->root) &&
           (document->part == NULL || s3_reply_child(root, document->part) != NULL) &&
           (document->field == NULL || has_text(root, document->field)) &&
           (document->next == NULL || strcmp(truncated, "false") == 0 ||
            (strcmp(truncated, "true") == 0 && has_text(root, document->next)));
}

static bool has_document(const struct remote *remote, enum s3_operation operation)
{
    if (operation != S3_OP_GET_BUCKET_POLICY)
        return DOCUMENTS[operation].root == NULL ||
               is_complete(&DOCUMENTS[operation], remote->reply.root);
    json_auto_t *policy = json_loadb((const char *)remote->body.data, remote->body.bytes, 0, NULL);
    return json_object_get(policy, "Statement") != NULL ||
           json_object_get(policy, "Version") != NULL;
}

enum err remote_result_check_document(struct remote *remote, const struct remote_request *request)
{
    return has_document(remote, remote_request_operation(request))
               ? OK
               : remote_fail(remote, ERR_IO, "the %s's document is malformed",
                             remote->service->role);
}

/* --- objects --- */

static bool has_header(const struct remote *remote, const char *name)
{
    return remote_header(remote, name).bytes > 0;
}

/* Not every service identifies its responses, and the ETag of a web server's page is shorter. */
static bool describes_object(const struct remote *remote)
{
    uint8_t md5[MD5_BYTES];
    struct slice etag = listed_unquote(remote_header(remote, "ETag"));
    return has_header(remote, "x-amz-request-id") || has_header(remote, "x-amz-version-id") ||
           text_parse_hex(slice_first(etag, 2 * MD5_BYTES), md5, sizeof md5) == OK;
}

/* RFC 9110 §14.4. Only the end of the object excuses fewer bytes than were requested. */
static bool has_range(const struct remote *remote, const struct remote_request *request,
                      uint64_t bytes)
{
    uint64_t end = request->range_offset + bytes, total = 0;
    AUTO_STRING expected = mem_format("bytes %" PRIu64 "-%" PRIu64, request->range_offset, end - 1);
    struct slice range = remote_header(remote, "Content-Range");
    if (remote->status == 200 && request->range_offset == 0)
        total = bytes;
    else if (!slice_equal_text(slice_take_field(&range, '/'), expected) ||
             text_parse_u64(range, UINT64_MAX, &total) != OK)
        return false;
    return (request->version == NULL || total == request->version->bytes) &&
           (bytes == request->range_bytes || (bytes < request->range_bytes && end == total));
}

static bool has_data(const struct remote *remote, const struct remote_request *request,
                     uint64_t bytes)
{
    /* The HTTP client notices a cut only if the body has a declared end (RFC 9112 §6.3). */
    bool is_delimited =
        has_header(remote, "Content-Length") || has_header(remote, "Transfer-Encoding");
    if (remote->status != 206 && (remote->status != 200 || !is_delimited))
        return false;
    return request->range_bytes > 0 ? has_range(remote, request, bytes) : remote->status == 200;
}

/* --- successes --- */

static bool has_result(const struct remote *remote, const struct remote_request *request,
                       enum s3_operation operation, struct slice body)
{
    unsigned status = remote->status;
    if (operation == S3_OP_GET_OBJECT)
        return describes_object(remote) && has_data(remote, request, body.bytes);
    if (operation == S3_OP_HEAD_OBJECT)
        return describes_object(remote) && (status == 200 || status == 206);
    if (operation == S3_OP_PUT_OBJECT || operation == S3_OP_UPLOAD_PART)
        return status == 200 && body.bytes == 0 && has_header(remote, "ETag");
    if (operation == S3_OP_DELETE_OBJECT || operation == S3_OP_ABORT_MULTIPART_UPLOAD)
        return status == 204;
    /* The protocols of MinIO's admin API and of Shale's sites have results of their own. */
    if (operation == S3_OP_NONE || operation == S3_OP_GET_REPLICATION_PEER ||
        operation == S3_OP_REPLICATE_OBJECT)
        return true;
    if (DOCUMENTS[operation].root != NULL || operation == S3_OP_GET_BUCKET_POLICY)
        return status == 200 && has_document(remote, operation);
    return (status == 200 || status == 204) && body.bytes == 0;
}

/* A service that does not know a subresource can respond as if the request had none. */
static bool ignores_subresource(const struct remote *remote, const struct remote_request *request,
                                enum s3_operation operation)
{
    if (strcmp(request->method, "GET") != 0 || operation == S3_OP_GET_OBJECT ||
        operation == S3_OP_LIST_OBJECTS_V2)
        return false;
    if (request->key == NULL)
        return is_complete(&DOCUMENTS[S3_OP_LIST_OBJECTS], remote->reply.root);
    return request->version != NULL && has_header(remote, "ETag") &&
           slice_equal_text(listed_unquote(remote_header(remote, "ETag")), request->version->etag);
}

static enum err fail_unknown(struct remote *remote, const struct remote_request *request,
                             const char *what)
{
    enum s3_operation operation = remote_request_operation(request);
    const char *name = operation != S3_OP_NONE ? s3_operation_name(operation) : request->method;
    return remote_fail(remote, ERR_BUSY, "the %s responded %u to %s without %s",
                       remote->service->role, remote->status, name, what);
}

static enum err check_success(struct remote *remote, const struct remote_request *request,
                              struct slice body)
{
    enum s3_operation operation = remote_request_operation(request);
    if (has_result(remote, request, operation, body))
        return OK;
    if (ignores_subresource(remote, request, operation))
        return remote_fail(remote, ERR_UNSUPPORTED, "the %s does not support %s",
                           remote->service->role, s3_operation_name(operation));
    remote->is_unknown = true;
    return fail_unknown(remote, request,
                        operation == S3_OP_GET_OBJECT ? "the requested bytes"
                                                      : "a complete result");
}

/* --- errors --- */

static bool is_head(const struct remote_request *request)
{
    return strcmp(request->method, "HEAD") == 0;
}

/* A proxy without a route responds with the same statuses as a service that lacks the object or the
 * feature. The response to a HEAD has no error document. */
static bool is_from_service(const struct remote *remote, const struct remote_request *request)
{
    return remote->code[0] != '\0' ||
           (is_head(request) && (request->key == NULL || has_header(remote, "x-amz-request-id") ||
                                 has_header(remote, "x-amz-delete-marker")));
}

static bool denies_existence(unsigned status)
{
    return status == 404 || status == 405 || status == 501;
}

bool remote_result_needs_code(const struct remote *remote, const struct remote_request *request)
{
    return is_head(request) && request->key != NULL &&
           (remote->status == 400 ||
            (denies_existence(remote->status) && !is_from_service(remote, request)));
}

/* S3 has no error code for it. */
bool remote_needs_customer_key(const struct remote *remote)
{
    const char *message = s3_reply_text(remote->reply.root, "Message");
    return remote->status == 400 && strcasestr(message, "Server Side Encryption") != NULL;
}

/* MinIO has the status 400 for a version without retention. */
static bool is_absence(const struct remote *remote)
{
    const char *code = remote->code;
    return strcmp(code, "NoSuchObjectLockConfiguration") == 0 ||
           (remote->status == 404 && (code[0] == '\0' || strstr(code, "NoSuch") != NULL ||
                                      strstr(code, "NotFoundError") != NULL));
}

static enum err err_of(const struct remote *remote, const xmlNode *error)
{
    unsigned status = remote->status;
    if (is_absence(remote))
        return ERR_NOT_FOUND;
    if (status == 412)
        return ERR_PRECONDITION;
    if (status == 405 || status == 501)
        return ERR_UNSUPPORTED;
    /* A copy or a completion that fails after its status was sent can be repeated. */
    bool is_transient = (status < 300 && error == remote->reply.root) ||
                        s3_call_is_transient(status) || strcmp(remote->code, "RequestTimeout") == 0;
    return is_transient ? ERR_BUSY : ERR_INVALID;
}

static void read_code(struct remote *remote, const struct remote_request *request,
                      const xmlNode *error, struct slice body)
{
    json_auto_t *json = request->admin_operation != NULL
                            ? json_loadb((const char *)body.data, body.bytes, 0, NULL)
                            : NULL;
    (void)snprintf(remote->code, sizeof remote->code, "%s",
                   json != NULL ? text_of(json, "Code") : s3_reply_text(error, "Code"));
}

static enum err explain(struct remote *remote, const struct remote_request *request,
                        const xmlNode *error, enum err err)
{
    const struct service *service = remote->service;
    const char *message = s3_reply_text(error, "Message");
    const char *detail = s3_reply_text(error, "Detail");
    AUTO_STRING reason =
        mem_format("%s%s%.250s%s%.200s", remote->code, message[0] != '\0' ? ": " : "", message,
                   detail[0] != '\0' ? " " : "", detail);
    if (strcmp(remote->code, "InvalidObjectState") == 0 && request->data != NULL)
        return remote_fail(remote, ERR_LOCKED, "it is archived; restore it at the %s first",
                           service->role);
    AUTO_STRING misdirected =
        s3_reply_misdirection(&remote->reply, remote->status,
                              remote_header(remote, "x-amz-bucket-region"), service->region);
    if (misdirected != NULL && err == ERR_INVALID)
        return remote_fail(remote, err, "the %s responded %u: %s", service->role, remote->status,
                           misdirected);
    if (remote->status == 403 && err == ERR_INVALID && service->explain_denial != NULL)
        return service->explain_denial(remote, request, reason);
    return remote_fail(remote, err, "the %s responded %u%s%s", service->role, remote->status,
                       remote->code[0] != '\0' ? " " : "", reason);
}

/* DeleteObjects has an error for each key that it has not deleted. */
static const xmlNode *error_in(const xmlNode *root)
{
    if (s3_reply_is(root, "DeleteResult"))
        return s3_reply_child(root, "Error");
    return s3_reply_is(root, "Error") ? root : NULL;
}

enum err remote_result_check(struct remote *remote, const struct remote_request *request,
                             struct slice body)
{
    unsigned status = remote->status;
    if (request->data == NULL || status >= 300)
        remote->reply = s3_reply_parse(body);
    const xmlNode *error = error_in(remote->reply.root);
    remote->is_unknown = false;
    if (status < 300 && error == NULL)
        return check_success(remote, request, body);
    read_code(remote, request, error, body);
    bool is_rejected = status / 100 == 3 || status / 100 == 4 || status == 501 || status == 507 ||
                       strcmp(remote->code, "SlowDown") == 0;
    remote->is_unknown = !is_rejected;
    if (denies_existence(status) && !is_from_service(remote, request))
        return fail_unknown(remote, request, "an S3 error code");
    return explain(remote, request, error, err_of(remote, error));
}
