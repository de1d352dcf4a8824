/* Which rate limits (rate_limiter.h) apply to a request. It counts only once it has been
 * authorized, so that a caller without access cannot use up the allowance of others (I516).
 *
 * An exchange counts once, however often these are called. The first call waits for its turn.
 * They return S3_SLOW_DOWN. After a long wait they reload the caller's rights and the bucket, and
 * can also fail like reauthorize_reload. */
#pragma once
#include "context.h"
#include "rate_limiter.h"

/* For a request that is allowed in context->bucket. If *out_is_reloaded, the caller must decide
 * again whether it is allowed. */
enum s3_error rate_check(struct io *io, struct context *context, bool *out_is_reloaded);
/* For one that needs no access to a bucket. */
enum s3_error rate_check_user(struct io *io, struct context *context);
/* Whether rate_check could wait. Until it cannot, only one fiber may use the context. */
bool rate_check_may_wait(const struct context *context);
/* The result of the earlier checks. */
enum s3_error rate_check_result(struct context *context);

/* The `look_up` of struct rate_limiter_options. `meta` is a struct meta_client. */
enum err rate_check_look_up(struct io *io, void *meta, enum rate_scope scope,
                            struct rate_subject *subject);
