/* `shale admin backup`. */
#pragma once
#include "admin_ask.h"

/* Runs the subcommand that the words name; the exit status. */
int admin_backup(struct admin_run *run);
