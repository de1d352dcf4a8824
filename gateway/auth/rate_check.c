/* See rate_check.h. */
#include "rate_check.h"

#include "base/hash.h"
#include "gateway/permissions.h"

/* Root must be able to change the policy of a bucket whose allowance others are using up. */
static bool is_exempt(const struct context *context)
{
    if (!context->is_root || s3_request_key(context->request).bytes > 0)
        return false;
    enum s3_operation operation = s3_request_operation(context->request);
    return operation != S3_OP_LIST_OBJECTS && operation != S3_OP_LIST_OBJECTS_V2 &&
           operation != S3_OP_LIST_OBJECT_VERSIONS && operation != S3_OP_LIST_MULTIPART_UPLOADS &&
           operation != S3_OP_DELETE_OBJECTS;
}

enum s3_error rate_check_result(struct context *context)
{
    if (context->rates == NULL || context->rates->refusal == NULL)
        return S3_OK;
    return S3_FAIL_SAY(&context->failure, S3_SLOW_DOWN, "%s Please reduce your request rate.",
                       context->rates->refusal);
}

static enum s3_error check(struct io *io, struct context *context, struct rate_subject bucket)
{
    if (context->rates == NULL)
        return S3_OK;
    struct rate_subject subjects[RATE_SCOPE_COUNT] = {[RATE_BUCKET] = bucket};
    if (context->permissions != NULL) /* by name, because an external user has several ids */
        subjects[RATE_USER] =
            (struct rate_subject){hash64_of(slice_of_text(context->user)),
                                  permissions_limits(context->permissions), context->user};
    if (rate_usage_admit(io, context->rates, subjects))
        return S3_OK;
    TRY(rate_check_result(context));
    return s3_error_from(ERR_CANCELED, "rate limit");
}

enum s3_error rate_check(struct io *io, struct context *context)
{
    if (is_exempt(context))
        return S3_OK;
    const struct bucket *bucket = &context->bucket;
    return check(io, context, (struct rate_subject){bucket->id, bucket->limits, bucket->name});
}

enum s3_error rate_check_user(struct io *io, struct context *context)
{
    return check(io, context, (struct rate_subject){0});
}

enum err rate_check_look_up(struct io *io, void *meta, enum rate_scope scope,
                            struct rate_subject *subject)
{
    struct slice name = slice_of_text(subject->name);
    if (scope == RATE_USER)
        return permissions_find_limits(io, meta, name, &subject->limits);
    struct bucket bucket;
    TRY(meta_bucket_find(io, meta, name, &bucket));
    if (bucket.id != subject->id)
        return FAIL(ERR_NOT_FOUND, "the bucket was deleted bucket=%s", subject->name);
    subject->limits = bucket.limits;
    return OK;
}
