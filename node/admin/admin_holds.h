/* The space that is held for lagging replicas (meta/replica_holds.h), on the admin listener. */
#pragma once
#include "admin_call.h"

#include <jansson.h>

/* Add "replica_holds" to the response of GET /cluster. */
void admin_describe_holds(struct node *node, json_t *response);
/* POST /holds/release */
admin_handler_fn admin_release_holds;
