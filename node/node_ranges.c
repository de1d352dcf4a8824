/* See node_ranges.h. */
#include "node_ranges.h"

#include "cluster/cluster.h"
#include "meta/removal.h"
#include "range_coordinator.h"
#include "storaged/rebalance.h"
#include "storaged/topology.h"

static void add_host(const struct storage *storage, const struct host_removals *removals,
                     uint64_t id, bool is_online, struct range_layout *layout)
{
    if (!host_roles_include(storage_host_roles(storage, id), HOST_ROLE_META) ||
        host_removals_find(removals, id) != NULL || layout->host_count == META_HOSTS_MAX)
        return;
    struct range_host *host = &layout->hosts[layout->host_count++];
    *host = (struct range_host){.id = id, .is_online = is_online};
    storage_host_domains(storage, id, host->domains);
}

/* While a recovery awaits consent, the operator may still choose another history, so no host is
 * offered for new work. */
static enum err read_hosts(struct io *io, void *context, struct range_layout *layout)
{
    struct node *node = context;
    const struct storage *storage = node_storage(node);
    struct host_removals removals;
    struct rebalance_settings rebalance;
    struct host_state others[CLUSTER_HOSTS_MAX];
    if (node_cluster(node) == NULL || node_has_recovery_hold(node))
        return OK;
    TRY(meta_removals_find(io, node_meta_client(node), &removals));
    TRY(rebalance_settings_read(io, node_meta_client(node), &rebalance));
    layout->is_paused = rebalance.paused || removals.count > 0;
    add_host(storage, &removals, storage_identity_of(storage)->node_id, true, layout);
    uint32_t count = connections_show(cluster_connections(node_cluster(node)), others);
    for (uint32_t i = 0; i < count; i++)
        add_host(storage, &removals, others[i].node_id, others[i].here, layout);
    return OK;
}

enum err node_ranges_start(struct io *io, struct node *node, struct metrics *metrics,
                           bool (*is_coordinator)(void *node),
                           struct range_coordinator **out_coordinator)
{
    struct range_coordinator_options options = {.meta = node_meta_client(node),
                                                .metrics = metrics,
                                                .is_coordinator = is_coordinator,
                                                .read_hosts = read_hosts,
                                                .context = node};
    if (node_reads_only(node) ||
        !host_roles_include(storage_host_roles(node_storage(node), 0), HOST_ROLE_META))
        return OK;
    return range_coordinator_start(io, &options, out_coordinator);
}
