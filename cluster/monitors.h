/* The exchange of host status, at a cost per host that does not depend on the size of the cluster.
 *
 * Each host sends heartbeats to its monitors: the online members, or in a large cluster the
 * MONITORS_MAX of them with the lowest node ids. A heartbeat and its reply each carry the sender's
 * struct host_report. A host that receives heartbeats observes all members directly, and its
 * replies also carry its view of them whenever that has changed. There is no election, so this
 * works without a Raft leader, and hosts may disagree on who the monitors are.
 *
 * A host that is covered by no report is observed and asked directly.
 *
 * Part of cluster/connections.h. All functions are called on its home reactor. */
#pragma once
#include "cluster/connections.h"
#include "monitor_wire.h"

struct monitors;

enum { SOURCES_MAX = CONNECTIONS_LARGE_MIN - 1 }; /* the monitors of one host, at any size */

/* Where this host's reports come from; any part may be missing. */
struct reporter {
    uint64_t digest;
    clock_describe_fn *describe_clock;
    const void *clock;
    struct gauge *skipped_items;
    uint32_t problems;
    struct host_listener listener;
    struct symptoms symptoms;
};

/* Serve heartbeats from now on. `reporter` outlives the result. */
struct monitors *monitors_new(struct io *io, struct rpc *rpc, const struct connections *connections,
                              const struct reporter *reporter);
/* Wait until no heartbeat is being sent. */
void monitors_stop(struct io *io, struct monitors *monitors);
/* After monitors_stop and rpc_stop. */
void monitors_free(struct monitors *monitors);

/* Publish this host's observations, after adding what the reports to it say. */
void monitors_publish(struct io *io, struct monitors *monitors, struct monitor_view *view);
/* Send the heartbeats that are due to these hosts, and forget the views of all others. */
void monitors_send(struct io *io, struct monitors *monitors, const uint64_t *node_ids,
                   uint32_t count);

/* This host has received a heartbeat recently. */
bool monitors_is_serving(struct io *io, const struct monitors *monitors);
/* The host is one of those that heartbeats are sent to. */
bool monitors_include(const struct monitors *monitors, uint64_t node_id);
/* The monitors whose views are current, and the hashes of their member tables. Returns their
 * number. */
uint32_t monitors_list(struct io *io, const struct monitors *monitors,
                       uint64_t out_node_ids[SOURCES_MAX], uint64_t out_hashes[SOURCES_MAX]);
/* As connections_report and connections_list_with. */
bool monitors_last_report(struct io *io, const struct monitors *monitors, uint64_t node_id,
                          struct host_report *out_report);
struct process_ids monitors_list_with(struct io *io, const struct monitors *monitors,
                                      enum host_problem problem);

/* Set the symptoms that its hosts have recently reported, here or to a monitor. */
void monitors_fill_symptoms(struct io *io, const struct monitors *monitors,
                            struct diagnosis *diagnosis);
/* False if there are none. */
bool monitors_have_symptoms(struct io *io, const struct monitors *monitors);

/* What the current views say about one host. */
struct monitors_report {
    uint64_t online_ns;        /* when the last one arrived that has it online; 0: none does */
    bool offline;              /* at least one has it offline */
    uint64_t digest;           /* of the last one that has a digest, or a monitor's own; 0: none */
    struct seen_listener seen; /* by this host itself, or else by one of them */
};
struct monitors_report monitors_report(struct io *io, const struct monitors *monitors,
                                       uint64_t node_id);
