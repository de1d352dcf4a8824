/* Pipelined calls: one fiber sends several requests before it collects their responses. A pending
 * call stays on its reactor, and may outlive its peer. */
#pragma once
#include "rpc/rpc.h"

struct rpc_pending;

/* Waits until the connection has taken the request, so that a pending call holds no body. The
 * request has no `into`. Errors are reported by rpc_pending_wait. Requests with `is_ordered`
 * begin in the order of these calls; a short one without it can pass them. */
struct rpc_pending *rpc_call_begin(struct io *io, struct rpc_peer *peer,
                                   const struct rpc_request *request, bool is_ordered);
/* Whether rpc_pending_wait would return at once. */
bool rpc_pending_is_done(const struct rpc_pending *pending);
/* The result, as of rpc_call. At most once, from any fiber. */
enum err rpc_pending_wait(struct io *io, struct rpc_pending *pending,
                          struct rpc_answer *out_answer);
/* A response that arrives later is discarded. */
void rpc_pending_free(struct rpc_pending *pending);
DEFINE_AUTO(rpc_pending, rpc_pending_free)
