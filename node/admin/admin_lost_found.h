/* The lost-and-found bucket for the operator. */
#pragma once
#include "admin_call.h"

/* POST /recovery/discard */
admin_handler_fn admin_discard_lost_found;
