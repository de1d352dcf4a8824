/* A second address for a peer whose name may resolve to an outdated one. */
#pragma once
#include "rpc/rpc.h"

/* Say where the host was last seen: "IP:PORT", at most STREAM_ADDRESS_BYTES_MAX. From any thread.
 *
 * Connects try the hint first once the peer's address has failed or the hint has changed, and fall
 * back to the address within the same attempt. A new hint also ends the pause between attempts,
 * and an attempt that is not being answered. The judge verifies who answers, as always. Changing
 * the peer's address drops the hint. */
void rpc_peer_set_hint(struct rpc_peer *peer, const char *address);
/* Copy the hint into `out`, which has room for `bytes`. False: there is none, or it is longer. */
bool rpc_peer_get_hint(struct rpc_peer *peer, char *out, size_t bytes);
