/* See gateway/remote.h. */
#include "gateway/remote.h"

#include "base/cause.h"
#include "base/mem.h"
#include "remote_result.h"
#include "s3/uri.h"

#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

enum {
    FAILURES_MAX = 10,
    BACKOFF_MS_MIN = 250,
    DOUBLINGS_MAX = 6,
    CHUNK_BYTES = 1 << 20,
    GATHERED_BYTES_MAX = 256 << 10, /* a stream that is no longer does not wait for 100 Continue */
    TIMEOUT_MS_DEFAULT = 120 * 1000,
    INLINE_DIGEST_BYTES_MAX = 64 << 10, /* hashing less is cheaper than a change of threads */
};
static_assert(REMOTE_PIECE_BYTES % CHUNK_BYTES == 0);

bool service_is_down(const struct service *service)
{
    return service->failures >= FAILURES_MAX;
}

struct remote remote_of(struct service *service, struct lane *lane)
{
    struct http_client_options options = {.address = service->address,
                                          .https = service->https,
                                          .trust = service->trust,
                                          .uses_proxy = service->uses_proxy,
                                          .lane = service->https ? lane : NULL};
    const struct http_transport *transport = service->transport;
    return (struct remote){
        .service = service,
        .lane = lane,
        .channel = service->stand_in == NULL ? transport->open(transport->context, &options) : NULL,
        .body = {.max = REMOTE_DOCUMENT_BYTES_MAX}};
}

void remote_deinit(struct remote *remote)
{
    if (remote->channel != NULL)
        remote->channel->close(remote->channel);
    if (remote->session != NULL)
        remote->service->stand_in->free_session(remote->session);
    bytes_deinit(&remote->body);
    s3_reply_deinit(&remote->reply);
}

struct slice remote_header(const struct remote *remote, const char *name)
{
    if (remote->channel != NULL)
        return remote->channel->header(remote->channel, name);
    return remote->service->stand_in->header(remote, name);
}

void remote_each_header(const struct remote *remote, http_header_fn *visit, void *context)
{
    if (remote->channel != NULL)
        remote->channel->each_header(remote->channel, visit, context);
    else
        remote->service->stand_in->each_header(remote, visit, context);
}

enum err remote_fail(struct remote *remote, enum err err, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(remote->cause, sizeof remote->cause, format, arguments); /* can be cut */
    va_end(arguments);
    cause_record(err, __FILE__, __LINE__, format);
    return err;
}

/* --- the body --- */

/* One attempt to send a request. */
struct attempt {
    struct remote *remote;
    const struct remote_request *request;
    struct bytes headers; /* to be signed */
    char payload_hash[S3_CALL_HASH_CHARS + 1];
    char region[sizeof((struct service *)NULL)->region]; /* of its signature */
    struct s3_chunk_signing signing;
    uint64_t offset;    /* of the next chunk */
    struct slice piece; /* read, and not yet sent */
    struct bytes frame;
    enum err stream_error;
};

static void attempt_deinit(struct attempt *attempt)
{
    bytes_deinit(&attempt->headers);
    bytes_deinit(&attempt->frame);
}

static enum err compute(struct io *io, struct attempt *attempt, size_t bytes, lane_fn *fn)
{
    if (attempt->remote->lane != NULL && bytes > INLINE_DIGEST_BYTES_MAX)
        return lane_run(io, attempt->remote->lane, fn, attempt);
    fn(NULL, attempt);
    return OK;
}

static void hash_body(struct lane *lane, void *argument)
{
    (void)lane;
    struct attempt *attempt = argument;
    s3_call_hash(attempt->request->body, attempt->payload_hash);
    if (attempt->request->with_md5)
        s3_call_md5(attempt->request->body, &attempt->headers);
}

static uint64_t frame_bytes(uint64_t payload_bytes)
{
    int digits = snprintf(NULL, 0, "%" PRIx64, payload_bytes);
    return (uint64_t)digits + strlen(";chunk-signature=\r\n\r\n") + S3_CALL_HASH_CHARS +
           payload_bytes;
}

static uint64_t encoded_bytes(uint64_t bytes)
{
    uint64_t rest = bytes % CHUNK_BYTES;
    return bytes / CHUNK_BYTES * frame_bytes(CHUNK_BYTES) + (rest > 0 ? frame_bytes(rest) : 0) +
           frame_bytes(0);
}

static void frame_chunk(struct lane *lane, void *argument)
{
    (void)lane;
    struct attempt *attempt = argument;
    struct slice chunk = slice_first(attempt->piece, CHUNK_BYTES);
    attempt->piece = slice_skip(attempt->piece, chunk.bytes);
    attempt->offset += chunk.bytes;
    bytes_clear(&attempt->frame);
    s3_signer_chunk(&attempt->signing, chunk, &attempt->frame);
    if (attempt->offset == attempt->request->stream->bytes) {
        s3_signer_chunk(&attempt->signing, slice_of(NULL, 0), &attempt->frame);
        bytes_append_text(&attempt->frame, "\r\n");
    }
}

static enum err next_frame(struct io *io, void *context, struct slice *out_frame)
{
    struct attempt *attempt = context;
    const struct remote_stream *stream = attempt->request->stream;
    if (attempt->piece.bytes == 0)
        attempt->stream_error = stream->read(io, stream->context, attempt->offset, &attempt->piece);
    TRY(attempt->stream_error);
    TRY(compute(io, attempt, attempt->piece.bytes, frame_chunk));
    *out_frame = bytes_slice(&attempt->frame);
    return OK;
}

static enum err next_piece(struct io *io, void *context, struct slice *out_piece)
{
    struct attempt *attempt = context;
    const struct remote_stream *stream = attempt->request->stream;
    attempt->stream_error = stream->read(io, stream->context, attempt->offset, out_piece);
    TRY(attempt->stream_error);
    attempt->offset += out_piece->bytes;
    return OK;
}

static bool is_chunked(const struct remote_request *request)
{
    return request->stream != NULL && request->stream->payload_hash == NULL;
}

/* Make the stream the body of `call`, which may then borrow *upload. */
static enum err open_stream(struct io *io, struct attempt *attempt, struct http_upload *upload,
                            struct http_call *call)
{
    const struct remote_stream *stream = attempt->request->stream;
    if (is_chunked(attempt->request)) {
        *upload = (struct http_upload){encoded_bytes(stream->bytes), next_frame, attempt};
        call->upload = upload;
        return OK;
    }
    if (stream->begin != NULL)
        stream->begin(stream->context, &attempt->signing);
    if (stream->bytes > GATHERED_BYTES_MAX) {
        *upload = (struct http_upload){stream->bytes, next_piece, attempt};
        call->upload = upload;
        return OK;
    }
    while (attempt->offset < stream->bytes) {
        struct slice piece;
        TRY(next_piece(io, attempt, &piece));
        bytes_append(&attempt->frame, piece);
    }
    call->body = bytes_slice(&attempt->frame);
    return OK;
}

/* --- one attempt --- */

static char *target_of(const struct remote_request *request)
{
    AUTO_VALUE(bytes) target = {.max = REMOTE_DOCUMENT_BYTES_MAX};
    bytes_append_byte(&target, '/');
    s3_uri_encode(&target, slice_of_text(request->bucket), false);
    if (request->key != NULL) {
        bytes_append_byte(&target, '/');
        s3_uri_encode(&target, slice_of_text(request->key), true);
    }
    if (request->query != NULL)
        bytes_append_format(&target, "?%s", request->query);
    return slice_to_text(bytes_slice(&target));
}

static enum err sign(struct io *io, struct attempt *attempt, const char *target, struct bytes *out)
{
    const struct service *service = attempt->remote->service;
    const struct remote_request *request = attempt->request;
    struct bytes *headers = &attempt->headers;
    headers->max = out->max;
    bytes_append(headers, request->headers);
    if (service->agent != NULL)
        bytes_append_format(out, "user-agent: %s\r\n", service->agent); /* it needs no signature */
    if (request->range_bytes > 0)
        bytes_append_format(headers, "range: bytes=%" PRIu64 "-%" PRIu64 "\r\n",
                            request->range_offset,
                            request->range_offset + request->range_bytes - 1);
    if (is_chunked(request))
        bytes_append_format(headers, "x-amz-decoded-content-length: %" PRIu64 "\r\n",
                            request->stream->bytes);
    const char *payload_hash = attempt->payload_hash;
    if (request->stream == NULL)
        TRY(compute(io, attempt, request->body.bytes, hash_body));
    else
        payload_hash = is_chunked(request) ? "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"
                                           : request->stream->payload_hash;
    memcpy(attempt->region, service->region, sizeof attempt->region);
    struct s3_signer signer = {.access_key = slice_of_text(service->access_key),
                               .secret = slice_of_text(service->secret_key),
                               .region = slice_of_text(service->region),
                               .now_ms = io_wall_ms(io)};
    struct s3_call call = {.method = request->method,
                           .host = slice_of_text(service->address),
                           .target = target,
                           .headers = bytes_slice(headers),
                           .session_token = service->session_token,
                           .payload_hash = payload_hash};
    if (service->access_key == NULL)
        bytes_append(out, bytes_slice(headers));
    else if (!headers->overflow)
        s3_call_sign(&signer, &call, out, &attempt->signing);
    return headers->overflow || out->overflow ? FAIL(ERR_LIMIT, "headers too long") : OK;
}

static enum err exchange(struct io *io, struct attempt *attempt, struct bytes *response)
{
    const struct remote_request *request = attempt->request;
    AUTO_STRING target = target_of(request);
    AUTO_VALUE(bytes) headers = {.max = 2 * REMOTE_HEADERS_BYTES_MAX};
    TRY(sign(io, attempt, target, &headers));
    struct http_channel *channel = attempt->remote->channel;
    struct http_upload upload;
    struct http_call call = {.method = request->method,
                             .target = target,
                             .headers = bytes_slice(&headers),
                             .body = request->body,
                             .response_body = response,
                             .is_sent_once = request->is_sent_once};
    if (request->stream != NULL)
        TRY(open_stream(io, attempt, &upload, &call));
    const struct service *service = attempt->remote->service;
    uint64_t timeout_ms = service->timeout_ms != 0 ? service->timeout_ms : TIMEOUT_MS_DEFAULT;
    uint64_t former_ns = io_deadline(io), end_ns = io_now_ns(io) + timeout_ms * IO_NS_PER_MS;
    if (!service->fails_fast || former_ns == 0 || end_ns < former_ns)
        (void)io_set_deadline(io, end_ns);
    struct http_result result;
    enum err err = channel->call(io, channel, &call, &result);
    (void)io_set_deadline(io, former_ns);
    TRY(err);
    attempt->remote->status = result.status;
    return OK;
}

/* A server that expects another region in the signature names it, for a HEAD only in a header.
 * Another connection may have adopted it since this request was signed. */
static bool adopt_region(const struct attempt *attempt)
{
    const struct remote *remote = attempt->remote;
    struct service *service = remote->service;
    struct slice named = {0};
    if (strcmp(remote->code, "AuthorizationHeaderMalformed") == 0)
        named = slice_of_text(s3_reply_text(remote->reply.root, "Region"));
    else if (remote->status == 400 && strcmp(attempt->request->method, "HEAD") == 0)
        named = remote_header(remote, "x-amz-bucket-region");
    AUTO_STRING region = slice_to_text(named);
    if (named.bytes == 0 || named.bytes >= sizeof service->region ||
        strpbrk(region, "/, \t\r\n") != NULL || strcmp(region, attempt->region) == 0 ||
        service->is_region_fixed)
        return false;
    memcpy(service->region, region, named.bytes + 1);
    return true;
}

static void forget_response(struct remote *remote)
{
    s3_reply_deinit(&remote->reply);
    remote->reply = (struct s3_reply){0};
    remote->status = 0;
    remote->is_unknown = true;
    remote->code[0] = '\0';
}

static enum err ask_stand_in(struct io *io, struct remote *remote,
                             const struct remote_request *request)
{
    forget_response(remote);
    bytes_clear(&remote->body);
    TRY(remote->service->stand_in->call(io, remote, request));
    return remote_result_check_document(remote, request);
}

/* ERR_BUSY: worth a retry. */
static enum err send_once(struct io *io, struct attempt *attempt)
{
    struct remote *remote = attempt->remote;
    const struct remote_request *request = attempt->request;
    struct bytes *response = request->data != NULL ? request->data : &remote->body;
    bytes_clear(response);
    forget_response(remote);
    enum err err = remote->transport_error = exchange(io, attempt, response);
    if (err == OK) {
        err = remote_result_check(remote, request, bytes_slice(response));
        return err == ERR_INVALID && adopt_region(attempt) ? ERR_BUSY : err;
    }
    bool permanent = err == ERR_INVALID || err == ERR_LIMIT || err == ERR_CORRUPT ||
                     (remote->service->fails_fast && err != ERR_CLOSED && err != ERR_NOT_FOUND);
    const char *cause = err == ERR_LIMIT ? "the request or its response is too long"
                                         : remote->channel->failure(remote->channel);
    return remote_fail(remote, permanent ? ERR_IO : ERR_BUSY,
                       "a request to the %s at %s failed: %s", remote->service->role,
                       remote->service->address, cause);
}

/* After a HEAD that has failed with `err`, get the error document by a GET of one byte. */
static enum err ask_for_code(struct io *io, struct remote *remote,
                             const struct remote_request *head, enum err err)
{
    struct remote_request get = *head;
    get.method = "GET";
    get.range_bytes = 1;
    unsigned status = remote->status;
    AUTO_STRING cause = mem_format("%s", remote->cause);
    AUTO_VALUE(attempt) attempt = {.remote = remote, .request = &get};
    enum err explained = send_once(io, &attempt);
    if (explained == ERR_BUSY || remote->status == status)
        return explained;
    forget_response(remote);
    remote->status = status;
    return remote_fail(remote, err, "%s", cause);
}

enum err remote_call(struct io *io, struct remote *remote, const struct remote_request *request)
{
    struct service *service = remote->service;
    bool reads = strcmp(request->method, "GET") == 0 || strcmp(request->method, "HEAD") == 0;
    assert(reads || service->writable);
    if (service->stand_in != NULL)
        return ask_stand_in(io, remote, request);
    for (uint32_t retry = 0;; retry++) {
        AUTO_VALUE(attempt)
        attempt = {.remote = remote, .request = request, .frame = {.max = 2 * CHUNK_BYTES}};
        enum err err = send_once(io, &attempt);
        TRY(attempt.stream_error);
        if (remote_result_needs_code(remote, request) &&
            strcmp(attempt.region, service->region) == 0)
            err = ask_for_code(io, remote, request, err);
        if (err != ERR_BUSY) {
            service->failures = service_is_down(service) ? service->failures : 0;
            return err;
        }
        if (retry >= service->retries || service_is_down(service)) {
            service->failures++;
            return ERR_IO;
        }
        TRY(io_sleep_ms(io, (uint64_t)BACKOFF_MS_MIN
                                << (retry < DOUBLINGS_MAX ? retry : DOUBLINGS_MAX)));
    }
}
