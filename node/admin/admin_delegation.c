/* See admin_delegation.h. */
#include "admin_delegation.h"

#include "admin_json.h"
#include "admin_request.h"
#include "admin_scope.h"
#include "base/mem.h"
#include "runtime/deadline.h"

#define METADATA_TIMEOUT_NS (10 * IO_NS_PER_S)

unsigned admin_delegation_status(enum s3_error error)
{
    return s3_error_status(error) >= 500 ? 503 : error == S3_ACCESS_DENIED ? 403 : 400;
}

static enum s3_error check(struct io *io, const struct admin_caller *caller,
                           const struct exchange *exchange, struct s3_failure *failure)
{
    const struct admin_route *route = admin_route_find(exchange);
    AUTO_VALUE(admin_query) query = admin_query_for(exchange, caller);
    AUTO(delegation) delegation = NULL;
    bool removes = route->handle == admin_remove_access;
    bool sets_subjects = (route->handle == admin_change_user || route->handle == admin_set_group) &&
                         (admin_query_text(&query, "subjects").bytes > 0 ||
                          admin_query_text(&query, "identities").bytes > 0 ||
                          admin_query_text(&query, "admit").bytes > 0);
    if (!removes && !sets_subjects && route->lasting_act == NULL)
        return S3_OK;
    TRY(delegation_new(io, caller->principal, caller->is_federated, failure, &delegation));
    if (route->lasting_act != NULL)
        return delegation_check_lasting(delegation, route->lasting_act, failure);
    if (sets_subjects)
        return delegation_check_subjects(delegation, failure);
    struct slice user = admin_query_text(&query, "user");
    if (user.bytes > 0)
        TRY(delegation_check_user_removal(delegation, user, failure));
    return delegation_check_key_removal(io, delegation, admin_query_text(&query, "key"), failure);
}

bool admin_check_delegation(struct io *io, const struct admin_caller *caller,
                            struct exchange *exchange)
{
    AUTO_VALUE(s3_failure) failure = {0};
    enum s3_error error =
        WITH_TIMEOUT(io, METADATA_TIMEOUT_NS, check(io, caller, exchange, &failure));
    if (error == S3_OK)
        return true;
    AUTO_STRING message = slice_to_text(s3_failure_message(&failure, error));
    admin_respond_error(io, exchange, admin_delegation_status(error), message);
    return false;
}
