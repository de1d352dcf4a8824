/* See drain.h. */
#include "drain.h"

#include "hosts.h"
#include "meta/collection.h"
#include "meta/gateways.h"
#include "peer.h"
#include "placement.h"

#define ASK_NS (4 * IO_NS_PER_S) /* the gateway waits for its writers */

struct round {
    struct storage *storage;
    uint64_t volume;
    uint64_t gateway; /* for the fiber that is being started */
    enum err result;
};

static void ask_fiber(struct io *io, void *argument)
{
    struct round *round = argument;
    AUTO_VALUE(bytes) head = {.max = sizeof round->volume};
    AUTO_VALUE(rpc_answer) answer = {0};
    encode_u64(&head, round->volume);
    struct rpc_request request = {.kind = WIRE_DRAIN, .head = bytes_slice(&head)};
    (void)io_set_deadline(io, io_now_ns(io) + ASK_NS);
    enum err err = peer_ask(io, round->storage, round->gateway, &request, &answer);
    if (err != OK && err != ERR_FENCED)
        round->result = err;
}

/* All at once, because each one that has vanished takes the whole time. */
static enum err drain_gateways(struct io *io, struct storage *storage, uint64_t volume)
{
    AUTO(gateway_list) gateways = NULL;
    if (storage->peers.find == NULL)
        return OK;
    TRY(meta_gateways_list(io, storage->meta, &gateways));
    struct round round = {.storage = storage, .volume = volume};
    struct fiber_group asking;
    enum err err = OK;
    fiber_group_init(&asking);
    for (uint32_t i = 0; i < gateways->count && err == OK; i++) {
        round.gateway = gateways->of[i].id;
        if (!gateways->of[i].expired)
            err = fiber_group_spawn(io, &asking, ask_fiber, &round);
    }
    fiber_group_wait(io, &asking);
    return err != OK ? err : round.result;
}

enum err drain_volume(struct io *io, struct storage *storage, uint64_t volume, uint64_t deadline_ns,
                      bool *out_is_closed)
{
    TRY(placement_drain_volume(io, storage, volume, deadline_ns));
    TRY(hosts_drain_volume(io, storage, volume));
    TRY(drain_gateways(io, storage, volume));
    return meta_lease_close_available(io, storage->meta, volume, out_is_closed);
}
