/* The commands for the log level, restarts, scrubs and drives. */
#pragma once
#include "admin_ask.h"

/* Each runs the command of `shale admin` with its name, and returns the exit status. */
int admin_run_log_level(struct admin_run *run);
int admin_run_scrub(struct admin_run *run);
int admin_run_drives(struct admin_run *run);
int admin_run_add_drives(struct admin_run *run);

admin_show_fn admin_print_restart;

/* Whether `name` is the ID or the directory of an entry of GET /drives. */
bool admin_drive_is_called(const json_t *drive, const char *name);
