/* PutPublicAccessBlock. */
#include "bucket_config.h"
#include "operations.h"
#include "public_access.h"
#include "xml_body.h"

enum s3_error op_put_public_access_block(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    AUTO(body_parser) parser = NULL;
    const struct body *body;
    TRY(xml_body_read(io, context, BODY_PUBLIC_ACCESS_BLOCK, &parser, &body));
    uint8_t value[PUBLIC_ACCESS_BYTES];
    public_access_encode(&body->public_access_block, value);
    TRY(bucket_config_put(io, context, BUCKET_CONFIG_PUBLIC_ACCESS, slice_of(value, sizeof value)));
    return context_respond_empty(io, context, 200);
}
