/* See group_of_range.h. */
#include "group_of_range.h"

#include <inttypes.h>

enum err group_of_range(struct io *io, struct meta_group *root, uint64_t id,
                        struct meta_group **out_group)
{
    (void)io; /* the root is the only group */
    if (id != META_ROOT_GROUP)
        return FAIL(ERR_NOT_FOUND, "no such group=%" PRIu64, id);
    *out_group = root;
    return OK;
}
