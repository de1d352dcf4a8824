/* PutObject. */
#include "object_append.h"
#include "object_put.h"
#include "operations.h"
#include "stored_headers.h"

#include <inttypes.h>

#define WRITE_OFFSET_HEADER "x-amz-write-offset-bytes"

static enum s3_error append(struct io *io, struct context *context, struct object_draft *draft,
                            struct object_stored *out_stored)
{
    uint64_t offset = 0;
    TRY(context_header_number(context, WRITE_OFFSET_HEADER, 0, INT64_MAX, &offset));
    TRY(object_append(io, context, draft, offset, out_stored));
    exchange_header_format(context->exchange, "x-amz-object-size", "%" PRIu64, out_stored->bytes);
    return S3_OK;
}

enum s3_error op_put_object(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    TRY(context_refuse_unsupported(context));
    AUTO_VALUE(object_draft) draft = {0};
    TRY(object_draft_read(io, context, &draft));
    struct object_stored stored;
    bool appends = s3_request_header(context->request, WRITE_OFFSET_HEADER).data != NULL;
    TRY(appends ? append(io, context, &draft, &stored)
                : object_put(io, context, &draft, NULL, &stored));

    stored_headers(io, context, &stored);
    context_etag_header(context, &stored.etag);
    context_checksum_headers(context, &stored.checksum, 0, stored.checksum.type);
    encryption_headers(context, &draft.encryption);
    return context_respond_empty(io, context, 200);
}
