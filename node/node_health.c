/* Connects node/health to the other parts of a node; see node/health.h. */
#include "node/health.h"

#include "checker.h"
#include "health_sources.h"
#include "node_core.h"
#include "readiness.h"

static struct health_services services(void *context)
{
    const struct node *node = context;
    return (struct health_services){node->kms, node->backup, node->replicator, node->site};
}

static struct process_state process_state(struct io *io, void *context)
{
    const struct node *node = context;
    return (struct process_state){.is_ready = node_ready(node),
                                  .is_stalled = readiness_has_stalled_reactor(node->readiness),
                                  .sees_wrong_clock = node_sees_wrong_clock(node),
                                  .has_recovery_conflict = node_has_recovery_conflict(io, node),
                                  .has_recovery_hold = node_has_recovery_hold(node),
                                  .snapshots = node->snapshot_problems};
}

static struct register_health register_health(struct io *io, void *context)
{
    struct node *node = context;
    struct node_fencing fencing = node_fencing(io, node);
    struct register_health health = {.acceptors.count = fencing.acceptor_count,
                                     .is_fenced = fencing.is_fenced,
                                     .is_lease_refused =
                                         node_register_obstacle(&node->reg) != NULL &&
                                         !host_lease_is_held(io, node->reg.lease)};
    for (uint32_t i = 0; i < fencing.acceptor_count; i++)
        health.acceptors.of[i] = (struct meta_voter){.host = fencing.acceptors[i].host,
                                                     .runs = fencing.acceptors[i].is_online};
    return health;
}

static void assess_versions(struct io *io, void *context, struct node_health *health)
{
    checker_assess(io, context, health);
}

static char *seal_key_problem(struct io *io, void *context)
{
    return node_seal_key_problem(io, context);
}

struct host_health *node_health_new(struct io *io, struct node *node)
{
    struct health_sources sources = {.metrics = node->metrics,
                                     .storage = node->storage,
                                     .cluster = node_cluster(node),
                                     .root = node_meta(node),
                                     .meta = node->meta_client,
                                     .context = node,
                                     .services = services,
                                     .process_state = process_state,
                                     .register_health = register_health,
                                     .assess_versions = assess_versions,
                                     .seal_key_problem = seal_key_problem};
    return health_new(io, &sources);
}

struct host_health *node_health_of(const struct node *node)
{
    return node->health;
}

struct node_health node_health(struct io *io, struct node *node)
{
    return health_assess(io, node->health, NULL);
}

struct assessment node_metadata_health(struct io *io, struct node *node)
{
    return health_of_metadata(io, node->health);
}
