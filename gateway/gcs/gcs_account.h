/* Service accounts. One is an access key with a public key (public_key.h), and its e-mail address
 * is ACCESS_KEY@DOMAIN, because a signed URL names nothing else. Its holder signs JSON Web Tokens,
 * either to exchange them for a bearer token (RFC 7523) or to send them as one (AIP-4111). */
#pragma once
#include "oauth.h"
#include "s3/web_token.h"

/* By the Authorization header, if there is one. Errors of credentials.h. */
enum s3_error gcs_account_authenticate(struct io *io, struct context *context);
/* The same for a bearer token from elsewhere. The context has no caller yet. */
enum s3_error gcs_account_check_bearer(struct io *io, struct context *context, struct slice bearer);

/* For struct oauth_endpoint. */
enum s3_error gcs_account_grant(struct io *io, struct context *context,
                                const struct oauth_request *request, struct bytes *scope);
bool gcs_policy_of_scope(struct slice scope, struct slice *out_policy);

/* Make the account the caller if it has signed one of the `messages`. */
enum s3_error gcs_account_check(struct io *io, struct context *context, struct slice email,
                                struct context_proof proof, const struct slice *messages,
                                unsigned message_count, struct slice signature);

/* A token whose claims are acceptable, and whose signature has yet to be verified. */
struct gcs_token {
    struct web_token_parts parts;
    struct slice email, scope;
};
/* `token` is zero before. S3_INVALID_TOKEN, S3_EXPIRED_TOKEN. */
enum s3_error gcs_token_parse(struct slice text, bool is_assertion, uint64_t now_ms,
                              struct s3_failure *failure, struct gcs_token *token);
void gcs_token_deinit(struct gcs_token *token);
