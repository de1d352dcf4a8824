/* PutBucketPolicy: the text is kept as it was given, from its opening brace. */
#include "bucket_request.h"
#include "gateway/account.h"
#include "gateway/policy_submit.h"
#include "gateway/policy_warnings.h"
#include "operations.h"
#include "text_body.h"

enum s3_error op_put_bucket_policy(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    AUTO(buf) text = NULL;
    AUTO(s3_policy) policy = NULL;
    struct slice document;
    TRY(text_body_read(io, context, S3_POLICY_BYTES_MAX, S3_MALFORMED_POLICY, &text, &document));
    TRY(policy_submit(io, context->gateway->options.meta,
                      !account_owns(&DEFAULT_ACCOUNT, &context->bucket), document,
                      slice_of_text(context->bucket.name), &context->failure, &policy));
    TRY(bucket_request_configure(io, context, BUCKET_CONFIG_POLICY, s3_policy_text(policy)));
    policy_log_bucket_warnings(io, context->gateway->options.meta, &context->bucket, policy);
    return context_respond_empty(io, context, 204);
}
