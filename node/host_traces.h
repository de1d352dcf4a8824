/* What the drives of a starting host show of its past, before the storage is open. The data
 * decides, not only the marker `metadata-made`: release 0.13.0 wrote neither that nor the file
 * `host` to a drive that entered service while it ran. */
#pragma once
#include "node/node.h"

struct host_traces {
    bool has_marker;
    /* It has the marker, shards or replicas, so no other cluster may be founded beside it (I561).
     * The empty replica of a lone founder does not count, but a drive that cannot be read does. */
    bool is_member;
    /* It has founded a cluster that no other host has joined, and that has never served. */
    bool is_lone_founder;
};

/* `identity` is that of the drives, or zeros. `host_file` may be empty. */
struct host_traces host_traces_find(struct io *io, const struct node_options *options,
                                    const struct storage_identity *identity,
                                    struct slice host_file);

/* Answer host_traces_check_outdated of other hosts from the catalogs on these drives. */
void host_traces_serve(struct rpc *rpc, const struct node_options *options);
/* Whether the member has seen one of the drives opened since. One that has no catalog, or runs an
 * earlier release, has not. Fails if the member does not respond. */
enum err host_traces_check_outdated(struct io *io, const struct node_options *options,
                                    struct rpc_peer *member, bool *out_is_outdated);
