/* `shale admin targets`: the targets of event notifications. */
#pragma once
#include "admin_ask.h"

/* Runs every `targets` action; returns the exit status. */
int admin_targets(struct admin_run *run);
/* The line of `shale admin status` for the response of /cluster; nothing without targets. */
void admin_targets_summarize(const json_t *cluster, FILE *out);
