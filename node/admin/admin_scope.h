/* Keeps a team's callers within their account (I740). They can use only the routes that are marked
 * `for_teams`, only with their own buckets and keys, and every name of a user, group or policy
 * means one of their own. A marked route that lists something must filter it by admin_account. */
#pragma once
#include "admin_call.h"

/* admin_query_of, with the names as they are stored. */
struct admin_query admin_query_for(const struct exchange *exchange,
                                   const struct admin_caller *caller);
/* Whether the request stays within the caller's account. Otherwise it has responded. */
bool admin_check_scope(struct io *io, struct node *node, const struct admin_caller *caller,
                       struct exchange *exchange);

/* The team to which the call is confined, or the default account if it is not. */
static inline const struct account_id *admin_account(const struct admin_call *call)
{
    return principal_account(call->caller->principal);
}
/* meta_bucket_find within `scope`, an admin_account. A handler uses it although its request has
 * been checked, because the name can have passed to another account since. */
enum err admin_find_bucket(struct io *io, struct meta_client *meta, const struct account_id *scope,
                           struct slice name, struct bucket *out_bucket);
/* Whether the call may see the user, group or policy that is stored as `name`. */
bool admin_sees(const struct admin_call *call, struct slice name);
/* That name as the caller writes it. */
json_t *admin_json_name(const struct admin_call *call, struct slice name);
