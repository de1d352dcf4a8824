/* Not implemented yet. */
#include "admin_scope.h"

struct admin_result admin_show_bill(struct io *, const struct admin_call *)
{
    return admin_error(501, "not implemented");
}
