/* The IP addresses at which members with a DNS name were last seen.
 *
 * A restarted container has a new IP address, while DNS caches return the old one or none for tens
 * of seconds. Each host sends over connections of its own, so the others could not answer it until
 * then. Therefore each host calls the others regularly, and the callee notes where the call came
 * from. The response lists what the callee has noted, for hosts that restarted together, and the
 * table is saved on the drives, for a host that restarts right after the others.
 *
 * An endpoint is only a hint (rpc_peer_set_hint): the name remains the host's address, and the
 * handshake verifies who answers. Hosts that are listed by IP address are left alone. */
#pragma once
#include "cluster/connections.h"

enum { ENDPOINTS_SAVED_BYTES_MAX = 12 << 10 };

struct endpoints;

struct endpoints_options {
    struct rpc *rpc;
    struct connections *connections;
    const char *own_address;
    struct slice saved; /* what `save` last got; ignored if empty or damaged */
    /* Store the table, at most ENDPOINTS_SAVED_BYTES_MAX. Called when it has changed. */
    enum err (*save)(struct io *io, void *context, struct slice text);
    void *context;
};

/* The "IP:PORT" of a member in a saved table. False: it has none, or needs none. Pure. */
bool endpoints_find_saved(struct slice saved, const struct member *member,
                          char out[HOST_ADDRESS_BYTES_MAX]);

/* Restore the table and serve calls. `io` is the home of the connections; all functions are called
 * there. */
struct endpoints *endpoints_new(struct io *io, const struct endpoints_options *options);
/* Start the task that calls the other hosts and sets hints; `endpoints` owns it. ERR_BUSY. */
enum err endpoints_start(struct io *io, struct endpoints *endpoints);
/* After task_stop and rpc_stop. Accepts NULL. */
void endpoints_free(struct endpoints *endpoints);
