/* `shale admin snapshot`. */
#pragma once
#include "admin_ask.h"

/* --- admin_snapshot_command.c --- */

int admin_snapshot_list(struct admin_run *run);
int admin_snapshot_show(struct admin_run *run);
/* create, lock and delete. */
int admin_snapshot_change(struct admin_run *run);
int admin_snapshot_schedule(struct admin_run *run);

/* Append ?NAME=VALUE or &NAME=VALUE, unless `value` is NULL. */
void snapshot_target_add(struct bytes *target, const char *name, const char *value);
/* As admin_ask. ADMIN_USAGE if the target has overflowed. */
int snapshot_ask(struct admin_run *run, const char *method, const struct bytes *target,
                 json_t **out_answer);

/* --- admin_snapshot_restore.c --- */

int admin_snapshot_diff(struct admin_run *run);
int admin_snapshot_restore(struct admin_run *run);
