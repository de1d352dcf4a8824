/* See node/purge.h. */
#include "node/purge.h"

#include "base/compare.h"
#include "node_core.h"
#include "packer.h"

enum err node_purge_request(struct io *io, struct node *node)
{
    if (node->packer != NULL)
        packer_request_purge(io, node->packer);
    return meta_purge_request(io, node_meta(node));
}

enum purge_state node_purge_state(struct io *io, struct node *node)
{
    enum purge_state packs =
        node->packer != NULL ? packer_purge_state(io, node->packer) : PURGE_DONE;
    enum purge_state replicas = PURGE_DONE;
    if (meta_purge_state(io, node_meta(node), &replicas) != OK)
        replicas = PURGE_POSTPONED;
    return MAX(packs, replicas);
}
