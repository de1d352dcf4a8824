/* See object_download.h. */
#include "object_download.h"

#include "context_events.h"
#include "object_read.h"

enum { LOOKUPS_MAX = 5 };

struct sending {
    struct context *context;
    unsigned status;
    uint64_t bytes; /* of the whole answer */
};

/* Nobody hears of errors of the transport: the client left. */
static enum s3_error from_transport(enum err err)
{
    return err == OK ? S3_OK : S3_FAIL(S3_REQUEST_TIMEOUT, "response: %s", err_text(err));
}

static enum s3_error send_piece(struct io *io, void *argument, struct buf *buf, size_t offset,
                                size_t bytes)
{
    const struct sending *sending = argument;
    struct exchange *exchange = sending->context->exchange;
    struct slice piece = buf_slice(buf, offset, bytes);
    if (!exchange->responded) {
        if (bytes == sending->bytes)
            return from_transport(exchange_respond(io, exchange, sending->status, piece));
        TRY(from_transport(exchange_begin(io, exchange, sending->status, sending->bytes)));
    }
    return from_transport(exchange_send(io, exchange, piece));
}

/* The response begins only when the first piece has been read, so that a damaged block is a 500 and
 * not a short body. */
static enum s3_error send_range(struct io *io, struct context *context,
                                struct object_reader *reader, unsigned status, uint64_t bytes)
{
    struct exchange *exchange = context->exchange;
    if (exchange->status != 0) /* a website's error document has the status of the error */
        status = exchange->status;
    if (exchange_is_head(exchange))
        return from_transport(exchange_begin(io, exchange, status, bytes));
    if (bytes == 0)
        return from_transport(exchange_respond(io, exchange, status, slice_of(NULL, 0)));
    struct sending sending = {.context = context, .status = status, .bytes = bytes};
    return object_reader_run(io, reader, send_piece, &sending);
}

static void download_deinit(struct download *download)
{
    object_free(download->object);
    encryption_deinit(&download->encryption);
}

static enum s3_error attempt(struct io *io, struct context *context,
                             const struct download_steps *steps, void *argument,
                             struct download *download)
{
    AUTO(object_reader) reader = NULL;
    TRY(steps->select(io, context, argument, download));
    if (exchange_is_head(context->exchange)) {
        read_guard_narrow(&context->guard, NULL, 0);
    } else {
        enum err err = object_reader_open_response(io, context, download->object,
                                                   &download->encryption, download->range, &reader);
        download->is_stale = err == ERR_STALE;
        TRY(s3_error_from(err, "object extents"));
    }
    TRY(steps->describe(io, context, argument, download));
    if (reader != NULL)
        context_note_read(context, s3_request_bucket(context->request), download->object);
    TRY(send_range(io, context, reader, download->status, download->range.bytes));
    context_report_read(io, context, download->object);
    return S3_OK;
}

enum s3_error object_download(struct io *io, struct context *context,
                              const struct download_steps *steps, void *argument)
{
    enum s3_error error = S3_OK;
    bool is_stale = true;
    context_guard_begin(io, context);
    for (unsigned i = 0; i < LOOKUPS_MAX && is_stale; i++) {
        AUTO_VALUE(download) download = {.status = 200};
        error = attempt(io, context, steps, argument, &download);
        is_stale = download.is_stale;
    }
    context_guard_end(io, context);
    return is_stale ? S3_FAIL(S3_SLOW_DOWN, "the object keeps being overwritten") : error;
}
