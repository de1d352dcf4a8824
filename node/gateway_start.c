/* See gateway_start.h. */
#include "gateway_start.h"

#include "base/mem.h"
#include "meta/voters.h"
#include "storaged/removal.h"
#include "storaged/topology.h"

enum { RETRY_MS = 200, BLOCKED_MS = 1000, MEMBERS_POLL_MS = 50 };
#define MEMBERS_NS (2 * IO_NS_PER_S)
#define FORMATION_NS (30 * IO_NS_PER_S)

enum err gateway_start_register(struct io *io, struct readiness *readiness,
                                struct gateway_lease *lease)
{
    static const char usual[] = "registering the gateway with the metadata service";
    readiness_begin_step(readiness, READINESS_STARTING, usual);
    for (;;) {
        enum err err = gateway_lease_acquire(io, lease);
        if (err == OK || err == ERR_CANCELED || err == ERR_CORRUPT || err == ERR_MISMATCH)
            return err;
        const char *step = usual;
        if (err == ERR_LIMIT)
            step = "waiting for another gateway to stop: the cluster has the maximum of 256";
        static_assert(META_GATEWAYS_MAX == 256, "the message names it");
        readiness_begin_step(readiness, step == usual ? READINESS_STARTING : READINESS_WAITING,
                             step);
        TRY(io_sleep_ms(io, step == usual ? RETRY_MS : BLOCKED_MS));
    }
}

/* The first volume is created once all initial hosts have joined. Without storage hosts there is
 * none, but the metadata settles. */
static enum err await_formation(struct io *io, const struct node_cluster *cluster,
                                struct meta_group *group)
{
    uint64_t until_ns = io_now_ns(io) + FORMATION_NS;
    while (!storage_is_bootstrapped(cluster->storage) && io_now_ns(io) < until_ns) {
        enum err err = meta_group_settle(io, group, io_now_ns(io) + RETRY_MS * IO_NS_PER_MS);
        if (err != ERR_TIMEOUT)
            return err;
    }
    return OK;
}

enum err gateway_start_refresh_members(struct io *io, const struct node_cluster *cluster,
                                       struct meta_group *group)
{
    TRY(await_formation(io, cluster, group));
    enum err err = cluster_refresh(io, cluster->cluster, io_now_ns(io) + MEMBERS_NS);
    TRY(err == ERR_TIMEOUT ? OK : err); /* a host is offline */
    /* The layout may be from before the formation. After a failure, the next round loads it. */
    err = storage_reload_hosts(io, cluster->storage, cluster_hosts_listed(cluster->cluster));
    return err == ERR_CANCELED ? err : OK;
}

enum err gateway_start_borrow_secrets(struct io *io, struct readiness *readiness,
                                      struct node_cluster *cluster, struct meta_client *meta,
                                      uint8_t out_key[META_SEAL_KEY_BYTES],
                                      struct identity *out_root)
{
    uint64_t members[CLUSTER_HOSTS_MAX];
    readiness_begin_step(readiness, READINESS_WAITING,
                         "waiting for a host that has the key of the credentials");
    meta_client_seal(meta, out_key);
    for (;;) {
        uint32_t count = connections_list(io, cluster_connections(cluster->cluster), members);
        /* A host that missed a change of the key still lends the earlier one. */
        for (uint32_t i = 0; i < count; i++) {
            if (node_cluster_ask_key(io, cluster, members[i], out_key) == OK &&
                meta_identity_root(io, meta, out_root) == OK)
                return OK;
        }
        TRY(io_sleep_ms(io, RETRY_MS));
    }
}

/* The metadata group learns of members a moment after the connections. */
static bool knows_every_member(struct io *io, const struct node_cluster *cluster,
                               const struct meta_group *group)
{
    uint64_t ids[CLUSTER_HOSTS_MAX];
    uint32_t member_count = connections_list(io, cluster_connections(cluster->cluster), ids);
    uint32_t meta_count = 0;
    for (uint32_t i = 0; i < member_count; i++)
        meta_count +=
            host_roles_include(storage_host_roles(cluster->storage, ids[i]), HOST_ROLE_META);
    AUTO_FREE struct host_state *hosts = mem_alloc_array(CLUSTER_HOSTS_MAX, sizeof *hosts);
    uint32_t count = connections_show(cluster_connections(cluster->cluster), hosts);
    bool knows = count == member_count &&
                 meta_group_eligible_hosts(group) + cluster->leaving_count >= meta_count;
    for (uint32_t i = 0; i < count; i++)
        knows = knows && (hosts[i].here || hosts[i].trouble[0] != '\0');
    return knows;
}

enum err gateway_start_await_members(struct io *io, const struct node_cluster *cluster,
                                     const struct meta_group *group)
{
    uint64_t until_ns = io_now_ns(io) + MEMBERS_NS;
    while (!knows_every_member(io, cluster, group) && io_now_ns(io) < until_ns)
        TRY(io_sleep_ms(io, MEMBERS_POLL_MS));
    return OK;
}
