/* The S3 traffic of every host and gateway of a cluster. */
#pragma once
#include "gateway/traffic.h"
#include "node/node.h"

enum { NODE_TRAFFIC_HOSTS_MAX = META_HOSTS_MAX + META_GATEWAYS_MAX };

struct host_traffic {
    uint64_t node_id;
    uint64_t active; /* requests in progress */
    struct traffic traffic;
};

/* Report the gateway's traffic to other hosts. The gateway must outlive the cluster. */
void node_traffic_serve(struct cluster *cluster, struct gateway *gateway);
/* The traffic of this host, then of each other host or gateway that responds within a second;
 * hosts of format version 4 never do. Returns the number of hosts, at least 1. */
uint32_t node_traffic_collect(struct io *io, struct node *node,
                              struct host_traffic out_hosts[NODE_TRAFFIC_HOSTS_MAX]);
