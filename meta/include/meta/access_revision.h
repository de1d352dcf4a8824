/* One number that tells whether anything that decides a caller's rights has changed. */
#pragma once
#include "meta/client.h"

/* If two calls return the same number, no identity, access record, revoked root or horizon
 * (meta/access_history.h) has changed between them. The number can change without such a change.
 * 0: unknown, as below feature level 15. Errors: meta/client.h. */
enum err meta_access_revision(struct io *io, struct meta_client *client, uint64_t *out_revision);
