/* See peer.h. */
#include "peer.h"

#include "base/mem.h"
#include "rpc/congestion.h"
#include "rpc/gateway_id.h"
#include "rpc/pipeline.h"
#include "wire.h"

enum { HEAD_BYTES_MAX = 8 << 10, BODY_BYTES_MAX = 4 << 20 };
static_assert(META_KEY_BYTES_MAX + META_BUCKET_NAME_BYTES_MAX + 512 <= HEAD_BYTES_MAX);

/* A host was not reached: its drives take nothing new until it answers. From any reactor. */
static void hosts_note_lost(const struct storage *storage, uint64_t host)
{
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        struct target *target = storage->targets[i];
        if (target->host == host)
            atomic_store(&target->told.hangs, true);
    }
}

static enum err find_peer(struct io *io, const struct storage *storage, uint64_t host,
                          struct rpc_peer **out_peer)
{
    *out_peer = storage->peers.find(io, storage->peers.context, host);
    if (*out_peer != NULL)
        return OK;
    hosts_note_lost(storage, host); /* another one has its place */
    return FAIL(ERR_FENCED, "unknown cluster host");
}

static enum err map_result(const struct storage *storage, uint64_t host, enum err err)
{
    if (err != ERR_CLOSED && err != ERR_STARTING)
        return err;
    hosts_note_lost(storage, host);
    return ERR_FENCED;
}

enum err peer_ask(struct io *io, const struct storage *storage, uint64_t host,
                  const struct rpc_request *request, struct rpc_answer *answer)
{
    const struct storage_peers *peers = &storage->peers;
    if (node_id_is_gateway(host)) {
        enum err err = peers->call_gateway(io, peers->context, host, request, answer);
        return err == ERR_CLOSED || err == ERR_STARTING ? ERR_FENCED : err;
    }
    struct rpc_peer *peer = NULL;
    TRY(find_peer(io, storage, host, &peer));
    return map_result(storage, host, rpc_call(io, peer, request, answer));
}

static enum err ask(struct io *io, const struct target *target, const struct rpc_request *request,
                    struct rpc_answer *answer)
{
    return peer_ask(io, target->storage, target->host, request, answer);
}

bool peer_is_congested(struct io *io, const struct storage *storage, uint64_t host)
{
    const struct storage_peers *peers = &storage->peers;
    const struct rpc_peer *peer = host != 0 ? peers->find(io, peers->context, host) : NULL;
    return peer != NULL && rpc_peer_is_congested(io, peer);
}

/* --- reading --- */

static void write_shard(const struct target *target, const struct shard_wanted *wanted,
                        uint32_t offset, uint32_t bytes, struct bytes *out)
{
    struct wire_shard shard = {.drive = target->id,
                               .wanted = *wanted,
                               .offset = offset,
                               .bytes = bytes,
                               .is_unmapped = target->is_stand_in};
    struct codec codec = codec_writer(out);
    wire_shard_walk(&codec, &shard);
}

/* Also of an answer that is an error. */
static enum err read_state(const struct rpc_answer *answer, struct shard_state *out_state)
{
    if (!answer->handled && answer->head.bytes == 0)
        return OK;
    struct codec codec = codec_reader(bytes_slice(&answer->head));
    wire_state_walk(&codec, out_state);
    return codec_finish(&codec, "shard state");
}

enum err peer_find(struct io *io, struct target *target, const struct shard_wanted *wanted,
                   bool checks, struct shard_state *out_state)
{
    AUTO_VALUE(bytes) head = {.max = HEAD_BYTES_MAX};
    AUTO_VALUE(rpc_answer) answer = {0};
    write_shard(target, wanted, 0, 0, &head);
    struct rpc_request request = {
        .kind = checks ? WIRE_CHECK : WIRE_FIND, .class = RPC_BULK, .head = bytes_slice(&head)};
    enum err err = ask(io, target, &request, &answer);
    if (err == OK || answer.handled)
        TRY(read_state(&answer, out_state));
    return err;
}

enum err peer_identify(struct io *io, struct target *target, const struct shard_wanted *wanted,
                       struct shard_origin *out_origin)
{
    struct wire_origin origin = {0};
    AUTO_VALUE(bytes) head = {.max = HEAD_BYTES_MAX};
    AUTO_VALUE(rpc_answer) answer = {0};
    write_shard(target, wanted, 0, 0, &head);
    struct rpc_request request = {
        .kind = WIRE_IDENTIFY, .class = RPC_BULK, .head = bytes_slice(&head)};
    TRY(ask(io, target, &request, &answer));
    struct codec codec = codec_reader(bytes_slice(&answer.head));
    wire_origin_walk(&codec, &origin);
    TRY(codec_finish(&codec, "shard origin"));
    out_origin->memory = record_copy_hint(&origin.hint, &out_origin->hint);
    out_origin->payload_hash = origin.payload_hash;
    return OK;
}

enum err peer_read(struct io *io, struct target *target, const struct shard_wanted *wanted,
                   uint32_t offset, uint32_t bytes, struct buf_pool *pool,
                   struct shard_piece *out_piece)
{
    AUTO_VALUE(bytes) head = {.max = HEAD_BYTES_MAX};
    AUTO_VALUE(rpc_answer) answer = {0};
    AUTO(buf) buf = NULL;
    struct shard_state state = {0};
    TRY(buf_pool_get(pool, bytes, &buf));
    write_shard(target, wanted, offset, bytes, &head);
    struct rpc_request request = {.kind = WIRE_READ,
                                  .class = RPC_BULK,
                                  .head = bytes_slice(&head),
                                  .into = {.buf = buf, .bytes = bytes}};
    TRY(ask(io, target, &request, &answer));
    TRY(read_state(&answer, &state));
    if (answer.body.bytes != bytes)
        return FAIL(ERR_CORRUPT, "remote shard has the wrong length bytes=%zu", answer.body.bytes);
    *out_piece = (struct shard_piece){.buf = TAKE(buf), .state = state};
    return OK;
}

/* --- writing: the last part that came waits, so that a short shard is one request --- */

/* A part that has left this process, so that it holds no buffer, and is not answered yet. */
struct sent_part {
    struct rpc_pending *call;
    uint32_t window_bytes; /* that it uses */
};

struct peer_writer {
    struct target *target;
    struct wire_write write;
    uint8_t *hint_memory;
    struct io_part waiting; /* buffer referenced */
    struct hash128 hash;
    uint32_t answered; /* parts; `sent` has those from here to write.part */
    struct sent_part sent[WIRE_WINDOW_PARTS_MAX];
};

struct peer_writer *peer_writer_new(struct io *io, struct target *target,
                                    const struct shard_options *options)
{
    struct peer_writer *writer = mem_new(struct peer_writer);
    writer->target = target;
    writer->write = (struct wire_write){.drive = target->id, .options = *options};
    io_random(io, &writer->write.writer, sizeof writer->write.writer);
    writer->hint_memory = record_copy_hint(options->hint, &writer->write.hint);
    return writer;
}

static void drop_waiting(struct peer_writer *writer)
{
    if (writer->waiting.buf != NULL)
        buf_unref(TAKE(writer->waiting.buf));
    writer->waiting = (struct io_part){0};
}

static uint32_t unanswered(const struct peer_writer *writer)
{
    return writer->write.part - writer->answered;
}

static struct sent_part *oldest_part(struct peer_writer *writer)
{
    assert(unanswered(writer) > 0);
    return &writer->sent[writer->answered % WIRE_WINDOW_PARTS_MAX];
}

static void drop_oldest(struct peer_writer *writer)
{
    struct sent_part *part = oldest_part(writer);
    rpc_pending_free(part->call);
    atomic_fetch_sub(&writer->target->window_used_bytes, part->window_bytes);
    writer->answered++;
}

static enum err await_oldest(struct io *io, struct peer_writer *writer)
{
    struct target *target = writer->target;
    AUTO_VALUE(rpc_answer) answer = {0};
    enum err err = rpc_pending_wait(io, oldest_part(writer)->call, &answer);
    drop_oldest(writer);
    if (err != OK) {
        atomic_store(&target->window_bytes, 0);
        return map_result(target->storage, target->host, err);
    }
    struct decoder decoder = decoder_of(bytes_slice(&answer.head));
    if (writer->write.last && unanswered(writer) == 0)
        decode_copy(&decoder, &writer->hash, sizeof writer->hash);
    else
        atomic_store(&target->window_bytes, answer.head.bytes > 0 ? decode_u32(&decoder) : 0);
    return decode_finish(&decoder, "shard write response");
}

static enum err await_all(struct io *io, struct peer_writer *writer)
{
    while (unanswered(writer) > 0)
        TRY(await_oldest(io, writer));
    return OK;
}

/* Reactors that race here can exceed the window by one part each. */
static bool fits_window(const struct peer_writer *writer, uint32_t bytes)
{
    const struct target *target = writer->target;
    return unanswered(writer) < WIRE_WINDOW_PARTS_MAX &&
           atomic_load(&target->window_used_bytes) + bytes <= atomic_load(&target->window_bytes);
}

static enum err send_part(struct io *io, struct peer_writer *writer, bool is_last)
{
    struct target *target = writer->target;
    struct rpc_peer *peer = NULL;
    /* Even an empty part occupies a fiber of the other host. */
    uint32_t bytes =
        writer->waiting.bytes > RPC_CHUNK_BYTES ? (uint32_t)writer->waiting.bytes : RPC_CHUNK_BYTES;
    while (unanswered(writer) > 0 &&
           (rpc_pending_is_done(oldest_part(writer)->call) || !fits_window(writer, bytes)))
        TRY(await_oldest(io, writer));
    TRY(find_peer(io, target->storage, target->host, &peer));
    AUTO_VALUE(bytes) head = {.max = HEAD_BYTES_MAX};
    struct codec codec = codec_writer(&head);
    writer->write.last = is_last;
    wire_write_walk(&codec, &writer->write);
    struct rpc_request request = {
        .kind = WIRE_WRITE, .class = RPC_BULK, .head = bytes_slice(&head), .body = writer->waiting};
    struct sent_part *part = &writer->sent[writer->write.part % WIRE_WINDOW_PARTS_MAX];
    part->window_bytes = unanswered(writer) > 0 ? bytes : 0;
    atomic_fetch_add(&target->window_used_bytes, part->window_bytes);
    bool is_only_part = is_last && writer->write.part == 0;
    part->call = rpc_call_begin(io, peer, &request, !is_only_part);
    writer->write.part++;
    drop_waiting(writer);
    return rpc_pending_is_done(part->call) ? await_all(io, writer) : OK;
}

enum err peer_writer_append(struct io *io, struct peer_writer *writer, struct buf *buf,
                            size_t offset, size_t bytes)
{
    while (bytes > 0) {
        if (writer->waiting.buf != NULL)
            TRY(send_part(io, writer, false));
        size_t taken = bytes < BODY_BYTES_MAX ? bytes : BODY_BYTES_MAX;
        writer->waiting = (struct io_part){.buf = buf_ref(buf), .offset = offset, .bytes = taken};
        offset += taken;
        bytes -= taken;
    }
    return OK;
}

enum err peer_writer_flush(struct io *io, struct peer_writer *writer)
{
    const struct shard_options *options = &writer->write.options;
    bool is_due = writer->waiting.bytes >= options->geometry.unit_bytes &&
                  writer->waiting.bytes != options->payload_bytes_expected;
    return is_due ? send_part(io, writer, false) : OK;
}

/* The keepalive is the next part, which may be empty. Before the first part the host has nothing to
 * lose. */
enum err peer_writer_keep_open(struct io *io, struct peer_writer *writer)
{
    if (writer->write.part > 0)
        TRY(send_part(io, writer, false));
    return await_all(io, writer);
}

enum err peer_writer_finish(struct io *io, struct peer_writer *writer, uint32_t block_bytes)
{
    writer->write.block_bytes = block_bytes;
    TRY(send_part(io, writer, true));
    return await_all(io, writer);
}

struct hash128 peer_writer_hash(const struct peer_writer *writer)
{
    return writer->hash;
}

void peer_writer_free(struct peer_writer *writer)
{
    drop_waiting(writer);
    while (unanswered(writer) > 0)
        drop_oldest(writer);
    mem_free(writer->hint_memory);
    mem_free(writer);
}

/* --- deleting --- */

enum err peer_punch(struct io *io, struct target *target, const struct shard_key *keys,
                    uint32_t count)
{
    struct wire_keys *wire = mem_new(struct wire_keys);
    AUTO_VALUE(bytes) head = {.max = RPC_HEAD_BYTES_MAX};
    AUTO_VALUE(rpc_answer) answer = {0};
    wire->drive = target->id;
    wire->count = count;
    memcpy(wire->keys, keys, count * sizeof *keys);
    struct codec codec = codec_writer(&head);
    wire_keys_walk(&codec, wire);
    mem_free(wire);
    struct rpc_request request = {
        .kind = WIRE_PUNCH, .class = RPC_BULK, .head = bytes_slice(&head)};
    return ask(io, target, &request, &answer);
}
