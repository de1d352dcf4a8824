/* Calls to processes that do not listen, through a host that does: the hub.
 *
 * Such a process keeps a poll open at the hub. The hub responds to the poll with the next request
 * for that process, which runs its ordinary handler (rpc_handle) and sends the result in a call of
 * its own. Every host can be the hub. It keeps only the calls and polls that are in progress, so a
 * change of hub needs no handover. As with rpc_call, a handler runs at most once for a request.
 *
 * All functions are called on the home reactor. */
#pragma once
#include "rpc/rpc.h"

struct rpc_relay;

enum { RPC_RELAY_HEAD_BYTES_MAX = 48 << 10 };

struct rpc_relay_options {
    struct rpc *rpc;
    /* Set *out_peer to the hub, or to NULL if this host is the hub. ERR_CLOSED: none is known.
     * Does not wait. */
    enum err (*find_hub)(struct io *io, void *context, struct rpc_peer **out_peer);
    void *context;
};

/* Act as a hub for whoever asks, from now on. `io` is the home reactor. */
struct rpc_relay *rpc_relay_new(struct io *io, const struct rpc_relay_options *options);
/* Begin to poll the hub for requests to this process. ERR_BUSY. */
enum err rpc_relay_listen(struct io *io, struct rpc_relay *relay);

/* Call the process whose connections have the identity `id`, and wait until the fiber's deadline.
 * Neither the request nor the answer has a body, and their heads have at most
 * RPC_RELAY_HEAD_BYTES_MAX. The handler sees the id of the caller, or UINT64_MAX for the hub.
 * Errors as rpc_call; ERR_CLOSED also means that the process did not poll in time. */
enum err rpc_relay_call(struct io *io, struct rpc_relay *relay, uint64_t id,
                        const struct rpc_request *request, struct rpc_answer *out_answer);

/* Stop polling, end the calls that wait here, and refuse new ones. Accepts NULL. */
void rpc_relay_stop(struct io *io, struct rpc_relay *relay);
/* After rpc_relay_stop and rpc_stop. Accepts NULL. */
void rpc_relay_free(struct rpc_relay *relay);
