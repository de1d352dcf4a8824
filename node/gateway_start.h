/* The steps of a gateway's start that differ from a member's. Each waits as long as it takes, and
 * names what it waits for in the readiness report. ERR_CANCELED. On the home reactor. */
#pragma once
#include "gateway_registry.h"
#include "node_cluster.h"
#include "readiness.h"

/* Acquire the lease, once the cluster is at FEATURE_LEVEL_9 and has room for another gateway. */
enum err gateway_start_register(struct io *io, struct readiness *readiness,
                                struct gateway_lease *lease);

/* Borrow the seal key that decrypts the root identity, and give it to the client, which keeps the
 * pointer. Both outputs are in memory that core dumps leave out. */
enum err gateway_start_borrow_secrets(struct io *io, struct readiness *readiness,
                                      struct node_cluster *cluster, struct meta_client *meta,
                                      uint8_t out_key[META_SEAL_KEY_BYTES],
                                      struct identity *out_root);
