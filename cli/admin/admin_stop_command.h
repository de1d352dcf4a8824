/* The commands of `shale admin hosts` that concern stops. Each returns the exit status. */
#pragma once
#include "admin_ask.h"

int admin_can_stop_command(struct admin_run *run);
int admin_announce_stop_command(struct admin_run *run);
int admin_cancel_stop_command(struct admin_run *run);
int admin_pre_stop_command(struct admin_run *run);
/* Prints the response of GET /hosts/stops. */
admin_show_fn admin_show_stops;
