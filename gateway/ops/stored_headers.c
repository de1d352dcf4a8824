/* See stored_headers.h. */
#include "stored_headers.h"

#include "bucket_lifecycle.h"
#include "version_id.h"

void stored_headers(struct io *io, struct context *context, const struct object_stored *stored)
{
    version_id_written(context, &stored->written);
    lifecycle_header(io, context,
                     &(struct lifecycle_object){.key = s3_request_key(context->request),
                                                .tags = stored->tags,
                                                .bytes = stored->bytes,
                                                .modified_ms = stored->written.modified_ms});
}

void copy_source_header(struct context *context, const struct object *source)
{
    exchange_remove_header(context->exchange, "x-amz-copy-source-version-id"); /* of a prior try */
    if (source->shows_id) {
        struct version_id id = version_id_of(source->has_id, source->stamp);
        exchange_header_text(context->exchange, "x-amz-copy-source-version-id", id.text);
    }
}
