/* Authorization of requests that outlast the rights with which they began. */
#pragma once
#include "context.h"

#define REAUTHORIZE_AFTER_NS IO_NS_PER_S

/* Authenticate and authorize a request without a body again, as if it arrived now, except that its
 * signature may have aged. Replaces context->request, whose slices become invalid, and
 * context->bucket. After an error the request must end. */
enum s3_error reauthorize(struct io *io, struct context *context);

/* Check that the caller's key, user and session have not been removed or revoked, and load the
 * present rights and bucket. A session may have expired. S3_NO_SUCH_BUCKET, also if another bucket
 * has taken the name. After an error the request must end. */
enum s3_error reauthorize_reload(struct io *io, struct context *context);

/* Before a write commits its body. Unless the request began less than a second ago, reload as above
 * and authorize the request by the present policies. `tags` are those of a PostObject's form. */
enum s3_error reauthorize_write(struct io *io, struct context *context, struct slice tags);
