/* The connections of this host to the others of its cluster: a `struct rpc_peer` for each member of
 * the table but itself.
 *
 * A host stays connected to the members that it observes, so that a failure is known before a
 * request waits for it. In a small cluster it observes all of them. In a large one, three members
 * act as monitors for the rest (monitors.h): a host observes only them and the members whose state
 * is in doubt, and other connections are opened on demand. What a peer is good for: rpc/rpc.h. */
#pragma once
#include "cluster/members.h"
#include "rpc/rpc.h"
#include "runtime/metrics.h"

struct connections;

enum {
    /* A cluster is large if a host has this many others. No earlier release is then among them. */
    CONNECTIONS_LARGE_MIN = CLUSTER_HOSTS_FORMAT_8_MAX,
    MONITORS_MAX = 3,
};

/* To nobody yet. `io` is their home. ERR_BUSY. */
enum err connections_new(struct io *io, struct rpc *rpc, struct metrics *metrics,
                         struct connections **out_connections);
/* Waits until calls to others ended. From the home, after rpc_stop if the cluster is large. */
void connections_free(struct io *io, struct connections *connections);
/* Follow the table: who is new in it is connected, who changed the address is looked for there at
 * the next connect, and calls to who is not in it any more end with ERR_CLOSED. Waits for these.
 * From the home, by one fiber at a time. */
void connections_follow(struct io *io, struct connections *connections,
                        const struct members *members, uint64_t own_node_id);

/* From any reactor; the peer is good until the caller's next wait, and a call that begins before it
 * may wait. NULL: no other member. */
struct rpc_peer *connections_find(struct io *io, const struct connections *connections,
                                  uint64_t node_id);
/* The node ids of the others. Returns how many there are. From any reactor. */
uint32_t connections_list(struct io *io, const struct connections *connections,
                          uint64_t out_node_ids[CLUSTER_HOSTS_MAX]);
/* For judges of connections: the node id of who was called. 0: nobody of the cluster, any more. */
uint64_t connections_whom(struct io *io, const struct connections *connections,
                          const struct rpc_peer *called);

struct host_state {
    uint64_t node_id;
    char address[HOST_ADDRESS_BYTES_MAX];
    bool here;        /* it answers */
    bool is_observed; /* by this host itself, and not only by its monitors */
    uint64_t
        since_ms; /* 1970 UTC: here or away; of a host that never was here: since it is known */
    uint64_t latency_ns; /* as in struct rpc_peer_state, and so are these */
    uint64_t failures;
    char trouble[RPC_REASON_BYTES_MAX + 1];
};
/* As they were within the last second. From any thread. Returns how many there are. */
uint32_t connections_show(struct connections *connections,
                          struct host_state out[CLUSTER_HOSTS_MAX]);

/* --- what other polls can omit in a large cluster; on the home reactor --- */

/* The monitors that respond. 0: the cluster is small, none responds, or this host is a monitor;
 * the caller then asks all members. */
uint32_t connections_list_monitors(struct io *io, const struct connections *connections,
                                   uint64_t out_node_ids[MONITORS_MAX]);
/* The hosts with which the member table must be exchanged: the monitors that have a different one,
 * or all others if no monitor responds. Returns their number. */
uint32_t connections_list_unsynchronized(struct io *io, const struct connections *connections,
                                         uint64_t out_node_ids[CLUSTER_HOSTS_MAX]);
/* Set a nonzero hash of this host's state, which the monitors pass on to all hosts. False: the
 * cluster is small, and nobody reads it. */
bool connections_announce(struct connections *connections, uint64_t digest);
/* What the host has announced within the last two seconds or so. 0: unknown, or the host may be
 * offline or unreachable from here. */
uint64_t connections_digest(struct io *io, const struct connections *connections, uint64_t node_id);
