/* Forced recoveries on the admin listener (meta/recovery.h). */
#pragma once
#include "admin_call.h"

#include <jansson.h>

/* GET /recovery */
admin_handler_fn admin_show_recovery;
/* POST /recovery/accept */
admin_handler_fn admin_accept_recovery;
/* POST /recovery/resume */
admin_handler_fn admin_resume_writes;

/* The field "fencing" of /recovery and /cluster: whether the register fences recoveries. */
json_t *admin_describe_fencing(struct io *io, struct node *node);
