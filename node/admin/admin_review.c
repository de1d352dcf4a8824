/* Not implemented yet. */
#include "admin_scope.h"

struct admin_result admin_review_bucket(struct io *, const struct admin_call *)
{
    return admin_error(501, "not implemented");
}

struct admin_result admin_review_public(struct io *, const struct admin_call *)
{
    return admin_error(501, "not implemented");
}
