/* Imports MinIO's mappings of LDAP users and groups to policies, as `mc idp ldap policy attach`
 * would create them. Policies with a Deny come first, and nothing follows if one fails. */
#pragma once
#include "iam_export.h"
#include "import_private.h"

struct ldap_copy {
    struct import *import;
    const struct iam_export *export;
    json_t *groups; /* of the destination's response to GET /access; kept up to date */
    /* Import a policy of the export, and return its name at the destination, or NULL. */
    const char *(*import_policy)(void *context, const char *name);
    void *context;
};
/* Failures become findings. False: a Deny is missing, so no key of an account may be imported. */
bool ldap_copy_mappings(struct io *io, const struct ldap_copy *copy);

/* Whether MinIO has used LDAP, beside which its recent releases give local users no rights. */
bool ldap_copy_was_enabled(const struct import *import, const struct iam_export *export);
/* The destination's user of the account `dn`, from its `users`; "" if it has none. */
const char *ldap_copy_user_of(const json_t *users, const char *dn);
