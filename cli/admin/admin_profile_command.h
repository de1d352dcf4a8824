/* `shale admin redundancy` and `shale admin classes`. Each returns the exit status. */
#pragma once
#include "admin_ask.h"

/* redundancy [show] */
int admin_redundancy_show(struct admin_run *run);
/* redundancy set K+M|auto */
int admin_redundancy_set(struct admin_run *run);
/* classes [list] */
int admin_classes_list(struct admin_run *run);
/* classes set NAME K+M, classes reset NAME */
int admin_classes_set(struct admin_run *run);
