/* Telling a full link from a host or drive that has failed. */
#pragma once
#include "rpc/rpc.h"

/* Whether frames keep arriving on a connection of RPC_BULK to this peer, while its pings are late.
 * A ping waits for no drive, so calls are late because of the bytes that are queued before them.
 * A call without a deadline waits for such a queue, for ten minutes at most. */
bool rpc_peer_is_congested(struct io *io, const struct rpc_peer *peer);
