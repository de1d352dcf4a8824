/* Failure detection in a large cluster, at a cost per host that does not depend on its size.
 *
 * Each host sends heartbeats to its monitors: the MONITORS_MAX online members with the lowest node
 * ids. A host that receives heartbeats observes all members directly, and its replies carry its
 * view of them whenever that has changed. There is no election, so this works without a Raft
 * leader, and hosts may disagree on who the monitors are. A host without a current view observes
 * all members itself.
 *
 * Part of cluster/connections.h. All functions are called on its home reactor. */
#pragma once
#include "cluster/connections.h"
#include "monitor_wire.h"

struct monitors;

/* Serve heartbeats from now on. */
struct monitors *monitors_new(struct io *io, struct rpc *rpc,
                              const struct connections *connections);
/* Wait until no heartbeat is being sent. */
void monitors_stop(struct io *io, struct monitors *monitors);
/* After monitors_stop and rpc_stop. */
void monitors_free(struct monitors *monitors);

/* Publish this host's observations, after filling in their digests. An entry for `own_node_id`
 * gets the digest of this host. */
void monitors_publish(struct io *io, struct monitors *monitors, struct monitor_view *view,
                      uint64_t own_node_id);
/* Send the heartbeats that are due to these hosts, and forget the views of all others. */
void monitors_send(struct io *io, struct monitors *monitors, const uint64_t *node_ids,
                   uint32_t count);
/* The digest for later heartbeats. */
void monitors_announce(struct monitors *monitors, uint64_t digest);

/* This host has received a heartbeat recently. */
bool monitors_is_serving(struct io *io, const struct monitors *monitors);
/* The host is one of those that heartbeats are sent to. */
bool monitors_include(const struct monitors *monitors, uint64_t node_id);
/* The monitors whose views are current, and the hashes of their member tables. Returns their
 * number. */
uint32_t monitors_list(struct io *io, const struct monitors *monitors,
                       uint64_t out_node_ids[MONITORS_MAX], uint64_t out_hashes[MONITORS_MAX]);

/* What the current views say about one host. */
struct monitors_report {
    uint64_t online_ns; /* when the last one arrived that has it online; 0: none does */
    bool offline;       /* at least one has it offline */
    uint64_t digest;    /* of the last one that has a digest; 0: none does */
};
struct monitors_report monitors_report(struct io *io, const struct monitors *monitors,
                                       uint64_t node_id);
