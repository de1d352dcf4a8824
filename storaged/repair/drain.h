/* Ends all writing to a volume that grants no more leases. On the home reactor. */
#pragma once
#include "storage.h"

/* Wait for the blocks that this host, the others and the gateways are writing there, then close
 * every lease. Processes that cannot be reached are not waited for: the metadata refuses their
 * blocks. ERR_TIMEOUT: a writer has not finished, here by `deadline_ns`; try again.
 * out_is_closed  as for meta_lease_close_available; may be NULL. */
enum err drain_volume(struct io *io, struct storage *storage, uint64_t volume, uint64_t deadline_ns,
                      bool *out_is_closed);
