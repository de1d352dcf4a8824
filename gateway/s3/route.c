/* From method, address and query to the name of the operation. */
#include "base/array.h"
#include "parsed.h"
#include "s3/import_origin.h"
#include <assert.h>
#include <ctype.h>

enum { SHOWN_BYTES_MAX = 64 };

struct route {
    const char *text;
    enum s3_method method;
    enum s3_scope scope;
    const char *subresource;
    const char *requires;
};

static const struct route routes[S3_OP_END] = {
    [S3_OP_NONE] = {.text = "None", .subresource = "", .requires = ""},
#define X(name, text, method, scope, subresource, requires)                                        \
    [name] = {text, method, scope, subresource, requires},
    S3_OPERATION_LIST(X)
#undef X
};

/* Parameters that may come with an empty value and select nothing. */
static const char *const plain_parameters[] = {
    "allow-unordered",
    "bucket-region",
    "continuation-token",
    "delimiter",
    "encoding-type",
    "fetch-owner",
    "id",
    "key-marker",
    "list-type",
    "marker",
    "max-buckets",
    "max-keys",
    "max-parts",
    "max-uploads",
    "part-number-marker",
    "partNumber",
    "prefix",
    "select-type",
    "start-after",
    "suffix",
    "upload-id-marker",
    "versionId",
    "version-id-marker",
    "AWSAccessKeyId",
    "Expires",
    "Signature",
};

const char *s3_operation_name(enum s3_operation operation)
{
    assert(operation < S3_OP_END);
    return routes[operation].text;
}

static bool is_subresource(struct slice name)
{
    for (int op = S3_OP_NONE + 1; op < S3_OP_END; op++) {
        if (name.bytes > 0 && slice_equal_text(name, routes[op].subresource))
            return true;
    }
    return false;
}

/* Amazon's subresources that select no operation here. */
static const char *const lacking_subresources[] = {"annotation", "default-storage-class",
                                                   "metadataAnnotationTable", "part"};

/* With a value, only the name of a read of objects does: `session=abc` is the client's own. */
static bool names_subresource(const struct s3_pair *pair)
{
    for (size_t i = 0; pair->value.bytes == 0 && i < COUNT_OF(lacking_subresources); i++) {
        if (slice_equal_text(pair->name, lacking_subresources[i]))
            return true;
    }
    for (int op = S3_OP_NONE + 1; pair->name.bytes > 0 && op < S3_OP_END; op++) {
        const struct route *route = &routes[op];
        bool reads_object = route->scope == S3_SCOPE_OBJECT && route->method == S3_GET;
        if ((pair->value.bytes == 0 || reads_object) &&
            slice_equal_text(pair->name, route->subresource))
            return true;
    }
    return false;
}

bool ignores_unknown_parameters(const struct s3_request *request)
{
    /* A preflight asks about another request and carries the query of that one. */
    if (request->method == S3_OPTIONS)
        return true;
    if (request->key.bytes == 0 || (request->method != S3_GET && request->method != S3_HEAD))
        return false;
    for (uint32_t i = 0; i < request->query_count; i++) {
        if (names_subresource(&request->query[i]))
            return false;
    }
    return true;
}

static bool is_plain_parameter(struct slice name)
{
    for (size_t i = 0; i < sizeof plain_parameters / sizeof plain_parameters[0]; i++) {
        if (slice_equal_text(name, plain_parameters[i]))
            return true;
    }
    return slice_equal_nocase(slice_first(name, 2), SLICE_LITERAL("x-")) ||
           slice_starts_with(name, SLICE_LITERAL("response-"));
}

/* The one subresource of the query, empty when there is none. An unknown parameter without value
 * looks like a subresource of a newer API; one with a value is the client's own and ignored, as S3
 * does. */
static enum s3_error find_subresource(const struct s3_request *request, struct s3_failure *failure,
                                      struct slice *out_name)
{
    struct slice found = {0};
    for (uint32_t i = 0; i < request->query_count; i++) {
        const struct s3_pair *pair = &request->query[i];
        if (is_subresource(pair->name)) {
            if (found.bytes > 0)
                return S3_FAIL_SAY(failure, S3_INVALID_ARGUMENT,
                                   "Conflicting query string parameters: %.*s, %.*s",
                                   SLICE_PRINT(found), SLICE_PRINT(pair->name));
            found = pair->name;
        } else if (pair->value.bytes == 0 && !is_plain_parameter(pair->name)) {
            AUTO_VALUE(bytes) name = {.max = 3 * SHOWN_BYTES_MAX};
            s3_uri_encode(&name, slice_first(pair->name, SHOWN_BYTES_MAX), false);
            return S3_FAIL_SAY(failure, S3_NOT_IMPLEMENTED,
                               "The operation %s ?%.*s is not implemented.",
                               method_names[request->method], SLICE_PRINT(bytes_slice(&name)));
        }
    }
    *out_name = found;
    return S3_OK;
}

static bool requirement_met(const struct s3_request *request, const char *requires)
{
    if (requires[0] == '\0')
        return true;
    if (strncmp(requires, "x-amz-", 6) == 0)
        return view_find(request, requires) != NULL;
    return query_find(request, requires) != NULL;
}

static enum s3_scope scope_of(const struct s3_request *request)
{
    return request->key.bytes > 0      ? S3_SCOPE_OBJECT
           : request->bucket.bytes > 0 ? S3_SCOPE_BUCKET
                                       : S3_SCOPE_SERVICE;
}

/* A POST to the service is nothing unless it has what token requests have. */
static bool is_possible(const struct s3_request *request, int operation)
{
    return operation != S3_OP_SECURITY_TOKEN || is_token_request(request);
}

/* No operation has this method: tell those that have one for the same resource. */
static enum s3_error refuse_method(const struct s3_request *request, struct slice subresource,
                                   struct s3_failure *failure)
{
    AUTO_VALUE(bytes) allow = {.max = sizeof failure->allow - 1};
    for (int method = S3_GET; method <= S3_OPTIONS; method++) {
        bool has = false;
        for (int op = S3_OP_NONE + 1; op < S3_OP_END; op++)
            has |= is_possible(request, op) && routes[op].method == (enum s3_method)method &&
                   routes[op].scope == scope_of(request) &&
                   slice_equal_text(method == S3_OPTIONS ? slice_of(NULL, 0) : subresource,
                                    routes[op].subresource);
        if (has)
            bytes_append_format(&allow, "%s%s", allow.bytes > 0 ? ", " : "", method_names[method]);
    }
    assert(!allow.overflow);
    if (failure != NULL && allow.bytes > 0)
        memcpy(failure->allow, allow.data, allow.bytes);
    return S3_FAIL(S3_METHOD_NOT_ALLOWED, "no operation method=%d", request->method);
}

static enum s3_operation find_operation(const struct s3_request *request, struct slice subresource)
{
    enum s3_scope scope = scope_of(request);
    for (int op = S3_OP_NONE + 1; op < S3_OP_END; op++) {
        const struct route *route = &routes[op];
        if (route->scope == scope && route->method == request->method && is_possible(request, op) &&
            slice_equal_text(subresource, route->subresource) &&
            requirement_met(request, route->requires))
            return (enum s3_operation)op;
    }
    return S3_OP_NONE;
}

/* With these headers MinIO performs another operation, so a success would mislead the client. */
static const struct extension {
    enum s3_operation operation;
    bool needs_folder; /* a key that ends with a slash */
    const char *header, *remedy;
} extensions[] = {
    {S3_OP_PUT_OBJECT, false, "x-amz-meta-snowball-auto-extract", "upload each object by itself"},
    {S3_OP_GET_OBJECT, false, "x-minio-extract", "download the whole archive"},
    {S3_OP_HEAD_OBJECT, false, "x-minio-extract", "download the whole archive"},
    {S3_OP_LIST_OBJECTS_V2, false, "x-minio-extract", "download the whole archive"},
    {S3_OP_DELETE_OBJECT, true, "x-minio-force-delete", "list the prefix and delete its objects"},
    {S3_OP_DELETE_OBJECT, false, "x-minio-source-deletemarker", "copy the data with shale import"},
};

static enum s3_error refuse_extensions(const struct s3_request *request,
                                       enum s3_operation operation, struct s3_failure *failure)
{
    for (size_t i = 0; i < sizeof extensions / sizeof extensions[0]; i++) {
        const struct extension *extension = &extensions[i];
        const struct view_header *header =
            extension->operation == operation ? view_find(request, extension->header) : NULL;
        if (header == NULL || !slice_equal_text(header->value, "true") ||
            (extension->needs_folder && request->key.data[request->key.bytes - 1] != '/') ||
            view_find(request, IMPORT_ORIGIN) != NULL) /* an import copies any metadata */
            continue;
        return S3_FAIL_SAY(failure, S3_NOT_IMPLEMENTED, "The header %s is not implemented; %s.",
                           extension->header, extension->remedy);
    }
    return S3_OK;
}

/* Equal but for letter case, hyphens and underscores. */
static bool resembles(struct slice name, const char *known)
{
    for (size_t i = 0; i < name.bytes; i++) {
        known += strspn(known, "-");
        if (name.data[i] == '-' || name.data[i] == '_')
            continue;
        if (*known == '\0' || tolower(name.data[i]) != tolower((uint8_t)*known))
            return false;
        known++;
    }
    return *known == '\0';
}

static bool may_select_operation(const struct route *chosen, struct slice name)
{
    for (const struct route *route = routes + 1; route < routes + S3_OP_END; route++) {
        if (route->scope == chosen->scope && route->method == chosen->method &&
            route->subresource[0] != '\0' && resembles(name, route->subresource))
            return true;
    }
    return false;
}

static bool changes_a_version(enum s3_operation operation)
{
    return operation == S3_OP_DELETE_OBJECT || operation == S3_OP_DELETE_OBJECT_TAGGING ||
           operation == S3_OP_PUT_OBJECT_TAGGING || operation == S3_OP_PUT_OBJECT_ACL ||
           operation == S3_OP_PUT_OBJECT_RETENTION || operation == S3_OP_PUT_OBJECT_LEGAL_HOLD ||
           operation == S3_OP_RESTORE_OBJECT;
}

/* What SDKs and presigners add to any request. */
static bool is_incidental(struct slice name)
{
    static const char *const names[] = {"AWSAccessKeyId", "Expires", "Signature"};
    static const char *const prefixes[] = {"x-", "if-", "content-", "response-"};
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        if (slice_equal_text(name, names[i]))
            return true;
    }
    for (size_t i = 0; i < COUNT_OF(prefixes); i++) {
        if (slice_equal_nocase(slice_first(name, strlen(prefixes[i])), slice_of_text(prefixes[i])))
            return true;
    }
    return false;
}

/* A parameter narrows a write to a version, an upload or a setting, so to ignore a misspelled one
 * would delete or replace the object. Only where applications sign parameters of their own into
 * URLs, as for uploads, must it resemble a known one to be refused. */
static enum s3_error refuse_parameters(const struct s3_request *request,
                                       enum s3_operation operation, struct s3_failure *failure)
{
    const struct route *route = &routes[operation];
    bool has_version = changes_a_version(operation);
    for (uint32_t i = 0; i < request->query_count && is_write(request); i++) {
        struct slice name = request->query[i].name;
        if (slice_equal_text(name, route->subresource) || is_incidental(name) ||
            (has_version && slice_equal_text(name, "versionId")) ||
            (route->scope == S3_SCOPE_BUCKET && route->subresource[0] != '\0'))
            continue;
        if (has_version || request->method == S3_DELETE || may_select_operation(route, name))
            return S3_FAIL_SAY(failure, S3_INVALID_ARGUMENT,
                               "%s does not take the query parameter %.*s; check its spelling and "
                               "letter case.",
                               route->text, SLICE_PRINT(slice_first(name, SHOWN_BYTES_MAX)));
    }
    return S3_OK;
}

enum s3_error route_request(struct s3_request *request, struct s3_failure *failure)
{
    struct slice subresource = {0};
    if (!ignores_unknown_parameters(request))
        TRY(find_subresource(request, failure, &subresource));
    enum s3_operation operation = find_operation(request, subresource);
    if (operation == S3_OP_NONE)
        return refuse_method(request, subresource, failure);
    if (view_find(request, "x-amz-copy-source") != NULL && operation != S3_OP_COPY_OBJECT &&
        operation != S3_OP_UPLOAD_PART_COPY)
        return S3_FAIL_SAY(failure, S3_INVALID_ARGUMENT,
                           "You can only specify a copy source header for copy requests.");
    /* S3 UploadPart: uploadId is required. Without it one part would replace the object. */
    if ((operation == S3_OP_PUT_OBJECT || operation == S3_OP_COPY_OBJECT) &&
        query_find(request, "partNumber") != NULL)
        return s3_fail_argument(failure, "partNumber", SLICE_LITERAL("partNumber"),
                                "This operation does not accept partNumber without uploadId");
    TRY(refuse_parameters(request, operation, failure));
    TRY(refuse_extensions(request, operation, failure));
    request->operation = operation;
    return refuse_headers(request, failure);
}
