/* The operations on a bucket's settings that need only their row in gateway/bucket_setting.h. */
#include "bucket_request.h"
#include "gateway/bucket_setting.h"
#include "operations.h"
#include "xml_body.h"

static enum s3_error put_setting(struct io *io, struct context *context,
                                 enum bucket_config_kind kind)
{
    const struct setting_validator *validator = &SETTING_VALIDATORS[kind];
    AUTO(body_parser) parser = NULL;
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    const struct body *body = NULL;
    TRY(context_bucket(io, context));
    TRY(xml_body_read(io, context, validator->body_kind, &parser, &body));
    TRY(validator->encode(body, &context->failure, &value));
    if (value.overflow)
        return S3_FAIL(S3_MAX_MESSAGE_LENGTH_EXCEEDED, "setting too large");
    TRY(bucket_request_configure(io, context, kind, bytes_slice(&value)));
    return context_respond_empty(io, context, 200);
}

/* It succeeds whether or not the bucket had the setting. */
static enum s3_error delete_setting(struct io *io, struct context *context,
                                    enum bucket_config_kind kind)
{
    TRY(context_bucket(io, context));
    TRY(bucket_request_configure(io, context, kind, slice_of(NULL, 0)));
    return context_respond_empty(io, context, 204);
}

enum s3_error op_put_bucket_cors(struct io *io, struct context *context)
{
    return put_setting(io, context, BUCKET_CONFIG_CORS);
}

enum s3_error op_put_bucket_ownership(struct io *io, struct context *context)
{
    return put_setting(io, context, BUCKET_CONFIG_OWNERSHIP);
}

enum s3_error op_put_bucket_website(struct io *io, struct context *context)
{
    return put_setting(io, context, BUCKET_CONFIG_WEBSITE);
}

enum s3_error op_put_public_access_block(struct io *io, struct context *context)
{
    return put_setting(io, context, BUCKET_CONFIG_PUBLIC_ACCESS);
}

enum s3_error op_delete_bucket_cors(struct io *io, struct context *context)
{
    return delete_setting(io, context, BUCKET_CONFIG_CORS);
}

enum s3_error op_delete_bucket_encryption(struct io *io, struct context *context)
{
    return delete_setting(io, context, BUCKET_CONFIG_ENCRYPTION);
}

enum s3_error op_delete_bucket_lifecycle(struct io *io, struct context *context)
{
    return delete_setting(io, context, BUCKET_CONFIG_LIFECYCLE);
}

enum s3_error op_delete_bucket_policy(struct io *io, struct context *context)
{
    return delete_setting(io, context, BUCKET_CONFIG_POLICY);
}

enum s3_error op_delete_bucket_tagging(struct io *io, struct context *context)
{
    return delete_setting(io, context, BUCKET_CONFIG_TAGS);
}

enum s3_error op_delete_bucket_website(struct io *io, struct context *context)
{
    return delete_setting(io, context, BUCKET_CONFIG_WEBSITE);
}

enum s3_error op_delete_public_access_block(struct io *io, struct context *context)
{
    return delete_setting(io, context, BUCKET_CONFIG_PUBLIC_ACCESS);
}
