/* PutObject. */
#include "object_put.h"
#include "operations.h"
#include "stored_headers.h"

enum s3_error op_put_object(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    TRY(context_refuse_unsupported(context));
    AUTO_VALUE(object_draft) draft = {0};
    TRY(object_draft_read(io, context, &draft));
    struct object_stored stored;
    TRY(object_put(io, context, &draft, NULL, &stored));

    stored_headers(io, context, &stored);
    context_etag_header(context, &stored.etag);
    context_checksum_headers(context, &stored.checksum, 0, stored.checksum.type);
    encryption_headers(context, &draft.encryption);
    return context_respond_empty(io, context, 200);
}
