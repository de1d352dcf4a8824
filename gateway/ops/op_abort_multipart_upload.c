/* AbortMultipartUpload. */
#include "multipart.h"
#include "operations.h"

enum s3_error op_abort_multipart_upload(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    TRY(multipart_abort(io, context));
    return context_respond_empty(io, context, 204);
}
