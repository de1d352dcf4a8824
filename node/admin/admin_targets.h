/* The routes of the admin API for notification targets. */
#pragma once
#include "admin_call.h"

admin_handler_fn admin_list_targets, admin_show_target, admin_add_target, admin_update_target,
    admin_test_target, admin_purge_target, admin_remove_target;
