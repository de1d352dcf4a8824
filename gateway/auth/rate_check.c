/* See rate_check.h. */
#include "rate_check.h"

#include "base/hash.h"
#include "gateway/permissions.h"
#include "reauthorize.h"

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

static void find_subjects(const struct context *context, const struct bucket *bucket,
                          struct rate_subject out[RATE_SCOPE_COUNT])
{
    out[RATE_BUCKET] = out[RATE_USER] = (struct rate_subject){0};
    if (bucket != NULL)
        out[RATE_BUCKET] = (struct rate_subject){bucket->id, bucket->limits, bucket->name};
    if (context->permissions != NULL) /* by name, because an external user has several ids */
        out[RATE_USER] =
            (struct rate_subject){hash64_of(slice_of_text(context->user)),
                                  permissions_limits(context->permissions), context->user};
}

static enum s3_error check(struct io *io, struct context *context, const struct bucket *bucket,
                           bool *out_is_reloaded)
{
    if (context->rates == NULL)
        return S3_OK;
    struct rate_subject subjects[RATE_SCOPE_COUNT];
    find_subjects(context, bucket, subjects);
    uint64_t waited_ns = context->rates->waited_ns;
    if (!rate_usage_admit(io, context->rates, subjects))
        return rate_check_result(context);
    *out_is_reloaded =
        context->rates->waited_ns / REAUTHORIZE_AFTER_NS > waited_ns / REAUTHORIZE_AFTER_NS;
    enum s3_error error = *out_is_reloaded ? reauthorize_reload(io, context) : S3_OK;
    if (error != S3_OK) /* which refuses the other items of a batch */
        context->rates->refusal = "The request's rights could not be confirmed after its wait.";
    return error;
}

enum s3_error rate_check(struct io *io, struct context *context, bool *out_is_reloaded)
{
    *out_is_reloaded = false;
    return is_exempt(context) ? S3_OK : check(io, context, &context->bucket, out_is_reloaded);
}

enum s3_error rate_check_user(struct io *io, struct context *context)
{
    return check(io, context, NULL, &(bool){false});
}

bool rate_check_may_wait(const struct context *context)
{
    struct rate_subject subjects[RATE_SCOPE_COUNT];
    find_subjects(context, &context->bucket, subjects);
    return context->rates != NULL && rate_usage_may_wait(context->rates, subjects);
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
