/* What the status says about drives that are directories of one file system. */
#pragma once
#include "admin_health.h"

/* The field "shared" of GET /cluster; null if no file system is known to have several drives. */
json_t *admin_describe_shared(struct io *io, struct node *node, const struct node_health *health,
                              size_t host_count);
