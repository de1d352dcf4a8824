/* Assuming a role: a user without keys, whose record has a trust policy (gateway/permissions.h).
 *
 * A refusal is S3_ACCESS_DENIED. In another account it is the same whether or not the role exists.
 * The trust is judged as it is now; a session is unusable while another is in force (I471), and
 * ends when the trust is narrowed. */
#pragma once
#include "gateway/access_edit.h"
#include "gateway/external_identity.h"
#include "identity_mapping.h"
#include "policy_values.h"

enum { ROLE_SECONDS_DEFAULT = 3600, ROLE_SECONDS_MAX = 12 * 3600 };

struct role_grant {
    struct mapped_user role;   /* its name is empty if the request has named no role */
    struct account_id account; /* of the session */
    uint64_t seconds_max;
};

/* For AssumeRole. A name that belongs to nobody, as MinIO's clients send, or to the caller names no
 * role, and is refused only by a Deny: the session then has the caller's own rights. */
enum s3_error role_admit_caller(struct io *io, struct context *context,
                                const struct role_request *request, struct role_grant *out_grant);
/* For an external identity. Any other name than a role's is left to identity_mapping.h. */
enum s3_error role_admit_identity(struct io *io, struct context *context,
                                  const struct external_identity *identity,
                                  const struct role_request *request, struct role_grant *out_grant);

/* Replace the trust policy in a role's record. A token does not record what its request has met,
 * so all sessions end, unless the new policy only adds principals or Allow statements. */
void role_set_trust(struct access_editor *editor, json_t *record, const json_t *trust);
