/* `shale admin snapshot`. */
#pragma once
#include "admin_ask.h"

/* --- admin_snapshot_command.c --- */

int admin_snapshot_list(struct admin_run *run);
int admin_snapshot_show(struct admin_run *run);
/* create, lock and delete. */
int admin_snapshot_change(struct admin_run *run);
int admin_snapshot_schedule(struct admin_run *run);

/* --- admin_snapshot_restore.c --- */

int admin_snapshot_diff(struct admin_run *run);
int admin_snapshot_restore(struct admin_run *run);
