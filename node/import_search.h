/* Looks once for versions that a release before 0.12.0 has imported, because 0.11.0 misread some of
 * MinIO's objects. The result becomes an import notice (gateway/import_notices.h). */
#pragma once
#include "node/node.h"
#include "runtime/task.h"

extern const struct task_type IMPORT_SEARCH_TASK; /* its owner is the node */
enum err import_search_start(struct io *io, struct node *node);
