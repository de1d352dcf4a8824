/* See peer_inventory.h. */
#include "peer_inventory.h"

enum { ASK_TIMEOUT_S = 1 };

static const struct drive_id SEPARATOR;

static void encode_ids(const struct storage *storage, bool unverified, struct bytes *out)
{
    for (uint32_t i = 0; i < atomic_load(&storage->drive_count); i++) {
        const struct drive *drive = storage->drives[i];
        const struct drive_health *health = &drive->health;
        if (!atomic_load(&health->fenced) &&
            atomic_load(unverified ? &health->is_unverified : &health->lacks_shards))
            bytes_append(out, slice_of(&drive->superblock->drive, sizeof(struct drive_id)));
    }
}

void inventory_encode(const struct storage *storage, struct bytes *out)
{
    /* In this order, because a comparison sets `lacks_shards` before it clears `is_unverified`. */
    AUTO_VALUE(bytes) unverified = {.max = out->max};
    encode_ids(storage, true, &unverified);
    encode_ids(storage, false, out);
    if (unverified.bytes == 0)
        return;
    bytes_append(out, slice_of(&SEPARATOR, sizeof SEPARATOR));
    bytes_append(out, bytes_slice(&unverified));
}

/* The offset of `id`, or the length of `ids`. */
static size_t find_id(struct slice ids, const struct drive_id *id)
{
    for (size_t at = 0; at + sizeof id->bytes <= ids.bytes; at += sizeof id->bytes) {
        if (memcmp(ids.data + at, id->bytes, sizeof id->bytes) == 0)
            return at;
    }
    return ids.bytes;
}

/* Not through peer_ask: this request must not change the state of any drive. */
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
    TRY(err);
    struct slice ids = bytes_slice(&answer.head);
    size_t separator = find_id(ids, &SEPARATOR);
    struct slice unverified = slice_skip(ids, separator);
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        struct target *target = storage->targets[i];
        if (target->host != host)
            continue;
        atomic_store(&target->told.lacks_shards, find_id(ids, &target->id) < separator);
        atomic_store(&target->told.is_unverified,
                     find_id(unverified, &target->id) < unverified.bytes);
    }
    return OK;
}

const struct target *inventory_find_unverified(const struct storage *storage)
{
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        const struct target *target = storage->targets[i];
        if (target_is_ok(target) && atomic_load(&target->health->is_unverified))
            return target;
    }
    return NULL;
}
