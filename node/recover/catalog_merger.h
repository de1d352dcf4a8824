/* Merges the catalogs on this host's drives into a recovered or restored root (meta/catalog.h).
 * Does nothing without a recovery hold. Everything is called on the home reactor. */
#pragma once
#include "node/node.h"

struct catalog_merger;

/* Before the storage starts, so that it never works from a map that is older than its drives.
 * ERR_CANCELED; the merger retries after other errors. */
enum err catalog_merger_prepare(struct io *io, struct node *node);
/* After the key service has started. Waits briefly for the first complete merge, and repeats it
 * whenever the key ranges or the host's drives change. *out_merger is set in any case. ERR_BUSY. */
enum err catalog_merger_start(struct io *io, struct node *node, struct catalog_merger **out_merger);
/* Frees it; accepts NULL. */
void catalog_merger_stop(struct io *io, struct catalog_merger *merger);
