/* --accept-loss for a host whose drives are outdated copies. Its shards remain valid, but its
 * replicas and acceptors have forgotten promises and must never vote again (I432). */
#pragma once
#include "node/node.h"

/* Set them aside durably, and make the drives count as current. The storage is not open. May be
 * repeated after a crash. Every error has a log line. */
enum err outdated_host_discard_votes(struct io *io, const struct node_options *options);
