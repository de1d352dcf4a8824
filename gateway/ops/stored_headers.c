/* See stored_headers.h. */
#include "stored_headers.h"

#include "bucket_lifecycle.h"
#include "version_id.h"

void stored_headers(struct io *io, struct context *context, const struct object_stored *stored)
{
    version_id_written(context, &stored->written);
    lifecycle_written_header(io, context, stored->tags, stored->bytes, &stored->written);
}
