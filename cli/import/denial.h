/* Explains a 403 response. */
#pragma once
#include "gateway/remote.h"

/* Set remote->cause to a message with the operation of `request`, the server's `reason`, which can
 * be empty, and a remedy if a permission is missing. Returns ERR_INVALID. */
enum err denial_explain(struct remote *remote, const struct remote_request *request,
                        const char *reason);
