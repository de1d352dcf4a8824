/* The messages between a host and its monitors (monitors.h). Pure; decoding is safe on any bytes.
 * Formats: docs/internals/formats.md#monitors. */
#pragma once
#include "cluster/members.h"

enum { MONITOR_VIEW_BYTES_MAX = 16 + CLUSTER_HOSTS_MAX * 17 };

struct monitor_heartbeat {
    uint64_t digest;    /* of the sender's state (connections_announce); 0: none */
    uint64_t view_hash; /* of the encoded view that the sender has from this monitor; 0: none */
};
void monitor_heartbeat_walk(struct codec *codec, struct monitor_heartbeat *heartbeat);

/* What a monitor has observed itself. It omits the members that it knows only from other monitors,
 * so that no report outlives the observation behind it. */
struct monitor_view {
    uint64_t members_hash; /* of the monitor's member table */
    uint32_t count;
    struct observation {
        uint64_t node_id;
        bool online;
        uint64_t digest; /* of the host's last heartbeat; 0: there is no recent one */
    } of[CLUSTER_HOSTS_MAX];
};
void monitor_view_walk(struct codec *codec, struct monitor_view *view);

/* The result of a monitor's polls of all clocks. */
struct clock_summary {
    uint64_t agreed_ms; /* 0: it has no cluster time */
    bool sees_outlier;
};
void clock_summary_walk(struct codec *codec, struct clock_summary *summary);
