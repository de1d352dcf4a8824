/* Who asks, and whether they may. */
#pragma once
#include "context.h"
#include "s3/policy.h"
#include "s3/session.h"
#include "s3/sigv4.h"

/* Verify the request's signature and fill in who signed, and what that user may; without one
 * nobody in particular asks. Operations but PostObject, whose form holds it, and token requests,
 * whose body it covers, find it done. S3_SIGNATURE_DOES_NOT_MATCH and the other refusals of
 * signatures and session tokens. */
enum s3_error access_authenticate(struct io *io, struct context *context);

/* The same, but it also accepts the signature of a site's key, and then sets `is_site` and grants
 * nothing. access_resume checks that the key is in force. */
enum s3_error access_authenticate_or_site(struct io *io, struct context *context);

/* For credentials.h and ticket.h, which add the rules of the transport. */

/* Authenticate by the secret itself, of a key or, with its token, of a session.
 * S3_SIGNATURE_DOES_NOT_MATCH, also for an unknown key. */
enum s3_error access_check_secret(struct io *io, struct context *context, struct slice access_key,
                                  struct slice secret, struct slice session_token);
/* S3_OK if the client has proven to hold `key`, else S3_SIGNATURE_DOES_NOT_MATCH. It may wait. */
typedef enum s3_error access_verify_fn(struct io *io, struct context *context,
                                       const struct identity *key, void *argument);
/* Authenticate by the verdict of `verify`. S3_INVALID_ACCESS_KEY_ID: the key is unknown. */
enum s3_error access_check_proof(struct io *io, struct context *context, struct slice access_key,
                                 access_verify_fn *verify, void *argument);
/* The context has the names, ids and session of a caller that has proven them. Check that its key
 * and user are still in force and its session is not revoked, and load its rights. */
enum s3_error access_resume(struct io *io, struct context *context);
/* Give the context, which has none yet, the session policy `text`, which was checked before. */
enum s3_error access_limit_session(struct io *io, struct context *context, struct slice text);
/* The key that seals sessions; the caller erases it. */
enum s3_error access_find_seal_key(struct io *io, struct context *context,
                                   uint8_t out_key[SESSION_SEAL_BYTES]);

/* Count a sign-in (gateway/login_limiter.h), without waiting. S3_SLOW_DOWN: it must be refused,
 * whether it is correct or not. */
enum s3_error access_count_sign_in(struct io *io, struct context *context, struct slice access_key,
                                   bool key_exists, bool is_correct);
/* Whether a request that ended with `error` had an unknown key or a wrong signature. */
bool access_is_failed_login(enum s3_error error);
/* Throttle such a request (gateway/login_limiter.h). Returns `error`, or S3_SLOW_DOWN. */
enum s3_error access_throttle(struct io *io, struct context *context, enum s3_error error);

/* The secret key of an authenticated request. S3_INVALID_ACCESS_KEY_ID: the key is gone. */
enum s3_error access_find_secret(struct io *io, struct context *context,
                                 char out_secret[S3_SECRET_BYTES_MAX + 1]);

/* Temporary credentials for what `session` says: their token is appended. */
enum s3_error access_seal_session(struct io *io, struct context *context,
                                  const struct session *session, struct bytes *out_token);

/* The policy of a bucket, parsed when it is a new one; NULL: there is none. Give it back with
 * s3_policy_unref. */
enum s3_error access_bucket_policy(struct io *io, struct context *context,
                                   const struct bucket *bucket, struct s3_policy **out_policy);

/* The former access settings of a bucket that are in force; see meta_history_find. */
struct access_history;
enum s3_error access_bucket_history(struct io *io, struct context *context,
                                    const struct bucket *bucket, struct access_history *history);

/* A form is read before anybody knows who sends it: such ones get a share of the requests, so that
 * they cannot keep all others out, and no client gets more of it than is still free, so that it
 * cannot keep other forms out. S3_SLOW_DOWN, and then there is nothing to leave. */
enum s3_error access_enter_form(struct io *io, struct context *context);
void access_leave_form(struct io *io, struct context *context);
