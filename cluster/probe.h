/* Finds out which process runs at an address, on a new connection that has no other effect.
 *
 * A probe proves the secret, but shows no cluster id, node id or incarnation. It is therefore never
 * taken for a member, and fences nobody (I430). Every release responds to it. */
#pragma once
#include "base/list.h"
#include "hello.h"
#include "rpc/rpc.h"

#define PROBE_NS IO_NS_PER_S

struct cluster;

struct probe {
    struct list_node node;
    struct rpc_peer *peer;                            /* for further calls */
    struct hello hello;                               /* of the responder */
    uint8_t incarnation[HELLO_INCARNATION_BYTES_MAX]; /* of that hello */
};

/* For the rpc of the probes, whose context is the cluster. */
rpc_judge_fn probe_judge;

/* Waits for PROBE_NS at most. Errors as rpc_call. Close the probe whatever the result. */
enum err probe_open(struct io *io, struct cluster *cluster, const char *address,
                    struct probe *probe);
void probe_close(struct io *io, struct cluster *cluster, struct probe *probe);

/* The "IP:PORT" at which a member that has a DNS name was last seen. False: there is none. */
bool probe_find_endpoint(struct io *io, const struct cluster *cluster, const struct member *member,
                         char out[HOST_ADDRESS_BYTES_MAX]);
