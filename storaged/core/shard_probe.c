/* See shard_probe.h. */
#include "shard_probe.h"

#include "base/mem.h"
#include "peer.h"
#include "runtime/deadline.h"
#include "unmapped.h"
#include "wire.h"
#include <stdlib.h>

enum { REQUEST_SHARDS_MAX = 256 };
#define ASK_NS (4 * IO_NS_PER_S)

/* Probes of one drive, or of the stand-ins of one host. */
struct question {
    const struct shard_probe *probes;
    uint32_t count;
};

static enum shard_presence find(struct io *io, struct target *target,
                                const struct shard_wanted *wanted)
{
    struct shard_state state;
    enum err err = target_is_ok(target) ? target_find(io, target, wanted, &state) : ERR_FENCED;
    return err == OK                                    ? SHARD_PRESENT
           : err == ERR_NOT_FOUND || err == ERR_CORRUPT ? SHARD_ABSENT
                                                        : SHARD_UNKNOWN;
}

enum err shard_probes_serve(struct io *io, struct storage *storage, struct slice request,
                            struct bytes *out)
{
    struct codec codec = codec_reader(request);
    uint32_t count = 0;
    codec_count(&codec, &count, REQUEST_SHARDS_MAX, sizeof(struct drive_id));
    for (uint32_t i = 0; i < count; i++) {
        struct wire_shard shard = {0};
        wire_shard_walk(&codec, &shard);
        struct target stand_in;
        unmapped_stand_in_init(&stand_in, storage, 0, &shard.drive);
        struct target *target = shard.is_unmapped ? &stand_in : targets_find(storage, &shard.drive);
        bool is_own = !codec.in.failed && target != NULL && target->host == 0;
        encode_u8(out, (uint8_t)(is_own ? find(io, target, &shard.wanted) : SHARD_UNKNOWN));
    }
    return codec_finish(&codec, "shard probe");
}

static enum err ask_peer(struct io *io, struct question *question)
{
    const struct target *target = question->probes[0].target;
    AUTO_VALUE(bytes) head = {.max = RPC_HEAD_BYTES_MAX};
    AUTO_VALUE(rpc_answer) answer = {0};
    struct codec codec = codec_writer(&head);
    codec_count(&codec, &question->count, REQUEST_SHARDS_MAX, sizeof(struct drive_id));
    for (uint32_t i = 0; i < question->count; i++)
        wire_shard_walk(&codec, &(struct wire_shard){.drive = question->probes[i].target->id,
                                                     .is_unmapped = target->is_stand_in,
                                                     .wanted = question->probes[i].wanted});
    struct rpc_request request = {
        .kind = WIRE_PROBE, .class = RPC_BULK, .head = bytes_slice(&head)};
    TRY(peer_ask(io, target->storage, target->host, &request, &answer));
    codec = codec_reader(bytes_slice(&answer.head));
    for (uint32_t i = 0; i < question->count; i++)
        CODEC_NUMBER(&codec, *question->probes[i].out_presence, SHARD_ABSENT);
    return codec_finish(&codec, "response to a shard probe");
}

static void ask(struct io *io, void *argument)
{
    struct question question = *(struct question *)argument; /* valid until the first wait */
    struct target *target = question.probes[0].target;
    SCOPED_DETACHED_TIMEOUT(io, ASK_NS);
    if (target->host != 0) {
        (void)ask_peer(io, &question); /* the presences stay unknown */
        return;
    }
    for (uint32_t i = 0; i < question.count; i++)
        *question.probes[i].out_presence =
            (uint8_t)find(io, question.probes[i].target, &question.probes[i].wanted);
}

static int compare_drives(const void *left, const void *right)
{
    const struct shard_probe *a = left;
    const struct shard_probe *b = right;
    if (a->target->is_stand_in)
        return (a->target->host > b->target->host) - (a->target->host < b->target->host);
    return memcmp(&a->target->id, &b->target->id, sizeof a->target->id);
}

void shard_probes_run(struct io *io, struct shard_probe *probes, uint32_t count)
{
    struct fiber_group askers;
    fiber_group_init(&askers);
    qsort(probes, count, sizeof *probes, compare_drives);
    for (uint32_t from = 0, to = 0; from < count; from = to) {
        while (to < count && to - from < REQUEST_SHARDS_MAX &&
               compare_drives(&probes[to], &probes[from]) == 0)
            to++;
        struct question question = {probes + from, to - from};
        if (fiber_group_spawn(io, &askers, ask, &question) != OK)
            ask(io, &question);
    }
    fiber_group_wait(io, &askers);
}
