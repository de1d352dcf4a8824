/* CopyObject. */
#include "elements.h"
#include "object_copy.h"
#include "operations.h"
#include "stored_headers.h"

static enum s3_error answer(struct io *io, struct context *context,
                            const struct object_stored *copy)
{
    AUTO_VALUE(bytes) document = {.max = CONTEXT_DOCUMENT_BYTES_MAX};
    struct xml_writer xml = xml_document(&document, "CopyObjectResult", true);
    struct checksum checksum = checksum_of_object(&copy->checksum, copy->etag.part_count);
    element_time(&xml, "LastModified", copy->written.modified_ms);
    element_object_etag(&xml, &copy->etag);
    if (checksum.algorithm != CHECKSUM_NONE)
        xml_element_text(&xml, "ChecksumType", checksum_type_name(checksum.type));
    element_checksum(&xml, &checksum);
    xml_finish(&xml);
    return context_respond_xml(io, context, 200, &document);
}

enum s3_error op_copy_object(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    AUTO_VALUE(object_draft) draft = {0};
    AUTO(object) source = NULL;
    struct object_stored copy;
    TRY(object_copy(io, context, &draft, &source, &copy));
    copy_source_header(context, source);
    stored_headers(io, context, &copy);
    encryption_headers(context, &draft.encryption);
    return answer(io, context, &copy);
}
