/* The identity providers of a gateway. The strings are borrowed, and NULL if they are not set. */
#pragma once
#include "base/slice.h"

enum { ISSUERS_MAX = 9, PROVIDER_NAME_BYTES_MAX = 32 };

/* The name of issuers[0], whose settings have no suffix. */
#define PROVIDER_DEFAULT "oidc"
/* The name of the LDAP directory; no issuer can have it. */
#define PROVIDER_LDAP "ldap"

#define CLAIMS_FROM_USERINFO "userinfo"

/* An OpenID Connect provider. It is in use if it has `keys` or `discovery`. */
struct issuer_options {
    const char *name;
    const char *keys;          /* a file or URL with its JWKS; NULL: as `discovery` says */
    const char *discovery;     /* the URL of its discovery document */
    const char *ca;            /* certificates to trust for its URLs; NULL: the system's */
    const char *issuer;        /* `iss` of its tokens; NULL: as `discovery` says */
    const char *extra_issuers; /* further values of `iss`, separated by commas */
    const char *audience;
    const char *client_id, *client_secret;
    bool is_console_client; /* STS does not accept the tokens of `client_id` */
    /* Its URLs can use plain HTTP. Such a provider names itself by the address at which it was
     * reached, which differs between browsers and containers, so only the path of `iss` counts. */
    bool is_development;
    const char *display_name;
    const char *redirect_uri; /* a URL, or a path beside console/; NULL: the console's URL */
    const char *claims_from;  /* "token" or NULL, or CLAIMS_FROM_USERINFO */
    const char *scopes;       /* this and the next three are separated by commas */
    const char *groups_claim, *policy_claim; /* NULL: "groups", and none */
    const char *policies;                    /* of every token */
    const char *username_claim;              /* NULL: "sub" */
};

/* An LDAP directory. It is in use if it has a `server`. Without either switch it speaks LDAPS. */
struct directory_options {
    const char *server; /* HOST or HOST:PORT */
    bool uses_starttls;
    bool allows_plaintext; /* to the server, unless it `uses_starttls`, and from clients */
    const char *ca;        /* NULL: the system's */
    const char *lookup_dn, *lookup_password; /* NULL: searches are anonymous */
    const char *user_base, *group_base;      /* DNs, separated by semicolons */
    const char *user_filter, *group_filter;  /* %s stands for the name, %d for the account's DN */
};

struct sign_in_options {
    struct issuer_options issuers[ISSUERS_MAX];
    struct directory_options ldap;
};

bool issuer_is_used(const struct issuer_options *options);
bool issuer_uses_userinfo(const struct issuer_options *options);
/* `issuer`, or else the one that the discovery URL suggests, which no token is checked against.
 * Empty if there is neither. */
struct slice issuer_url(const struct issuer_options *options);
/* Whether `iss` names the provider. `discovered` is the issuer in its discovery document, or empty
 * if that is unknown. */
bool issuer_accepts(const struct issuer_options *options, struct slice discovered,
                    struct slice iss);
/* The `aud` that STS accepts; NULL: only the tokens of the client. */
const char *issuer_audience(const struct issuer_options *options);
/* The client whose tokens STS accepts, or NULL. */
const char *issuer_sts_client(const struct issuer_options *options);
/* Lower-case letters, digits and underscores. */
bool provider_name_is_valid(struct slice name);
