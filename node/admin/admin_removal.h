/* Removing hosts: the routes under /hosts. */
#pragma once
#include "admin_call.h"
#include <jansson.h>

/* POST /hosts/remove?hosts=A,B[&dry-run=true][&allow-lower-parity=true] */
admin_handler_fn admin_remove_hosts;
/* POST /hosts/cancel-removal?host=A */
admin_handler_fn admin_cancel_removal;
/* GET /hosts/removals */
admin_handler_fn admin_list_removals;

/* Add "removal" to each host of the array `hosts`, from this host's last look at the metadata. */
void admin_mark_removals(struct io *io, struct node *node, json_t *hosts);
