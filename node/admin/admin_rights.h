/* Which admin actions a request needs from a caller who is not root
 * (docs/reference/authorization.md). */
#pragma once
#include "admin_auth.h"
#include "s3/policy_admin.h"

enum { ADMIN_OWN_KEYS_MAX = 20 }; /* that a user can have when creating one for themselves */

/* Whether `caller` may make the request, whose route exists and accepts its method. Otherwise it
 * has responded: 400, 403, 409 (too many keys) or 503. A request for which the route names no
 * action is refused. */
bool admin_authorize(struct io *io, struct node *node, const struct admin_caller *caller,
                     struct exchange *exchange);
/* The same without the exceptions for the caller's own keys, which do not cover every body. */
bool admin_authorize_by_actions(struct io *io, struct node *node, const struct admin_caller *caller,
                                struct exchange *exchange);
/* Whether admin_authorize_by_actions would admit the request. It does not respond. */
enum err admin_has_actions(struct io *io, const struct admin_caller *caller,
                           const struct exchange *exchange, bool *out_has);

/* Whether `action` is one of those with which users manage their own keys. */
bool admin_action_is_for_own_keys(const char *action);
/* Whether that decision lets a user manage their own keys. The holder of a key needs no Allow. A
 * caller whose access `is_temporary`, such as a federated user, does, because a key would outlive
 * it. So does a limited principal, because a new key would not have its limits. */
bool admin_allows_own_keys(const struct principal *principal,
                           const struct access_decision *decision, bool is_temporary);
