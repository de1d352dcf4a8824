/* The steps of a gateway's start that differ from a member's. Those with a readiness report wait as
 * long as it takes, and name there what they wait for. ERR_CANCELED. On the home reactor. */
#pragma once
#include "gateway_registry.h"
#include "node_cluster.h"
#include "readiness.h"

/* Acquire the lease, once the cluster has room for another gateway. */
enum err gateway_start_register(struct io *io, struct readiness *readiness,
                                struct gateway_lease *lease);
/* Wait, for 30 seconds at most, until the hosts of a new cluster have joined, and fetch the member
 * table again. A gateway that starts with them gets its first table when that has only the founder,
 * and would judge the cluster's health by it. Call it once the storage has started. */
enum err gateway_start_refresh_members(struct io *io, const struct node_cluster *cluster,
                                       struct meta_group *group);

/* Borrow the seal key that decrypts the root identity, and give it to the client, which keeps the
 * pointer. Both outputs are in memory that core dumps leave out. */
enum err gateway_start_borrow_secrets(struct io *io, struct readiness *readiness,
                                      struct node_cluster *cluster, struct meta_client *meta,
                                      uint8_t out_key[META_SEAL_KEY_BYTES],
                                      struct identity *out_root);

/* Wait, for two seconds at most, until every member has responded or is known to be unreachable.
 * Status would otherwise report as offline the hosts that have merely not been heard yet. */
enum err gateway_start_await_members(struct io *io, const struct node_cluster *cluster,
                                     const struct meta_group *group);
