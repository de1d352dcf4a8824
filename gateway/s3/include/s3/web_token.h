/* Web identity tokens: JSON Web Tokens that an OpenID Connect provider, such as a Kubernetes
 * cluster, signed for one of its accounts (RFC 7519, RFC 7515, RFC 7517). */
#pragma once
#include "base/own.h"
#include "base/slice.h"
#include "s3/error.h"
#include <stdbool.h>
#include <stdint.h>

enum {
    WEB_TOKEN_BYTES_MAX = 60000, /* hundreds of groups; the form of STS has room for it */
    WEB_KEYS_BYTES_MAX = 256 << 10,
    WEB_KEYS_MAX = 256,
    WEB_KEYS_REASON_BYTES = 160,
    WEB_SUBJECT_BYTES_MAX = 255,
};

/* The keys of a provider: its JWKS document. Those that sign nothing here are left out.
 * ERR_INVALID: no such document, or none of its keys can be used; `reason` says which. */
struct web_keys;
enum err web_keys_new(struct slice document, struct web_keys **out_keys,
                      char reason[WEB_KEYS_REASON_BYTES]);
void web_keys_free(struct web_keys *keys);
DEFINE_AUTO(web_keys, web_keys_free)

/* The caller checks `iss`, by which it has chosen the keys. */
struct web_token_rules {
    const char *audience; /* one of `aud`; can be NULL if there is a client */
    /* Also accept tokens for this client, by `aud` or `azp`: Keycloak's access tokens have other
     * audiences, such as "account". Can be NULL. */
    const char *client_id;
    uint64_t now_ms;
    /* Of an ID token (OpenID Connect Core 1.0 §3.1.3.7), whose `azp` must then be the audience or
     * absent. NULL: neither claim is checked. */
    const char *nonce;
};
struct web_token {
    char subject[WEB_SUBJECT_BYTES_MAX + 1]; /* `sub` */
    uint64_t expires_ms;
};
/* RS, PS and ES with 256, 384 or 512, and EdDSA with Ed25519. `*out_unknown_key`: signed with a key
 * that is not there, or not yet. S3_INVALID_IDENTITY_TOKEN with the reason; S3_EXPIRED_TOKEN. */
enum s3_error web_token_check(struct slice token, const struct web_keys *keys,
                              const struct web_token_rules *rules, struct s3_failure *failure,
                              struct web_token *out_token, bool *out_unknown_key);

/* A token that is decoded but not verified, for callers that find its key by its claims. */
struct json_t;
struct web_token_parts {
    struct json_t *head, *claims; /* objects */
    struct slice signed_text;     /* borrowed from the token */
    struct bytes signature;
};
/* `parts` is zero before; deinit it in any case. False: it is no JSON Web Token. */
bool web_token_split(struct slice token, struct web_token_parts *parts);
void web_token_parts_deinit(struct web_token_parts *parts);
/* Whether the claims name the audience or the client of `rules`. */
bool web_token_is_for(const struct json_t *claims, const struct web_token_rules *rules);
/* A claim that is a time; false if it is missing or out of range. */
bool web_token_time(const struct json_t *claims, const char *name, uint64_t *out_ms);
