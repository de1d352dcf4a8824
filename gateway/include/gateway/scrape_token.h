/* The bearer token of `mc admin prometheus generate`: a JWT whose issuer is "prometheus",
 * whose subject is an access key, and whose HMAC key is the secret key. It is good for nothing but
 * metrics, so it is accepted without TLS, as by MinIO. */
#pragma once
#include "gateway/gateway.h"

/* S3_OK if the request has such a token of a key that is in force and is allowed admin:Prometheus.
 * Wrong tokens are throttled like wrong signatures. A status of 500 or more means that
 * the client is throttled or the metadata is unavailable. On any reactor. */
enum s3_error scrape_token_authorize(struct io *io, struct gateway *gateway,
                                     const struct exchange *exchange);
