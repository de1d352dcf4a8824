/* The fields of MinIO's audit entries that receivers use; see request_format.h. */
#include "request_format.h"

#include "base/array.h"
#include "gateway/http.h"
#include "gateway/request_trail.h"
#include "request_secrets.h"
#include "s3/uri.h"
#include "version_id.h"

#include <ctype.h>
#include <inttypes.h>
#include <jansson.h>

static const char *api_name(const char *operation)
{
    static const char *const names[][2] = {
        {"AssumeRoleWithWebIdentity", "AssumeRoleSSOCommon"},
        {"CreateBucket", "PutBucket"},
        {"CreateMultipartUpload", "NewMultipartUpload"},
        {"DeleteBucketReplication", "DeleteBucketReplicationConfig"},
        {"DeleteObjects", "DeleteMultipleObjects"},
        {"ExpireObjects", "ILMExpiry"},
        {"GetBucketAccelerateConfiguration", "GetBucketAccelerate"},
        {"GetBucketAcl", "GetBucketACL"},
        {"GetBucketLifecycleConfiguration", "GetBucketLifecycle"},
        {"GetBucketNotificationConfiguration", "GetBucketNotification"},
        {"GetBucketReplication", "GetBucketReplicationConfig"},
        {"GetObjectAcl", "GetObjectACL"},
        {"GetObjectLockConfiguration", "GetBucketObjectLockConfig"},
        {"ListenBucketNotification", "ListenNotification"},
        {"ListObjects", "ListObjectsV1"},
        {"ListParts", "ListObjectParts"},
        {"PostObject", "PostPolicyBucket"},
        {"PutBucketAcl", "PutBucketACL"},
        {"PutBucketLifecycleConfiguration", "PutBucketLifecycle"},
        {"PutBucketNotificationConfiguration", "PutBucketNotification"},
        {"PutBucketReplication", "PutBucketReplicationConfig"},
        {"PutObjectAcl", "PutObjectACL"},
        {"PutObjectLockConfiguration", "PutBucketObjectLockConfig"},
        {"RestoreObject", "PostRestoreObject"},
        {"UploadPart", "PutObjectPart"},
        {"UploadPartCopy", "CopyObjectPart"},
    };
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        if (strcmp(operation, names[i][0]) == 0)
            return names[i][1];
    }
    return operation;
}

/* As MinIO does, this leaves out an empty text. */
static void set_text(json_t *object, const char *name, struct slice text)
{
    if (text.bytes > 0) /* the call fails if it is not UTF-8 */
        (void)json_object_set_new(object, name, json_stringn((const char *)text.data, text.bytes));
}

static void set_version(json_t *object, const char *name, const struct changed_version *version)
{
    if (version->is_named)
        set_text(object, name, slice_of_text(version_id_of(version->has_id, version->stamp).text));
}

static json_t *describe_objects(const struct request_part *part)
{
    json_t *objects = json_array();
    for (uint32_t i = 0; i < part->change_count; i++) {
        const struct object_change *change = &part->changes[i];
        json_t *object = json_object();
        set_text(object, "objectName", change->key);
        if (change->action != LOGGED_DELETE) /* there, an id would mean that it is gone for good */
            set_version(object, "versionId", &change->version);
        set_text(object, "error", slice_of_text(change->error));
        (void)json_array_append_new(objects, object); /* only memory can fail */
    }
    return objects;
}

/* Takes `value`. */
static void set_unless_empty(json_t *object, const char *name, json_t *value)
{
    if (json_object_size(value) + json_array_size(value) > 0)
        (void)json_object_set(object, name, value); /* only memory can fail */
    json_decref(value);
}

static bool is_download(const struct gateway_request *request)
{
    return strcmp(request->operation, "GetObject") == 0;
}

/* MinIO has no such list. Its records have no version of a source, and it cannot compose. */
static json_t *describe_sources(const struct request_trail *trail)
{
    json_t *sources = json_array();
    for (uint32_t i = 0; i < trail->read_count; i++) {
        json_t *source = json_object();
        set_text(source, "bucketName", trail->reads[i].bucket);
        set_text(source, "objectName", trail->reads[i].key);
        set_version(source, "versionId", &trail->reads[i].version);
        (void)json_array_append_new(sources, source); /* only memory can fail */
    }
    return sources;
}

static void set_duration(json_t *api, const char *name, uint64_t ns)
{
    AUTO_STRING other_name = mem_format("%sInNS", name);
    (void)json_object_set_new(api, name, json_sprintf("%" PRIu64 "ns", ns)); /* as above */
    (void)json_object_set_new(api, other_name, json_sprintf("%" PRIu64, ns));
}

static json_t *describe_api(const struct request_part *part)
{
    const struct gateway_request *request = part->request;
    const struct request_trail *trail = request->trail;
    bool is_first = part->number == 1;
    bool names_key = request->key.bytes > 0;
    json_t *api =
        json_pack("{s:s, s:s, s:i, s:I, s:I}", "name", api_name(request->operation), "status",
                  http_status_text(request->status), "statusCode", (int)request->status, "rx",
                  (json_int_t)(is_first ? request->received_bytes : 0), "tx",
                  (json_int_t)(is_first ? request->sent_bytes : 0));
    if (request->response != NULL)
        set_duration(api, "timeToFirstByte",
                     request->response->responded_ns - request->response->started_ns);
    set_duration(api, "timeToResponse", request->ns);
    /* MinIO names the source of a copy here, and the destination only in requestPath. */
    bool is_copy = trail != NULL && trail->source.bucket.bytes > 0;
    set_text(api, "bucket", is_copy ? trail->source.bucket : request->bucket);
    set_text(api, "object",
             is_copy                                ? trail->source.key
             : names_key || part->change_count == 0 ? request->key
                                                    : part->changes->key);
    if (part->change_count > 1 ||
        (part->change_count == 1 && !slice_equal(part->changes->key, request->key)))
        set_unless_empty(api, "objects", describe_objects(part));
    if (trail != NULL && !is_download(request))
        set_unless_empty(api, "sources", describe_sources(trail));
    return api;
}

/* --- headers and the query --- */

enum { NAME_BYTES_MAX = 128 };

/* Anything else may be a signed query that was encoded once too often. */
static bool is_plain_name(struct slice name)
{
    for (size_t i = 0; i < name.bytes; i++) {
        uint8_t c = name.data[i];
        if (!isalnum(c) && c != '-' && c != '_' && c != '.')
            return false;
    }
    return name.bytes > 0 && name.bytes <= NAME_BYTES_MAX;
}

/* As in MinIO, the values of a repeated name are joined. */
static void add_field(json_t *fields, struct slice name, struct slice value,
                      const struct gateway_request *request)
{
    if (!is_plain_name(name))
        return;
    AUTO_STRING key = slice_to_text(name);
    AUTO_VALUE(bytes) text = {.max = SIZE_MAX};
    const char *former = json_string_value(json_object_get(fields, key));
    if (former != NULL)
        bytes_append_format(&text, "%s,", former);
    if (request->head != NULL)
        request_secrets_append_shown(&text, name, value, request->is_authenticated);
    else /* the target of an administrator has no secrets any more */
        bytes_append(&text, value);
    (void)json_object_set_new(
        fields, key, /* it fails if the text is not UTF-8 */
        json_stringn(text.bytes > 0 ? (const char *)text.data : "", text.bytes));
}

/* Go's spelling: X-Amz-Date. */
static void add_header(json_t *headers, struct slice name, struct slice value,
                       const struct gateway_request *request)
{
    AUTO_STRING spelled = slice_to_text(name);
    for (size_t i = 0; i < name.bytes; i++)
        spelled[i] = (char)(i == 0 || name.data[i - 1] == '-' ? toupper(name.data[i])
                                                              : tolower(name.data[i]));
    add_field(headers, slice_of(spelled, name.bytes), value, request);
}

static json_t *describe_request_headers(const struct gateway_request *request)
{
    json_t *headers = json_object();
    for (uint32_t i = 0; request->head != NULL && i < request->head->header_count; i++) {
        const struct s3_header *header = &request->head->headers[i];
        if (!slice_equal_nocase(header->name, SLICE_LITERAL("Host")))
            add_header(headers, header->name, header->value, request);
    }
    return headers;
}

static bool is_lower_case_in_minio(struct slice name)
{
    return slice_starts_with(name, SLICE_LITERAL("x-amz-meta-")) ||
           slice_equal_text(name, "x-amz-version-id") ||
           slice_equal_text(name, "x-amz-delete-marker");
}

static void add_response_headers(json_t *headers, const struct gateway_request *request)
{
    const struct exchange *response = request->response;
    struct slice name;
    struct slice value;
    for (size_t at = 0; exchange_next_header(response, &at, &name, &value);) {
        bool is_etag = slice_equal_text(name, "ETag");
        if (is_etag && value.bytes >= 2 && value.data[0] == '"')
            value = slice_of(value.data + 1, value.bytes - 2);
        if (is_etag || is_lower_case_in_minio(name))
            add_field(headers, name, value, request);
        else
            add_header(headers, name, value, request);
    }
    /* The transport adds these. */
    (void)json_object_set_new(headers, "X-Amz-Request-Id", /* only memory can fail */
                              json_sprintf("%016" PRIx64, request->id));
    if (response->content_bytes != EXCHANGE_LENGTH_UNKNOWN && response->status != 304)
        (void)json_object_set_new(headers, "Content-Length",
                                  json_sprintf("%" PRIu64, response->content_bytes));
}

/* It has the version even if the protocol has no such header. */
static json_t *describe_response_headers(const struct request_part *part)
{
    const struct gateway_request *request = part->request;
    json_t *headers = json_object();
    if (request->response != NULL)
        add_response_headers(headers, request);
    if (part->change_count == 1 && slice_equal(part->changes->key, request->key))
        set_version(headers, "x-amz-version-id", &part->changes->version);
    if (is_download(request) && request->trail != NULL && request->trail->read_count > 0)
        set_version(headers, "x-amz-version-id", &request->trail->reads->version);
    return headers;
}

static json_t *describe_query(const struct gateway_request *request)
{
    struct slice target = request->head != NULL ? request->head->target : request->target;
    json_t *fields = json_object();
    for (struct slice rest = slice_skip(target, slice_find(target, '?') + 1); rest.bytes > 0;) {
        struct slice value = slice_take_field(&rest, '&');
        struct slice name = slice_take_field(&value, '=');
        AUTO_VALUE(bytes) text = {.max = value.bytes + 1};
        if (s3_uri_decode(&text, value, true) == S3_OK)
            add_field(fields, name, bytes_slice(&text), request);
    }
    return fields;
}

static void describe_target(json_t *entry, const struct gateway_request *request)
{
    AUTO_VALUE(bytes) path = {.max = SIZE_MAX};
    if (request->head != NULL) {
        const struct s3_header *host = s3_head_find(request->head, "Host");
        bytes_append_format(&path, "/%.*s%s%.*s", SLICE_PRINT(request->bucket),
                            request->key.bytes > 0 ? "/" : "", SLICE_PRINT(request->key));
        set_text(entry, "requestHost", host != NULL ? host->value : slice_of(NULL, 0));
    } else if (s3_uri_decode(&path, slice_first(request->target, slice_find(request->target, '?')),
                             false) != S3_OK) {
        return;
    }
    set_text(entry, "requestPath", bytes_slice(&path));
}

/* --- the caller --- */

/* ADDRESS:PORT or [ADDRESS]:PORT. */
static struct slice without_port(struct slice source)
{
    bool is_bracketed = slice_starts_with(source, SLICE_LITERAL("["));
    return slice_first(source,
                       is_bracketed ? slice_find(source, ']') + 1 : slice_find(source, ':'));
}

/* MinIO knows root by the name of its key. */
static struct slice minio_user(const struct gateway_request *request)
{
    bool is_root = slice_equal_text(slice_of_text(request->user), REQUEST_USER_ROOT);
    return slice_of_text(is_root && slice_of_text(request->access_key).bytes > 0
                             ? request->parent_key
                             : request->user);
}

static void describe_caller(json_t *entry, const struct gateway_request *request)
{
    struct slice key = slice_of_text(request->access_key);
    struct slice user = minio_user(request);
    set_text(entry, "remotehost", without_port(request->source));
    set_text(entry, "userAgent", request->agent);
    if (!request->is_authenticated)
        return;
    set_text(entry, "accessKey", key.bytes > 0 ? key : user);
    if (key.bytes > 0 && !slice_equal(key, user))
        set_text(entry, "parentUser", user);
}

/* Those that say who the user is. The others are personal data that an audit does not need. */
static void add_identity_claims(json_t *claims, const json_t *known)
{
    static const char *const names[][2] = {
        {"jwt:sub", "sub"},        {"jwt:iss", "iss"},
        {"jwt:aud", "aud"},        {"jwt:client_id", "client_id"},
        {"jwt:upn", "upn"},        {"jwt:preferred_username", "preferred_username"},
        {"jwt:name", "name"},      {"jwt:email", "email"},
        {"ldap:user", "ldapUser"}, {"ldap:username", "ldapUsername"},
    };
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        const json_t *value = json_array_get(json_object_get(known, names[i][0]), 0);
        set_text(claims, names[i][1], slice_of_text(json_string_value(value)));
    }
    json_t *groups = json_array(); /* the threads share `known`, so it is only read */
    const json_t *listed = json_object_get(known, "jwt:groups");
    for (size_t i = 0; i < json_array_size(listed); i++)
        (void)json_array_append_new(groups, json_copy(json_array_get(listed, i))); /* as above */
    set_unless_empty(claims, "groups", groups);
}

static json_t *new_claims(const char *access_key, struct slice parent, const char *subject,
                          uint64_t expires_ms)
{
    json_t *claims = json_pack("{s:I}", "exp", (json_int_t)(expires_ms / 1000));
    set_text(claims, "accessKey", slice_of_text(access_key));
    set_text(claims, "parent", parent);
    set_text(claims, "sub", slice_of_text(subject));
    return claims;
}

/* Of the temporary credentials that the request has issued or used; else NULL. */
static json_t *describe_claims(const struct gateway_request *request)
{
    const struct request_trail *trail = request->trail;
    if (trail != NULL && trail->issued.access_key != NULL)
        return new_claims(trail->issued.access_key, slice_of_text(trail->issued.parent),
                          trail->issued.subject, trail->issued.expires_ms);
    if (request->session_expires_ms == 0)
        return NULL;
    json_t *claims = new_claims(request->access_key, minio_user(request), request->subject,
                                request->session_expires_ms);
    add_identity_claims(claims, request->claims);
    return claims;
}

static int append_json(const char *text, size_t bytes, void *out)
{
    bytes_append(out, slice_of(text, bytes));
    return 0;
}

void request_format_minio(struct bytes *out, const struct request_part *part)
{
    const struct gateway_request *request = part->request;
    bool is_expiry = strcmp(request->user, REQUEST_USER_LIFECYCLE) == 0;
    json_auto_t *entry =
        json_pack("{s:s, s:s, s:s, s:s, s:o, s:o}", "version", "1", "time",
                  request_time_text(part->began_ms + request->ns / IO_NS_PER_MS).text, "event",
                  is_expiry ? "ilm:expiry" : "", "trigger", is_expiry ? "ilm:expiry" : "incoming",
                  "api", describe_api(part), "requestID", json_sprintf("%016" PRIx64, request->id));
    describe_caller(entry, request);
    describe_target(entry, request);
    set_unless_empty(entry, "requestClaims", describe_claims(request));
    set_unless_empty(entry, "requestQuery", describe_query(request));
    set_unless_empty(entry, "requestHeader", describe_request_headers(request));
    set_unless_empty(entry, "responseHeader", describe_response_headers(part));
    (void)json_dump_callback(entry, append_json, out, JSON_COMPACT); /* only memory can fail */
    bytes_append_byte(out, '\n');
}
