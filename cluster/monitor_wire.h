/* The messages between a host and its monitors (monitors.h). Pure; decoding is safe on any bytes.
 * Formats: docs/internals/formats/rpc.md#monitors. */
#pragma once
#include "cluster/connections.h"
#include "cluster/diagnosis.h"

enum { MONITOR_VIEW_BYTES_MAX = 16 + CLUSTER_HOSTS_MAX * (17 + 19 + 13) };

/* A reply is the monitor's own report, followed by its view if that has changed. */
void host_report_walk(struct codec *codec, struct host_report *report);

struct monitor_heartbeat {
    struct host_report report;
    uint64_t view_hash; /* of the encoded view that the sender has from this monitor; 0: none */
};
void monitor_heartbeat_walk(struct codec *codec, struct monitor_heartbeat *heartbeat);

struct seen_listener {
    struct host_listener listener;
    uint64_t source; /* the hash of the IP address that the host's heartbeats come from; 0: none */
};

/* What a monitor has observed itself. It omits the members that it knows only from other monitors,
 * so that no report outlives the observation behind it. */
struct monitor_view {
    uint64_t members_hash; /* of the monitor's member table */
    uint32_t count;
    struct observation {
        uint64_t node_id;
        bool online;
        uint64_t digest;           /* of the host's last report; 0: there is no recent one */
        struct seen_listener seen; /* likewise */
    } of[CLUSTER_HOSTS_MAX];
    uint32_t troubled_count;
    struct troubled_process {
        uint64_t node_id;
        uint32_t problems;
    } troubled[CLUSTER_HOSTS_MAX]; /* whose recent reports have problems */
};
void monitor_view_walk(struct codec *codec, struct monitor_view *view);

/* A heartbeat and its reply each begin with this. */
struct symptom_exchange {
    struct symptoms own;
    uint64_t list_hash; /* of the monitor's list, as far as the sender knows; 0: it is empty */
    struct slice list;  /* only in a reply, and only if the heartbeat had another hash; borrowed */
};
void symptom_exchange_walk(struct codec *codec, struct symptom_exchange *exchange);

/* The list is a sequence of these: the processes that have reported symptoms to the monitor. */
struct symptom_entry {
    uint64_t node_id;
    struct symptoms symptoms;
};
void symptom_entry_walk(struct codec *codec, struct symptom_entry *entry);
enum {
    SYMPTOM_LIST_BYTES_MAX =
        (CLUSTER_HOSTS_MAX + DIAGNOSIS_GATEWAYS_MAX) * sizeof(struct symptom_entry)
};
