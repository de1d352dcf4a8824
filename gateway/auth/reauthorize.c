/* See reauthorize.h. The request passes through the same code as a new one, so that every kind of
 * revocation applies to it. */
#include "reauthorize.h"

#include "access.h"
#include "authorize.h"
#include "caller.h"
#include "gateway/permissions.h"
#include "s3/sigv4.h"

enum s3_error reauthorize(struct io *io, struct context *context)
{
    struct s3_request *request = NULL;
    TRY(s3_request_new(&context->exchange->head, &context->gateway->options.s3, &context->failure,
                       &request));
    s3_auth_ignore_age(request);
    s3_request_free(context->request);
    context->request = request;
    permissions_unref(TAKE(context->permissions));
    s3_policy_unref(TAKE(context->session_policy));
    context->is_root = false;
    context->bucket = (struct bucket){0};
    TRY(access_authenticate(io, context));
    return authorize_request(io, context);
}

/* The session policy stays, so a key's former policy still applies beside its present one. */
static enum s3_error reload_caller(struct io *io, struct context *context)
{
    if (!caller_is_known(context))
        return S3_OK;
    struct permissions *former = TAKE(context->permissions);
    enum s3_error error = access_resume(io, context);
    if (error != S3_OK && context->permissions == NULL) /* a batch goes on to its other items */
        context->permissions = TAKE(former);
    permissions_unref(former);
    return error == S3_INVALID_TOKEN && context->session.kind == SESSION_NONE
               ? S3_FAIL(S3_INVALID_ACCESS_KEY_ID, "the key was removed during the request")
               : error;
}

static enum s3_error reload_bucket(struct io *io, struct context *context)
{
    struct bucket bucket;
    bucket_lookup_deinit(&context->lookup);
    context->lookup = (struct bucket_lookup){0};
    enum err err = context_look_up_bucket(io, context, 0, &bucket);
    if (err == ERR_NOT_FOUND || (err == OK && (bucket.id != context->bucket.id ||
                                               bucket.snapshot != context->bucket.snapshot))) {
        s3_failure_add(&context->failure, "BucketName", s3_request_bucket(context->request));
        return S3_FAIL(S3_NO_SUCH_BUCKET, "the bucket was deleted during the request");
    }
    TRY(s3_error_from(err, "bucket lookup"));
    context->bucket = bucket;
    return S3_OK;
}

enum s3_error reauthorize_reload(struct io *io, struct context *context)
{
    TRY(reload_caller(io, context));
    return context->bucket.id != 0 ? reload_bucket(io, context) : S3_OK;
}

enum s3_error reauthorize_write(struct io *io, struct context *context, struct slice tags)
{
    uint64_t started_ns =
        context->inner != NULL ? context->inner->started_ns : context->exchange->started_ns;
    if (io_now_ns(io) - started_ns < REAUTHORIZE_AFTER_NS)
        return S3_OK;
    TRY(reauthorize_reload(io, context));
    if (s3_request_operation(context->request) != S3_OP_POST_OBJECT)
        return authorize_request(io, context);
    struct request_details form = {
        .key = s3_request_key(context->request), .has_tags = true, .tags = tags};
    return authorize_operation(io, context, &form);
}
