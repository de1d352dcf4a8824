/* The command that releases the space held for lagging replicas (meta/replica_holds.h). */
#pragma once
#include "admin_ask.h"

/* `shale admin holds release`; returns the exit status. */
int admin_release_holds_command(struct admin_run *run);
