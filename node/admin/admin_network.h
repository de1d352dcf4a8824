/* The field "network" of GET /cluster: bad links and slow hosts. */
#pragma once
#include "node/node.h"

#include <jansson.h>

/* Does not wait. From reactor 0. */
json_t *admin_describe_network(struct io *io, struct node *node);
