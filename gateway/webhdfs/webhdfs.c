/* See gateway/webhdfs.h. */
#include "gateway/webhdfs.h"

#include "base/mem.h"
#include "credentials.h"
#include "oauth.h"
#include "protocol.h"
#include "rate_limiter.h"
#include "webhdfs_open_file.h"

#define PROTOCOL_NAME "webhdfs"
#define PENDING_NS_MAX (10 * IO_NS_PER_S) /* of a path that is announced again and again */

/* A read of a path that is being created waits until the file exists. */
static enum s3_error read_pending(struct io *io, struct webhdfs_call *call,
                                  webhdfs_operation_fn *read)
{
    struct context *context = call->context;
    uint64_t deadline_ns = io_now_ns(io) + PENDING_NS_MAX;
    for (;;) {
        uint64_t now_ns = io_now_ns(io);
        bool is_pending = open_file_pending_ns(context, &call->request.path) > now_ns;
        enum s3_error error = read(io, call);
        if (error != S3_NO_SUCH_KEY || !is_pending || now_ns > deadline_ns ||
            context->exchange->responded)
            return error;
        call->exception = EXCEPTION_OF_ERROR;
        bytes_clear(&call->json);
        TRY(s3_error_from(io_sleep_ms(io, OPEN_FILE_POLL_MS), "pending file"));
        TRY(open_file_await(io, context, &call->request.path));
    }
}

/* Hadoop sends `user.name` beside its token. It proves nothing, so it is not even parsed. */
static enum s3_error handle(struct io *io, struct context *context, void *state)
{
    static webhdfs_operation_fn *const functions[] = {
#define X(name, method, function) function,
        WEBHDFS_OPERATIONS(X)
#undef X
    };
    struct webhdfs_call *call = state;
    call->context = context;
    TRY(webhdfs_request_parse(&context->exchange->head, &context->gateway->options.s3,
                              &context->failure, &call->request));
    TRY(credentials_check_header(io, context));
    TRY(webhdfs_redeem(io, call));
    context->rates->is_continuation = call->request.has_data;
    webhdfs_operation_fn *run = functions[call->request.operation];
    return slice_equal_text(context->exchange->head.method, "GET") ? read_pending(io, call, run)
                                                                   : run(io, call);
}

void webhdfs_serve(struct io *io, struct gateway *gateway, struct webhdfs_hosts hosts,
                   struct exchange *exchange)
{
    static const struct oauth_endpoint endpoint = {.protocol = PROTOCOL_NAME};
    static const struct protocol protocol = {PROTOCOL_NAME, handle, webhdfs_respond_error};
    if (oauth_serve(io, gateway, exchange, &endpoint))
        return;
    struct webhdfs_call *call = mem_new(struct webhdfs_call);
    call->hosts = hosts;
    call->json.max = EXCHANGE_BODY_BYTES_MAX;
    protocol_serve(io, gateway, exchange, &protocol, call);
    webhdfs_request_deinit(&call->request);
    bytes_deinit(&call->json);
    mem_free(call);
}
