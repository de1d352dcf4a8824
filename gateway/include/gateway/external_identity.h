/* A person or program that an identity provider has vouched for, and the patterns by which groups
 * admit it:
 *
 *     PROVIDER:user:NAME      PROVIDER:group:GROUP
 *
 * NAME and GROUP can have the wildcards * and ?. PROVIDER cannot, so a pattern never admits an
 * identity of another provider (I210). For LDAP, GROUP is a DN, and so is a NAME that has "=". */
#pragma once
#include "base/slice.h"

#include <jansson.h>

enum { IDENTITY_PATTERN_BYTES_MAX = 400, IDENTITY_PATTERNS_MAX = 64 };
#define IDENTITY_PATTERN_FORM "PROVIDER:user:NAME or PROVIDER:group:GROUP; an LDAP group is a DN"

struct external_identity {
    const char *provider; /* borrowed; see gateway/sign_in_options.h */
    char *subject;        /* `sub`, or the DN */
    char *name;
    json_t *groups;   /* an array of strings, as the provider names them */
    json_t *policies; /* likewise, the policies that the provider grants; they need not exist */
    json_t *claims;   /* for policies (gateway/auth/identity_claims.h) */
    json_t *entry;    /* of LDAP: {"name", "dn", "groups": [DN...]}, as the directory spells them */
};
/* The identity of an LDAP entry whose owner has typed that name. False: a DN is not valid; deinit
 * the identity in any case. */
bool external_identity_init_ldap(struct external_identity *identity, json_t *entry,
                                 const char *typed_name);
void external_identity_deinit(struct external_identity *identity);
bool external_identity_is_ldap(const struct external_identity *identity);

/* The pattern as it is stored, or NULL if `text` is none. Release it with mem_free. */
char *identity_pattern_parse(struct slice text);
/* The same for exactly one LDAP account or group, even if its name or DN has * or ?. */
char *identity_pattern_of_ldap(bool is_group, const char *name);
/* The index of a stored pattern that means the same as `pattern`, or the size of the array. */
size_t identity_pattern_find(const json_t *patterns, const char *pattern);
/* Whether a stored pattern admits the identity. */
bool identity_pattern_admits(const char *pattern, const struct external_identity *identity);

/* The name of the user that stands for the identity, PROVIDER:NAME. No other identity has it, and
 * no local user, whose name has no colon. Release it with mem_free. */
char *external_user_name(const struct external_identity *identity);
/* Whether `name` has that form. */
bool is_external_user_name(struct slice name);
