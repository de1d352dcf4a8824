/* See damage.h. */
#include "damage.h"

#include "base/codec.h"
#include "base/mem.h"

static void damage_list_walk(struct codec *codec, struct damage_list *list)
{
    codec_version(codec, 1);
    codec_count(codec, &list->count, DAMAGE_MAX, 3);
    for (uint32_t i = 0; i < list->count; i++) {
        codec_number(codec, &list->of[i].block.volume, UINT64_MAX);
        codec_number(codec, &list->of[i].block.sequence, UINT64_MAX);
        CODEC_NUMBER(codec, list->of[i].slots, UINT32_MAX);
    }
}

static uint32_t position_of(const struct damage_list *list, struct block_id block)
{
    uint32_t at = 0;
    while (at < list->count && !block_id_equal(list->of[at].block, block))
        at++;
    return at;
}

void damage_add(struct damage_list *list, struct block_id block, uint32_t slots)
{
    uint32_t at = position_of(list, block);
    if (at == DAMAGE_MAX)
        return; /* only a peer that sends more than it can hold fills the list */
    if (at == list->count)
        list->of[list->count++] = (struct damage){.block = block};
    list->of[at].slots |= slots;
}

/* Add what this host knows, one entry per block. */
static void damage_collect(const struct storage *storage, struct damage_list *list)
{
    const struct repair *repair = storage->repair;
    const struct repair_queue *queue = &storage->repair_queue;
    for (uint32_t i = 0; i < repair->unreadable_count; i++)
        damage_add(list, repair->unreadable[i], DAMAGE_UNREADABLE);
    pthread_mutex_lock(storage->mutex);
    for (uint32_t i = 0; i < queue->count; i++) {
        const struct bad_shard *bad = &queue->shards[(queue->first + i) % REPAIR_QUEUE_MAX];
        damage_add(list, bad->ref.id, 1u << bad->slot);
    }
    pthread_mutex_unlock(storage->mutex);
}

bool damage_is_known_here(const struct storage *storage)
{
    pthread_mutex_lock(storage->mutex);
    bool is_queued = storage->repair_queue.count > 0;
    pthread_mutex_unlock(storage->mutex);
    return is_queued || storage->repair->unreadable_count > 0;
}

enum err damage_encode(const struct storage *storage, struct bytes *out)
{
    struct damage_list *list = mem_new(struct damage_list);
    struct codec codec = codec_writer(out);
    damage_collect(storage, list);
    damage_list_walk(&codec, list);
    mem_free(list);
    return codec_finish(&codec, "damage list");
}

uint32_t damage_of(const struct damage_list *list, struct block_id block)
{
    uint32_t at = position_of(list, block);
    return at == list->count ? 0 : list->of[at].slots;
}

/* Not through peer_ask: this request must not change the state of any drive. */
static enum err ask_coordinator(struct io *io, const struct storage_peers *peers,
                                struct damage_list *list)
{
    struct rpc_peer *peer = peers->find(io, peers->context, peers->steward(peers->context));
    if (peer == NULL)
        return ERR_NOT_LEADER;
    struct rpc_request request = {.kind = WIRE_DAMAGE, .class = RPC_CONSENSUS};
    AUTO_VALUE(rpc_answer) answer = {0};
    TRY(rpc_call(io, peer, &request, &answer));
    struct codec codec = codec_reader(bytes_slice(&answer.head));
    damage_list_walk(&codec, list);
    enum err err = codec_finish(&codec, "damage list of the coordinator");
    if (err != OK)
        list->count = 0;
    return err;
}

enum err damage_fetch(struct io *io, const struct storage *storage, struct damage_list *list)
{
    enum err err = storage_is_steward(storage) ? OK : ask_coordinator(io, &storage->peers, list);
    damage_collect(storage, list);
    return err;
}
