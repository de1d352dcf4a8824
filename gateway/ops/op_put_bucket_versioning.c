/* PutBucketVersioning. */
#include "bucket_request.h"
#include "operations.h"
#include "xml_body.h"

enum s3_error op_put_bucket_versioning(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    AUTO(body_parser) parser = NULL;
    const struct body *body;
    TRY(xml_body_read(io, context, BODY_VERSIONING, &parser, &body));
    if (body->versioning.wants_mfa)
        return S3_FAIL_SAY(&context->failure, S3_NOT_IMPLEMENTED, "MFA delete is not implemented.");
    if (!body->versioning.has_status)
        return S3_FAIL_SAY(&context->failure, S3_ILLEGAL_VERSIONING_CONFIGURATION,
                           "The Versioning element must be specified");
    TRY(bucket_request_set_versioning(io, context, body->versioning.enabled));
    return context_respond_empty(io, context, 200);
}
