/* Both sides of the registry of gateways (meta/gateways.h): a gateway's lease on its record, and
 * the coordinator's expiry of the records that are no longer renewed.
 *
 * A gateway counts its lease from before it proposed a renewal. The coordinator counts a longer
 * time from when it first read that renewal, so the gateway stops admitting requests first (I81).
 * Both use monotonic clocks. While the metadata log is full, reading the record counts as a
 * renewal; the coordinator's host is the one that refuses such a renewal, and then counts anew.
 *
 * Functions are called on the home reactor unless they say otherwise. */
#pragma once
#include "meta/gateways.h"
#include "runtime/metrics.h"

enum { GATEWAY_RENEW_S = 2, GATEWAY_LEASE_S = 10, GATEWAY_EXPIRY_S = 15 };

/* --- on a gateway --- */

struct gateway_lease;

/* Not yet registered. `name` is copied. */
struct gateway_lease *gateway_lease_new(struct io *io, struct meta_client *meta, uint64_t id,
                                        const char *name);
/* Register, and renew in the background from then on. After an error it may be called again.
 * ERR_MISMATCH, logged: the cluster has a newer format. Others as meta_gateway_register. */
enum err gateway_lease_acquire(struct io *io, struct gateway_lease *lease);
/* The last renewal is recent enough to admit requests. From any reactor. */
bool gateway_lease_is_held(const struct gateway_lease *lease);
/* It can never be renewed: the gateway must start again with a new id. Accepts NULL. From any
 * reactor. */
bool gateway_lease_is_lost(const struct gateway_lease *lease);
/* Stop renewing, and try for a moment to close the gateway's leases and remove its record. No
 * request may be running. Accepts NULL. */
void gateway_lease_release(struct io *io, struct gateway_lease *lease);
/* After gateway_lease_release. Accepts NULL. */
void gateway_lease_free(struct gateway_lease *lease);

/* --- on a member --- */

struct gateway_expiry_options {
    struct meta_client *meta;
    const struct meta_group *root;
    struct metrics *metrics;
    struct node *node;
};

/* Expires records whenever this host is the coordinator. Its owner is the node. */
extern const struct task_type GATEWAY_EXPIRY_TASK;
enum err gateway_expiry_start(struct io *io, const struct gateway_expiry_options *options);
