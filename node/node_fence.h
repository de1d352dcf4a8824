/* Fences a node whose metadata was superseded by a forced recovery (meta/incarnation.h).
 *
 * A node runs under one incarnation from its start to its stop, because its leases, sessions and
 * caches all belong to that history. When it learns of a newer one, from a handshake or from a
 * drive that returns, it stops its replicas at once and must be started again (I34). Everything is
 * called on reactor 0. */
#pragma once
#include "cluster/cluster.h"
#include "node/node.h"
#include "runtime/sync.h"

#include <stdatomic.h>

struct node_fence {
    struct meta_incarnation own;    /* what this run shows to other hosts */
    struct meta_incarnation newest; /* that it knows of: `own`, unless superseded */
    _Atomic bool superseded;
    uint32_t stored_format_version;  /* until the storage is open */
    uint64_t conflict_until_ns;      /* a host of an independent recovery was met a moment ago */
    uint64_t met[CLUSTER_HOSTS_MAX]; /* see node_fence_has_met */
    uint32_t met_count;
    bool has_met_old_member; /* it was refused, and these drives are below the floor too */
    /* Each is set only while it may be used. */
    struct fiber *starter; /* is canceled: it may wait for hosts that it will never meet */
    struct storage *storage;
    struct meta_group *group;
    struct fiber_group writers;
};

/* `known`: what an earlier run in this process learned. */
void node_fence_init(struct node_fence *fence, const struct meta_incarnation *known);
/* Before the first handshake: take what the drives of this cluster say. Errors as
 * meta_incarnation_load. */
enum err node_fence_load(struct io *io, struct node_fence *fence,
                         const struct node_options *options, const uint8_t cluster_id[16]);
/* For cluster_options.admit; the context is the fence. */
cluster_admit_fn node_fence_admit;
/* Likewise, for a process without a fence: refuses only releases below the floor. No context. */
cluster_admit_fn node_fence_admit_release;
/* Whether a member of this incarnation or an earlier one has made a handshake in this run. The
 * context is the fence. */
bool node_fence_has_met(const void *context, uint64_t host);
/* Stop serving, and record the newer incarnation on the drives. */
void node_fence_give_way(struct io *io, struct node_fence *fence,
                         const struct meta_incarnation *newer);
/* Before the storage and the metadata stop. */
void node_fence_leave(struct io *io, struct node_fence *fence);
