/* Authentication on the admin listener (docs/reference/security.md). A caller is an administrator
 * if it presents the root credentials that are in force, or if the kernel identifies it as root
 * or as the server's own user on the local socket (gateway/local_socket.h). A caller who presents
 * the key of a user has the rights of that user's policies (admin_rights.h). */
#pragma once
#include "gateway/exchange.h"
#include "gateway/forwarded.h"
#include "gateway/principal.h"
#include "node/node.h"

/* Used on reactor 0 only. */
struct admin_auth {
    bool requires_credentials; /* for all routes but health, and from local callers too */
    const char *metrics_token; /* opens the routes that need only admin:Prometheus; or NULL */
    const struct trusted_proxies *proxies;
    uint64_t next_warning_ns; /* limits the log of rejected credentials */
    uint64_t rejected_count;  /* since the last warning */
};

struct admin_caller {
    /* "root:KEY", "uid:N" or "user:NAME:KEY" */
    char name[sizeof "user::" + META_ACCESS_NAME_BYTES_MAX +
              sizeof((struct identity *)0)->access_key];
    char source[FORWARDED_PEER_BYTES]; /* behind a trusted proxy, the proxy's client */
    struct principal *principal;       /* whose policies apply; NULL: an administrator */
    bool is_federated;                 /* signed in through an identity provider */
    uint64_t root_fingerprint; /* of the root credentials, if it has presented them; else 0 */
};
/* Releases the principal. */
void admin_caller_deinit(struct admin_caller *caller);
/* Fill in the name and the source of a caller who has a principal. */
void admin_caller_describe(struct admin_caller *caller, struct slice peer, struct slice access_key);

/* Whether the request came from root or the server's user over the local socket. */
bool admin_is_local_caller(const struct exchange *exchange);
/* Whether the caller is an administrator without credentials. Sets the name in `caller`. */
bool admin_is_local_administrator(const struct admin_auth *auth, const struct exchange *exchange,
                                  struct admin_caller *caller);
/* Identify the caller in `out_caller`, which is zero, or respond and return false: 401, 429, or 503
 * if credentials cannot be verified because the metadata is unavailable. */
bool admin_authenticate(struct io *io, struct admin_auth *auth, struct node *node,
                        struct exchange *exchange, struct admin_caller *out_caller);
/* For a long request of an administrator. ERR_PRECONDITION: it has presented root credentials that
 * have since been replaced. Other errors: the metadata is unavailable. */
enum err admin_recheck_administrator(struct io *io, struct node *node,
                                     const struct admin_caller *caller);
