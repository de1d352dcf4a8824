/* Commands of `shale admin` about users, groups, keys and policies; the exit status of each. */
#pragma once
#include "admin_ask.h"

int admin_user(struct admin_run *run);
int admin_group(struct admin_run *run);
int admin_key(struct admin_run *run);
int admin_policy(struct admin_run *run);
admin_show_fn admin_print_nothing;
