/* Serves the acceptors of this host to other hosts, and calls theirs. It needs no metadata, and it
 * also responds to hosts that know the cluster secret but are no members, because a recovered host
 * must not show its incarnation yet (rule 15). All functions are called on reactor 0. */
#pragma once
#include "cluster/cluster.h"
#include "meta/group.h"
#include "register_codec.h"
#include "storaged/server.h"

struct acceptor_service;

/* Responds from now on, but has no acceptors before one of the next two calls. `file` is borrowed,
 * and is shown to hosts that ask. `host` is this one's node id, or 0 if it is new. */
struct acceptor_service *acceptor_service_new(struct io *io, struct cluster *cluster, uint64_t host,
                                              const struct register_file *file);
/* Serve the acceptors on these drives, while the storage is not open. */
void acceptor_service_load(struct io *io, struct acceptor_service *service,
                           const char *const *directories, uint32_t count);
/* Serve the acceptors on the drives of the storage, and create new ones there. */
void acceptor_service_attach(struct acceptor_service *service, struct storage *storage,
                             uint64_t incarnation);
/* Keep acceptors on the drive of this group's replica, so that one drive failure costs no more than
 * it would without a register. */
void acceptor_service_follow_replica(struct acceptor_service *service, struct meta_group *group);
/* Stop using the drives, the storage and the group. Leases are still granted. */
void acceptor_service_detach(struct io *io, struct acceptor_service *service);
/* After the cluster's RPC handlers have ended. Accepts NULL. */
void acceptor_service_free(struct acceptor_service *service);

/* One request to an acceptor of `peer`, or of this host if that is NULL. */
enum err acceptor_service_call(struct io *io, struct acceptor_service *service,
                               struct rpc_peer *peer, const struct register_request *request,
                               struct register_response *out_response);
/* The same for a member, as a struct register_transport whose context is the service. */
enum err acceptor_service_call_member(struct io *io, void *service, uint64_t host,
                                      const struct register_request *request,
                                      struct register_response *out_response);
/* The id of the intact acceptor that a member wants this register to use. It may be a new one. */
enum err acceptor_service_ask_id(struct io *io, struct acceptor_service *service, uint64_t host,
                                 const struct acceptor_origin *origin, uint64_t *out_id);
/* The node id of the host at an address, and the register that it knows of. */
enum err acceptor_service_ask_file(struct io *io, struct rpc_peer *peer, uint64_t *out_host,
                                   struct register_file *out_file);
