/* UploadPart. */
#include "context_class.h"
#include "multipart.h"
#include "operations.h"

static enum s3_error answer(struct io *io, struct context *context,
                            const struct object_stored *part)
{
    struct checksum checksum = checksum_of_object(&part->checksum, 0);
    AUTO_VALUE(bytes) text = {.max = CHECKSUM_TEXT_BYTES_MAX};
    checksum_append(&text, &checksum);
    context_etag_header(context, &part->etag);
    exchange_header(context->exchange, checksum_header(checksum.algorithm), bytes_slice(&text));
    return context_respond_empty(io, context, 200);
}

enum s3_error op_upload_part(struct io *io, struct context *context)
{
    uint32_t number;
    TRY(context_bucket(io, context));
    TRY(context_refuse_unsupported(context));
    TRY(multipart_part_number(context, &number));
    AUTO(upload) upload = NULL;
    TRY(multipart_find(io, context, &upload));
    TRY(multipart_check_part_conditions(context, upload));
    TRY(context_class_expect(io, context, upload->storage_class));
    AUTO_VALUE(encryption) encryption = {0};
    TRY(encryption_open_upload(io, context, upload, ENCRYPTION_NEED_DATA, &encryption));
    struct object_stored part;
    TRY(multipart_put_part(io, context, upload, &encryption, number, &part));
    encryption_headers(context, &encryption);
    return answer(io, context, &part);
}
