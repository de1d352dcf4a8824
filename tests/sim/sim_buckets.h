/* A client that changes the policy of a bucket, or deletes the bucket and creates it again, while
 * other hosts read the policy often enough to hold bucket leases. No read may be stale. */
#pragma once
#include "sim_cluster.h"

/* `argument` is the world. It counts in `clients_running`. */
void bucket_client_fiber(struct io *io, void *argument);
