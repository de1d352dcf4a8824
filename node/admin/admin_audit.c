/* See admin_audit.h. */
#include "admin_audit.h"

#include "gateway/http.h"

static const char *user_of(const struct admin_caller *caller)
{
    if (caller->principal != NULL && !principal_is_root(caller->principal))
        return principal_user(caller->principal);
    return slice_starts_with(slice_of_text(caller->name), SLICE_LITERAL(HTTP_TRUSTED_PEER_PREFIX))
               ? "(local)"
               : REQUEST_USER_ROOT;
}

struct audit_record admin_audit_record(const struct admin_caller *caller,
                                       const struct exchange *exchange)
{
    return (struct audit_record){caller->name,          caller->source,   user_of(caller),
                                 exchange->head.target, exchange->status, exchange->request_id};
}

void admin_audit(const struct node *node, const struct admin_caller *caller,
                 const struct exchange *exchange)
{
    struct audit_record record = admin_audit_record(caller, exchange);
    audit_change(node, &record);
}
