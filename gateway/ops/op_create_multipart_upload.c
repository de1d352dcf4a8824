/* CreateMultipartUpload. */
#include "bucket_lifecycle.h"
#include "multipart.h"
#include "operations.h"
#include "upload_text.h"

static enum s3_error answer(struct io *io, struct context *context,
                            const struct object_draft *draft, uint64_t upload_id)
{
    if (draft->checksum != CHECKSUM_NONE) {
        exchange_header_text(context->exchange, "x-amz-checksum-algorithm",
                             checksum_name(draft->checksum));
        exchange_header_text(context->exchange, "x-amz-checksum-type",
                             checksum_type_name(draft->checksum_type));
    }
    AUTO_VALUE(bytes) document = {.max = CONTEXT_DOCUMENT_BYTES_MAX};
    struct upload_text text = upload_text_of(upload_id);
    struct xml_writer xml = xml_document(&document, "InitiateMultipartUploadResult", true);
    xml_element_text(&xml, "Bucket", context->bucket.name);
    xml_element(&xml, "Key", s3_request_key(context->request));
    xml_element_text(&xml, "UploadId", text.text);
    xml_finish(&xml);
    return context_respond_xml(io, context, 200, &document);
}

enum s3_error op_create_multipart_upload(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    TRY(context_refuse_unsupported(context));
    AUTO_VALUE(object_draft) draft = {0};
    TRY(object_draft_read(io, context, &draft));
    /* MinIO's SDKs send a condition only here, and not with the completion. */
    TRY(context_write_conditions(context, &draft.upload_conditions));
    uint64_t id;
    TRY(multipart_create(io, context, &draft, &id));
    encryption_headers(context, &draft.encryption);
    lifecycle_abort_headers(io, context, io_wall_ms(io));
    return answer(io, context, &draft, id);
}
