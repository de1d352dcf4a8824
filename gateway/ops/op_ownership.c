/* GetBucketOwnershipControls and DeleteBucketOwnershipControls. */
#include "bucket_request.h"
#include "operations.h"
#include "ownership.h"

enum s3_error op_get_bucket_ownership(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    enum ownership ownership = OWNERSHIP_ENFORCED;
    TRY(ownership_find(io, context, context->bucket.id, &ownership));
    if (ownership == OWNERSHIP_UNSET) {
        s3_failure_add(&context->failure, "BucketName", slice_of_text(context->bucket.name));
        return S3_FAIL(S3_OWNERSHIP_CONTROLS_NOT_FOUND, "bucket=%s", context->bucket.name);
    }
    AUTO_VALUE(bytes) document = {.max = CONTEXT_DOCUMENT_BYTES_MAX};
    struct xml_writer xml = xml_document(&document, "OwnershipControls", true);
    xml_open(&xml, "Rule");
    xml_element_text(&xml, "ObjectOwnership", ownership_name(ownership));
    xml_finish(&xml);
    return context_respond_xml(io, context, 200, &document);
}

enum s3_error op_delete_bucket_ownership(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    uint8_t unset = OWNERSHIP_UNSET;
    TRY(bucket_request_configure(io, context, BUCKET_CONFIG_OWNERSHIP, slice_of(&unset, 1)));
    return context_respond_empty(io, context, 204);
}
