/* Stopping hosts safely (node/maintenance.h), on the admin listener. */
#pragma once
#include "admin_call.h"

/* GET /hosts/can-stop and /hosts/stops; POST /hosts/announce-stop, /hosts/cancel-stop and
 * /hosts/pre-stop */
admin_handler_fn admin_can_stop, admin_list_stops, admin_announce_stop, admin_cancel_stop,
    admin_prepare_stop;
