/* `shale admin hosts remove` and `hosts cancel-removal`. Each returns the exit status. */
#pragma once
#include "admin_ask.h"

/* Begin the removal, or only estimate it; with --wait, return once it is complete. */
int admin_remove_hosts_command(struct admin_run *run);
/* Keep a host that is still draining. */
admin_show_fn admin_print_cancelled_removal;
