/* A node as one host of a cluster: what it keeps on its drives, and what it asks other hosts for
 * before it serves. */
#pragma once
#include "cluster/clock.h"
#include "cluster/cluster.h"
#include "cluster/endpoints.h"
#include "cluster/metadata_peers.h"
#include "node/node.h"
#include "node_fence.h"
#include "rpc/relay.h"
#include <stdatomic.h>

struct node_cluster {
    struct io *home;
    const struct node_options *options;
    struct node_fence *fence;
    struct storage *storage; /* while it is open */
    uint64_t own_id;         /* once it has joined */
    struct cluster *cluster;
    struct cluster_clock *clock;
    bool had_metadata;         /* at its start */
    bool had_seal_key;         /* likewise, unless that key has proved wrong */
    bool awaits_seal_key;      /* its start waits, because no reachable host has the key */
    bool departs;              /* it was removed from the cluster, and is not ready any more */
    _Atomic bool was_removed;  /* and is to be stopped now */
    _Atomic bool is_displaced; /* cluster_is_displaced: it is to be restarted now */
    uint64_t leaving[1 + CLUSTER_HOSTS_MAX]; /* members that are being removed */
    uint32_t leaving_count;
    struct endpoints *endpoints;
    struct rpc_relay *relay; /* to gateways, through the coordinator */
    struct metadata_peers *metadata;
    struct storage_service *service;
    _Atomic(struct meta_group *) group; /* NULL: not started, or stopped */
    /* For others; NULL: not there yet. */
    const uint8_t *seal_key;
};

/* This host has committed changes that the cluster lacks. Note that on its drives and restart it,
 * so that it is refused until the operator has decided (I426). */
void node_cluster_withdraw(struct io *io, struct node_cluster *cluster);

/* Of a node that runs in a cluster. */
struct rpc_relay *node_relay(const struct node *node);

/* Listen and call as a host of this cluster that shows neither its node id nor its incarnation, and
 * that therefore fences nobody. The caller frees the result before node_cluster_open. */
enum err node_cluster_open_anonymous(struct io *io, const struct node_options *options,
                                     struct node_cluster *cluster, const uint8_t cluster_id[16],
                                     struct cluster **out_cluster);
/* Listen for other hosts. `out_identity` is that of the drives. Errors as cluster_open. */
enum err node_cluster_open(struct io *io, const struct node_options *options,
                           struct node_cluster *cluster, struct storage_identity *out_identity);
/* Found a cluster, or find the one to join, which completes `out_identity` for storage_open. Waits
 * for the other hosts. Errors as cluster_meet, each with a log line. */
enum err node_cluster_meet(struct io *io, const struct node_options *options,
                           struct node_cluster *cluster, struct storage_identity *out_identity);
/* After that: whether the drives are below the floor, and a listed member runs a release that is
 * too. Takes up to five seconds. */
bool node_cluster_has_old_member(struct io *io, struct node_cluster *cluster);
/* How the storage reaches the others. */
struct storage_peers node_cluster_storage_peers(struct node_cluster *cluster);
/* The drives are open. */
enum err node_cluster_join(struct io *io, struct node_cluster *cluster, struct storage *storage);
/* The key of the credentials, from one host. ERR_BUSY: it has one, but is still starting.
 * ERR_NOT_FOUND: it has none. Other errors as rpc_call and cluster_unseal. */
enum err node_cluster_ask_key(struct io *io, const struct node_cluster *cluster, uint64_t host,
                              uint8_t out_key[META_SEAL_KEY_BYTES]);
/* Before the storage stops, on whose drives the list of hosts is kept. */
void node_cluster_leave_storage(struct io *io, struct node_cluster *cluster);
void node_cluster_stop(struct io *io, struct node_cluster *cluster);
