/* The audit log: one record in the server's log for each administrative change. It ignores the log
 * level, which an administrator could otherwise lower to hide changes. */
#pragma once
#include "base/slice.h"

struct audit_record {
    const char *caller, *source;
    struct slice target; /* the path and query of the admin route that makes such a change */
    unsigned status;
    uint64_t request_id;
};
void audit_change(const struct audit_record *record);
/* The same for a change that a part of the server, such as "provision", has attempted. */
void audit_own_change(const char *caller, const char *target, unsigned status);
/* Log the access key that a change has created or replaced, which its target does not show. */
void audit_key(const char *user, const char *access_key, uint64_t request_id);
