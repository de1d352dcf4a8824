/* `shale admin ranges recover`. */
#pragma once
#include "admin_ask.h"

int admin_ranges_recover(struct admin_run *run);
