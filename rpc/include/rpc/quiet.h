/* For calls to addresses at which no host is expected. */
#pragma once
#include "rpc/rpc.h"

/* Do not log whether this peer is reachable. Before its first call. */
void rpc_peer_set_quiet(struct rpc_peer *peer);
