/* See relay.h. */
#include "relay.h"

#include "base/list.h"
#include "base/mem.h"
#include "gateway/forwarded.h"
#include "s3/name.h"
#include "s3/uri.h"
#include "safe_content.h"

#define EMPTY_SHA256 "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

enum { DISPOSITION_BYTES_MAX = 3 * S3_KEY_BYTES_MAX + 64 };

/* --- the response --- */

/* The name under which a header of the gateway reaches the browser; empty if it does not. */
static struct slice outer_name(struct slice name)
{
    static const struct {
        const char *name, *renamed;
    } passed[] = {
        {"Accept-Ranges", NULL},
        {"Allow", NULL},
        {"Cache-Control", "X-Shale-Cache-Control"},
        {"Content-Disposition", "X-Shale-Content-Disposition"},
        {"Content-Encoding", NULL},
        {"Content-Language", NULL},
        {"Content-Range", NULL},
        {"Content-Type", "X-Shale-Content-Type"},
        {"ETag", NULL},
        {"Expires", NULL},
        {"Last-Modified", NULL},
        {"Retry-After", NULL},
    };
    for (size_t i = 0; i < sizeof passed / sizeof passed[0]; i++)
        if (slice_equal_nocase(name, slice_of_text(passed[i].name)))
            return passed[i].renamed != NULL ? slice_of_text(passed[i].renamed) : name;
    return slice_equal_nocase(slice_first(name, 6), SLICE_LITERAL("x-amz-")) ? name
                                                                             : slice_of(NULL, 0);
}

struct slice relay_response_header(const struct relay *relay, const char *wanted)
{
    struct slice name;
    struct slice value;
    for (size_t offset = 0; exchange_next_header(&relay->exchange, &offset, &name, &value);)
        if (slice_equal_nocase(name, slice_of_text(wanted)))
            return value;
    return slice_of(NULL, 0);
}

/* RFC 6266 §4.3. */
void relay_add_disposition(struct exchange *outer, bool is_inline, struct slice key)
{
    AUTO_VALUE(bytes) value = {.max = DISPOSITION_BYTES_MAX};
    while (slice_find(key, '/') < key.bytes)
        key = slice_skip(key, slice_find(key, '/') + 1);
    bytes_append_text(&value, is_inline ? "inline" : "attachment");
    if (key.bytes > 0) {
        bytes_append_text(&value, "; filename*=UTF-8''");
        s3_uri_encode(&value, key, false);
    }
    assert(!value.overflow);
    exchange_header(outer, "Content-Disposition", bytes_slice(&value));
}

/* The protective headers come first: those beyond the limits of an exchange are dropped. */
static void present(const struct relay *relay)
{
    const struct exchange *inner = &relay->exchange;
    const struct presentation *presentation = &relay->presentation;
    struct exchange *outer = relay->outer;
    bool failed = inner->status >= 400;
    struct slice type = relay_response_header(relay, "Content-Type");
    struct safe_content content = safe_content_of(
        presentation->content_type.bytes > 0 && !failed ? presentation->content_type : type);
    /* An error is never an object's content, so this is the page of gateway/link_page.h. */
    if (failed && slice_starts_with(type, SLICE_LITERAL("text/html")))
        content.type = "text/html; charset=utf-8";
    exchange_header_text(outer, "Content-Type", content.type);
    exchange_header_text(outer, "Content-Security-Policy", content.security_policy);
    exchange_header_text(outer, "Cache-Control", "no-store");
    if (!failed) /* the recipient of an expired link should see why */
        relay_add_disposition(outer, content.is_inline && !presentation->is_download,
                              presentation->key);
    struct slice name;
    struct slice value;
    for (size_t offset = 0; exchange_next_header(inner, &offset, &name, &value);) {
        AUTO_STRING passed = slice_to_text(outer_name(name));
        if (passed[0] != '\0')
            exchange_header(outer, passed, value);
    }
}

/* --- the transport --- */

static struct relay *relay_of(struct exchange *exchange)
{
    return CONTAINER_OF(exchange, struct relay, exchange);
}

static enum err relay_read(struct io *io, struct exchange *exchange, uint8_t *dst, size_t bytes,
                           size_t *out_bytes)
{
    return exchange_read(io, relay_of(exchange)->outer, dst, bytes, out_bytes);
}

static enum err relay_respond(struct io *io, struct exchange *exchange, struct slice body,
                              bool streamed)
{
    struct exchange *outer = relay_of(exchange)->outer;
    present(relay_of(exchange));
    outer->close = outer->close || exchange->close;
    return streamed ? exchange_begin(io, outer, exchange->status, exchange->content_bytes)
                    : exchange_respond(io, outer, exchange->status, body);
}

static enum err relay_send(struct io *io, struct exchange *exchange, struct slice bytes)
{
    return exchange_send(io, relay_of(exchange)->outer, bytes);
}

enum exchange_state relay_state(struct exchange *exchange)
{
    return exchange_state(relay_of(exchange)->outer);
}

static const struct exchange_transport TRANSPORT = {
    .read = relay_read,
    .respond = relay_respond,
    .send = relay_send,
    .state = relay_state,
};

/* --- the request --- */

void relay_add_header(struct relay *relay, struct slice name, struct slice value)
{
    if (relay->exchange.head.header_count == S3_HEADERS_MAX)
        relay->has_too_many_headers = true;
    else
        relay->headers[relay->exchange.head.header_count++] = (struct s3_header){name, value};
}

void relay_copy_header(struct relay *relay, const char *name, const char *outer_name)
{
    const struct s3_header *header = s3_head_find(&relay->outer->head, outer_name);
    if (header != NULL)
        relay_add_header(relay, slice_of_text(name), header->value);
}

void relay_init_get(struct relay *relay, struct exchange *outer, struct slice target,
                    const struct exchange_transport *transport)
{
    *relay = (struct relay){.outer = outer};
    relay->exchange = (struct exchange){
        .transport = transport,
        .head = {.method = SLICE_LITERAL("GET"),
                 .target = target,
                 .version = outer->head.version,
                 .headers = relay->headers,
                 .tls = outer->head.tls},
        .peer = outer->peer,
        .tls_version = outer->tls_version,
        .request_id = outer->request_id,
        .started_ns = outer->started_ns,
    };
    relay->exchange.head.header_count =
        principal_inherit_headers(&outer->head, &relay->claims, relay->headers);
}

void relay_init(struct relay *relay, struct exchange *outer, struct slice target)
{
    static const char *const copied[] = {
        "content-length",
        "transfer-encoding",
        "content-type",
        "content-md5",
        "range",
        "if-range",
        "if-match",
        "if-none-match",
        "if-modified-since",
        "if-unmodified-since",
    };
    relay_init_get(relay, outer, target, &TRANSPORT);
    relay->exchange.head.method = outer->head.method;
    for (size_t i = 0; i < sizeof copied / sizeof copied[0]; i++)
        relay_copy_header(relay, copied[i], copied[i]);
}

void relay_deinit(struct relay *relay)
{
    bytes_deinit(&relay->exchange.headers);
    bytes_deinit(&relay->authorization);
}

void relay_sign(struct io *io, const struct console_request *request, struct relay *relay)
{
    const struct credentials *credentials = &request->session.credentials;
    struct s3_signer signer = principal_signer(io, node_gateway(request->node), credentials);
    s3_date_format_basic(signer.now_ms, relay->date);
    if (s3_head_find(&relay->exchange.head, "x-amz-content-sha256") == NULL)
        relay_add_header(relay, SLICE_LITERAL("x-amz-content-sha256"), SLICE_LITERAL(EMPTY_SHA256));
    relay_add_header(relay, SLICE_LITERAL("x-amz-date"), slice_of_text(relay->date));
    relay_add_header(relay, SLICE_LITERAL("x-amz-security-token"), credentials->session_token);
    relay->authorization.max = 2 * (size_t)S3_HEAD_BYTES_MAX;
    s3_signer_authorize(&signer, &relay->exchange.head, &relay->authorization, NULL);
    relay_add_header(relay, SLICE_LITERAL("authorization"), bytes_slice(&relay->authorization));
}

enum s3_error relay_serve(struct io *io, const struct console_request *request, struct relay *relay,
                          struct s3_failure *failure)
{
    struct exchange *inner = &relay->exchange;
    if (relay->has_too_many_headers)
        return S3_REQUEST_HEADER_SECTION_TOO_LARGE;
    TRY(s3_head_check(&inner->head, failure, &inner->framing));
    io_set_urgent(io, false); /* a transfer must not take precedence like a health check */
    gateway_serve(io, node_gateway(request->node), inner);
    relay->outer->close = relay->outer->close || inner->close;
    return S3_OK;
}

void relay_run(struct io *io, const struct console_request *request, struct relay *relay)
{
    AUTO_VALUE(s3_failure) failure = {0};
    enum s3_error error = relay_serve(io, request, relay, &failure);
    if (error != S3_OK)
        (void)console_refuse(io, request, 400, "cannot forward the request: %.*s",
                             SLICE_PRINT(s3_failure_message(&failure, error))); /* always false */
}

void relay_append_path(struct bytes *out, struct slice bucket, struct slice key)
{
    bytes_append_byte(out, '/');
    s3_uri_encode(out, bucket, false);
    if (key.bytes == 0)
        return;
    bytes_append_byte(out, '/');
    s3_uri_encode(out, key, true);
}
