/* Batches: independent calls in the parts of one body. All are parsed before the first runs, and
 * then they run in order, each with a result of its own. */
#include "gcs_batch.h"

#include "access.h"
#include "base/text.h"
#include "caller.h"
#include "gateway/permissions.h"
#include "gcs_account.h"
#include "gcs_error.h"
#include "gcs_operations.h"
#include "mime_reader.h"
#include "request_record.h"
#include "runtime/deadline.h"
#include "s3/name.h"
#include "s3/policy.h"

enum {
    CALLS_MAX = 100, /* as at Google */
    BATCH_BYTES_MAX = 1 << 20,
    BUFFER_BYTES = 16 << 10,
};
#define ANONYMOUS_NS_MAX (10 * IO_NS_PER_S)

struct batch {
    struct buf *text; /* that the parts borrow from */
    size_t text_bytes;
    struct batch_part {
        struct slice id, request;
        struct slice token; /* empty: the credentials of the batch apply */
    } parts[CALLS_MAX];
    uint32_t count;
    struct slice token; /* of its first part, if the batch has no credentials itself */
};

static void batch_deinit(struct batch *batch)
{
    buf_unref(batch->text);
}

bool gcs_batch_request_parse(struct slice text, struct gcs_batch_request *out_request)
{
    struct slice line = mime_take_line(&text);
    struct s3_head *head = &out_request->head;
    *head =
        (struct s3_head){.method = slice_take_field(&line, ' '), .headers = out_request->headers};
    head->target = slice_take_field(&line, ' ');
    if (gcs_list_has("http://* https://*", head->target)) {
        struct slice authority = slice_skip(head->target, slice_find(head->target, '/') + 2);
        head->target = slice_skip(authority, slice_find(authority, '/'));
    }
    while ((line = mime_take_line(&text)).bytes > 0) {
        struct slice name = slice_take_field(&line, ':');
        if (head->header_count == GCS_BATCH_HEADERS_MAX || !s3_header_name_valid(name))
            return false;
        out_request->headers[head->header_count++] = (struct s3_header){name, slice_trim(line)};
    }
    out_request->body = text;
    return s3_header_name_valid(head->method) && head->target.bytes <= S3_TARGET_BYTES_MAX &&
           slice_starts_with(head->target, SLICE_LITERAL("/"));
}

/* --- reading --- */

static enum s3_error keep(struct io *io, struct gcs_call *call, struct batch *batch,
                          struct body_source source, struct slice *out_text)
{
    size_t offset = batch->text_bytes;
    for (size_t got = 1; got > 0; batch->text_bytes += got) {
        if (batch->text_bytes == BATCH_BYTES_MAX)
            return GCS_INVALID(call, "A batch must be shorter than %d bytes.", BATCH_BYTES_MAX);
        TRY(source.read(io, source.state, batch->text->data + batch->text_bytes,
                        BATCH_BYTES_MAX - batch->text_bytes, &got));
    }
    *out_text = buf_slice(batch->text, offset, batch->text_bytes - offset);
    return S3_OK;
}

static enum s3_error check_part(struct gcs_call *call, struct batch_part *part)
{
    struct gcs_batch_request request;
    if (!gcs_batch_request_parse(part->request, &request) || !s3_header_value_valid(part->id))
        return GCS_INVALID(call, "A part of the batch is not an HTTP request.");
    const struct s3_header *own = s3_head_find(&request.head, "authorization");
    if (own == NULL || slice_equal(own->value, gcs_header(call, "authorization")))
        return S3_OK;
    /* No secrets, of which one request could guess a hundred. */
    part->token = own->value;
    if (!gcs_list_has("Bearer", slice_take_field(&part->token, ' ')) || part->token.bytes == 0)
        return GCS_INVALID(call, "The credentials of a call in a batch must be a bearer token.");
    return S3_OK;
}

static enum s3_error read_batch(struct io *io, struct gcs_call *call, struct batch *batch)
{
    uint8_t buffer[BUFFER_BYTES];
    struct mime_reader reader = {call->body, &call->context->failure, buffer,
                                 .capacity = sizeof buffer};
    AUTO_VALUE(bytes) headers = {0};
    TRY(mime_begin(&reader, gcs_header(call, "content-type"), "multipart/mixed"));
    TRY(gcs_check_length(call, call->body.bytes, BATCH_BYTES_MAX));
    TRY(context_buf(io, call->context, BATCH_BYTES_MAX, &batch->text));
    for (;;) {
        bool has_part = false;
        TRY(mime_next(io, &reader, &headers, &has_part));
        if (has_part ? batch->count == CALLS_MAX : batch->count == 0)
            return GCS_INVALID(call, "A batch must have 1 to %d calls.", CALLS_MAX);
        if (!has_part)
            return S3_OK;
        struct batch_part *part = &batch->parts[batch->count++];
        struct slice id = mime_header(bytes_slice(&headers), "content-id");
        TRY(keep(io, call, batch, body_source_of_slice(&id), &part->id));
        TRY(keep(io, call, batch, mime_content(&reader), &part->request));
        TRY(check_part(call, part));
    }
}

static enum s3_error authenticate(struct io *io, struct context *context, struct slice token)
{
    if (token.bytes == 0)
        return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED,
                           "A batch, or each of its calls, needs credentials.");
    return gcs_account_check_bearer(io, context, token);
}

/* The Java client authenticates only the parts. Until the first is known, the batch gets a share of
 * the requests and little time. */
static enum s3_error read_anonymous_batch(struct io *io, struct gcs_call *call, struct batch *batch)
{
    struct context *context = call->context;
    TRY(access_enter_form(io, context));
    enum s3_error error = WITH_TIMEOUT(io, ANONYMOUS_NS_MAX, read_batch(io, call, batch));
    access_leave_form(io, context);
    TRY(error);
    batch->token = batch->parts[0].token;
    return authenticate(io, context, batch->token);
}

/* --- running --- */

static void append_result(struct bytes *out, struct slice id, unsigned status, const json_t *body)
{
    bytes_append_text(out, "Content-Type: application/http\r\n");
    bool has_bracket = slice_starts_with(id, SLICE_LITERAL("<"));
    if (id.bytes > 0)
        bytes_append_format(out, "Content-ID: %sresponse-%.*s\r\n", has_bracket ? "<" : "",
                            SLICE_PRINT(slice_skip(id, has_bracket)));
    AUTO_VALUE(bytes) text = {.max = GCS_RESPONSE_BYTES_MAX};
    if (body != NULL)
        gcs_append_json(&text, body);
    bytes_append_format(out, "\r\nHTTP/1.1 %u %s\r\n%sContent-Length: %zu\r\n\r\n", status,
                        status < 300 ? "OK" : "Error",
                        body != NULL ? "Content-Type: application/json; charset=UTF-8\r\n" : "",
                        text.bytes);
    bytes_append(out, bytes_slice(&text));
}

static void run_part(struct io *io, struct context *context, const struct batch_part *part,
                     struct bytes *out)
{
    struct gcs_batch_request request;
    bool is_valid = gcs_batch_request_parse(part->request, &request);
    assert(is_valid);
    AUTO_VALUE(gcs_call)
    call = {.context = context,
            .head = &request.head,
            .body = body_source_of_slice(&request.body),
            .is_batched = true};
    enum s3_error error = gcs_call_parse(&call);
    if (error == S3_OK && !caller_is_known(context))
        error = authenticate(io, context, part->token);
    if (error == S3_OK)
        error = gcs_json_run(io, &call);
    if (error == S3_OK) {
        append_result(out, part->id, call.response != NULL ? 200 : 204, call.response);
        return;
    }
    json_auto_t *body = error != S3_NOT_MODIFIED ? gcs_error_json(&call, error) : NULL;
    append_result(out, part->id, gcs_error_status(&call, error), body);
    s3_failure_deinit(&context->failure);
    context->failure = (struct s3_failure){0};
}

/* Tokens also differ when a client has refreshed its own while it assembled the batch. */
static void run_part_of_other_caller(struct io *io, const struct gcs_call *outer,
                                     const struct batch_part *part, struct bytes *out)
{
    struct context context = {.gateway = outer->context->gateway,
                              .exchange = outer->context->exchange,
                              .protocol = outer->context->protocol,
                              .rates = outer->context->rates,
                              .documents = outer->context->documents}; /* borrowed, for I330 */
    fiber_group_init(&context.fibers);
    run_part(io, &context, part, out);
    request_record_inner(io, &context);
    context_end_request(io, &context);
    fiber_group_wait(io, &context.fibers);
    outer->context->documents = context.documents;
    permissions_unref(context.permissions);
    s3_policy_unref(context.session_policy);
}

enum s3_error gcs_batch(struct io *io, struct gcs_call *call)
{
    struct context *context = call->context;
    if (gcs_parameter(call, "fields").bytes > 0)
        return gcs_refuse(call, "parameter", SLICE_LITERAL("fields"));
    AUTO_VALUE(batch) batch = {0};
    TRY(caller_is_known(context) ? read_batch(io, call, &batch)
                                 : read_anonymous_batch(io, call, &batch));
    uint8_t random[16];
    char boundary[2 * sizeof random + 1];
    io_random(io, random, sizeof random);
    text_hex(slice_of(random, sizeof random), boundary);
    AUTO_VALUE(bytes) out = {.max = GCS_RESPONSE_BYTES_MAX};
    for (uint32_t i = 0; i < batch.count; i++) {
        bytes_append_format(&out, "--batch_%s\r\n", boundary);
        const struct batch_part *part = &batch.parts[i];
        if (slice_equal(part->token, batch.token))
            run_part(io, context, part, &out);
        else
            run_part_of_other_caller(io, call, part, &out);
        bytes_append_text(&out, "\r\n");
    }
    bytes_append_format(&out, "--batch_%s--\r\n", boundary);
    if (out.overflow)
        return S3_FAIL(S3_INTERNAL_ERROR, "response larger than %zu bytes", out.max);
    exchange_reset_answer(context->exchange);
    exchange_header_format(context->exchange, "Content-Type", "multipart/mixed; boundary=batch_%s",
                           boundary);
    (void)exchange_respond(io, context->exchange, 200, bytes_slice(&out)); /* or it left */
    return S3_OK;
}
