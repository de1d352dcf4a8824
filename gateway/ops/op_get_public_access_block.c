/* GetPublicAccessBlock. */
#include "bucket_config.h"
#include "operations.h"
#include "public_access.h"

enum s3_error op_get_public_access_block(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    TRY(bucket_config_get(io, context, BUCKET_CONFIG_PUBLIC_ACCESS, S3_NO_SUCH_PUBLIC_ACCESS_BLOCK,
                          &value));
    AUTO_VALUE(bytes) document = {.max = CONTEXT_DOCUMENT_BYTES_MAX};
    struct xml_writer xml = xml_document(&document, "PublicAccessBlockConfiguration", true);
    public_access_write(&xml, public_access_decode(bytes_slice(&value)));
    xml_finish(&xml);
    return context_respond_xml(io, context, 200, &document);
}
