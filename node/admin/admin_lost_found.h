/* The lost-and-found bucket for the operator. */
#pragma once
#include "admin.h"

/* POST /recovery/discard */
void admin_discard_lost_found(struct io *io, const struct admin *admin, struct exchange *exchange);
