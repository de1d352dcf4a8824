/* Authentication and authorization for requests that are not S3 requests, such as those of the
 * admin API and the console. They use the same code as S3 requests, so revocation and policies work
 * alike everywhere. A principal belongs to one request, on one reactor. */
#pragma once
#include "gateway/account.h"
#include "gateway/gateway.h"
#include "s3/session.h"
#include "s3/signer.h"
#include "s3/sigv4.h"

struct bucket;
struct principal;

/* The Host of the requests that the server signs itself. No --domain matches a single label. */
#define PRINCIPAL_HOST "console"

struct forwarded_claims;

enum { PRINCIPAL_INHERITED_HEADERS_MAX = 4 };
/* The first headers of such a request: its Host, and what policies read of the client's request
 * `origin`. They borrow from it and from `room`. Returns their count. */
uint32_t principal_inherit_headers(const struct s3_head *origin, struct forwarded_claims *room,
                                   struct s3_header out_headers[PRINCIPAL_INHERITED_HEADERS_MAX]);

struct credentials {
    struct slice access_key, secret_key;
    struct slice session_token; /* empty for a long-term key */
};

/* Temporary credentials that were just issued. */
struct issued_credentials {
    char access_key[SESSION_WORD_BYTES_MAX + 1], secret_key[SESSION_WORD_BYTES_MAX + 1];
    char session_token[SESSION_TOKEN_BYTES_MAX + 1];
    uint64_t expires_ms; /* as requested, or when their key expires */
};

/* A signer for requests that `gateway` accepts now. It borrows the credentials. */
struct s3_signer principal_signer(struct io *io, const struct gateway *gateway,
                                  const struct credentials *credentials);

/* The owner of valid credentials. `origin` supplies the client's address, TLS state, User-Agent and
 * Referer to policy conditions; its head must outlive the principal.
 * An error with a status below 500: the credentials are wrong, expired or revoked. */
enum s3_error principal_authenticate(struct io *io, struct gateway *gateway,
                                     const struct exchange *origin,
                                     const struct credentials *credentials,
                                     struct principal **out_principal);
/* `user` without any proof of identity; an empty name is an anonymous client.
 * S3_ACCESS_DENIED: the user does not exist or is disabled. */
enum s3_error principal_impersonate(struct io *io, struct gateway *gateway,
                                    const struct exchange *origin, struct slice user,
                                    struct principal **out_principal);
/* For a long request: authenticate its credentials again, however old their signature is,
 * and load its present rights. After an error it can only be freed. */
enum s3_error principal_refresh(struct io *io, struct principal *principal);
/* Accepts NULL. */
void principal_free(struct principal *principal);
DEFINE_AUTO(principal, principal_free)

/* Whether it is root, or a session of root. */
bool principal_is_root(const struct principal *principal);
/* Whether a policy of its session or key, or the key's expiry, gives it less than its user has. */
bool principal_is_limited(const struct principal *principal);
/* The default account also for NULL. */
const struct account_id *principal_account(const struct principal *principal);
/* The user's name as it is stored; empty for root and for anonymous clients. */
const char *principal_user(const struct principal *principal);
/* The user id that its credentials carry (gateway/permissions.h). */
uint64_t principal_user_id(const struct principal *principal);

/* Issue what GetSessionToken would. The principal was authenticated with a long-term key. */
enum s3_error principal_issue_session(struct io *io, struct principal *principal,
                                      uint64_t expires_ms, struct issued_credentials *out_issued);

/* --- requests of MinIO's admin protocol (s3/admin_request.h) --- */

/* The signer of `exchange`, which must outlive the principal. Its body is not read. Errors are
 * those of S3 requests, with their message in `failure`. */
enum s3_error principal_of_admin_request(struct io *io, struct gateway *gateway,
                                         const struct exchange *exchange,
                                         struct s3_failure *failure,
                                         struct principal **out_principal);
/* S3_X_AMZ_CONTENT_SHA256_MISMATCH: `body` is not the one that was signed. */
enum s3_error principal_check_body(const struct principal *principal, struct slice body);
/* The secret key of the request, which the caller erases. Fails if it has just been revoked. */
enum s3_error principal_find_secret(struct io *io, struct principal *principal,
                                    char out_secret[S3_SECRET_BYTES_MAX + 1]);
/* The access key that signed, or the one with which its session was requested. */
const char *principal_access_key(const struct principal *principal);
/* Whether it signed with temporary credentials. */
bool principal_is_session(const struct principal *principal);

/* --- decisions --- */

struct access_question {
    const char *action;       /* "s3:GetObject", "admin:ServerInfo" */
    struct slice bucket, key; /* empty: none */
    struct slice version_id;  /* empty: the latest version */
    struct slice prefix;      /* of a listing with the delimiter "/"; data NULL: not sent */
};

enum access_reason {
    ACCESS_NO_ALLOW,
    ACCESS_EXPLICIT_DENY,
    ACCESS_WAITING, /* for a recovery point or a review (meta/access_history.h) */
    ACCESS_BY_ROOT,
    ACCESS_BY_POLICY,
    ACCESS_BY_ACL,
};

struct access_decision {
    bool allowed;
    enum access_reason reason;
    /* The deciding statement, with ACCESS_EXPLICIT_DENY and ACCESS_BY_POLICY. The names are valid
     * as long as the principal. */
    uint32_t statement_number; /* from 1; 0: no statement decided */
    bool in_bucket_policy;
    const char *policy_name; /* NULL for a bucket policy or a session policy */
    const char *group;       /* through which the user has the policy, or NULL */
    char *statement;         /* as JSON; owned */
};
/* Releases the statement. */
void access_decision_deinit(struct access_decision *decision);

/* Decide one action as a request without optional headers would be decided.
 * S3_INVALID_ARGUMENT: no request requires the action, or the version id is malformed.
 * S3_INVALID_BUCKET_NAME, S3_KEY_TOO_LONG,
 * S3_INVALID_URI: the resource. Other errors: the metadata is unavailable. */
enum s3_error principal_decide(struct io *io, struct principal *principal,
                               const struct access_question *question,
                               struct access_decision *out_decision);

enum public_cause { NOT_PUBLIC, PUBLIC_BY_POLICY, PUBLIC_BY_ACL };
/* What admits everybody to some part of the bucket, despite its public access block. The ACLs of
 * objects are not examined. The caller authorizes the question. */
enum s3_error principal_find_public_cause(struct io *io, struct principal *principal,
                                          const struct bucket *bucket,
                                          enum public_cause *out_cause);

/* Call `found` for each prefix of `bucket` that the principal can list, of the empty one and those
 * that the applicable policies name. Errors as principal_decide. */
enum s3_error principal_list_prefixes(struct io *io, struct principal *principal,
                                      struct slice bucket,
                                      void (*found)(void *context, struct slice prefix),
                                      void *context);
