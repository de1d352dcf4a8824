/* See read_only.h. */
#include "read_only.h"

#include "base/mem.h"
#include "meta/recovery_points.h"
#include "meta/retained.h"
#include "meta/site_fence.h"

static enum s3_error refuse(struct context *context, const struct site_fence *fence)
{
    AUTO_STRING cause = site_fence_explain(fence);
    enum s3_error error = fence->primary[0] != '\0' ? S3_ACCESS_DENIED : S3_SERVICE_UNAVAILABLE;
    return S3_FAIL_SAY(&context->failure, error, "cannot make the change: %s", cause);
}

static enum s3_error find_fence(struct io *io, struct context *context,
                                struct site_fence *out_fence)
{
    enum err err = meta_site_fence(io, context->gateway->options.meta, out_fence);
    return s3_error_from(err == ERR_FENCED ? OK : err, "site lookup"); /* the commit decides */
}

enum s3_error read_only_check_site(struct io *io, struct context *context)
{
    struct site_fence fence = {0};
    TRY(find_fence(io, context, &fence));
    return fence.is_closed ? refuse(context, &fence) : S3_OK;
}

enum s3_error read_only_check(struct io *io, struct context *context)
{
    if (!context->bucket.is_read_only)
        return S3_OK;
    struct site_fence fence = {0};
    TRY(find_fence(io, context, &fence));
    /* A new primary opens its fence before its buckets. */
    if (fence.is_closed || (fence.token != 0 && !bucket_is_hidden(&context->bucket)))
        return refuse(context, &fence);
    return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED,
                       "cannot change objects: the bucket is a read-only replica; write to the "
                       "primary site");
}

enum s3_error read_only_check_read(struct io *io, struct context *context)
{
    const struct bucket *bucket = &context->bucket;
    struct site_fence fence = {0};
    struct site_cuts cuts;
    if (!bucket->is_read_only || bucket->snapshot != 0 || context->is_site ||
        bucket_is_hidden(bucket))
        return S3_OK;
    TRY(find_fence(io, context, &fence));
    if (fence.token == 0 || fence.is_closed)
        return S3_OK;
    TRY(s3_error_from(meta_site_cuts_find(io, context->gateway->options.meta, &cuts),
                      "site lookup"));
    if (cuts.wanted.point == 0)
        return S3_OK;
    return S3_FAIL_SAY(
        &context->failure, S3_SERVICE_UNAVAILABLE,
        "cannot read the bucket: it is returning to a recovery point; try again later");
}
