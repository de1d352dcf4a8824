/* GetBucketVersioning: a bucket that never had versions has an empty configuration. */
#include "operations.h"

#include "meta/install.h"

enum s3_error op_get_bucket_versioning(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    enum err err = meta_bucket_config_find(io, context->gateway->options.meta, context->bucket.id,
                                           BUCKET_CONFIG_VERSIONING, &value);
    if (err != ERR_NOT_FOUND)
        TRY(s3_error_from(err, "versioning"));
    TRY(s3_error_from(meta_install_bucket(io, context->gateway->options.meta, context->bucket.id),
                      "versioning"));
    AUTO_VALUE(bytes) document = {.max = CONTEXT_DOCUMENT_BYTES_MAX};
    struct xml_writer xml = xml_document(&document, "VersioningConfiguration", true);
    if (value.bytes == 1) {
        xml_element_text(&xml, "Status",
                         value.data[0] == VERSIONING_ENABLED ? "Enabled" : "Suspended");
        /* Its only possible value, which a client that has set it expects to read back. */
        xml_element_text(&xml, "MfaDelete", "Disabled");
    }
    xml_finish(&xml);
    return context_respond_xml(io, context, 200, &document);
}
