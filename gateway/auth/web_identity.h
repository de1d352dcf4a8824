/* The OpenID Connect providers whose accounts may ask for sessions, and their keys, which are kept
 * for minutes. A token is verified with the keys of one provider, and waits for no other. */
#pragma once
#include "context.h"
#include "gateway/external_identity.h"

struct web_identity;
/* NULL when `options` name no provider. */
struct web_identity *web_identity_new(struct io *io, const struct gateway_options *options);
void web_identity_free(struct web_identity *identity);

/* Whom a token is about. S3_INVALID_IDENTITY_TOKEN, S3_EXPIRED_TOKEN; S3_NOT_IMPLEMENTED: there is
 * no provider; S3_SERVICE_UNAVAILABLE: its keys cannot be had.
 * `access_token` is for userinfo.h, and can be empty. */
enum s3_error web_identity_check(struct io *io, struct context *context, struct slice token,
                                 struct slice access_token, struct external_identity *out_identity);
/* The same for an ID token that the client of provider number `issuer` requested with `nonce`. */
enum s3_error web_identity_check_id_token(struct io *io, struct context *context, unsigned issuer,
                                          struct slice token, struct slice access_token,
                                          const char *nonce,
                                          struct external_identity *out_identity);
