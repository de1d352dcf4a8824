/* The commands `shale admin imports`. Each returns the exit status. */
#pragma once
#include "admin_ask.h"

int admin_imports(struct admin_run *run);
int admin_imports_acknowledge(struct admin_run *run);
