/* GetBucketAcl, GetObjectAcl: with ACLs off (S3 Object Ownership, bucket owner enforced) the owner
 * has full control and nobody else is named. */
#include "grants.h"
#include "object_find.h"
#include "operations.h"
#include "owner.h"

/* What is stored, if it counts. */
static enum s3_error find_acl(struct io *io, struct context *context, struct bytes *out)
{
    enum ownership ownership = OWNERSHIP_ENFORCED;
    if (s3_request_operation(context->request) == S3_OP_GET_OBJECT_ACL) {
        AUTO(object) object = NULL;
        TRY(context_find_object(io, context, false, &object));
        bytes_append(out, object->acl);
    } else {
        enum err err = meta_bucket_config_find(io, context->gateway->options.meta,
                                               context->bucket.id, BUCKET_CONFIG_ACL, out);
        if (err != ERR_NOT_FOUND)
            TRY(s3_error_from(err, "bucket ACL"));
    }
    TRY(ownership_find(io, context, context->bucket.id, &ownership));
    /* Some clients give a copy the ACL of its source, and in a snapshot that grants nothing. */
    if (ownership == OWNERSHIP_ENFORCED || context->bucket.snapshot != 0)
        bytes_clear(out);
    return S3_OK;
}

enum s3_error op_get_acl(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    AUTO_VALUE(bytes) stored = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    struct acl acl;
    TRY(find_acl(io, context, &stored));
    TRY(s3_error_from(acl_decode(bytes_slice(&stored), slice_of_text(context->bucket.owner), &acl),
                      "ACL"));
    TRY(grants_unbind(io, context, slice_of_text(context->bucket.owner), &acl));
    AUTO_VALUE(bytes) document = {.max = CONTEXT_DOCUMENT_BYTES_MAX};
    struct xml_writer xml = xml_document(&document, "AccessControlPolicy", true);
    owner_element(&xml, "Owner", context->bucket.owner);
    acl_element(&xml, &acl);
    xml_finish(&xml);
    return context_respond_xml(io, context, 200, &document);
}
