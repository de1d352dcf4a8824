/* RestoreObject. Objects of the archive classes are always readable, so each responds as one that
 * has been restored already. */
#include "context_class.h"
#include "object_find.h"
#include "operations.h"
#include "xml_body.h"

enum s3_error op_restore_object(struct io *io, struct context *context)
{
    AUTO(body_parser) parser = NULL;
    AUTO(object) object = NULL;
    const struct body *body = NULL;
    TRY(context_bucket(io, context));
    if (xml_body_present(context))
        TRY(xml_body_read(io, context, BODY_RESTORE, &parser, &body));
    TRY(context_find_object(io, context, false, &object));
    if (!context_class_is_archive(object->storage_class))
        return S3_FAIL_SAY(&context->failure, S3_INVALID_OBJECT_STATE,
                           "Restore is not allowed for the object's current storage class");
    return context_respond_empty(io, context, 200);
}
