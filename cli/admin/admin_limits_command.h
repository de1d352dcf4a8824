/* `shale admin limits`. */
#pragma once
#include "admin_ask.h"

/* limits show|clear bucket|user NAME, and limits set bucket|user NAME REQUESTS SIZE */
int admin_limits(struct admin_run *run);
/* The limits of one bucket or user, or a list of them. */
admin_show_fn admin_print_limits;
