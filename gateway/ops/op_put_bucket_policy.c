/* PutBucketPolicy: the text is kept as it was given, from its opening brace. */
#include "bucket_config.h"
#include "gateway/policy_submit.h"
#include "operations.h"
#include "public_access.h"
#include "text_body.h"

enum s3_error op_put_bucket_policy(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    AUTO(buf) text = NULL;
    AUTO(s3_policy) policy = NULL;
    struct slice document;
    uint8_t blocks = 0;
    TRY(text_body_read(io, context, S3_POLICY_BYTES_MAX, S3_MALFORMED_POLICY, &text, &document));
    TRY(policy_submit(io, context->gateway->options.meta, document,
                      slice_of_text(context->bucket.name), &context->failure, &policy));
    TRY(public_access_blocks(io, context, context->bucket.id, &blocks));
    if ((blocks & PUBLIC_ACCESS_BLOCK_POLICY) != 0 && s3_policy_is_public(policy))
        return S3_FAIL_SAY(
            &context->failure, S3_ACCESS_DENIED,
            "Public policies are blocked by the bucket's BlockPublicPolicy setting.");
    TRY(bucket_config_put(io, context, BUCKET_CONFIG_POLICY, s3_policy_text(policy)));
    policy_log_differences(policy, true, slice_of_text(context->bucket.name));
    return context_respond_empty(io, context, 204);
}
