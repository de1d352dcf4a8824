/* Closing connections that are not in use, so that a host of a large cluster does not exchange
 * keep-alive frames with every host that it has ever called. */
#pragma once
#include "rpc/rpc.h"

enum {
    RPC_IDLE_CONSENSUS_S = 10,
    /* Longer than a shard may pause between two parts, which must use the same connection. */
    RPC_IDLE_BULK_S = 60,
};

/* If `closes`, an outgoing connection is closed when it has had no call, one-way message or
 * rpc_peer_connect for the time of its class. That is no failure, and the next request opens a new
 * one. Initially connections stay open. From any thread. */
void rpc_set_closes_idle(struct rpc *rpc, bool closes);
