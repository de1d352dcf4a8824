/* The forced recovery of a key range for the operator. */
#pragma once
#include "admin_call.h"

/* POST /ranges/recover */
admin_handler_fn admin_recover_range;
