/* The names of the caller, as STS reports them and as policies match them. */
#pragma once
#include "context.h"
#include "gateway/account.h"

#include <inttypes.h>

enum { CALLER_ARN_BYTES_MAX = 1024 };
/* The UserId that the IAM API reports, from the id of the user. */
#define IAM_USER_ID_FORMAT "AIDA%017" PRIX64

/* Whether the request is authenticated. */
bool caller_is_known(const struct context *context);

/* Root and anonymous clients count as the default account. */
const struct account_id *caller_account(const struct context *context);
/* The user's name within that. */
struct slice caller_name(const struct context *context);

/* Whether the credentials are certainly those of an assumed role. */
bool caller_has_role(const struct context *context);

/* The role that the credentials have or, if their token does not tell, could have; else empty. */
struct slice caller_role(const struct context *context);

/* The role of `user`'s sessions: the user's name, or "root" for an empty one. */
struct slice caller_role_of_user(struct slice user);

/* The NAME of arn:aws:iam::ACCOUNT:role/PATH/NAME. */
struct slice caller_role_of_arn(struct slice arn);

/* These append to `out`. The caller is known. */

/* aws:userid: ROLE:SESSION for an assumed role, USER:KEY for a key that its user has named,
 * otherwise the long-term access key. */
void caller_append_id(const struct context *context, struct bytes *out);
/* The ARN of the user or of root, also for their sessions. */
void caller_append_user_arn(const struct context *context, struct bytes *out);
/* The ARN of the role that its sessions have. */
void caller_append_role_arn(const struct context *context, struct bytes *out);
/* The ARN of a role session. */
void caller_append_session_arn(const struct account_id *account, struct slice role,
                               struct slice session_name, struct bytes *out);
