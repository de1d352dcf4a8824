/* How the metadata of this host reaches that of others: struct meta_peers over the
 * connections of the cluster, and the handlers for what others send.
 *
 * Messages of Raft go one-way, what a group asks another one is a call; both are of the consensus
 * class. Only hosts that the judge of connections gave an id are heard. */
#pragma once
#include "cluster/connections.h"
#include "meta/group.h"

struct metadata_peers;

/* `io` is the home reactor of the metadata. Answers others from now on: ERR_CLOSED while there is
 * no group. */
struct metadata_peers *metadata_peers_new(struct io *io, struct rpc *rpc,
                                          const struct connections *connections);
/* After meta_group_stop and rpc_free. */
void metadata_peers_free(struct metadata_peers *peers);
/* For struct meta_group_options. */
struct meta_peers metadata_peers_seam(struct metadata_peers *peers, uint64_t own_host);

typedef enum err metadata_group_fn(struct io *io, struct meta_group *group, void *context);
/* Run `fn` on the root group, which may still be waiting for a leader within meta_group_start and
 * is not freed meanwhile. From the home reactor. ERR_CLOSED: there is none. */
enum err metadata_peers_use_group(struct io *io, struct metadata_peers *peers,
                                  metadata_group_fn *fn, void *context);
