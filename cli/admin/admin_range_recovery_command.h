/* `shale admin ranges recover` and `abandon`. */
#pragma once
#include "admin_ask.h"

int admin_ranges_recover(struct admin_run *run);
int admin_ranges_abandon(struct admin_run *run);
