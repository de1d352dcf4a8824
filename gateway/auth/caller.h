/* The names of the caller, as STS reports them and as policies match them. */
#pragma once
#include "context.h"

/* Whether the request is authenticated. */
bool caller_is_known(const struct context *context);

/* Whether the credentials are certainly those of an assumed role. */
bool caller_has_role(const struct context *context);

/* The role that the credentials have or, if their token does not tell, could have; else empty. */
struct slice caller_role(const struct context *context);

/* The role of `user`'s sessions: the user's name, or "root" for an empty one. */
struct slice caller_role_of_user(struct slice user);

/* The NAME of arn:aws:iam::ACCOUNT:role/PATH/NAME. */
struct slice caller_role_of_arn(struct slice arn);

/* These append to `out`. The caller is known. */

/* aws:userid: ROLE:SESSION for an assumed role, otherwise the long-term access key. */
void caller_append_id(const struct context *context, struct bytes *out);
/* The ARN of the user or of root, also for their sessions. */
void caller_append_user_arn(const struct context *context, struct bytes *out);
/* The ARN of caller_role. */
void caller_append_role_arn(const struct context *context, struct bytes *out);
/* The ARN of a role session. */
void caller_append_session_arn(struct slice role, struct slice session_name, struct bytes *out);
