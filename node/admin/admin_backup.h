/* Metadata backups on the admin listener (node/backup/backup_runner.h). */
#pragma once
#include "admin_call.h"

/* GET /backup */
admin_handler_fn admin_show_backup;
/* GET /backup/list */
admin_handler_fn admin_list_backups;
/* POST /backup/now */
admin_handler_fn admin_request_backup;
/* POST /backup/schedule; the body is JSON, because it holds secrets. */
admin_handler_fn admin_schedule_backups;
/* POST /backup/disable */
admin_handler_fn admin_disable_backups;
