/* Revoking a single set of temporary credentials. */
#pragma once
#include "admin_call.h"
#include "gateway/revocations.h"

/* Store the revocation. The result is 200, 409 if it cannot be stored for now, or 503. */
struct admin_result admin_end_session(struct io *io, struct node *node,
                                      const struct revocation *revocation);

admin_handler_fn admin_revoke_session;
