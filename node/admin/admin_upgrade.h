/* The hosts' versions and the upgrade hold (upgrade_control.h), on the admin listener. */
#pragma once
#include "admin_call.h"

/* GET /hosts/versions, GET /upgrade, POST /upgrade/hold and POST /upgrade/finalize */
admin_handler_fn admin_list_versions, admin_show_upgrade, admin_hold_upgrade,
    admin_finalize_upgrade;
