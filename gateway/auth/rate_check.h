/* Which rate limits (rate_limiter.h) apply to a request. It counts only once it has been
 * authorized, so that a caller without access cannot use up the allowance of others (I516).
 *
 * An exchange counts once, however often these are called. The first call waits for its turn.
 * They return S3_SLOW_DOWN. */
#pragma once
#include "context.h"
#include "rate_limiter.h"

/* For a request that is allowed in context->bucket. */
enum s3_error rate_check(struct io *io, struct context *context);
/* For one that needs no access to a bucket. */
enum s3_error rate_check_user(struct io *io, struct context *context);
/* The result of the earlier checks. */
enum s3_error rate_check_result(struct context *context);

/* The `look_up` of struct rate_limiter_options. `meta` is a struct meta_client. */
enum err rate_check_look_up(struct io *io, void *meta, enum rate_scope scope,
                            struct rate_subject *subject);
