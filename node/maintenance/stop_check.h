/* The check on which all of node/maintenance.h rests, and the state that its parts share. */
#pragma once
#include "meta/removal.h"
#include "node/maintenance.h"
#include "runtime/sync.h"
#include "storaged/impact.h"

enum { HOLD_REASONS_BYTES = 600 };

struct maintenance {
    struct node *node;
    /* Others rely on this host only between the two: it responds earlier and longer than that. */
    _Atomic bool has_started, is_stopping;
    /* node_can_stop_self */
    struct fiber_mutex probing;
    uint64_t probes, probed_ns; /* checks begun, and when the last one ended */
    bool can_stop;
    /* node_stop_obstacle */
    char hold[HOLD_REASONS_BYTES + 256];
    uint64_t held_until_ns;
    /* eviction_gate.c */
    enum { GATE_UNUSED, GATE_STARTING, GATE_OPEN, GATE_CLOSED } gate;
    uint64_t gate_since_ns; /* of GATE_STARTING */
    bool was_chosen;        /* by the last check */
};

/* The caller frees it after the last request and RPC handler. */
struct maintenance *maintenance_new(struct node *node);
/* Respond to the checks of other hosts, as soon as the cluster port is open. */
void stop_check_serve(struct node *node);
/* The node serves. */
enum err maintenance_start(struct io *io, struct node *node);
void maintenance_stop(struct io *io, struct maintenance *maintenance);

struct stop_check {
    struct planned_stops stored; /* as read */
    struct planned_stops stops;  /* those of them that have not ended */
    struct host_removals removals;
    struct impact_hosts hosts;
    struct stop_hosts unsteady; /* starting or shutting down, and counted as stopping */
    struct stop_hosts cut_off;  /* from other hosts, and likewise */
    bool is_broken[META_HOSTS_MAX][META_HOSTS_MAX]; /* the link, by indexes of `hosts` */
    struct stop_verdict verdict;
};
void stop_check_free(struct stop_check *check);
DEFINE_AUTO(stop_check, stop_check_free)

/* Read the planned stops and list the members; those with an announcement count as stopping. */
enum err stop_check_begin(struct io *io, struct node *node, struct stop_check **out_check);
/* Count these hosts as stopping too. ERR_STALE: one has just been replaced or removed. */
enum err stop_check_add(struct stop_check *check, const struct stop_hosts *hosts);
/* Set the verdict and `is_needed`. After an error the verdict says so, and no host is known to be
 * dispensable. Once for each check. */
enum err stop_check_run(struct io *io, struct node *node, struct stop_check *check);
/* Add the reason that a check has failed. */
void stop_verdict_add_failure(struct stop_verdict *verdict, enum err err);

/* The members with the roles of this host, which are the pods of its StatefulSet, except leaving
 * ones. Empty if they are too few to do without one, and on a gateway. */
struct stop_hosts stop_peers(struct node *node);
/* The members that this host is not connected to. */
struct stop_hosts stop_offline_hosts(struct node *node);
bool stop_hosts_include(const struct stop_hosts *hosts, uint64_t id);
