/* The forced recovery of a key range for the operator. */
#pragma once
#include "admin.h"

/* POST /ranges/recover */
void admin_recover_range(struct io *io, const struct admin *admin, struct exchange *exchange);
