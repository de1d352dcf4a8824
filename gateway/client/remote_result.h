/* Decides what a response of another S3 service proves.
 *
 * A status alone proves nothing: Amazon S3 sends 200 before it knows the result, a connection can
 * end in the middle of a body, and a proxy sends pages of its own with any status. A success needs
 * the operation's complete result, and an absence needs the service's error code. */
#pragma once
#include "gateway/remote.h"

/* Validate the response that `remote` has received, and set its `reply`, `code`, `cause` and
 * `is_unknown`. The errors are those of remote_call, and ERR_BUSY if a retry may succeed. */
enum err remote_result_check(struct remote *remote, const struct remote_request *request,
                             struct slice body);
/* The same for a stand-in's success, which has a document but no status. ERR_IO. */
enum err remote_result_check_document(struct remote *remote, const struct remote_request *request);
/* Whether the request was a HEAD that has failed, and only the error code of a GET can tell why. */
bool remote_result_needs_code(const struct remote *remote, const struct remote_request *request);
