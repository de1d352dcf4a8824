/* Metadata backups on the admin listener (node/backup/backup_runner.h). */
#pragma once
#include "admin.h"

/* GET /backup */
admin_route_fn admin_show_backup;
/* GET /backup/list */
admin_route_fn admin_list_backups;
/* POST /backup/now */
admin_route_fn admin_request_backup;
/* POST /backup/schedule; the body is JSON, because it holds secrets. */
admin_route_fn admin_schedule_backups;
/* POST /backup/disable */
admin_route_fn admin_disable_backups;
