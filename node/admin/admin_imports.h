/* The notices of imports (gateway/import_notices.h) on the admin listener. */
#pragma once
#include "admin_call.h"

#include <jansson.h>

/* GET /imports and POST /imports/acknowledge */
admin_handler_fn admin_list_imports, admin_acknowledge_import;
/* Add to the "actions" of GET /cluster. They name no source, because that needs no credentials. */
void admin_note_imports(struct io *io, struct node *node, json_t *actions);
