/* GetBucketPolicy, GetBucketPolicyStatus. */
#include "access.h"
#include "bucket_config.h"
#include "operations.h"
#include "s3/policy_dialect.h"

enum s3_error op_get_bucket_policy(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    AUTO_VALUE(bytes) text = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    TRY(bucket_config_get(io, context, BUCKET_CONFIG_POLICY, S3_NO_SUCH_BUCKET_POLICY, &text));
    if (s3_policy_is_of_minio(bytes_slice(&text)))
        exchange_header_text(context->exchange, S3_POLICY_DIALECT_HEADER, "minio");
    s3_policy_unmark(&text);
    exchange_header_text(context->exchange, "Content-Type", "application/json");
    (void)exchange_respond(io, context->exchange, 200, bytes_slice(&text)); /* or it left */
    return S3_OK;
}

enum s3_error op_get_bucket_policy_status(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    AUTO(s3_policy) policy = NULL;
    TRY(access_bucket_policy(io, context, &context->bucket, &policy));
    if (policy == NULL) {
        s3_failure_add(&context->failure, "BucketName", slice_of_text(context->bucket.name));
        return S3_FAIL(S3_NO_SUCH_BUCKET_POLICY, "bucket=%s", context->bucket.name);
    }
    AUTO_VALUE(bytes) document = {.max = CONTEXT_DOCUMENT_BYTES_MAX};
    struct xml_writer xml = xml_document(&document, "PolicyStatus", true);
    xml_element_bool(&xml, "IsPublic", s3_policy_is_public(policy));
    xml_finish(&xml);
    return context_respond_xml(io, context, 200, &document);
}
