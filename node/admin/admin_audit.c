/* See admin_audit.h. */
#include "admin_audit.h"

#include "node/audit.h"

void admin_audit(const struct admin_caller *caller, const struct exchange *exchange)
{
    audit_change(&(struct audit_record){caller->name, caller->source, exchange->head.target,
                                        exchange->status, exchange->request_id});
}
