/* See replica_body.h. */
#include "replica_body.h"

#include "base/mem.h"
#include "base/text.h"
#include "body.h"

#include <inttypes.h>

enum {
    SILENCE_MS_MAX = 30000, /* a connection can fail without a word */
    PIECE_BYTES = 128 << 10,
};

/* A continuation's piece, which may be empty, on the reactor of its body. */
struct handover {
    struct context *context;
    uint64_t id, offset;
    struct slice piece;
    struct fiber_group pending;
    bool is_found;
    enum s3_error error;
    char *result; /* NULL: the body wants the next piece */
};

static struct list *bodies_of(struct io *io, const struct context *context)
{
    return &context->gateway->reactors[io_reactor_index(io)].replica_bodies;
}

/* --- the original request --- */

static void release(struct io *io, struct replica_body *body)
{
    struct handover *handover = TAKE(body->handover);
    fiber_group_leave(io, &handover->pending);
}

static enum err read_handed(struct io *io, struct replica_body *body, uint8_t *out, size_t bytes,
                            size_t *out_bytes)
{
    uint64_t until_ns = io_now_ns(io) + WIRE_RESUME_MS * IO_NS_PER_MS;
    while (body->handover == NULL)
        TRY(signal_wait(io, &body->handed, until_ns));
    struct slice *piece = &body->handover->piece;
    *out_bytes = bytes < piece->bytes ? bytes : piece->bytes;
    memcpy(out, piece->data, *out_bytes);
    *piece = slice_skip(*piece, *out_bytes);
    /* The last piece waits for the result. */
    if (piece->bytes == 0 && body->offset + *out_bytes < body->bytes)
        release(io, body);
    return OK;
}

static enum err read_some(struct io *io, struct replica_body *body, uint8_t *out, size_t bytes,
                          size_t *out_bytes)
{
    struct exchange *exchange = body->context->exchange;
    if (!list_linked(&body->node))
        return exchange_read(io, exchange, out, bytes, out_bytes);
    if (!body->is_interrupted) {
        uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + SILENCE_MS_MAX * IO_NS_PER_MS);
        enum err err = exchange_read(io, exchange, out, bytes, out_bytes);
        (void)io_set_deadline(io, former_ns);
        if (err == OK || err == ERR_CANCELED)
            return err;
        body->is_interrupted = true;
    }
    return read_handed(io, body, out, bytes, out_bytes);
}

enum s3_error replica_body_read(struct io *io, struct replica_body *body, uint8_t *out,
                                size_t bytes)
{
    for (size_t done = 0, got = 0; done < bytes; done += got) {
        TRY(body_transport_error(read_some(io, body, out + done, bytes - done, &got)));
        if (got == 0)
            return S3_FAIL(S3_INCOMPLETE_BODY, "the body of a replica has ended early");
        body->offset += got;
    }
    return S3_OK;
}

void replica_body_publish(struct io *io, struct replica_body *body,
                          const struct descriptor *descriptor)
{
    if (!descriptor_is_resumable(descriptor))
        return;
    assert(body->context->access_key[0] != '\0');
    body->id = descriptor_id(descriptor);
    body->offset = 0;
    body->bytes = descriptor_data_bytes(descriptor) + WIRE_TAG_BYTES;
    signal_init(&body->handed);
    list_push_back(bodies_of(io, body->context), &body->node);
}

void replica_body_end(struct io *io, struct replica_body *body, enum s3_error error,
                      const char *result)
{
    struct handover *handover = body->handover;
    if (list_linked(&body->node))
        list_remove(bodies_of(io, body->context), &body->node);
    if (handover == NULL)
        return;
    handover->error = error;
    handover->result = mem_format("%s", result);
    s3_failure_deinit(&handover->context->failure);
    handover->context->failure = body->context->failure;
    body->context->failure = (struct s3_failure){0};
    release(io, body);
}

/* --- continuations --- */

static struct replica_body *find_body(struct io *io, const struct handover *handover)
{
    const struct context *context = handover->context;
    LIST_EACH(struct replica_body, body, bodies_of(io, context), node)
    {
        if (body->id == handover->id && body->context->bucket.id == context->bucket.id &&
            strcmp(body->context->access_key, context->access_key) == 0)
            return body;
    }
    return NULL;
}

/* Several continuations can be alive, but only a piece at the body's offset counts. */
static void hand_over(struct io *io, void *argument)
{
    struct handover *handover = argument;
    struct replica_body *body = find_body(io, handover);
    handover->is_found = body != NULL;
    if (body == NULL)
        return;
    if (!body->is_interrupted || body->handover != NULL) {
        handover->result = mem_format(WIRE_BUSY);
    } else if (handover->piece.bytes == 0 || handover->offset != body->offset) {
        handover->result = mem_format(WIRE_AT " %" PRIu64, body->offset);
    } else {
        handover->offset += handover->piece.bytes;
        fiber_group_init(&handover->pending);
        fiber_group_enter(&handover->pending);
        body->handover = handover;
        signal_wake_all(io, &body->handed);
        fiber_group_wait(io, &handover->pending);
    }
}

static enum s3_error pass_on(struct io *io, struct io *home, struct handover *handover)
{
    struct context *context = handover->context;
    AUTO(buf) buf = NULL;
    TRY(context_buf(io, context, PIECE_BYTES, &buf));
    while (handover->is_found && handover->result == NULL) {
        size_t got = 0;
        TRY(body_transport_error(
            exchange_read(io, context->exchange, buf->data, PIECE_BYTES, &got)));
        handover->piece = buf_slice(buf, 0, got);
        io_call(io, home, hand_over, handover);
    }
    return handover->error;
}

enum s3_error replica_body_continue(struct io *io, struct context *context)
{
    struct handover handover = {.context = context};
    struct slice position = s3_request_query(context->request, WIRE_RESUME_PARAMETER);
    if (s3_request_credential(context->request)->kind != S3_AUTH_V4_HEADER)
        return S3_FAIL(S3_ACCESS_DENIED, "a continuation is not signed");
    if (text_parse_u64(slice_take_field(&position, '-'), UINT64_MAX, &handover.id) != OK ||
        text_parse_u64(position, INT64_MAX, &handover.offset) != OK)
        return S3_FAIL(S3_INVALID_REQUEST, "a continuation is malformed");
    struct io *home = NULL;
    for (unsigned i = 0; !handover.is_found && i < context->gateway->reactor_count; i++) {
        home = io_reactor(io, i);
        io_call(io, home, hand_over, &handover);
    }
    mem_free(TAKE(handover.result));
    enum s3_error error = handover.is_found ? pass_on(io, home, &handover) : S3_OK;
    AUTO_STRING result = handover.result;
    TRY(error);
    context->exchange->close |= !handover.is_found; /* a new connection may reach another host */
    exchange_header_text(context->exchange, WIRE_HEADER, handover.is_found ? result : WIRE_UNKNOWN);
    return context_respond_empty(io, context, 200);
}
