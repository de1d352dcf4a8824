/* Answers find their callers. A caller may leave at any wait of the reader, so it is looked up
 * again after each. */
#include "calls.h"
#include <assert.h>
#include <stdio.h>

void calls_init(struct calls *calls)
{
    *calls = (struct calls){0};
    for (unsigned i = 0; i < CALLS_BUCKETS; i++)
        list_init(&calls->buckets[i]);
}

static struct list *bucket_of(struct calls *calls, uint64_t id)
{
    return &calls->buckets[id % CALLS_BUCKETS];
}

void calls_add(struct calls *calls, struct call *call)
{
    call->id = ++calls->last_id;
    calls->count++;
    list_push_back(bucket_of(calls, call->id), &call->node);
}

void calls_remove(struct calls *calls, struct call *call)
{
    assert(!call->done);
    list_remove(bucket_of(calls, call->id), &call->node);
    calls->count--;
}

static struct call *find(struct calls *calls, uint64_t id)
{
    LIST_EACH(struct call, call, bucket_of(calls, id), node)
    if (call->id == id)
        return call;
    return NULL;
}

static void end(struct io *io, struct calls *calls, struct call *call, enum err result)
{
    calls_remove(calls, call);
    call->done = true;
    call->result = result;
    if (call->fiber != NULL)
        io_wake(io, call->fiber);
}

void calls_note_sent(struct io *io, struct calls *calls, uint64_t id)
{
    struct call *call = find(calls, id);
    if (call == NULL || !call->awaits_send)
        return;
    call->awaits_send = false;
    io_wake(io, call->fiber);
}

void calls_end(struct io *io, struct calls *calls, enum err result)
{
    for (unsigned i = 0; i < CALLS_BUCKETS; i++)
        LIST_EACH(struct call, call, &calls->buckets[i], node)
    end(io, calls, call, result);
}

/* Where the body goes: nowhere (out_part->buf is NULL) when nobody wants it or there is no
 * place. */
static enum err find_place(const struct call *call, size_t bytes, struct buf_pool *pool,
                           struct io_part *out_part)
{
    if (call == NULL || call->answer == NULL || bytes == 0)
        return OK;
    struct buf *buf = NULL;
    if (call->into.buf != NULL) {
        if (bytes > call->into.bytes)
            return FAIL(ERR_LIMIT, "response exceeds its buffer bytes=%zu", bytes);
        buf = buf_ref(call->into.buf);
    } else if (pool == NULL) {
        buf = buf_new(bytes);
    } else {
        TRY(buf_pool_get(pool, bytes, &buf));
    }
    size_t offset = call->into.buf == NULL ? 0 : call->into.offset;
    *out_part = (struct io_part){.buf = buf, .offset = offset, .bytes = bytes};
    return OK;
}

static enum err read_payload(struct io *io, struct receiver *receiver, const struct frame *frame,
                             struct rpc_answer *answer)
{
    uint32_t crc = 0;
    uint8_t *head = frame->head_bytes == 0 ? NULL : bytes_extend(&answer->head, frame->head_bytes);
    uint8_t *body = answer->body.buf == NULL ? NULL : answer->body.buf->data + answer->body.offset;
    TRY(receiver_take(io, receiver, head, frame->head_bytes, &crc));
    TRY(receiver_take(io, receiver, body, frame->body_bytes, &crc));
    return crc == frame->payload_crc ? OK : FAIL(ERR_CORRUPT, "frame checksum mismatch");
}

enum err calls_read_answer(struct io *io, struct calls *calls, struct receiver *receiver,
                           const struct frame *frame, struct buf_pool *pool)
{
    AUTO_VALUE(rpc_answer) answer = {.head.max = RPC_HEAD_BYTES_MAX};
    enum err trouble =
        find_place(find(calls, frame->call_id), frame->body_bytes, pool, &answer.body);
    TRY(read_payload(io, receiver, frame, &answer));
    struct call *call = find(calls, frame->call_id);
    if (call == NULL)
        return OK;
    answer.handled = frame->type == FRAME_ANSWER && trouble == OK;
    if (call->answer != NULL && answer.handled) {
        *call->answer = answer;
        answer = (struct rpc_answer){0};
    }
    enum err result = (enum err)frame->result;
    if (frame->type == FRAME_REJECTION && result == FRAME_NO_HANDLER)
        result = ERR_STARTING;
    end(io, calls, call, trouble != OK ? trouble : result);
    return OK;
}

enum err calls_read_cause(struct io *io, struct calls *calls, struct receiver *receiver,
                          const struct frame *frame)
{
    AUTO_VALUE(rpc_answer) payload = {.head.max = RPC_HEAD_BYTES_MAX};
    TRY(read_payload(io, receiver, frame, &payload));
    struct call *call = find(calls, frame->call_id);
    if (call != NULL && payload.head.bytes > 0)
        (void)snprintf(call->cause.text, CAUSE_BYTES, "%.*s",
                       SLICE_PRINT(bytes_slice(&payload.head))); /* a long one is cut */
    return OK;
}
