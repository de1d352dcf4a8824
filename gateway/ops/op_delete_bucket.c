/* DeleteBucket. Open uploads do not keep a bucket, objects do. */
#include "bucket_request.h"
#include "operations.h"

enum s3_error op_delete_bucket(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    TRY(bucket_request_delete(io, context));
    return context_respond_empty(io, context, 204);
}
