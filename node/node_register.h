/* The parts of node/register, assembled for one host of a cluster. On a single host none of them
 * exists, and every function but the first two does nothing. All are called on reactor 0. */
#pragma once
#include "host_lease.h"
#include "node/fencing.h"
#include "readiness.h"

struct node_register {
    struct register_file file;
    uint64_t host; /* its node id; 0: it is new */
    struct acceptor_service *service;
    struct host_lease *lease;
};

/* Before the first handshake: read the drives, and complete a recovery that awaits the register.
 * Errors as takeover_run and cluster_open. */
enum err node_register_take_over(struct io *io, struct node_register *reg,
                                 const struct node_options *options, struct node_cluster *cluster,
                                 struct readiness *readiness);
/* The cluster and the drives are open: serve the acceptors. */
void node_register_open(struct io *io, struct node_register *reg,
                        const struct node_cluster *cluster, struct storage *storage);
/* For the options of every metadata group. */
struct meta_lease_hook node_register_hook(const struct node_register *reg);
/* The root group has started: wait for the first lease, as long as it takes. */
enum err node_register_start(struct io *io, struct node_register *reg,
                             const struct node_cluster *cluster, struct meta_client *meta,
                             struct readiness *readiness);
/* The storage has started. */
void node_register_allow_maintenance(struct node_register *reg);
/* The start is almost complete. A new host may replace one whose acceptor is lost, and waits for
 * that to be repaired before it reports ready. */
enum err node_register_settle(struct io *io, struct node_register *reg, bool is_new_host);
/* Between two attempts to start, after a recovery has superseded this host's metadata. A pending
 * reset was meant for that metadata, and would otherwise drop the register of the recovered one. */
void node_register_withdraw_reset(struct io *io, const char *const *directories, uint32_t count);
/* For storage_options.drives_changed. */
void node_register_drives_changed(struct node_register *reg);

/* The steps of a stop, in this order; see host_lease.h. */
void node_register_begin_stop(struct node_register *reg);
void node_register_leave_storage(struct io *io, struct node_register *reg);
void node_register_stop(struct io *io, struct node_register *reg);
void node_register_deinit(struct node_register *reg);

/* NULL, or why the register has refused the last renewal of the lease. */
const char *node_register_obstacle(const struct node_register *reg);
/* As host_lease_has_vacated. */
bool node_register_has_vacated(const struct node_register *reg, uint64_t removals_generation);
/* The register of a node. */
const struct node_register *node_register_of(const struct node *node);
/* Call the current and the joining acceptors, for a few seconds at most. Returns how many have
 * responded, and their ids. */
uint32_t node_register_call_acceptors(struct io *io, const struct node_register *reg,
                                      uint64_t out_ids[2 * REGISTER_ACCEPTORS_MAX]);
