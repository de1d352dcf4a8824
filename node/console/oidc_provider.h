/* The console as a client of an OpenID Connect provider (OpenID Connect Core 1.0 §3.1, Discovery
 * 1.0 §4). Used on reactor 0. */
#pragma once
#include "base/slice.h"
#include "gateway/sign_in_options.h"
#include "runtime/io.h"

enum { OIDC_CAUSE_BYTES = 320 };

struct oidc_provider;

/* Does not contact the provider, whose outage must not prevent a start. Errors as lane_new. */
enum err oidc_provider_new(struct io *io, const struct issuer_options *options,
                           struct oidc_provider **out_provider);
/* No call may be running. Accepts NULL. */
void oidc_provider_free(struct oidc_provider *provider);

/* One sign-in, from the redirect to the provider until the browser returns. */
struct oidc_flow {
    struct slice redirect_uri, state, nonce;
    struct slice verifier; /* RFC 7636 */
    struct slice provider; /* its name; empty: the default one */
};

/* Both functions put the cause of an error into `cause`. ERR_BUSY: too many calls are running.
 * ERR_IO: the provider is unreachable or misconfigured. */

/* The URL that the browser goes to; release it with mem_free. */
enum err oidc_authorization_url(struct io *io, struct oidc_provider *provider,
                                const struct oidc_flow *flow, char **out_url,
                                char cause[OIDC_CAUSE_BYTES]);
/* Exchange an authorization code for an ID token, which is not yet verified, and an access token;
 * release them with mem_free. ERR_PRECONDITION: the provider refuses the code. */
enum err oidc_redeem_code(struct io *io, struct oidc_provider *provider,
                          const struct oidc_flow *flow, struct slice code, char **out_id_token,
                          char **out_access_token, char cause[OIDC_CAUSE_BYTES]);
