/* See object_draft.h. */
#include "object_draft.h"

#include "attributes.h"
#include "context_class.h"
#include "imported.h"
#include "multipart.h"
#include "protection.h"
#include "tag_set.h"

void object_draft_deinit(struct object_draft *draft)
{
    encryption_deinit(&draft->encryption);
    bytes_deinit(&draft->acl);
    bytes_deinit(&draft->attributes);
    bytes_deinit(&draft->tags);
}

enum s3_error object_draft_read_checksum(struct context *context, struct object_draft *draft)
{
    struct slice name = s3_request_header(context->request, "x-amz-checksum-algorithm");
    if (name.bytes == 0)
        return S3_OK;
    draft->checksum = checksum_by_name(name);
    if (draft->checksum == CHECKSUM_NONE)
        return S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST, "%s",
                           checksum_unsupported_message);
    return S3_OK;
}

static enum s3_error read_upload_checksum(struct context *context, struct object_draft *draft)
{
    struct slice type = s3_request_header(context->request, "x-amz-checksum-type");
    TRY(object_draft_read_checksum(context, draft));
    bool is_named = draft->checksum != CHECKSUM_NONE;
    if (is_named)
        draft->checksum_type = checksum_type_default(draft->checksum);
    if (type.bytes > 0 && !checksum_type_by_name(type, &draft->checksum_type))
        return S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST,
                           "Value for x-amz-checksum-type header is invalid.");
    if (type.bytes > 0 && !is_named)
        return S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST,
                           "The x-amz-checksum-type header can only be used with the "
                           "x-amz-checksum-algorithm header.");
    if (is_named && !checksum_type_allowed(draft->checksum, draft->checksum_type))
        return S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST,
                           "The %s checksum type cannot be used with the %s checksum algorithm.",
                           checksum_type_name(draft->checksum_type),
                           multipart_algorithm_text(draft->checksum).text);
    return S3_OK;
}

enum s3_error object_draft_read(struct io *io, struct context *context, struct object_draft *draft)
{
    enum s3_operation operation = s3_request_operation(context->request);
    TRY(context_class_requested(io, context, &draft->storage_class));
    if (operation == S3_OP_PUT_OBJECT) {
        TRY(context_write_conditions(context, &draft->conditions));
        TRY(imported_conditions(io, context, &draft->conditions));
    }
    TRY(encryption_requested(io, context, &draft->encryption));
    TRY(protection_read(io, context, &draft->acl, &draft->protection));
    if (operation == S3_OP_CREATE_MULTIPART_UPLOAD)
        TRY(read_upload_checksum(context, draft));
    draft->attributes.max = META_ATTRIBUTES_BYTES_MAX;
    TRY(attributes_from_request(context, &draft->attributes));
    if (operation == S3_OP_POST_OBJECT)
        return S3_OK;
    TRY(imported_add_origin(context, &draft->attributes));
    draft->tags.max = TAGS_BYTES_MAX;
    return tag_set_from_header(context, &draft->tags);
}
