/* The settings of identity providers. Flags and variables describe the default OpenID Connect
 * provider; the same variables with a suffix describe further ones. */
#pragma once
#include "command.h"
#include "gateway/sign_in_options.h"

/* Rows for settings of `type` that have a `struct sign_in_options sign_in`. */
/* clang-format off */
#define ISSUER_FIELD(type, member) FLAG_FIELD(type, sign_in.issuers[0].member), .takes_suffix = true
#define WEB_IDENTITY_FLAGS(type)                                                                   \
    {.name = "web-identity-keys", .value = "SOURCE", ISSUER_FIELD(type, keys),                     \
     .set = sign_in_check_keys,                                                                    \
     .help = "Enable AssumeRoleWithWebIdentity for tokens signed with the keys in this JWKS, "     \
             "given as a file or an HTTPS URL. For each further provider, repeat the variables "   \
             "of this section with `_NAME` appended."},                                            \
    {.name = "web-identity-discovery", .value = "URL", ISSUER_FIELD(type, discovery),              \
     .help = "Take the keys and the issuer from the provider's "                                   \
             "`/.well-known/openid-configuration` at this HTTPS URL."},                            \
    {.name = "web-identity-issuer", .value = "URL", ISSUER_FIELD(type, issuer),                    \
     .takes_empty = true, .default_text = "that of the discovery document",                        \
     .help = "Required `iss` claim of tokens. Without a discovery URL, it must be set."},          \
    {.name = "web-identity-extra-issuers", .value = "LIST", ISSUER_FIELD(type, extra_issuers),     \
     .help = "Further `iss` claims to accept, separated by commas, such as "                       \
             "`https://sts.windows.net/TENANT_ID/` for Entra ID's tokens of version 1."},          \
    {.name = "web-identity-audience", .value = "NAME", ISSUER_FIELD(type, audience),               \
     .default_text = "sts.amazonaws.com", .help = "Required `aud` claim of tokens."},              \
    {.name = "web-identity-ca", .value = "FILE", ISSUER_FIELD(type, ca), .takes_empty = true,      \
     .default_text = "the system's trust store",                                                   \
     .help = "CA certificates (PEM) that verify the JWKS URL and the OpenID Connect provider."},   \
    {.name = "web-identity-client-id", .value = "ID", ISSUER_FIELD(type, client_id),               \
     .help = "Offer the provider in the console as this client, and accept tokens whose `aud` or " \
             "`azp` names it in place of the default audience."},                                  \
    {.name = "web-identity-display-name", .value = "TEXT", ISSUER_FIELD(type, display_name),       \
     .help = "Name of the provider on the console's sign-in page."},                               \
    {.name = "web-identity-scopes", .value = "LIST", ISSUER_FIELD(type, scopes),                   \
     .help = "Scopes that the console requests besides `openid`, separated by commas."},           \
    {.name = "web-identity-redirect-uri", .value = "URL", ISSUER_FIELD(type, redirect_uri),        \
     .default_text = "console/",                                                                   \
     .help = "Redirect URI that is registered at the provider: `console/` or `oauth_callback` "    \
             "at the address that the browser uses, or the full URL of either."},                  \
    {.name = "web-identity-claims-from", .value = "SOURCE", ISSUER_FIELD(type, claims_from),       \
     .default_text = "token",                                                                      \
     .help = "With `userinfo`, claims that a token lacks are read from the provider's UserInfo "   \
             "endpoint. This needs the discovery URL."},                                           \
    {.name = "web-identity-username-claim", .value = "CLAIM", ISSUER_FIELD(type, username_claim),  \
     .default_text = "sub",                                                                        \
     .help = "Claim that names the user. Choose one that people cannot change themselves."},       \
    {.name = "web-identity-groups-claim", .value = "LIST", ISSUER_FIELD(type, groups_claim),       \
     .default_text = "groups",                                                                     \
     .help = "Claims that list the provider's groups, such as `realm_access.roles`."},             \
    {.name = "web-identity-policy-claim", .value = "LIST", ISSUER_FIELD(type, policy_claim),       \
     .default_text = "none",                                                                       \
     .help = "Claims that name policies. The provider can then grant any policy."},                \
    {.name = "web-identity-policies", .value = "LIST", ISSUER_FIELD(type, policies),               \
     .help = "Policies that every token of the provider receives."}

#define LDAP_FIELD(type, member) FLAG_FIELD(type, sign_in.ldap.member), .needs = "ldap-server"
#define LDAP_FLAGS(type)                                                                           \
    {.name = "ldap-server", .value = "HOST:PORT", FLAG_FIELD(type, sign_in.ldap.server),           \
     .help = "Let the accounts of this LDAP server sign in to the console and to STS. The "        \
             "connection uses LDAPS, by default on port 636."},                                    \
    {.name = "ldap-starttls", LDAP_FIELD(type, uses_starttls),                                     \
     .help = "Use StartTLS instead, by default on port 389."},                                     \
    {.name = "ldap-plaintext", LDAP_FIELD(type, allows_plaintext),                                 \
     .help = "Let passwords cross the network unencrypted: from clients, and to the LDAP server "  \
             "unless --ldap-starttls is set."},                                                    \
    {.name = "ldap-ca", .value = "FILE", LDAP_FIELD(type, ca),                                     \
     .default_text = "the system's trust store",                                                   \
     .help = "CA certificates (PEM) that verify the LDAP server."},                                \
    {.name = "ldap-lookup-dn", .value = "DN", LDAP_FIELD(type, lookup_dn),                         \
     .default_text = "anonymous",                                                                  \
     .help = "Account that searches for users and groups, with SHALE_LDAP_LOOKUP_PASSWORD."},      \
    {.name = "ldap-user-base", .value = "DN", LDAP_FIELD(type, user_base),                         \
     .help = "Where to search for users. Separate several DNs with semicolons."},                  \
    {.name = "ldap-user-filter", .value = "FILTER", LDAP_FIELD(type, user_filter),                 \
     .help = "Finds the account whose name is `%s`, as in `(uid=%s)`. The first attribute that is "\
             "compared with `%s` names the user."},                                                \
    {.name = "ldap-group-base", .value = "DN", FLAG_FIELD(type, sign_in.ldap.group_base),          \
     .needs = "ldap-group-filter",                                                                 \
     .help = "Where to search for groups. Separate several DNs with semicolons."},                 \
    {.name = "ldap-group-filter", .value = "FILTER", LDAP_FIELD(type, group_filter),               \
     .help = "Finds the groups of the account whose DN is `%d` and whose name is `%s`, as in "     \
             "`(member=%d)`."}

#define SIGN_IN_VARIABLES(type, gateway_scope)                                                     \
    {.variable = "SHALE_WEB_IDENTITY_CLIENT_SECRET", .scope = (gateway_scope),                     \
     ISSUER_FIELD(type, client_secret), .secret = true,                                            \
     .help = "Secret of --web-identity-client-id. Leave it unset for a public client."},           \
    {.variable = "SHALE_LDAP_LOOKUP_PASSWORD", .scope = (gateway_scope),                           \
     LDAP_FIELD(type, lookup_password), .secret = true, .help = "Password of --ldap-lookup-dn."}
/* clang-format on */

enum err sign_in_check_keys(void *settings, const struct flag_value *value);

/* After command_parse: read the variables of the named providers, and check the settings that
 * depend on each other. ERR_INVALID after a usage error has been printed. */
enum err sign_in_flags_complete(struct sign_in_options *options, bool allows_http,
                                const struct command *command);
