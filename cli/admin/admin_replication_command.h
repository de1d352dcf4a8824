/* `shale admin replication`. Each function returns the exit status. */
#pragma once
#include "admin_ask.h"

int admin_replication_status(struct admin_run *run);
int admin_replication_add(struct admin_run *run);
int admin_replication_set(struct admin_run *run);
int admin_replication_skip(struct admin_run *run);
int admin_replication_resync(struct admin_run *run);
int admin_replication_remove(struct admin_run *run);
