/* The commands `shale admin upgrade`, and what `status` and `hosts` show of an upgrade. */
#pragma once
#include "admin_ask.h"

/* Each returns the exit status. */
admin_show_fn admin_print_upgrade;

/* The line of `status` for a response of GET /upgrade, if there is a hold. Accepts NULL. */
void admin_upgrade_summarize(const json_t *upgrade, FILE *out);

/* Add the fields of GET /hosts/versions to the hosts of GET /cluster, if the server has them. */
void admin_add_versions(struct admin_run *run, json_t *hosts);
