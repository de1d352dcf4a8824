/* See group_envelope.h. */
#include "group_envelope.h"

#include "base/mem.h"
#include "group_ranges.h"
#include "runtime/visit.h"

#include <inttypes.h>

enum { ENVELOPE_BYTES_MAX = 1 + 10, BATCH_DELAY_MS = 1 };
static_assert(RANGE_HEARTBEATS_MAX * (RANGE_HEARTBEAT_BYTES_MAX + 32) < META_REQUEST_BYTES_MAX);

/* --- encoding --- */

static struct bytes seal(uint64_t group, struct slice content)
{
    struct bytes out = {.max = ENVELOPE_BYTES_MAX + content.bytes};
    encode_u8(&out, ENVELOPE_VERSION);
    encode_varint(&out, group);
    encode_raw(&out, content);
    return out;
}

bool group_envelope_open(struct slice input, uint64_t *out_group, struct slice *out_content)
{
    if (input.bytes == 0 || input.data[0] != ENVELOPE_VERSION)
        return false;
    struct decoder decoder = decoder_of(slice_skip(input, 1));
    uint64_t group = decode_varint(&decoder);
    if (decoder.failed || group <= META_ROOT_GROUP)
        return false;
    *out_group = group;
    *out_content = decoder.rest;
    return true;
}

void range_heartbeats_walk(struct codec *codec, struct range_heartbeats *heartbeats)
{
    codec_count(codec, &heartbeats->count, RANGE_HEARTBEATS_MAX, 2);
    for (uint32_t i = 0; i < heartbeats->count; i++) {
        codec_number(codec, &heartbeats->of[i].group, UINT64_MAX);
        codec_slice(codec, &heartbeats->of[i].bytes, RANGE_HEARTBEAT_BYTES_MAX);
        if (codec_reading(codec) && heartbeats->of[i].group <= META_ROOT_GROUP)
            codec_fail(codec);
    }
}

/* --- sending heartbeats --- */

/* The first caller sends it for all. A caller can give up at any time, so the batch owns copies of
 * the requests, and the last one to leave frees it. */
struct heartbeat_batch {
    struct list_node node; /* in `batches` while it takes more */
    uint64_t host;
    uint32_t callers;
    struct range_heartbeats requests, replies;
    struct remote_answer answer;
    bool has_ended;
    enum err err;
    struct signal ended;
};

static struct heartbeat_batch *open_batch(struct group_ranges *ranges, uint64_t host)
{
    LIST_EACH(struct heartbeat_batch, batch, &ranges->batches, node)
    {
        if (batch->host == host && batch->requests.count < RANGE_HEARTBEATS_MAX)
            return batch;
    }
    struct heartbeat_batch *batch = mem_new(struct heartbeat_batch);
    batch->host = host;
    signal_init(&batch->ended);
    list_push_back(&ranges->batches, &batch->node);
    return batch;
}

static void leave_batch(struct heartbeat_batch *batch)
{
    if (--batch->callers > 0)
        return;
    for (uint32_t i = 0; i < batch->requests.count; i++)
        mem_free((void *)(uintptr_t)batch->requests.of[i].bytes.data);
    remote_answer_deinit(&batch->answer);
    mem_free(batch);
}

static enum err send_batch(struct io *io, struct group_ranges *ranges,
                           struct heartbeat_batch *batch)
{
    enum err err = io_sleep_ms(io, BATCH_DELAY_MS);
    list_remove(&ranges->batches, &batch->node);
    TRY(err);
    AUTO_VALUE(bytes) fields = {.max = META_REQUEST_BYTES_MAX};
    struct codec writer = codec_writer(&fields);
    range_heartbeats_walk(&writer, &batch->requests);
    TRY(group_ask(io, ranges->root, batch->host, REMOTE_RANGE_HEARTBEATS, bytes_slice(&fields),
                  &batch->answer));
    if (batch->answer.verdict != OK)
        return ERR_CLOSED;
    struct codec reader = codec_reader(bytes_slice(&batch->answer.fields));
    range_heartbeats_walk(&reader, &batch->replies);
    return codec_finish(&reader, "range heartbeats");
}

static enum err take_reply(const struct heartbeat_batch *batch, uint32_t at,
                           struct bytes *out_reply)
{
    TRY(batch->err);
    if (at >= batch->replies.count || batch->replies.of[at].group != batch->requests.of[at].group)
        return FAIL(ERR_CORRUPT, "heartbeat replies do not match host=%016" PRIx64, batch->host);
    if (batch->replies.of[at].bytes.bytes == 0)
        return ERR_CLOSED;
    bytes_append(out_reply, batch->replies.of[at].bytes);
    return OK;
}

struct heartbeat_call {
    const struct range_group *range;
    uint64_t host;
    struct slice request;
    struct bytes *reply;
};

/* On the root's home, where the heartbeats of all reactors meet. */
static enum err call_in_batch(struct io *io, void *argument)
{
    const struct heartbeat_call *call = argument;
    const struct range_group *range = call->range;
    struct slice request = call->request;
    struct heartbeat_batch *batch = open_batch(range->ranges, call->host);
    uint32_t at = batch->requests.count++;
    batch->callers++;
    batch->requests.of[at].group = range->id;
    batch->requests.of[at].bytes = slice_of(mem_copy(request.data, request.bytes), request.bytes);
    if (at == 0) {
        batch->err = send_batch(io, range->ranges, batch);
        batch->has_ended = true;
        signal_wake_all(io, &batch->ended);
    }
    enum err err = OK;
    while (err == OK && !batch->has_ended)
        err = signal_wait(io, &batch->ended, 0);
    if (err == OK)
        err = take_reply(batch, at, call->reply);
    leave_batch(batch);
    return err;
}

/* --- the peers of a range --- */

static const struct meta_peers *root_peers(const struct range_group *range)
{
    return &range->ranges->root->peers;
}

static uint32_t list_hosts(struct io *io, void *context, uint64_t out_hosts[META_HOSTS_MAX])
{
    const struct meta_peers *peers = root_peers(context);
    return peers->hosts(io, peers->context, out_hosts);
}

static void send_message(struct io *io, void *context, uint64_t to_host, struct slice message)
{
    const struct range_group *range = context;
    const struct meta_peers *peers = root_peers(range);
    AUTO_VALUE(bytes) sealed = seal(range->id, message);
    peers->send(io, peers->context, to_host, bytes_slice(&sealed));
}

static enum err call(struct io *io, void *context, uint64_t to_host, struct slice request,
                     struct bytes *out_reply)
{
    const struct range_group *range = context;
    const struct meta_peers *peers = root_peers(range);
    if (remote_request_is(request, REMOTE_HEARTBEAT))
        return io_visit(io, range->ranges->root->home, call_in_batch,
                        &(struct heartbeat_call){range, to_host, request, out_reply});
    AUTO_VALUE(bytes) sealed = seal(range->id, request);
    if (sealed.bytes > META_REQUEST_BYTES_MAX)
        return FAIL(ERR_LIMIT, "request too large bytes=%zu", sealed.bytes);
    return peers->call(io, peers->context, to_host, bytes_slice(&sealed), out_reply);
}

static void attach(struct io *io, void *context, struct meta_group *group)
{
    struct range_group *range = context;
    range->is_attached = group != NULL;
    if (group == NULL)
        fiber_group_wait(io, &range->serving);
}

struct meta_peers group_envelope_peers(struct range_group *range)
{
    const struct meta_peers *peers = root_peers(range);
    if (peers->call == NULL)
        return (struct meta_peers){0};
    return (struct meta_peers){.own_host = peers->own_host,
                               .hosts = list_hosts,
                               .send = send_message,
                               .call = call,
                               .attach = attach,
                               .context = range};
}
