/* See peer_inventory.h. */
#include "peer_inventory.h"

#include "base/encode.h"

enum { ASK_TIMEOUT_S = 1 };

void inventory_encode(const struct storage *storage, struct bytes *out)
{
    for (uint32_t i = 0; i < atomic_load(&storage->drive_count); i++) {
        const struct drive *drive = storage->drives[i];
        const struct drive_id *id = &drive->superblock->drive;
        bool lacks = atomic_load(&drive->health.lacks_shards);
        for (size_t at = 0; lacks && at < sizeof id->bytes; at++)
            encode_u8(out, id->bytes[at]);
    }
}

static bool lists(struct slice ids, const struct drive_id *id)
{
    for (size_t at = 0; at + sizeof id->bytes <= ids.bytes; at += sizeof id->bytes) {
        if (memcmp(ids.data + at, id->bytes, sizeof id->bytes) == 0)
            return true;
    }
    return false;
}

/* Not through peer_ask: a host of an older release does not know the request, and is not lost. */
enum err inventory_ask(struct io *io, const struct storage *storage, uint64_t host)
{
    struct rpc_peer *peer = storage->peers.find(io, storage->peers.context, host);
    if (peer == NULL)
        return ERR_FENCED;
    struct rpc_request request = {.kind = WIRE_LACKING, .class = RPC_CONSENSUS};
    AUTO_VALUE(rpc_answer) answer = {0};
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + ASK_TIMEOUT_S * IO_NS_PER_S);
    enum err err = rpc_call(io, peer, &request, &answer);
    (void)io_set_deadline(io, former_ns);
    if (err != OK && err != ERR_UNSUPPORTED)
        return err;
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        struct target *target = storage->targets[i];
        if (target->host == host)
            atomic_store(&target->told.lacks_shards,
                         err == OK && lists(bytes_slice(&answer.head), &target->id));
    }
    return OK;
}
