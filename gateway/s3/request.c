/* From a head to a request: target, addressing, the table of headers, and the accessors. */
#include "s3/request.h"
#include "base/hmac.h"
#include "base/mem.h"
#include "base/text.h"
#include "parsed.h"
#include "s3/address.h"
#include "s3/admin_request.h"
#include "s3/name.h"
#include <assert.h>
#include <ctype.h>
#include <openssl/crypto.h>
#include <stdio.h>

struct slice append_lower(struct bytes *arena, struct slice text)
{
    assert(arena->capacity - arena->bytes >= text.bytes);
    uint8_t *lower = bytes_extend(arena, text.bytes);
    for (size_t i = 0; i < text.bytes; i++) {
        uint8_t c = text.data[i];
        lower[i] = c >= 'A' && c <= 'Z' ? (uint8_t)(c - 'A' + 'a') : c;
    }
    return slice_of(lower, text.bytes);
}

/* Room for `bytes` bytes that will not move: slices into the arena stay valid while it fills. */
static void reserve(struct bytes *arena, size_t bytes)
{
    arena->max = bytes + 1;
    bytes_reserve(arena, bytes + 1);
}

const struct view_header *view_find(const struct s3_request *request, const char *name)
{
    struct slice wanted = slice_of_text(name);
    for (uint32_t i = 0; i < request->header_count; i++) {
        if (slice_equal(request->headers[i].name, wanted))
            return &request->headers[i];
    }
    return NULL;
}

const struct s3_pair *query_find(const struct s3_request *request, const char *name)
{
    if (request->query_count == 0)
        return NULL;
    struct slice wanted = slice_of_text(name);
    for (uint32_t i = 0; i < request->query_count; i++) {
        if (slice_equal(request->query[i].name, wanted))
            return &request->query[i];
    }
    return NULL;
}

const struct s3_pair *query_find_nocase(const struct s3_request *request, const char *name)
{
    struct slice wanted = slice_of_text(name);
    for (uint32_t i = 0; i < request->query_count; i++) {
        if (slice_equal_nocase(request->query[i].name, wanted))
            return &request->query[i];
    }
    return NULL;
}

bool is_token_request(const struct s3_request *request)
{
    const struct view_header *type = view_find(request, "content-type");
    bool is_form =
        type != NULL && slice_equal_nocase(slice_first(type->value, 33),
                                           SLICE_LITERAL("application/x-www-form-urlencoded"));
    return request->method == S3_POST && request->bucket.bytes == 0 && request->key.bytes == 0 &&
           (is_form || query_find(request, "Action") != NULL);
}

const char *const method_names[] = {
    [S3_GET] = "GET",   [S3_HEAD] = "HEAD",     [S3_PUT] = "PUT",
    [S3_POST] = "POST", [S3_DELETE] = "DELETE", [S3_OPTIONS] = "OPTIONS",
};

static enum s3_error parse_method(struct s3_request *request, struct s3_failure *failure)
{
    for (int i = S3_GET; i <= S3_OPTIONS; i++) {
        if (slice_equal_text(request->head->method, method_names[i])) {
            request->method = (enum s3_method)i;
            return S3_OK;
        }
    }
    if (failure != NULL)
        (void)snprintf(failure->allow, sizeof failure->allow,
                       "GET, HEAD, PUT, POST, DELETE, OPTIONS");
    return S3_FAIL(S3_METHOD_NOT_ALLOWED, "unknown method");
}

enum s3_error origin_form(const struct s3_head *head, struct slice *out_target)
{
    struct slice target = head->target;
    bool is_http = slice_equal_nocase(slice_first(target, 7), SLICE_LITERAL("http://"));
    bool is_https = slice_equal_nocase(slice_first(target, 8), SLICE_LITERAL("https://"));
    if (is_http || is_https) {
        const struct s3_header *host = s3_head_find(head, "host");
        target = slice_skip(target, is_http ? 7 : 8);
        size_t authority_bytes = slice_find(target, '/');
        if (host == NULL || !slice_equal_nocase(slice_first(target, authority_bytes), host->value))
            return S3_FAIL(S3_INVALID_URI, "the target's authority does not match the Host header");
        target = slice_skip(target, authority_bytes);
    }
    if (target.bytes == 0 || target.data[0] != '/')
        return S3_FAIL(S3_INVALID_URI, "target does not start with a slash");
    *out_target = target;
    return S3_OK;
}

static bool affects_object_read(struct slice name)
{
    static const char *const names[] = {"partNumber", "versionId", "AWSAccessKeyId", "Expires",
                                        "Signature"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (slice_equal_text(name, names[i]))
            return true;
    }
    return slice_starts_with(name, SLICE_LITERAL("response-")) ||
           slice_equal_nocase(slice_first(name, 6), SLICE_LITERAL("x-amz-"));
}

static enum s3_error check_query(const struct s3_request *request, struct s3_failure *failure)
{
    bool ignores_unknown = ignores_unknown_parameters(request);
    if (request->has_bad_escape && !ignores_unknown)
        return S3_FAIL(S3_INVALID_URI, "bad percent escape in the query");
    for (uint32_t i = 0; i < request->query_count; i++) {
        struct slice name = request->query[i].name;
        if (ignores_unknown && !affects_object_read(name))
            continue;
        bool is_amz = slice_equal_nocase(slice_first(name, 6), SLICE_LITERAL("x-amz-"));
        /* A listener repeats it for each kind of event. */
        if (request->method == S3_GET && slice_equal_text(name, "events"))
            continue;
        for (uint32_t j = 0; j < i; j++) {
            struct slice other = request->query[j].name;
            if (is_amz ? slice_equal_nocase(name, other) : slice_equal(name, other))
                return s3_fail_client_argument(failure, name, request->query[i].value,
                                               "A query parameter must not be repeated.");
        }
    }
    return S3_OK;
}

/* A text with a bad escape stays as it was sent, because a read may yet ignore its parameter. */
static struct slice decode_query_text(struct s3_request *request, struct slice text, bool *is_bad)
{
    size_t start = request->arena.bytes;
    if (s3_uri_decode(&request->arena, text, true) == S3_OK)
        return slice_of(request->arena.data + start, request->arena.bytes - start);
    *is_bad = true;
    return text;
}

static enum s3_error parse_query(struct s3_request *request, struct slice query,
                                 struct s3_failure *failure)
{
    while (query.bytes > 0) {
        struct slice text = slice_take_field(&query, '&');
        if (text.bytes == 0)
            continue;
        if (request->query_count == S3_QUERY_PAIRS_MAX)
            return S3_FAIL_SAY(failure, S3_INVALID_ARGUMENT,
                               "The query has more than %d parameters.", S3_QUERY_PAIRS_MAX);
        struct s3_pair *pair = &request->query[request->query_count++];
        size_t equals = slice_find(text, '=');
        bool is_bad = false;
        pair->name = decode_query_text(request, slice_first(text, equals), &is_bad);
        pair->value = decode_query_text(request, slice_skip(text, equals + 1), &is_bad);
        pair->has_equals = equals < text.bytes;
        if (is_bad && affects_object_read(pair->name))
            return S3_FAIL(S3_INVALID_URI, "bad percent escape in the query");
        request->has_bad_escape |= is_bad;
    }
    return S3_OK;
}

static enum s3_error parse_target(struct s3_request *request, struct s3_failure *failure)
{
    struct slice target = {0};
    TRY(origin_form(request->head, &target));
    struct slice raw_path = slice_first(target, slice_find(target, '?'));
    struct slice raw_query = slice_skip(target, raw_path.bytes + 1);
    request->raw_path = raw_path;
    TRY(s3_uri_decode(&request->arena, raw_path, false));
    request->path = bytes_slice(&request->arena);
    return parse_query(request, raw_query, failure);
}

/* The target, every byte of the headers once, and a comma for each repetition. In addition, a
 * parameter may become a header, and the host a bucket. */
static size_t arena_bytes(const struct s3_head *head)
{
    size_t bytes = 2 * head->target.bytes;
    for (uint32_t i = 0; i < head->header_count; i++)
        bytes += head->headers[i].name.bytes + head->headers[i].value.bytes + 1;
    const struct s3_header *host = s3_head_find(head, "host");
    return host == NULL ? bytes : bytes + host->value.bytes;
}

static bool seen_before(const struct s3_head *head, uint32_t index)
{
    for (uint32_t i = 0; i < index; i++) {
        if (slice_equal_nocase(head->headers[i].name, head->headers[index].name))
            return true;
    }
    return false;
}

/* The values of all headers called like the one at `first`, joined by commas. */
static struct slice joined_value(const struct s3_head *head, uint32_t first, struct bytes *arena,
                                 bool *out_repeated)
{
    size_t start = arena->bytes;
    uint32_t count = 0;
    for (uint32_t i = first; i < head->header_count; i++) {
        if (i != first && !slice_equal_nocase(head->headers[i].name, head->headers[first].name))
            continue;
        if (count++ > 0)
            bytes_append_byte(arena, ',');
        bytes_append(arena, slice_trim(head->headers[i].value));
    }
    *out_repeated = count > 1;
    return slice_of(arena->data + start, arena->bytes - start);
}

static void build_view(struct s3_request *request)
{
    const struct s3_head *head = request->head;
    for (uint32_t i = 0; i < head->header_count; i++) {
        if (seen_before(head, i))
            continue;
        struct view_header *view = &request->headers[request->header_count++];
        *view = (struct view_header){.name = append_lower(&request->arena, head->headers[i].name)};
        view->value = joined_value(head, i, &request->arena, &view->is_repeated);
    }
    assert(!request->arena.overflow);
}

struct slice host_name(struct slice host)
{
    for (size_t i = host.bytes; i > 0; i--) {
        uint8_t c = host.data[i - 1];
        if (c == ':') {
            host = slice_first(host, i - 1);
            break;
        }
        if (c < '0' || c > '9')
            break;
    }
    bool ends_with_dot = host.bytes > 0 && host.data[host.bytes - 1] == '.';
    return slice_first(host, host.bytes - ends_with_dot);
}

struct slice host_subdomain(struct slice host, const char *domain_text)
{
    struct slice name = host_name(host);
    struct slice domain = host_name(slice_of_text(domain_text)); /* as typed */
    if (name.bytes <= domain.bytes + 1)
        return (struct slice){0};
    size_t label_bytes = name.bytes - domain.bytes - 1;
    bool matches = name.data[label_bytes] == '.' &&
                   slice_equal_nocase(slice_skip(name, label_bytes + 1), domain);
    return slice_first(name, matches ? label_bytes : 0);
}

struct slice s3_config_bucket_of_host(const struct s3_config *config, struct slice host)
{
    struct slice bucket = {0};
    for (uint32_t i = 0; bucket.bytes == 0 && i < config->domain_count; i++)
        bucket = host_subdomain(host, config->domains[i]);
    return bucket;
}

/* Names of hosts have no letter case, those of buckets are lower. */
static struct slice bucket_of_host(struct s3_request *request)
{
    const struct view_header *host = view_find(request, "host");
    struct slice bucket =
        host != NULL ? s3_config_bucket_of_host(request->config, host->value) : (struct slice){0};
    return bucket.bytes > 0 ? append_lower(&request->arena, bucket) : (struct slice){0};
}

static enum s3_error parse_address(struct s3_request *request)
{
    struct slice rest = slice_skip(request->path, 1);
    request->bucket = bucket_of_host(request);
    request->bucket_from_host = request->bucket.bytes > 0;
    if (!request->bucket_from_host) {
        request->bucket = slice_first(rest, slice_find(rest, '/'));
        if (request->bucket.bytes == 0 && rest.bytes > 0)
            return S3_FAIL(S3_INVALID_BUCKET_NAME, "path has an empty bucket");
        rest = slice_skip(rest, request->bucket.bytes + 1);
    }
    request->key = rest;
    if (request->bucket.bytes > 0 && !s3_bucket_name_valid(request->bucket) &&
        !s3_bucket_is_alias(request->bucket))
        return S3_FAIL(S3_INVALID_BUCKET_NAME, "bucket name bytes=%zu", request->bucket.bytes);
    return request->key.bytes == 0 ? S3_OK : s3_key_check(request->key);
}

bool s3_address_bucket(const struct s3_head *head, const struct s3_config *config,
                       struct bytes *out)
{
    const struct s3_header *host = s3_head_find(head, "host");
    struct slice name =
        host != NULL ? s3_config_bucket_of_host(config, host->value) : (struct slice){0};
    if (name.bytes > 0) {
        for (size_t i = 0; i < name.bytes; i++)
            bytes_append_byte(out, (uint8_t)tolower(name.data[i]));
        return !out->overflow;
    }
    if (origin_form(head, &name) != S3_OK)
        return false;
    name = slice_skip(slice_first(name, slice_find(name, '?')), 1);
    return s3_uri_decode(out, slice_first(name, slice_find(name, '/')), false) == S3_OK &&
           !out->overflow;
}

static enum s3_error parse(struct s3_request *request, struct s3_failure *failure)
{
    TRY(parse_method(request, failure));
    TRY(parse_target(request, failure));
    build_view(request);
    TRY(parse_address(request));
    TRY(check_query(request, failure));
    /* A preflight has the target of the request that it asks for, so perhaps a signature over
     * headers that it does not have. */
    if (request->method != S3_OPTIONS)
        TRY(credential_parse(request, failure));
    TRY(payload_parse(request, failure));
    return route_request(request, failure);
}

static struct s3_request *empty_request(const struct s3_head *head, const struct s3_config *config)
{
    assert(head->header_count <= S3_HEADERS_MAX);
    assert(head->target.bytes <= S3_TARGET_BYTES_MAX);
    struct s3_request *request = mem_resize(NULL, sizeof *request);
    memset(request, 0, offsetof(struct s3_request, query));
    request->head = head;
    request->config = config;
    reserve(&request->arena, arena_bytes(head));
    return request;
}

enum s3_error s3_request_new(const struct s3_head *head, const struct s3_config *config,
                             struct s3_failure *failure, struct s3_request **out_request)
{
    AUTO(s3_request) request = empty_request(head, config);
    TRY(parse(request, failure));
    *out_request = TAKE(request);
    return S3_OK;
}

static enum s3_error new_unrouted(const struct s3_head *head, struct slice bucket,
                                  enum s3_operation operation, struct s3_failure *failure,
                                  struct s3_request **out_request)
{
    static const struct s3_config any_region = {0};
    AUTO(s3_request) request = empty_request(head, &any_region);
    request->bucket = bucket;
    request->operation = operation;
    TRY(parse_method(request, failure));
    TRY(parse_target(request, failure));
    if (request->has_bad_escape)
        return S3_FAIL(S3_INVALID_URI, "bad percent escape in the query");
    build_view(request);
    TRY(credential_parse(request, failure));
    TRY(payload_parse(request, failure));
    *out_request = TAKE(request);
    return S3_OK;
}

enum s3_error s3_request_new_admin(const struct s3_head *head, struct s3_failure *failure,
                                   struct s3_request **out_request)
{
    /* With a bucket, no POST counts as a token request. */
    return new_unrouted(head, SLICE_LITERAL("minio"), S3_OP_LIST_BUCKETS, failure, out_request);
}

enum s3_error s3_request_new_control(const struct s3_head *head, struct s3_failure *failure,
                                     struct s3_request **out_request)
{
    return new_unrouted(head, slice_of(NULL, 0), S3_OP_NONE, failure, out_request);
}

void s3_request_free(struct s3_request *request)
{
    if (request == NULL)
        return;
    bytes_deinit(&request->arena);
    bytes_deinit(&request->minio.key);
    s3_form_free(request->form);
    OPENSSL_secure_clear_free(request->chunk_signing, sizeof *request->chunk_signing);
    mem_free(request);
}

enum s3_method s3_request_method(const struct s3_request *request)
{
    return request->method;
}

enum s3_operation s3_request_operation(const struct s3_request *request)
{
    return request->operation;
}

struct slice s3_request_bucket(const struct s3_request *request)
{
    return request->bucket;
}

struct slice s3_request_key(const struct s3_request *request)
{
    return request->minio.key.bytes > 0 ? bytes_slice(&request->minio.key) : request->key;
}

struct slice s3_request_path(const struct s3_request *request)
{
    return request->path;
}

const struct s3_credential *s3_request_credential(const struct s3_request *request)
{
    return &request->credential;
}

const struct s3_head *s3_request_head(const struct s3_request *request)
{
    return request->head;
}

bool s3_request_is_verified(const struct s3_request *request)
{
    return request->is_verified;
}

static bool has_meaning(struct slice name)
{
    static const char *const names[] = {"range", "date", "expires", "authorization", "host"};
    static const char *const prefixes[] = {"if-", "content-", "x-amz-"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (slice_equal_text(name, names[i]))
            return true;
    }
    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++) {
        if (slice_starts_with(name, slice_of_text(prefixes[i])))
            return true;
    }
    return false;
}

enum s3_error check_repeated(const struct s3_request *request, struct s3_failure *failure)
{
    for (uint32_t i = 0; i < request->header_count; i++) {
        const struct view_header *header = &request->headers[i];
        if (header->is_repeated && !header->is_signed && has_meaning(header->name))
            return s3_fail_client_argument(failure, header->name, header->value,
                                           "A header must not be repeated.");
    }
    return S3_OK;
}

enum s3_error s3_request_accept_anonymous(struct s3_request *request, struct s3_failure *failure)
{
    assert(request->credential.kind == S3_AUTH_ANONYMOUS);
    enum s3_payload_mode mode = request->payload.mode;
    if (mode == S3_PAYLOAD_CHUNKS_SIGNED || mode == S3_PAYLOAD_CHUNKS_SIGNED_TRAILER)
        return S3_FAIL(S3_ACCESS_DENIED, "signed chunks in an unsigned request");
    TRY(check_repeated(request, failure));
    request->is_verified = true;
    return S3_OK;
}

void s3_request_take_text(struct s3_request *request, struct slice text)
{
    assert(request->operation == S3_OP_SECURITY_TOKEN);
    assert(!request->is_verified);
    request->payload.mode = S3_PAYLOAD_SIGNED;
    sha256_of(text, request->payload.sha256);
    text_hex(slice_of(request->payload.sha256, 32), request->body_sha256);
    request->payload_line = slice_of_text(request->body_sha256);
}

uint64_t s3_request_signed_ms(const struct s3_request *request)
{
    assert(request->is_verified);
    return request->claim.time_ms;
}

struct slice s3_request_header(const struct s3_request *request, const char *name)
{
    assert(request->is_verified);
    const struct view_header *header = view_find(request, name);
    return header == NULL || header->is_ignored ? (struct slice){0} : header->value;
}

struct slice s3_request_query(const struct s3_request *request, const char *name)
{
    assert(request->is_verified);
    const struct s3_pair *pair = query_find(request, name);
    return pair == NULL ? (struct slice){0} : pair->value;
}

struct slice s3_request_query_at(const struct s3_request *request, const char *name, uint32_t index)
{
    assert(request->is_verified);
    for (uint32_t i = 0; i < request->query_count; i++) {
        if (slice_equal_text(request->query[i].name, name) && index-- == 0)
            return request->query[i].value;
    }
    return (struct slice){0};
}

static bool is_metadata(const struct view_header *header)
{
    return slice_starts_with(header->name, SLICE_LITERAL("x-amz-meta-"));
}

uint32_t s3_request_metadata_count(const struct s3_request *request)
{
    assert(request->is_verified);
    uint32_t count = 0;
    for (uint32_t i = 0; i < request->header_count; i++)
        count += is_metadata(&request->headers[i]);
    return count;
}

void s3_request_metadata_at(const struct s3_request *request, uint32_t index,
                            struct slice *out_name, struct slice *out_value)
{
    uint32_t i = 0;
    assert(index < s3_request_metadata_count(request));
    for (uint32_t left = index; !is_metadata(&request->headers[i]) || left-- > 0;)
        i++;
    *out_name = slice_skip(request->headers[i].name, strlen("x-amz-meta-"));
    *out_value = request->headers[i].value;
}

enum s3_error s3_request_metadata_check(const struct s3_request *request,
                                        struct s3_failure *failure)
{
    uint32_t count = s3_request_metadata_count(request);
    size_t bytes = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct slice name = {0};
        struct slice value = {0};
        s3_request_metadata_at(request, i, &name, &value);
        if (!s3_header_name_valid(name) || !s3_header_value_valid(value)) {
            AUTO_STRING header = mem_format("x-amz-meta-%.*s", SLICE_PRINT(name));
            return s3_fail_argument(failure, header, value,
                                    "The name or the value of a metadata entry is not valid.");
        }
        bytes += name.bytes + value.bytes;
    }
    if (bytes > S3_METADATA_BYTES_MAX)
        return S3_FAIL(S3_METADATA_TOO_LARGE, "metadata bytes=%zu", bytes);
    return S3_OK;
}

const struct s3_payload *s3_request_payload(const struct s3_request *request)
{
    assert(request->is_verified);
    return &request->payload;
}

const struct s3_chunk_signing *s3_request_chunk_signing(const struct s3_request *request)
{
    assert(request->is_verified);
    assert(request->chunk_signing != NULL);
    return request->chunk_signing;
}

struct slice s3_content_encoding(struct slice value)
{
    const struct slice chunked = SLICE_LITERAL("aws-chunked");
    struct slice first = slice_first(value, slice_find(value, ','));
    if (slice_equal_nocase(slice_trim(first), chunked))
        value = slice_trim(slice_skip(value, first.bytes + 1));
    for (size_t i = value.bytes; i > 0; i--) {
        if (value.data[i - 1] != ',')
            continue;
        if (slice_equal_nocase(slice_trim(slice_skip(value, i)), chunked))
            value = slice_trim(slice_first(value, i - 1));
        break;
    }
    return value;
}

enum s3_error s3_copy_source_parse(struct slice value, struct bytes *arena,
                                   struct s3_failure *failure, struct s3_copy_source *out_source)
{
    static const char *const header = "x-amz-copy-source";
    struct s3_copy_source source = {0};
    size_t question = slice_find(value, '?');
    struct slice raw_version = slice_skip(value, question + 1);
    struct slice path = slice_first(value, question);
    assert(arena->bytes == 0);
    assert(arena->max >= value.bytes);
    reserve(arena, value.bytes);
    if (s3_uri_decode(arena, path, true) != S3_OK) /* a plus is a space here */
        return s3_fail_argument(failure, header, value, "Invalid copy source encoding");
    path = bytes_slice(arena);
    if (question < value.bytes) {
        if (!slice_starts_with(raw_version, SLICE_LITERAL("versionId=")))
            return s3_fail_argument(failure, header, value, "Invalid copy source object key");
        size_t start = arena->bytes;
        if (s3_uri_decode(arena, slice_skip(raw_version, 10), true) != S3_OK)
            return s3_fail_argument(failure, header, value, "Invalid copy source encoding");
        source.version_id = slice_of(arena->data + start, arena->bytes - start);
    }
    if (path.bytes > 0 && path.data[0] == '/')
        path = slice_skip(path, 1);
    source.bucket = slice_first(path, slice_find(path, '/'));
    source.key = slice_skip(path, source.bucket.bytes + 1);
    if (!s3_bucket_name_valid(source.bucket) && !s3_bucket_is_alias(source.bucket))
        return s3_fail_argument(failure, header, value, "Invalid copy source bucket name");
    if (source.key.bytes == 0)
        return s3_fail_argument(failure, header, source.key, "Invalid copy source object key");
    TRY(s3_key_check(source.key));
    *out_source = source;
    return S3_OK;
}
