/* See admin_scope.h. */
#include "admin_scope.h"

#include "admin_explain.h"
#include "base/mem.h"
#include "gateway/access_edit.h"
#include "runtime/deadline.h"

#define METADATA_TIMEOUT_NS (10 * IO_NS_PER_S)

/* Elsewhere it is a valid name of a group or policy. */
static bool means_anonymous(const struct admin_route *route, struct slice name)
{
    return route->handle == admin_explain && slice_equal_text(name, REQUEST_USER_ANONYMOUS);
}

struct admin_query admin_query_for(const struct exchange *exchange,
                                   const struct admin_caller *caller)
{
    struct admin_query query = admin_query_of(exchange);
    const struct account_id *account = principal_account(caller->principal);
    const struct admin_route *route = account_is_team(account) ? admin_route_find(exchange) : NULL;
    for (const struct admin_parameter *row = route != NULL ? route->parameters : NULL;
         row != NULL && row->name != NULL; row++) {
        for (uint32_t i = 0; row->names_record && i < query.count; i++) {
            struct s3_pair *pair = &query.pairs[i];
            if (!slice_equal_text(pair->name, row->name) || pair->value.bytes == 0 ||
                means_anonymous(route, pair->value))
                continue;
            query.qualified[i] = account_qualify(account, pair->value);
            pair->value = slice_of_text(query.qualified[i]);
        }
    }
    return query;
}

bool admin_sees(const struct admin_call *call, struct slice name)
{
    const struct account_id *account = admin_account(call);
    return !account_is_team(account) || slice_equal_text(account_prefix(name), account->name);
}

json_t *admin_json_name(const struct admin_call *call, struct slice name)
{
    name = account_local_name(admin_account(call), name);
    return json_stringn((const char *)name.data, name.bytes);
}

enum err admin_find_bucket(struct io *io, struct meta_client *meta, const struct account_id *scope,
                           struct slice name, struct bucket *out_bucket)
{
    struct bucket bucket;
    TRY(meta_bucket_find(io, meta, name, &bucket));
    if (account_is_team(scope) && !account_owns(scope, &bucket))
        return ERR_NOT_FOUND;
    *out_bucket = bucket;
    return OK;
}

/* What another account has is refused like what does not exist. */
static enum err check_subjects(struct access_editor *editor, const struct account_id *team,
                               const struct admin_route *route, const struct admin_query *query)
{
    struct slice name = admin_query_text(query, "bucket");
    struct bucket bucket;
    enum err err =
        name.bytes > 0 ? admin_find_bucket(editor->io, editor->meta, team, name, &bucket) : OK;
    if (err == ERR_NOT_FOUND)
        return access_refuse(editor, err, "no such bucket in the account '%s'", team->name);
    TRY(err);
    AUTO_STRING user = NULL;
    struct slice key = admin_query_text(query, "key");
    if (route->handle != admin_remove_access || key.bytes == 0)
        return OK;
    TRY(access_key_find_user(editor, key, &user));
    return slice_equal_text(account_prefix(slice_of_text(user)), team->name)
               ? OK
               : access_refuse(editor, ERR_NOT_FOUND, "no such key in the account '%s'",
                               team->name);
}

static enum err check(struct access_editor *editor, const struct admin_caller *caller,
                      const struct exchange *exchange)
{
    const struct admin_route *route = admin_route_find(exchange);
    AUTO_VALUE(admin_query) query = admin_query_for(exchange, caller);
    if (!route->for_teams || admin_query_text(&query, "ldap-username").data != NULL)
        return access_refuse(editor, ERR_LOCKED,
                             "access denied: this is for the operator of the cluster");
    SCOPED_TIMEOUT(editor->io, METADATA_TIMEOUT_NS);
    return check_subjects(editor, principal_account(caller->principal), route, &query);
}

bool admin_check_scope(struct io *io, struct node *node, const struct admin_caller *caller,
                       struct exchange *exchange)
{
    if (!account_is_team(principal_account(caller->principal)))
        return true;
    struct access_editor editor = access_editor_of(io, node_gateway(node));
    enum err err = check(&editor, caller, exchange);
    if (err != OK)
        admin_respond(io, exchange, admin_edited(&editor, err, NULL));
    return err == OK;
}
