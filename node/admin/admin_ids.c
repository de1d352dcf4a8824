/* See admin_ids.h. */
#include "admin_ids.h"

#include "admin_json.h"
#include "base/mem.h"
#include "cluster/cluster.h"

#include <inttypes.h>

json_t *admin_describe_id(uint64_t id)
{
    AUTO_STRING text = mem_format("%016" PRIx64, id);
    return json_string(text);
}

json_t *admin_describe_address(struct node *node, uint64_t host)
{
    const struct cluster *cluster = node_cluster(node);
    struct host_state hosts[CLUSTER_HOSTS_MAX];
    if (cluster == NULL)
        return json_null();
    if (host == storage_identity_of(node_storage(node))->node_id)
        return admin_json_text(cluster_own_address(cluster));
    uint32_t count = connections_show(cluster_connections(cluster), hosts);
    for (uint32_t i = 0; i < count; i++) {
        if (hosts[i].node_id == host)
            return admin_json_text(hosts[i].address);
    }
    return json_null();
}

bool admin_host_is_online(struct node *node, uint64_t host)
{
    const struct cluster *cluster = node_cluster(node);
    struct host_state hosts[CLUSTER_HOSTS_MAX];
    uint32_t count = cluster != NULL ? connections_show(cluster_connections(cluster), hosts) : 0;
    for (uint32_t i = 0; i < count; i++) {
        if (hosts[i].node_id == host && hosts[i].here)
            return true;
    }
    return host == storage_identity_of(node_storage(node))->node_id;
}
