/* The accessors of node/node.h. */
#include "abandoned_key.h"
#include "checker.h"
#include "lost_found_task.h"
#include "node_core.h"
#include "node_recovery.h"
#include "readiness.h"
#include "seal_key.h"
#include "upgrade.h"

struct gateway *node_gateway(struct node *node)
{
    return node->gateway;
}

struct checker *node_checker(struct node *node)
{
    return node->checker;
}

struct replicator *node_replicator(struct node *node)
{
    return node->replicator;
}

struct site *node_site(struct node *node)
{
    return node->site;
}

struct kms *node_kms(struct node *node)
{
    return node->kms;
}

struct upgrade *node_upgrade(struct node *node)
{
    return node->upgrade;
}

struct storage *node_storage(struct node *node)
{
    return node->storage;
}

struct meta_group *node_meta(struct node *node)
{
    return node->metadata.group;
}

struct meta_client *node_meta_client(struct node *node)
{
    return node->meta_client;
}

struct backup_runner *node_backup(struct node *node)
{
    return node->backup;
}

struct cluster *node_cluster(const struct node *node)
{
    return node->cluster.cluster;
}

const struct node_register *node_register_of(const struct node *node)
{
    return &node->reg;
}

struct rpc_relay *node_relay(const struct node *node)
{
    return node->cluster.relay;
}

uint64_t node_seconds(struct io *io, const struct node *node)
{
    return (io_now_ns(io) - node->serves_since_ns) / IO_NS_PER_S;
}

bool node_ready(const struct node *node)
{
    return meta_group_ready(node->metadata.group) && storage_ready(node->storage) &&
           readiness_checks_pass(node->readiness);
}

bool node_is_coordinator(void *context)
{
    const struct node *node = context;
    return node->cluster.cluster == NULL || meta_group_leading_host(node->metadata.group) ==
                                                storage_identity_of(node->storage)->node_id;
}

bool node_reads_only(const struct node *node)
{
    return node->reads_only;
}

bool node_was_removed(const struct node *node)
{
    return atomic_load(&node->cluster.was_removed);
}

bool node_has_recovery_conflict(struct io *io, const struct node *node)
{
    return io_now_ns(io) < node->fence.conflict_until_ns;
}

bool node_has_recovery_hold(const struct node *node)
{
    return node_recovery_holds(node->recovery);
}

bool node_sees_wrong_clock(const struct node *node)
{
    return node->cluster.clock != NULL && cluster_clock_sees_outlier(node->cluster.clock);
}

char *node_seal_key_problem(struct io *io, struct node *node)
{
    return node_ready(node) ? abandoned_key_problem(io, node->meta_client, node->secrets->seal_key)
                            : NULL;
}

const char *node_root_user(const struct node *node)
{
    return node->secrets->root.access_key;
}

const char *node_root_password(const struct node *node)
{
    return node->secrets->root.secret_key;
}

const char *node_credentials_path(const struct node *node)
{
    return node->credentials_path;
}

void node_derive_key(const struct node *node, const char *purpose, uint8_t out_key[32])
{
    assert(node->has_seal_key);
    seal_key_derive(node->secrets->seal_key, purpose, out_key);
}

bool node_time_is_confirmed(const struct node *node)
{
    return node->cluster.clock == NULL || cluster_clock_is_confirmed(node->cluster.clock);
}
