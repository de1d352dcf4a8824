/* The commands that show the state of a host, the cluster or an object. */
#pragma once
#include "admin_ask.h"

/* Each runs the command of `shale admin` with its name, and returns the exit status. */
int admin_run_status(struct admin_run *run);
int admin_run_live(struct admin_run *run);
int admin_run_ready(struct admin_run *run);
int admin_run_metrics(struct admin_run *run);
int admin_run_hosts(struct admin_run *run);
int admin_run_repair(struct admin_run *run);
int admin_run_tasks(struct admin_run *run);
int admin_run_where(struct admin_run *run);
