/* What a user may do: the policies of the user and of the groups that the user is in.
 *
 * Records in the metadata (meta_access_find) are JSON: of a user {"policies": [NAME...], "groups":
 * [NAME...], "subjects": [PATTERN...], "disabled": true, "id": NUMBER}, of a group {"policies":
 * [NAME...], "disabled": true}, of a policy the document. The id tells a user from earlier ones of
 * the same name; it is absent, and counts as 0, for users created below feature level 5.
 * From level 15, a new user also gets an "incarnation", which ACLs store with its name. Unlike the
 * id, it is the same for all sign-ins of an external user.
 * Users can also have "limits": {"requests": NUMBER, "bytes": NUMBER}, each of them optional.
 * Groups can also have "identities": [PATTERN...] (gateway/external_identity.h).
 * The IAM API adds "inline": {NAME: POLICY}, "path", "created" in milliseconds, and "tags": {KEY:
 * VALUE}. A role is a user with "trust": POLICY, and can have "session_seconds" and "description".
 * For the names of a team's records, see gateway/account.h. */
#pragma once
#include "base/own.h"
#include "gateway/account.h"
#include "meta/client.h"
#include "s3/policy.h"

enum { PERMISSIONS_POLICIES_MAX = 64 }; /* of a user and its groups together */

enum { PERMISSIONS_NAMES_MAX = 32 }; /* in each list of a record */
enum { PERMISSIONS_NAME_BYTES_MAX = 64 };

/* Whether a user can have this name: letters, digits and . _ @ + = - */
bool permissions_name_is_valid(struct slice name);
/* The same, or ACCOUNT/NAME. */
bool permissions_user_name_is_valid(struct slice name);
/* Whether a policy or a group can. Other names than those of users need feature level 12. */
bool permissions_policy_name_is_valid(struct slice name);
#define PERMISSIONS_POLICY_NAME_RULE "1 to 128 bytes of text without commas or outer spaces"

struct json_t;
struct permissions;

/* Whether a user's list "subjects" has a pattern for this one of a web identity. */
bool subjects_admit(const struct json_t *subjects, const char *subject);
/* Whether the user with that id is enabled. ERR_NOT_FOUND: it was removed. */
enum err permissions_check_user(struct io *io, struct meta_client *meta, struct slice user,
                                uint64_t user_id, bool *out_is_enabled);
struct permissions *permissions_ref(struct permissions *permissions);
void permissions_unref(struct permissions *permissions); /* by the thread that took it */
DEFINE_AUTO(permissions, permissions_unref)

/* An estimate of its memory, without the policies, which are shared. */
size_t permissions_bytes(const struct permissions *permissions);
/* Whether it can end without a change of any record. */
bool permissions_depend_on_clock(const struct permissions *permissions);

/* Append the stored form of the policy, be it built in or a template. ERR_NOT_FOUND. */
enum err permissions_find_policy(struct io *io, struct meta_client *meta, struct slice name,
                                 struct bytes *out_text);
/* Whether the account has the policy; a template is stored so that the default one does.
 * ERR_NOT_FOUND: it does not. */
enum err permissions_provide_policy(struct io *io, struct meta_client *meta,
                                    const struct account_id *account, struct slice name);

const struct account_id *permissions_account(const struct permissions *permissions);
/* The path in its ARN, from a slash to a slash. */
const char *permissions_path(const struct permissions *permissions);
/* An object, or NULL. */
const struct json_t *permissions_tags(const struct permissions *permissions);

/* The id of the user. Credentials that carry another id belong to a removed user. */
uint64_t permissions_user_id(const struct permissions *permissions);

uint64_t permissions_incarnation(const struct permissions *permissions);
/* Give the record of a new user its incarnation, if the level of both sites allows. */
enum err permissions_begin_incarnation(struct io *io, struct meta_client *meta,
                                       struct json_t *record);

struct rate_limits permissions_limits(const struct permissions *permissions);
/* Those that are stored now. ERR_NOT_FOUND: no such user, or one that is disabled. */
enum err permissions_find_limits(struct io *io, struct meta_client *meta, struct slice user,
                                 struct rate_limits *out_limits);
/* Those in the record of a user, which may be NULL. */
struct rate_limits permissions_limits_in(const struct json_t *record);

/* The values of the ldap: and jwt: keys (gateway/auth/identity_claims.h), of which a local user has
 * none. NULL: all are unknown. */
const struct json_t *permissions_claims(const struct permissions *permissions);

/* Access key of the root identity: what users make belongs to it. */
const char *permissions_root_key(const struct permissions *permissions);
enum s3_verdict permissions_judge(const struct permissions *permissions,
                                  const struct s3_policy_question *question);

/* Whether a policy of MinIO's dialect denies an OpenID session of that length. */
bool permissions_deny_web_identity(const struct permissions *permissions, uint64_t seconds);

/* One of the policies; valid as long as the permissions. */
struct attached_policy {
    const struct s3_policy *policy;
    const char *name;
    const char *group; /* through which the user has it, or NULL */
};
/* The policy number `index`, in the order of evaluation. False: there are no more. */
bool permissions_policy_at(const struct permissions *permissions, uint32_t index,
                           struct attached_policy *out_attached);

/* The document of a policy that every cluster has: readonly, readwrite, writeonly; else data
 * NULL. */
struct slice permissions_built_in(struct slice name);

/* The names of the built-in policies that stand for Amazon's, followed by NULL. */
extern const char *const PERMISSIONS_MANAGED[];
#define MANAGED_POLICY_PREFIX "aws:"
/* The stored form of one; data is NULL if there is none of that name. */
struct slice permissions_managed(struct slice name);
/* Whether it is one of either kind. */
bool permissions_is_built_in(struct slice name);

/* The names of the templates, followed by NULL. A template is a policy that MinIO has built in and
 * that is stored as an ordinary policy when it is first attached. It is not built in here, because
 * a cluster can already have a policy of that name. */
extern const char *const PERMISSIONS_TEMPLATES[];
/* The document of a template; data is NULL if there is none of that name. */
struct slice permissions_template(struct slice name);
