/* Stores the usage and the uses of keys that this host has counted, and closes the days of the bill
 * (node/bill). On reactor 0. */
#pragma once
#include "node/node.h"

struct metering;

/* Store this host's counts now. ERR_UNSUPPORTED: the cluster is below FEATURE_ACCOUNTS.
 * ERR_NO_SPACE: the drives are full. Other errors: meta/client.h. */
enum err metering_store(struct io *io, struct node *node);
/* The same for its uses of keys alone. */
enum err metering_store_key_uses(struct io *io, struct node *node);
/* metering_store, and then the same on the other hosts and gateways, as far as they respond. */
enum err metering_store_everywhere(struct io *io, struct node *node);

/* --- for the node --- */

/* Once the node has its gateway. */
enum err metering_start(struct io *io, struct node *node, bool lets_drives_sleep);
/* Wakes the task that stores, if something should not wait. Does not wait itself. */
void metering_tick(struct io *io, struct node *node);
/* After the last request, and while the metadata still runs. */
void metering_stop(struct io *io, struct node *node);
/* After the cluster has stopped. Accepts NULL. */
void metering_free(struct metering *metering);
