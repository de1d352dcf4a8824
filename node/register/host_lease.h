/* The lease under which all metadata groups of this host acknowledge writes and serve reads (I87).
 *
 * The leader of the root group renews it at the register (root_lease.h). Every other host asks that
 * leader for the remainder of its lease, and counts from when it asked (rule 11). The response also
 * describes the register, which the host then stores on its drives. Once a response has said that
 * there is no register, requests need no lease until one says otherwise. Functions are called on
 * reactor 0. */
#pragma once
#include "acceptor_service.h"
#include "meta/client.h"

#include <stdatomic.h>

struct host_lease;

struct host_lease_options {
    struct cluster *cluster;
    struct acceptor_service *service;
    struct register_file *file;                 /* borrowed, and kept up to date */
    const struct meta_incarnation *incarnation; /* borrowed */
    const _Atomic bool *is_superseded;          /* then nobody waits for the lease any more */
};

struct host_lease *host_lease_new(struct io *io, const struct host_lease_options *options);
/* For meta_group_options. */
struct meta_lease_hook host_lease_hook(struct host_lease *lease);

/* Obtain and renew the lease in the background. `group` is the root. ERR_BUSY. */
enum err host_lease_start(struct io *io, struct host_lease *lease, struct storage *storage,
                          struct meta_group *group, struct meta_client *meta);
/* The storage knows the cluster's layout, so this host can maintain the acceptors when it leads. */
void host_lease_allow_maintenance(struct host_lease *lease);
/* This host has started or its drives have changed: have the acceptors checked now. */
void host_lease_note_change(struct host_lease *lease);
/* Wait until that has been done, a few seconds at most. ERR_CANCELED. */
enum err host_lease_await_placement(struct io *io, struct host_lease *lease);

/* The host is shutting down: calls wait only briefly for a lease that has ended. */
void host_lease_begin_stop(struct host_lease *lease);
/* Stop using the storage. The lease is still renewed. */
void host_lease_leave_storage(struct io *io, struct host_lease *lease);
/* Stop using the metadata and other hosts. The lease runs out. */
void host_lease_stop(struct io *io, struct host_lease *lease);
/* After the cluster's RPC handlers and the metadata groups have ended. Accepts NULL. */
void host_lease_free(struct host_lease *lease);

/* Whether the lease is held at this moment. */
bool host_lease_is_held(struct io *io, const struct host_lease *lease);
/* As last heard from the leader. Its obstacle is that of the last renewal. */
const struct register_status *host_lease_status(const struct host_lease *lease);
/* On the leader, as acceptor_maintenance_has_vacated. */
bool host_lease_has_vacated(const struct host_lease *lease, uint64_t removals_generation);
