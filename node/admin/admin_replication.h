/* The routes of the admin API for the replication of buckets. */
#pragma once
#include "admin_call.h"

admin_handler_fn admin_show_replication, admin_add_replication, admin_set_replication,
    admin_resync_replication, admin_skip_replication, admin_remove_replication,
    admin_verify_replication;
