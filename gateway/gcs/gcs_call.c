/* See gcs_call.h. */
#include "gcs_call.h"

#include "access.h"
#include "base/text.h"
#include "caller.h"
#include "s3/json_text.h"

#include <inttypes.h>

enum { SHOWN_BYTES_MAX = 100, UNCHARGED_BYTES_MAX = 16 << 10 };

#define PRIVATE_ACLS "private projectPrivate bucketOwnerFullControl bucketOwnerRead"

/* Parameters that have only some of their values. New objects and buckets are private anyway. */
static const struct {
    const char *name, *values;
} choices[] = {
    {"alt", "json media"},
    {"projection", "full noAcl"},
    {"predefinedAcl", PRIVATE_ACLS},
    {"predefinedDefaultObjectAcl", PRIVATE_ACLS},
    {"destinationPredefinedAcl", PRIVATE_ACLS},
    {"versions", "true false"},
    {"includeTrailingDelimiter", "true false"},
    {"softDeleted", "false"},
    {"enableObjectRetention", "false"},
    {"overrideUnlockedRetention", "false"},
};

/* What selects, restricts or protects something at Google, so that a call without it would do
 * something else. These match in any letter case, so a misspelled precondition is not lost. */
#define JSON_PARAMETERS                                                                            \
    "if* generation sourceGeneration predefined* destination* kmsKeyName matchGlob filter "        \
    "softDeleted restoreToken rewriteToken enableObjectRetention overrideUnlockedRetention "       \
    "access_token oauth_token callback upload_protocol"
#define XML_PARAMETERS                                                                             \
    "acl billing compose cors customPlacementConfig defaultObjectAcl encryption* lifecycle "       \
    "location logging object-lock retention storageClass tagging versioning versions website* "    \
    "generation* versionId version-id-marker key-marker partNumber upload* Action Signature "      \
    "access_token x-amz-* ifGeneration* ifMetageneration* ifSource*"
#define HEADERS_OF_ANY_CALL                                                                        \
    "if-match if-none-match if-unmodified-since x-goog-if-* x-goog-encryption-*"
#define CONDITIONS_OF_CHANGES "if-* x-amz-if-* x-goog-if-* x-goog-copy-source-*"
#define HEADERS_OF_WRITES                                                                          \
    "content-range x-goog-acl x-goog-bucket-* x-goog-content-length-range x-goog-copy-source* "    \
    "x-goog-object-* x-goog-upload-command x-goog-upload-protocol"
#define HEADERS_OF_UPLOADS                                                                         \
    "content-md5 x-goog-hash x-goog-custom-time x-goog-storage-class x-amz-acl "                   \
    "x-amz-checksum-* x-amz-copy-source* x-amz-decoded-content-length x-amz-grant-* x-amz-meta-* " \
    "x-amz-object-lock-* x-amz-server-side-* x-amz-storage-class x-amz-tagging"

void gcs_call_deinit(struct gcs_call *call)
{
    bytes_deinit(&call->query_arena);
    bytes_deinit(&call->path_arena);
    json_decref(call->request);
    json_decref(call->response);
}

enum s3_error gcs_refuse(struct gcs_call *call, const char *kind, struct slice name)
{
    return S3_FAIL_SAY(&call->context->failure, S3_NOT_IMPLEMENTED,
                       "The %s '%.*s' is not supported here.", kind,
                       SLICE_PRINT(slice_first(name, SHOWN_BYTES_MAX)));
}

bool gcs_list_has(const char *list, struct slice word)
{
    for (struct slice rest = slice_of_text(list); rest.bytes > 0;) {
        struct slice listed = slice_take_field(&rest, ' ');
        size_t stem = slice_find(listed, '*');
        if (slice_equal_nocase(slice_first(listed, stem),
                               stem < listed.bytes ? slice_first(word, stem) : word))
            return true;
    }
    return false;
}

/* --- the target --- */

enum s3_error gcs_call_parse(struct gcs_call *call)
{
    struct slice query = call->head->target;
    call->path = slice_take_field(&query, '?');
    call->query_arena.max = query.bytes + 1;
    call->path_arena.max = call->path.bytes + 1;
    bytes_reserve(&call->path_arena, call->path.bytes + 1); /* so that it never moves */
    enum s3_error error = s3_uri_split_query(query, &call->query_arena, call->parameters,
                                             GCS_PARAMETERS_MAX, &call->parameter_count);
    if (error == S3_INVALID_ARGUMENT)
        return GCS_INVALID(call, "The query has more than %d parameters.", GCS_PARAMETERS_MAX);
    if (error != S3_OK)
        return GCS_INVALID(call, "The query has a malformed percent escape.");
    for (uint32_t i = 0; i < call->parameter_count; i++)
        for (uint32_t j = 0; j < i; j++)
            if (slice_equal(call->parameters[i].name, call->parameters[j].name) &&
                !slice_equal(call->parameters[i].value, call->parameters[j].value))
                return GCS_INVALID(call, "A parameter is repeated with another value.");
    return S3_OK;
}

enum s3_error gcs_decode_path(struct gcs_call *call, struct slice text, struct slice *out_text)
{
    size_t offset = call->path_arena.bytes;
    TRY(s3_uri_decode(&call->path_arena, text, false));
    assert(!call->path_arena.overflow);
    *out_text = slice_skip(bytes_slice(&call->path_arena), offset);
    return S3_OK;
}

bool gcs_names(const char *list, struct slice name)
{
    for (struct slice rest = slice_of_text(list); rest.bytes > 0;)
        if (slice_equal(slice_take_field(&rest, ' '), name))
            return true;
    return false;
}

static bool parameter_has_effect(const struct gcs_call *call, const struct s3_pair *pair)
{
    if (!call->is_xml)
        return gcs_list_has(JSON_PARAMETERS, pair->name);
    /* A change to an unknown subresource must not replace or delete the object. */
    return gcs_list_has(XML_PARAMETERS, pair->name) ||
           (pair->value.bytes == 0 && !gcs_names("GET HEAD", call->head->method));
}

static bool is_condition_of_change(const struct gcs_call *call, struct slice name)
{
    return !gcs_names("GET HEAD", call->head->method) && gcs_list_has(CONDITIONS_OF_CHANGES, name);
}

static bool header_has_effect(const struct gcs_call *call, struct slice name)
{
    bool writes = gcs_list_has("PUT POST PATCH", call->head->method);
    bool uploads = writes && (call->is_xml || gcs_has_parameter(call, "uploadType"));
    return gcs_list_has(HEADERS_OF_ANY_CALL, name) || is_condition_of_change(call, name) ||
           (writes && gcs_list_has(HEADERS_OF_WRITES, name)) ||
           (uploads && gcs_list_has(HEADERS_OF_UPLOADS, name));
}

static enum s3_error check_parameter(struct gcs_call *call, const struct s3_pair *pair,
                                     const char *accepted)
{
    if (!call->is_xml && pair->value.bytes == 0) /* generated clients send those that are unset */
        return S3_OK;
    if (!gcs_names(accepted, pair->name) && parameter_has_effect(call, pair))
        return gcs_refuse(call, "parameter", pair->name);
    for (size_t i = 0; i < sizeof choices / sizeof choices[0]; i++)
        if (slice_equal_text(pair->name, choices[i].name) && pair->value.bytes > 0 &&
            !gcs_list_has(choices[i].values, pair->value))
            return S3_FAIL_SAY(&call->context->failure, S3_NOT_IMPLEMENTED,
                               "This value of %s is not supported; use one of: %s.",
                               choices[i].name, choices[i].values);
    return S3_OK;
}

enum s3_error gcs_call_check(struct gcs_call *call, const char *parameters, const char *headers)
{
    for (uint32_t i = 0; i < call->parameter_count; i++)
        TRY(check_parameter(call, &call->parameters[i], parameters));
    for (uint32_t i = 0; i < call->head->header_count; i++) {
        const struct s3_header *header = &call->head->headers[i];
        bool is_read = gcs_list_has(headers, header->name);
        /* An unset variable in a script must not remove a precondition. */
        if (header->value.bytes == 0 && is_condition_of_change(call, header->name))
            return GCS_INVALID(call, "The value of %.*s must not be empty.",
                               SLICE_PRINT(slice_first(header->name, SHOWN_BYTES_MAX)));
        if (header->value.bytes == 0 || (!is_read && !header_has_effect(call, header->name)))
            continue;
        if (!is_read || (gcs_list_has("x-goog-acl", header->name) &&
                         !gcs_list_has("private project-private bucket-owner-*", header->value)))
            return gcs_refuse(call, "header", header->name);
        for (uint32_t j = 0; j < i; j++)
            if (slice_equal_nocase(header->name, call->head->headers[j].name) &&
                !gcs_list_has("x-goog-hash", header->name))
                return gcs_refuse(call, "repeated header", header->name);
    }
    return gcs_check_length(call, call->body.bytes, GCS_OBJECT_BYTES_MAX);
}

enum s3_error gcs_check_length(struct gcs_call *call, uint64_t bytes, uint64_t bytes_max)
{
    if (bytes == UINT64_MAX || bytes <= bytes_max)
        return S3_OK;
    return S3_FAIL_SAY(&call->context->failure, S3_ENTITY_TOO_LARGE,
                       "The declared length of %" PRIu64 " bytes exceeds the limit of %" PRIu64 ".",
                       bytes, bytes_max);
}

static const struct s3_pair *find_parameter(const struct gcs_call *call, const char *name)
{
    for (uint32_t i = 0; i < call->parameter_count; i++)
        if (slice_equal_text(call->parameters[i].name, name))
            return &call->parameters[i];
    return NULL;
}

struct slice gcs_parameter(const struct gcs_call *call, const char *name)
{
    const struct s3_pair *pair = find_parameter(call, name);
    return pair != NULL && pair->value.bytes > 0 ? pair->value : slice_of(NULL, 0);
}

bool gcs_has_parameter(const struct gcs_call *call, const char *name)
{
    return find_parameter(call, name) != NULL;
}

bool gcs_parameter_is_true(const struct gcs_call *call, const char *name)
{
    return gcs_list_has("true", gcs_parameter(call, name));
}

struct slice gcs_header(const struct gcs_call *call, const char *name)
{
    const struct s3_header *header = s3_head_find(call->head, name);
    return header != NULL ? header->value : slice_of(NULL, 0);
}

enum s3_error gcs_number_parse(struct gcs_call *call, const char *name, struct slice text,
                               struct gcs_number *out_number)
{
    *out_number = (struct gcs_number){.is_set = text.bytes > 0};
    if (out_number->is_set && text_parse_u64(text, INT64_MAX, &out_number->value) != OK)
        return GCS_INVALID(call, "The value of %s must be an integer that is not negative.", name);
    return S3_OK;
}

enum s3_error gcs_parameter_number(struct gcs_call *call, const char *name,
                                   struct gcs_number *out_number)
{
    /* An unset variable in a script must not remove a precondition. */
    if (gcs_has_parameter(call, name) && gcs_parameter(call, name).bytes == 0)
        return GCS_INVALID(call, "The value of %s must not be empty.", name);
    return gcs_number_parse(call, name, gcs_parameter(call, name), out_number);
}

/* --- JSON --- */

static enum s3_error read_text(struct io *io, struct gcs_call *call, struct body_source source,
                               struct bytes *out)
{
    uint8_t piece[4096];
    for (size_t got = source.read != NULL; got > 0;) {
        TRY(source.read(io, source.state, piece, sizeof piece, &got));
        bytes_append(out, slice_of(piece, got));
        if (out->overflow)
            return GCS_INVALID(call, "The JSON document is longer than %d bytes.",
                               GCS_JSON_BYTES_MAX);
    }
    return S3_OK;
}

enum s3_error gcs_read_json(struct io *io, struct gcs_call *call, struct body_source source)
{
    AUTO_VALUE(bytes) text = {.max = GCS_JSON_BYTES_MAX};
    TRY(gcs_check_length(call, source.bytes, text.max));
    /* Nothing is authorized yet, so slow anonymous clients get only a share of the requests. */
    bool is_anonymous = !caller_is_known(call->context);
    if (is_anonymous)
        TRY(access_enter_form(io, call->context));
    enum s3_error error = read_text(io, call, source, &text);
    if (is_anonymous)
        access_leave_form(io, call->context);
    TRY(error);
    while (text.bytes > 0 && text.data[text.bytes - 1] <= ' ')
        text.bytes--;
    struct json_problem problem;
    assert(call->request == NULL);
    call->request = text.bytes == 0 || slice_equal_text(bytes_slice(&text), "null")
                        ? json_object()
                        : json_text_parse_object(bytes_slice(&text), &problem);
    if (call->request == NULL)
        return GCS_INVALID(call, "The body is not a JSON object: %s", problem.text);
    return S3_OK;
}

struct slice gcs_member(const json_t *object, const char *name)
{
    return json_text_string(json_object_get(object, name));
}

bool gcs_is_empty(const json_t *value)
{
    return !json_is_true(value) && !json_is_number(value) && json_string_length(value) == 0 &&
           json_array_size(value) == 0 && json_object_size(value) == 0;
}

json_t *gcs_string(struct slice text)
{
    if (text.bytes == 0)
        return json_string("");
    if (s3_utf8_valid(text))
        return json_stringn_nocheck((const char *)text.data, text.bytes);
    AUTO_VALUE(bytes) converted = {.max = 2 * text.bytes};
    for (size_t i = 0; i < text.bytes; i++) {
        uint8_t c = text.data[i];
        if (c >= 0x80)
            bytes_append_byte(&converted, (uint8_t)(0xc0 | c >> 6));
        bytes_append_byte(&converted, c >= 0x80 ? c & 0xbf : c);
    }
    return json_stringn_nocheck((const char *)converted.data, converted.bytes);
}

/* --- responses --- */

void gcs_append_origin(const struct gcs_call *call, struct bytes *out)
{
    const struct s3_head *head = &call->context->exchange->head;
    const struct s3_header *host = s3_head_find(head, "host");
    if (host != NULL) /* HTTP/1.0 may have none */
        bytes_append_format(out, "%s://%.*s", head->tls ? "https" : "http",
                            SLICE_PRINT(host->value));
}

static int append_piece(const char *piece, size_t bytes, void *out)
{
    bytes_append(out, slice_of(piece, bytes));
    return 0;
}

void gcs_append_json(struct bytes *out, const json_t *value)
{
    out->overflow |= json_dump_callback(value, append_piece, out, JSON_COMPACT) != 0;
}

enum s3_error gcs_respond(struct io *io, struct gcs_call *call)
{
    struct context *context = call->context;
    if (call->response == NULL)
        return context_respond_empty(io, context, 204);
    AUTO_VALUE(bytes) text = {.max = GCS_RESPONSE_BYTES_MAX};
    gcs_append_json(&text, call->response);
    json_decref(TAKE(call->response));
    if (text.overflow)
        return S3_FAIL(S3_INTERNAL_ERROR, "response larger than %zu bytes", text.max);
    /* The client may take its time. What has made a change must be answered in any case. */
    if (text.bytes > UNCHARGED_BYTES_MAX && slice_equal_text(call->head->method, "GET"))
        TRY(context_charge(io, context, text.capacity));
    exchange_header_text(context->exchange, "Content-Type", "application/json; charset=UTF-8");
    (void)exchange_respond(io, context->exchange, 200, bytes_slice(&text)); /* or it left */
    return S3_OK;
}
