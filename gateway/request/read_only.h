/* Sites and buckets that only replication changes (meta/site_fence.h, meta/replication.h). The
 * metadata would refuse a client's change too, but could not name the primary.
 *
 * A standby refuses with S3_ACCESS_DENIED. While the roles change, the error is
 * S3_SERVICE_UNAVAILABLE, which clients retry. */
#pragma once
#include "context.h"

/* Before a client's request changes a shared setting. */
enum s3_error read_only_check_site(struct io *io, struct context *context);
/* Before it changes an object of context->bucket. */
enum s3_error read_only_check(struct io *io, struct context *context);
/* Before it reads context->bucket, whose state is mixed while it returns to a recovery point. */
enum s3_error read_only_check_read(struct io *io, struct context *context);
