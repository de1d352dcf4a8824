/* What the lifecycle rules of a bucket say of one object. */
#pragma once
#include "context.h"
#include "s3/lifecycle.h"

/* x-amz-expiration: when it ends, and by which rule; nothing for a bucket without rules. A failure
 * is none of the request's. */
void lifecycle_header(struct io *io, struct context *context,
                      const struct lifecycle_object *object);

/* x-amz-abort-date and x-amz-abort-rule-id, if a rule will abort an upload of the request's key. */
void lifecycle_abort_headers(struct io *io, struct context *context, uint64_t created_ms);
