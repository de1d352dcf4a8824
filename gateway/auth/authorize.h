/* Authorization of requests: applies the table of s3/policy_operation.h, with one decision
 * (decision.h) for each action that a request requires.
 *
 * A refusal is S3_ACCESS_DENIED. Every function can also fail to read metadata. Those that allow
 * an operation also count it toward its rate limits (rate_check.h): S3_SLOW_DOWN. */
#pragma once
#include "context.h"
#include "policy_values.h"

/* Runs before the handler, and finds context->bucket (see context_bucket). It authorizes every
 * operation except those marked `reads_body` and ListBuckets (visibility.h). */
enum s3_error authorize_request(struct io *io, struct context *context);

/* Returns `lookup`, the result of finding a bucket, except that an anonymous client gets the same
 * refusal for a missing bucket as for a private one. */
enum s3_error authorize_bucket_lookup(struct context *context, enum s3_error lookup);

/* All actions of the request's operation. The handlers marked `reads_body` call it before they
 * change anything or reveal what exists. */
enum s3_error authorize_operation(struct io *io, struct context *context,
                                  const struct request_details *details);

/* Repeats the authorization of a read with the version that was found, if it depended on tags: the
 * key can have been overwritten since. */
enum s3_error authorize_found(struct io *io, struct context *context,
                              const struct version_ref *version, const struct object *object);

/* Reading the source of a copy. */
enum s3_error authorize_source(struct io *io, struct context *context, const struct bucket *bucket,
                               const struct request_details *source);

/* A copy that inherits the tags of source->object. This needs no Allow, but is refused by a Deny
 * of reading these tags or of setting them. */
enum s3_error authorize_inherited_tags(struct io *io, struct context *context,
                                       const struct bucket *bucket,
                                       const struct request_details *source);

/* A RenameObject: reading and deleting `source_key`, and then, unless its `source` is NULL because
 * there is none, writing such an object at `key`. Tags count as for a copy. */
enum s3_error authorize_rename(struct io *io, struct context *context, struct slice source_key,
                               const struct object *source, struct slice key);

/* Whether a Deny of `action` on the requested object hides the response headers that report it. */
enum s3_error authorize_header(struct io *io, struct context *context, const char *action,
                               const struct object *object, bool *out_shown);

/* Adding data to context->bucket. S3_QUOTA_EXCEEDED: it lacks the quota that its team requires. */
enum s3_error authorize_growth(struct io *io, struct context *context);

/* Whether the encryption key or the target `name` may be used in `bucket`. A team needs it in this
 * `list` of its account (gateway/account.h), both for its buckets and in those of the default
 * one. */
enum s3_error authorize_listed(struct io *io, struct context *context, const struct bucket *bucket,
                               const char *list, struct slice name, bool *out_allowed);

/* Whether a listener sees the events of `key`: it may list the bucket with its own prefix, and no
 * policy denies it s3:ListBucket or s3:ListenBucketNotification with that prefix or with `key`. */
enum s3_error authorize_listener(struct io *io, struct context *context,
                                 const struct bucket *bucket, struct slice key, bool *out_shown);

/* Whether the caller has every admin action, as root does unless its key or session is limited. */
enum s3_error authorize_administrator(struct io *io, struct context *context, bool *out_has_all);
