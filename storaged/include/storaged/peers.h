/* The drives of the other hosts of a cluster: the shards of a block lie on several of them. Hosts
 * ask each other over rpc/rpc.h. */
#pragma once
#include "meta/types.h"
#include "rpc/rpc.h"

struct storage_service;

/* Answers other hosts, with ERR_CLOSED while there is no storage. */
struct storage_service *storage_service_new(struct io *io, struct rpc *rpc);
/* After storage_stop and rpc_free. */
void storage_service_free(struct storage_service *service);

enum { STORAGE_HOST_NAME_BYTES = 264 };

/* For struct storage_options. */
struct storage_peers {
    struct storage_service *service;
    /* NULL: no such host. The peer is good until the caller's next wait, and a call that begins
     * before it may wait. From any reactor. */
    struct rpc_peer *(*find)(struct io *io, void *context, uint64_t host);
    /* The ids of the other members; returns their number. */
    uint32_t (*list)(struct io *io, void *context, uint64_t out_hosts[META_HOSTS_MAX]);
    /* How people know the host, for logs. NULL: by its number. */
    void (*name)(void *context, uint64_t host, char out[STORAGE_HOST_NAME_BYTES]);
    /* The host that looks after the drives of all: the one whose metadata leads. 0: none. From any
     * reactor. */
    uint64_t (*steward)(void *context);
    /* A digest of each host's drives replaces most polls; see
     * connections_announce and connections_digest. On the home reactor. NULL: there are none. */
    void (*announce)(void *context, uint64_t digest);
    uint64_t (*digest)(struct io *io, void *context, uint64_t host);
    /* As rpc_relay_call, to a gateway. From the home reactor. */
    enum err (*call_gateway)(struct io *io, void *context, uint64_t gateway,
                             const struct rpc_request *request, struct rpc_answer *out_answer);
    void *context;
    uint32_t hosts_min; /* the first volume waits for the drives of so many hosts */
};
