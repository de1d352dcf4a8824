/* The queue of a connection and what makes one send of many frames. */
#include "sender.h"
#include "base/crc.h"
#include "base/mem.h"
#include "calls.h"
#include "runtime/watchdog.h"
#include <assert.h>

enum {
    COPIED_BYTES_MAX = 2 << 10, /* pieces up to this size are copied next to each other */
    COPIES_BYTES = 16 << 10,
    PIECE_BYTES_MAX = 1 << 20, /* of a body that are sent at once */
    HOME_POLL_MS = 50,
};
/* Short, because hosts that disagree for five seconds on who is online report a broken link. */
#define HOME_DELAY_NS_MAX IO_NS_PER_S

/* One send: frames from the queue until there are none, or it is full. */
struct batch {
    struct slice parts[STREAM_PARTS_MAX];
    unsigned part_count;
    size_t copied_bytes;
    size_t bytes;
    uint8_t copies[COPIES_BYTES];
};
DEFINE_AUTO(batch, mem_free)

/* --- the queue --- */

void sender_init(struct sender *sender, enum frame_type beat, uint64_t stall_ns)
{
    *sender = (struct sender){.beat = beat, .stall_ns = stall_ns};
    list_init(&sender->queue);
    list_init(&sender->leaving);
    signal_init(&sender->work);
    signal_init(&sender->left);
}

struct outgoing *outgoing_new(const struct frame *frame, struct slice head, struct io_part body)
{
    assert(head.bytes <= RPC_HEAD_BYTES_MAX);
    assert(body.bytes <= RPC_BODY_BYTES_MAX);
    struct outgoing *outgoing = mem_alloc(sizeof *outgoing + head.bytes);
    outgoing->frame = *frame;
    outgoing->frame.head_bytes = (uint32_t)head.bytes;
    outgoing->frame.body_bytes = (uint32_t)body.bytes;
    if (head.bytes > 0)
        memcpy(outgoing->head, head.data, head.bytes);
    if (body.bytes > 0) {
        assert(body.offset + body.bytes <= body.buf->capacity);
        outgoing->body = body;
        (void)buf_ref(body.buf);
    }
    return outgoing;
}

static size_t payload_bytes(const struct outgoing *outgoing)
{
    return (size_t)outgoing->frame.head_bytes + outgoing->frame.body_bytes;
}

static void drop(struct sender *sender, struct list *list, struct outgoing *outgoing)
{
    list_remove(list, &outgoing->node);
    sender->bytes -= payload_bytes(outgoing);
    if (outgoing->body.buf != NULL)
        buf_unref(outgoing->body.buf);
    mem_free(outgoing);
}

static void drop_all(struct sender *sender, struct list *list)
{
    LIST_EACH(struct outgoing, outgoing, list, node)
    drop(sender, list, outgoing);
}

void sender_deinit(struct sender *sender)
{
    drop_all(sender, &sender->queue);
    drop_all(sender, &sender->leaving);
    assert(sender->bytes == 0);
}

void sender_put(struct io *io, struct sender *sender, struct outgoing *outgoing)
{
    list_push_back(&sender->queue, &outgoing->node);
    sender->bytes += payload_bytes(outgoing);
    if (sender->ended)
        drop(sender, &sender->queue, outgoing);
    else
        signal_wake_one(io, &sender->work);
}

unsigned sender_count(const struct sender *sender)
{
    return sender->queue.count + sender->leaving.count;
}

void sender_withdraw(struct sender *sender, uint64_t call_id)
{
    LIST_EACH(struct outgoing, outgoing, &sender->queue, node)
    {
        if (outgoing->frame.type != FRAME_REQUEST || outgoing->frame.call_id != call_id)
            continue;
        drop(sender, &sender->queue, outgoing);
        break;
    }
}

void sender_finish(struct io *io, struct sender *sender)
{
    sender->finishing = true;
    signal_wake_one(io, &sender->work);
}

void sender_end(struct io *io, struct sender *sender)
{
    sender->ended = true;
    drop_all(sender, &sender->queue);
    signal_wake_one(io, &sender->work);
    signal_wake_all(io, &sender->left);
}

/* --- sending --- */

static enum err flush(struct io *io, struct sender *sender, struct link *link, struct batch *batch)
{
    if (batch->part_count == 0)
        return OK;
    (void)io_set_deadline(io, io_now_ns(io) + sender->stall_ns);
    TRY(link_send(io, link, batch->parts, batch->part_count));
    batch->part_count = 0;
    batch->copied_bytes = 0;
    batch->bytes = 0;
    return OK;
}

static void add_copy(struct batch *batch, struct slice piece)
{
    uint8_t *at = batch->copies + batch->copied_bytes;
    memcpy(at, piece.data, piece.bytes);
    batch->copied_bytes += piece.bytes;
    struct slice *last = &batch->parts[batch->part_count - (batch->part_count > 0)];
    if (batch->part_count > 0 && last->data + last->bytes == at)
        last->bytes += piece.bytes;
    else
        batch->parts[batch->part_count++] = slice_of(at, piece.bytes);
}

/* Put a piece behind what the batch has; send that first when there is no room. */
static enum err add(struct io *io, struct sender *sender, struct link *link, struct batch *batch,
                    struct slice piece)
{
    bool is_short = piece.bytes <= COPIED_BYTES_MAX;
    if (piece.bytes == 0)
        return OK;
    if (batch->part_count == STREAM_PARTS_MAX || batch->bytes >= PIECE_BYTES_MAX ||
        (is_short && batch->copied_bytes + piece.bytes > COPIES_BYTES))
        TRY(flush(io, sender, link, batch));
    if (is_short)
        add_copy(batch, piece);
    else
        batch->parts[batch->part_count++] = piece;
    batch->bytes += piece.bytes;
    return OK;
}

static uint32_t budget_ms(struct io *io, uint64_t deadline_ns)
{
    uint64_t now_ns = io_now_ns(io);
    uint64_t left_ms = deadline_ns <= now_ns ? 0 : (deadline_ns - now_ns) / IO_NS_PER_MS + 1;
    return left_ms > UINT32_MAX ? UINT32_MAX : (uint32_t)left_ms;
}

static enum err add_frame(struct io *io, struct sender *sender, struct link *link,
                          struct batch *batch, struct outgoing *outgoing)
{
    struct frame frame = outgoing->frame;
    struct slice head = slice_of(outgoing->head, frame.head_bytes);
    struct slice body = {0};
    if (frame.body_bytes > 0)
        body = buf_slice(outgoing->body.buf, outgoing->body.offset, outgoing->body.bytes);
    if (outgoing->deadline_ns != 0)
        frame.budget_ms = budget_ms(io, outgoing->deadline_ns);
    uint32_t head_crc = crc32c_update(0, head);
    frame.payload_crc = outgoing->has_body_crc
                            ? crc32c_combine(head_crc, outgoing->body_crc, body.bytes)
                            : crc32c_update(head_crc, body);
    uint8_t header[FRAME_HEADER_BYTES];
    frame_encode(&frame, header);
    TRY(add(io, sender, link, batch, slice_of(header, sizeof header)));
    TRY(add(io, sender, link, batch, head));
    for (; body.bytes > 0; body = slice_skip(body, PIECE_BYTES_MAX))
        TRY(add(io, sender, link, batch, slice_first(body, PIECE_BYTES_MAX)));
    return OK;
}

/* Everything that waits now and comes meanwhile. */
static enum err send_queue(struct io *io, struct sender *sender, struct link *link,
                           struct batch *batch)
{
    while (!list_empty(&sender->queue)) {
        struct list_node *node = list_pop_front(&sender->queue);
        list_push_back(&sender->leaving, node);
        TRY(add_frame(io, sender, link, batch, CONTAINER_OF(node, struct outgoing, node)));
        if (!list_empty(&sender->queue) && batch->bytes < PIECE_BYTES_MAX)
            continue;
        TRY(flush(io, sender, link, batch));
        LIST_EACH(struct outgoing, outgoing, &sender->leaving, node)
        {
            if (outgoing->calls != NULL)
                calls_note_sent(io, outgoing->calls, outgoing->frame.call_id);
            drop(sender, &sender->leaving, outgoing);
        }
        signal_wake_all(io, &sender->left);
    }
    return OK;
}

/* Ahead of what waits: its way and back is measured. */
static void put_beat(struct io *io, struct sender *sender)
{
    struct frame frame = {.type = sender->beat};
    if (sender->beat == FRAME_PING)
        frame.call_id = io_now_ns(io);
    struct outgoing *outgoing = outgoing_new(&frame, (struct slice){0}, (struct io_part){0});
    list_push_front(&sender->queue, &outgoing->node);
}

enum err sender_run(struct io *io, struct sender *sender, struct link *link)
{
    AUTO(batch) batch = mem_new(struct batch);
    uint64_t beat_ns = io_now_ns(io);
    while (!sender->ended) {
        if (sender->home != NULL && io_reactor_delay_ns(io, sender->home) > HOME_DELAY_NS_MAX) {
            TRY(io_sleep_ms(io, HOME_POLL_MS));
            continue;
        }
        if (io_now_ns(io) >= beat_ns) {
            if (sender->before_beat != NULL)
                sender->before_beat(sender, io_now_ns(io));
            put_beat(io, sender);
            beat_ns = io_now_ns(io) + BEAT_MS * IO_NS_PER_MS;
        }
        TRY(send_queue(io, sender, link, batch));
        if (sender->finishing)
            return OK;
        enum err result = signal_wait(io, &sender->work, beat_ns);
        if (result != OK && result != ERR_TIMEOUT)
            return result;
    }
    return ERR_CLOSED;
}
