/* The commands `shale admin site`. Each returns the exit status. */
#pragma once
#include "admin_ask.h"

int admin_site_status(struct admin_run *run);
int admin_site_add(struct admin_run *run);
int admin_site_switch(struct admin_run *run);
int admin_site_cancel(struct admin_run *run);
int admin_site_promote(struct admin_run *run);
int admin_site_resume(struct admin_run *run);
int admin_site_remove(struct admin_run *run);
int admin_site_discard(struct admin_run *run);
