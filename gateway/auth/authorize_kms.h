/* Authorization to use a named key of SSE-KMS (docs/reference/encryption-reference.md). It needs no
 * Allow, but a Deny of the kms: action in a policy of the caller refuses it (I146). */
#pragma once
#include "context.h"
#include "s3/policy_service.h"

/* Authorize `action` with the key that `key_id` names, for the object `key` of `bucket`.
 * S3_ACCESS_DENIED. A malformed id passes, because it names no key that could be used. */
enum s3_error authorize_kms(struct io *io, struct context *context, const char *action,
                            struct slice key_id, const struct bucket *bucket, struct slice key);
/* Choosing that key for new objects of context->bucket, which a team may do only with its own keys
 * and the default one. The refusal does not tell whether the key exists. */
enum s3_error authorize_kms_choice(struct io *io, struct context *context, struct slice key_id);
