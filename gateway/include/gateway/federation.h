/* External identities for the console's sign-in. The providers, and the users and groups that admit
 * their identities, are those of STS. */
#pragma once
#include "gateway/external_identity.h"
#include "gateway/principal.h"

enum { FEDERATION_USERS_MAX = 32 }; /* for which one sign-in yields sessions */

/* Verify an ID token that provider number `issuer` has issued for the sign-in with `nonce`.
 * S3_INVALID_IDENTITY_TOKEN, S3_EXPIRED_TOKEN; S3_SERVICE_UNAVAILABLE: there are no keys. */
enum s3_error federation_verify_id_token(struct io *io, struct gateway *gateway, unsigned issuer,
                                         struct slice token, struct slice access_token,
                                         const char *nonce, struct s3_failure *failure,
                                         struct external_identity *out_identity);

/* Verify the name and password of an LDAP account, which the client of `origin` has sent. Errors
 * have their reason in `failure`. S3_ACCESS_DENIED: they are wrong, or were sent unencrypted.
 * S3_SLOW_DOWN: the client has failed too often. S3_NOT_IMPLEMENTED: there is no directory. */
enum s3_error federation_verify_password(struct io *io, struct gateway *gateway,
                                         struct exchange *origin, struct slice name,
                                         struct slice password, struct s3_failure *failure,
                                         struct external_identity *out_identity);

struct federation_receiver {
    uint64_t expires_ms; /* of the sessions, at most 12 hours ahead */
    /* The arguments are valid during the call. */
    void (*issued)(struct io *io, void *context, const char *user,
                   const struct issued_credentials *issued);
    void *context;
};
/* Issue a role session named "console" for each user that the verified identity can act as.
 * S3_ACCESS_DENIED, with the reason: there is none. Otherwise the metadata is unavailable. */
enum s3_error federation_issue_sessions(struct io *io, struct gateway *gateway,
                                        const struct external_identity *identity,
                                        const struct federation_receiver *receiver,
                                        struct s3_failure *failure);
