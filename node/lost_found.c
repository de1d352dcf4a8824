/* See node/lost_found.h. */
#include "node/lost_found.h"

enum err lost_found_find(struct io *io, struct node *node, struct lost_found_status *out_status)
{
    (void)io;
    (void)node;
    *out_status = (struct lost_found_status){0};
    return OK;
}
