/* Responses. The library sends them, except where it accepts none: in the middle of a request body,
 * and after an error that it detected itself. Those, and responses that a probe has begun, are
 * written directly to the socket and always end the connection. See http_private.h. */
#include "base/log.h"
#include "base/text.h"
#include "http_guard.h"
#include "http_version.h"
#include "s3/date.h"
#include "s3/name.h"
#include "s3/xml.h"

#include <assert.h>
#include <endian.h>
#include <inttypes.h>

enum {
    OWN_HEADERS_BYTES_MAX = 512,
    REFUSAL_BYTES_MAX = 4 << 10,
    DEFERRED_BODY_BYTES_MAX = 64 << 10,
    STREAM_BLOCK_BYTES_MIN = 64 << 10,
    STREAM_BLOCK_BYTES_MAX = 512 << 10,
    SHARED_BLOCK_BYTES_MAX = 128 << 10, /* if connections share the processor's cache */
    REQUEST_ID_TEXT_BYTES = 17,
    /* MHD_RF_HEAD_ONLY_RESPONSE of version 1, which can be loaded after a build with 0.9. */
    HEAD_ONLY_RESPONSE = 1 << 4,
};
#define STATUS_LINE_START "HTTP/1.1 "

static_assert(EXCHANGE_LENGTH_UNKNOWN == MHD_SIZE_UNKNOWN, "the library then sends chunks");

/* --- headers --- */

static void format_request_id(const struct exchange *exchange, char out[REQUEST_ID_TEXT_BYTES])
{
    uint64_t id = htobe64(exchange->request_id);
    text_hex(slice_of(&id, sizeof id), out);
}

/* The framing is the transport's; a second length would split the answer. */
static bool is_framing_header(struct slice name)
{
    return slice_equal_nocase(name, SLICE_LITERAL("content-length")) ||
           slice_equal_nocase(name, SLICE_LITERAL("transfer-encoding")) ||
           slice_equal_nocase(name, SLICE_LITERAL("connection"));
}

/* RFC 9110 §8.6 allows a 304 the length of the object, but AWS's SDK for Rust then expects that
 * many bytes, and caches take a length of 0 for the object's. */
static bool has_length(const struct exchange *exchange)
{
    return exchange->status != 204 && exchange->status != 304 &&
           exchange->content_bytes != EXCHANGE_LENGTH_UNKNOWN;
}

/* Whether the library must be kept from framing the response. It knows that of a 204 by itself. */
static bool is_unframed(const struct exchange *exchange)
{
    return !exchange_has_content(exchange) && !has_length(exchange) && exchange->status != 204;
}

/* False: the header cannot be added. */
typedef bool header_fn(void *context, const char *name, const char *value);

/* All headers but Date and Content-Length. */
static bool each_header(const struct exchange *exchange, header_fn *add, void *context)
{
    char id[REQUEST_ID_TEXT_BYTES];
    format_request_id(exchange, id);
    bool added = add(context, "Server", "Shale") && add(context, "x-amz-request-id", id) &&
                 add(context, "x-amz-id-2", "shale") &&
                 (!exchange->close || add(context, "Connection", "close"));
    size_t offset = 0;
    struct slice name;
    struct slice value;
    while (added && exchange_next_header(exchange, &offset, &name, &value)) {
        char name_text[S3_HEADER_NAME_BYTES_MAX + 1];
        assert(name.bytes < sizeof name_text);
        memcpy(name_text, name.data, name.bytes);
        name_text[name.bytes] = 0;
        /* exchange_header ends each value with a NUL. */
        added = is_framing_header(name) || add(context, name_text, (const char *)value.data);
    }
    return added;
}

static void count_response(const struct request *request)
{
    unsigned class = request->exchange.status / 100;
    if (class < HTTP_CLASS_COUNT)
        counter_add(request->connection->reactor->server->metrics.answers[class], 1);
}

/* --- through the library --- */

static bool add_to_response(void *response, const char *name, const char *value)
{
    /* The library refuses an empty value; clients drop the white space around one. */
    return MHD_add_response_header(response, name, *value == 0 ? " " : value) == MHD_YES;
}

static ssize_t on_content(void *context, uint64_t offset, char *block, size_t bytes)
{
    (void)offset;
    struct request *request = context;
    if (request->stream_ended)
        return MHD_CONTENT_READER_END_OF_STREAM;
    struct slice taken = slice_first(request->sending, bytes);
    request->starved = taken.bytes == 0;
    if (taken.bytes > 0)
        memcpy(block, taken.data, taken.bytes);
    request->sending = slice_skip(request->sending, taken.bytes);
    return (ssize_t)taken.bytes;
}

/* The library sends one block per system call, and zeroes the block when it allocates it. The block
 * is outside the budget for bodies, so it follows the handler's pieces, which shrink under load. */
static size_t stream_block_bytes(const struct request *request)
{
    uint64_t bytes = request->exchange.content_bytes / 8;
    if (bytes > request->sending.bytes)
        bytes = request->sending.bytes;
    bool is_shared = request->connection->reactor->connection_count > 1;
    size_t bytes_max = is_shared ? SHARED_BLOCK_BYTES_MAX : STREAM_BLOCK_BYTES_MAX;
    if (bytes > bytes_max)
        return bytes_max;
    return bytes < STREAM_BLOCK_BYTES_MIN ? STREAM_BLOCK_BYTES_MIN : bytes;
}

/* Version 0.9 sends either a length, or a last chunk even where no body is allowed. It omits both
 * only in the manner of HTTP/1.0, which ends the connection. */
static struct MHD_Response *create_unframed_response(struct request *request)
{
    bool is_old = http_library_is_lenient();
    assert(!is_old || request->exchange.close);
    struct MHD_Response *response = MHD_create_response_from_callback(is_old ? MHD_SIZE_UNKNOWN : 0,
                                                                      1, on_content, request, NULL);
    enum MHD_ResponseFlags flags =
        is_old ? MHD_RF_HTTP_1_0_COMPATIBLE_STRICT : (enum MHD_ResponseFlags)HEAD_ONLY_RESPONSE;
    if (response == NULL || MHD_set_response_options(response, flags, MHD_RO_END) == MHD_YES)
        return response;
    MHD_destroy_response(response);
    return NULL;
}

/* The response is streamed if its first piece is in `sending`; otherwise `body` is all of it. */
static enum err create_response(struct request *request, struct slice body)
{
    const struct exchange *exchange = &request->exchange;
    if (request->sending.bytes > 0)
        request->block_bytes = stream_block_bytes(request);
    /* What is queued when the connection ends would no longer be counted. */
    if (request->sending.bytes > 0 && exchange->content_bytes > HTTP_QUEUE_BYTES &&
        exchange->content_bytes != EXCHANGE_LENGTH_UNKNOWN && !exchange->close)
        http_socket_lengthen_queue(request->connection);
    if (is_unframed(exchange))
        request->response = create_unframed_response(request);
    else if (!exchange_has_content(exchange)) /* only the length is used */
        request->response = MHD_create_response_from_callback(exchange->content_bytes, 1,
                                                              on_content, request, NULL);
    else if (request->sending.bytes > 0)
        request->response = MHD_create_response_from_callback(
            exchange->content_bytes, request->block_bytes, on_content, request, NULL);
    else /* not copied: the library runs only while the caller waits for it */
        request->response = MHD_create_response_from_buffer(
            body.bytes, (void *)(uintptr_t)body.data, MHD_RESPMEM_PERSISTENT);
    if (request->response != NULL && each_header(exchange, add_to_response, request->response))
        return OK;
    log_error("http: cannot create a response: libmicrohttpd refused a header or has no memory");
    return ERR_CLOSED;
}

static enum err run_until_sent(struct io *io, struct request *request)
{
    request->starved = false;
    for (;;) {
        enum err err = http_library_run(request->connection);
        if (request->sent || request->starved)
            return OK;
        if (err == ERR_WOULD_BLOCK)
            err = http_wait_for_room(io, request->connection);
        TRY(err);
    }
}

/* Run the library until it has sent the response, or all that it has of a streamed one. */
static enum err flush(struct io *io, struct request *request, struct slice body)
{
    if (request->response == NULL) {
        TRY(create_response(request, body));
        if (request->phase == REQUEST_HELD)
            http_library_resume(request->connection);
    }
    /* The library writes the head and each 16 KiB of the body as a TLS record of its own. Without
     * corking, each would also be a packet and wake the client. */
    struct connection *connection = request->connection;
    connection->is_corked = connection->secure && body.bytes + request->sending.bytes > 0;
    enum err err = run_until_sent(io, request);
    http_socket_uncork(connection);
    return err;
}

/* --- past the library --- */

static bool add_to_text(void *text, const char *name, const char *value)
{
    bytes_append_format(text, "%s: %s\r\n", name, value);
    return true;
}

static void format_head(const struct request *request, struct bytes *out)
{
    const struct exchange *exchange = &request->exchange;
    assert(exchange->close);
    char date[S3_DATE_HTTP_CHARS + 1];
    s3_date_format_http(io_wall_ms(request->connection->reactor->io), date);
    out->max = EXCHANGE_HEADER_BYTES_MAX + OWN_HEADERS_BYTES_MAX + REFUSAL_BYTES_MAX;
    bytes_append_format(out, STATUS_LINE_START "%u %s\r\nDate: %s\r\n", exchange->status,
                        MHD_get_reason_phrase_for(exchange->status), date);
    if (has_length(exchange)) /* otherwise, closing the connection ends the body */
        bytes_append_format(out, "Content-Length: %" PRIu64 "\r\n", exchange->content_bytes);
    (void)each_header(exchange, add_to_text, out); /* always true */
    bytes_append_text(out, "\r\n");
    assert(!out->overflow);
}

static enum err send_directly(struct io *io, struct connection *connection, struct slice bytes)
{
    for (;;) {
        enum err err = http_socket_send(connection, &bytes);
        if (err != ERR_WOULD_BLOCK)
            return err;
        TRY(http_wait_for_room(io, connection));
    }
}

static enum err send_content_directly(struct io *io, struct request *request, struct slice bytes)
{
    const struct exchange *exchange = &request->exchange;
    if (exchange_has_content(exchange))
        TRY(send_directly(io, request->connection, bytes));
    request->sent =
        !exchange_has_content(exchange) || exchange->body_bytes_sent == exchange->content_bytes;
    return OK;
}

static enum err respond_directly(struct io *io, struct request *request, struct slice body)
{
    AUTO_VALUE(bytes) head = {0};
    request->bypasses_library = true;
    request->exchange.close = true;
    format_head(request, &head);
    TRY(send_directly(io, request->connection,
                      slice_skip(bytes_slice(&head), request->probe_bytes)));
    return send_content_directly(io, request, body);
}

enum err http_send_continue(struct io *io, struct request *request)
{
    if (!request->owes_continue)
        return OK;
    request->owes_continue = false;
    return send_directly(io, request->connection, SLICE_LITERAL("HTTP/1.1 100 Continue\r\n\r\n"));
}

void http_send_probe(struct request *request)
{
    assert(!request->owes_continue);
    assert(!request->connection->answered);
    struct slice byte =
        slice_first(slice_skip(SLICE_LITERAL(STATUS_LINE_START), request->probe_bytes), 1);
    /* Even if the socket is full, because TLS then keeps the byte for the next send. */
    request->bypasses_library = true;
    if (byte.bytes > 0 && http_socket_send(request->connection, &byte) == OK)
        request->probe_bytes++;
}

/* --- the transport --- */

static enum err respond(struct io *io, struct request *request, struct slice body, bool streamed)
{
    struct connection *connection = request->connection;
    const struct exchange *exchange = &request->exchange;
    if (request->bypasses_library || connection->library_ended ||
        (request->phase == REQUEST_BODY && !request->body_ended))
        return respond_directly(io, request, body);
    if (streamed && exchange_has_content(exchange) && exchange->content_bytes > 0)
        return OK; /* the head leaves with the first bytes */
    return flush(io, request, body);
}

enum err http_send_response(struct io *io, struct request *request, struct slice body,
                            bool streamed)
{
    request->exchange.close |= request->connection->reactor->stopping ||
                               http_guard_must_close(request) ||
                               (is_unframed(&request->exchange) && http_library_is_lenient());
    count_response(request);
    enum err err = respond(io, request, body, streamed);
    request->send_failed = err != OK;
    return err;
}

/* Whether the rest of the body can be dropped for the sake of the connection. Without "100
 * Continue" it is the client's choice whether a body follows. */
static bool can_drop_body(const struct request *request)
{
    const struct exchange *exchange = &request->exchange;
    return request->phase == REQUEST_BODY && request->body_error == OK &&
           (exchange->framing.chunked ||
            exchange->framing.content_length - exchange->body_bytes_read <=
                EXCHANGE_DRAIN_BYTES_MAX);
}

enum err http_respond(struct io *io, struct exchange *exchange, struct slice body, bool streamed)
{
    struct request *request = http_request_of(exchange);
    request->connection->answered = true;
    request->connection->deadline_ns = 0;
    /* Deferred, so that the handler's resources are not held while the client sends. */
    request->deferred = !request->body_ended && !exchange->close && can_drop_body(request) &&
                        !streamed && body.bytes <= DEFERRED_BODY_BYTES_MAX;
    if (request->deferred) {
        request->deferred_body.max = DEFERRED_BODY_BYTES_MAX;
        bytes_append(&request->deferred_body, body);
        return OK;
    }
    exchange->close |= !request->body_ended;
    return http_send_response(io, request, body, streamed);
}

enum err http_send(struct io *io, struct exchange *exchange, struct slice bytes)
{
    struct request *request = http_request_of(exchange);
    if (request->send_failed)
        return ERR_CLOSED; /* a gap in a response cannot be repaired */
    request->sending = bytes;
    enum err err = request->bypasses_library ? send_content_directly(io, request, bytes)
                                             : flush(io, request, slice_of(NULL, 0));
    request->sending = slice_of(NULL, 0);
    request->send_failed = err != OK;
    return err;
}

bool http_withdraw(struct exchange *exchange, struct exchange_withdrawal *out_withdrawal)
{
    struct request *request = http_request_of(exchange);
    if (request->block_bytes == 0 || !request->connection->waits)
        return false;
    *out_withdrawal = (struct exchange_withdrawal){request->sending.bytes, request->block_bytes};
    request->sending = slice_of(NULL, 0);
    return true;
}

enum err http_end(struct io *io, struct exchange *exchange)
{
    struct request *request = http_request_of(exchange);
    if (request->send_failed)
        return ERR_CLOSED;
    if (request->bypasses_library) {
        request->sent = true;
        return OK;
    }
    request->stream_ended = true;
    return flush(io, request, slice_of(NULL, 0));
}

/* --- refusals --- */

static void write_refusal(struct request *request, enum s3_error error,
                          const struct s3_failure *failure, struct bytes *document)
{
    struct exchange *exchange = &request->exchange;
    char id[REQUEST_ID_TEXT_BYTES];
    format_request_id(exchange, id);
    document->max = REFUSAL_BYTES_MAX;
    struct xml_writer xml = xml_document(document, "Error", false);
    xml_element_text(&xml, "Code", s3_error_code(error));
    struct slice message = s3_failure_message(failure, error);
    struct slice summary = bytes_slice(&failure->summary);
    xml_element(&xml, "Message", summary.bytes > 0 ? summary : message);
    if (summary.bytes > 0)
        xml_element(&xml, "Detail", message);
    xml_element_text(&xml, "RequestId", id);
    xml_element_text(&xml, "HostId", "shale");
    xml_finish(&xml);
    assert(!document->overflow);
    exchange_header_text(exchange, "Content-Type", "application/xml");
    if (s3_error_status(error) == 503)
        exchange_header_text(exchange, "Retry-After", "1");
}

void http_refuse(struct io *io, struct request *request, enum s3_error error,
                 const struct s3_failure *failure)
{
    AUTO_VALUE(bytes) document = {0};
    write_refusal(request, error, failure, &document);
    (void)exchange_respond(io, &request->exchange, s3_error_status(error),
                           bytes_slice(&document)); /* whether it arrives or not, the rest is one */
}

void http_refuse_now(struct connection *connection, enum s3_error error, const char *message)
{
    AUTO_VALUE(s3_failure) failure = {0};
    AUTO_VALUE(bytes) document = {0};
    AUTO_VALUE(bytes) text = {0};
    struct request request = {.connection = connection};
    http_request_begin(&request);
    if (message != NULL)
        error = S3_FAIL_SAY(&failure, error, "%s", message);
    write_refusal(&request, error, &failure, &document);
    request.exchange.status = s3_error_status(error);
    request.exchange.content_bytes = document.bytes;
    request.exchange.close = true;
    format_head(&request, &text);
    bytes_deinit(&request.exchange.headers);
    bytes_append(&text, bytes_slice(&document));
    count_response(&request);
    counter_add(connection->reactor->server->metrics.refused, 1);
    struct slice rest = bytes_slice(&text);
    (void)http_socket_send(connection, &rest); /* its buffer is empty and takes all */
}

const char *http_status_text(unsigned status)
{
    return MHD_get_reason_phrase_for(status);
}
