/* The notices of imports (gateway/import_notices.h) on the admin listener. */
#pragma once
#include "admin_call.h"

#include <jansson.h>

/* GET /imports and POST /imports/acknowledge */
admin_handler_fn admin_list_imports, admin_acknowledge_import;
