/* The UserInfo endpoint of an OpenID Connect provider (OpenID Connect Core 1.0 §5.3). */
#pragma once
#include "gateway/sign_in_options.h"
#include "runtime/lane.h"
#include "s3/error.h"

#include <jansson.h>

/* Add what the provider tells the holder of `access_token` to the verified `claims` of a token.
 * S3_INVALID_IDENTITY_TOKEN: the access token is missing, refused or another subject's.
 * S3_SERVICE_UNAVAILABLE: the provider is; the cause is logged. */
enum s3_error userinfo_complete(struct io *io, struct lane *lane,
                                const struct issuer_options *options, struct slice access_token,
                                json_t *claims, struct s3_failure *failure);
