/* Connections that other hosts opened: requests in, handlers, answers out.
 *
 * A connection has a fiber that reads and one that sends; each request has one of its own. What a
 * peer can make grow is bounded by not reading it. The consensus class is always read, since what a
 * handler waits for may come behind its request; there the bounds refuse requests, calls apart from
 * messages. */
#include "base/cause.h"
#include "base/crc.h"
#include "base/log.h"
#include "base/mem.h"
#include "greeting.h"
#include "runtime/reactor_roles.h"
#include "runtime/stream_move.h"
#include "sender.h"
#include <assert.h>

enum {
    CONNECTIONS_MAX = 4096, /* of a reactor */
    /* Handlers that run and answers that wait, of a connection. */
    REQUESTS_MAX = 1024,
    UNREAD_ANSWERS_MAX = 4 * REQUESTS_MAX, /* of a peer whose requests are read all the same */
    POOL_SHARE = 4, /* a connection gets bodies from no more than this part of the pool */
    MEMORY_PAUSE_MS = 2,
};
/* For a megabyte or two, on a slow link that many connections share. A peer that reads nothing at
 * all loses its stream earlier. */
#define STALL_NS (120 * IO_NS_PER_S)

/* Handlers that run. */
struct load {
    unsigned count;
    size_t body_bytes;
};

struct served {
    struct list_node node; /* in service->connections */
    struct service *service;
    bool is_assigned;      /* to that service, after its greeting */
    struct stream *stream; /* of the link */
    struct link *link;
    struct fiber *reader;
    struct greeting greeting;
    struct sender sender;
    struct fiber_group handlers;
    struct fiber_group senders;
    struct load calls, messages;
    struct receiver receiver;
};

struct request {
    struct served *served;
    const struct handler *handler;
    struct frame frame;
    uint64_t deadline_ns, receive_ns;
    struct io_part body;  /* owns a reference */
    uint32_t *chunk_crcs; /* owned, or NULL */
    uint8_t head[];
};

static void request_free(struct request *request)
{
    if (request->body.buf != NULL)
        buf_unref(request->body.buf);
    mem_free(request->chunk_crcs);
    mem_free(request);
}
DEFINE_AUTO(request, request_free)

static struct load *load_of(struct served *served, const struct frame *frame)
{
    return frame->type == FRAME_REQUEST ? &served->calls : &served->messages;
}

/* --- handlers --- */

static void send_cause(struct io *io, struct served *served, uint64_t call_id, enum err result)
{
    struct cause_text cause = cause_of(result);
    struct frame frame = {.type = FRAME_CAUSE, .call_id = call_id};
    if (strcmp(cause.text, err_text(result)) != 0)
        sender_put(io, &served->sender,
                   outgoing_new(&frame, slice_of_text(cause.text), (struct io_part){0}));
}

static void answer(struct io *io, struct served *served, const struct frame *request,
                   enum frame_type type, enum err result, const struct rpc_answer *answer)
{
    if (request->type != FRAME_REQUEST)
        return;
    if (type == FRAME_ANSWER && err_is_fault(result))
        send_cause(io, served, request->call_id, result);
    struct frame frame = {.type = type, .call_id = request->call_id, .result = (uint16_t)result};
    struct outgoing *outgoing = outgoing_new(&frame, bytes_slice(&answer->head), answer->body);
    outgoing->has_body_crc = answer->has_body_crc;
    outgoing->body_crc = answer->body_crc;
    sender_put(io, &served->sender, outgoing);
}

static void handle(struct io *io, void *argument)
{
    AUTO(request) request = argument;
    struct served *served = request->served;
    (void)io_set_deadline(io, request->deadline_ns);
    const struct rpc_arrival arrival = {.peer = &served->greeting.identity,
                                        .head = slice_of(request->head, request->frame.head_bytes),
                                        .body = request->body,
                                        .chunk_crcs = request->chunk_crcs,
                                        .receive_ns = request->receive_ns};
    AUTO_VALUE(rpc_answer) reply = {.head.max = RPC_HEAD_BYTES_MAX};
    enum err result = request->handler->fn(io, request->handler->context, &arrival, &reply);
    if (result == ERR_STARTING) /* of a host that the handler has called, not of this one */
        result = ERR_BUSY;
    if (reply.head.overflow || reply.body.bytes > RPC_BODY_BYTES_MAX)
        result = FAIL(ERR_LIMIT, "response is too long kind=%u", request->frame.kind);
    else
        answer(io, served, &request->frame, FRAME_ANSWER, result, &reply);
    rpc_count_body(served->service->rpc, request->body.bytes + reply.body.bytes);
    struct load *load = load_of(served, &request->frame);
    load->count--;
    load->body_bytes -= request->frame.body_bytes;
    signal_wake_all(io, &served->sender.left);
}

/* --- requests --- */

static bool is_full(const struct served *served, const struct load *load)
{
    bool answers = load == &served->calls;
    unsigned count = load->count + (answers ? sender_count(&served->sender) : 0);
    size_t bytes = load->body_bytes + (answers ? served->sender.bytes : 0);
    size_t budget_bytes = buf_pool_budget_bytes(served->service->rpc->pool);
    return count >= REQUESTS_MAX || bytes >= budget_bytes / POOL_SHARE;
}

static enum err wait_for_room(struct io *io, struct served *served)
{
    while (is_full(served, &served->calls) || is_full(served, &served->messages))
        TRY(signal_wait(io, &served->sender.left, io_now_ns(io) + IO_PATIENCE_NS));
    return OK;
}

/* A buffer for the body. Of shards from the pool: while that is used up the peer is not read. */
static enum err get_body(struct io *io, struct request *request)
{
    size_t bytes = request->frame.body_bytes;
    struct buf *buf = NULL;
    if (bytes > 0 && request->served->greeting.class == RPC_CONSENSUS)
        buf = buf_new(bytes);
    while (bytes > 0 && buf == NULL &&
           buf_pool_get(request->served->service->rpc->pool, bytes, &buf) != OK) {
        if (io_now_ns(io) >= request->deadline_ns)
            return ERR_BUSY;
        TRY(io_sleep_ms(io, MEMORY_PAUSE_MS));
    }
    request->body = (struct io_part){.buf = buf, .bytes = bytes};
    return OK;
}

/* Why a request does not begin, before its payload was read. */
static enum err admit(struct io *io, struct request *request)
{
    if (request->handler == NULL)
        return FRAME_NO_HANDLER;
    /* Responses may have filled the connection while its reader waited for this frame. */
    if (request->served->greeting.class != RPC_CONSENSUS)
        TRY(wait_for_room(io, request->served));
    else if (is_full(request->served, load_of(request->served, &request->frame)))
        return ERR_BUSY;
    return get_body(io, request);
}

/* Continues `crc` over the body. A long one is summed in chunks, which its handler may reuse. */
static uint32_t sum_body(struct request *request, uint32_t crc)
{
    struct slice body = buf_slice(request->body.buf, 0, request->body.bytes);
    if (body.bytes < RPC_CHUNK_BYTES)
        return crc32c_update(crc, body);
    size_t count = (body.bytes + RPC_CHUNK_BYTES - 1) / RPC_CHUNK_BYTES;
    request->chunk_crcs = mem_alloc_array(count, sizeof request->chunk_crcs[0]);
    for (size_t i = 0; i < count; i++) {
        struct slice chunk = slice_first(slice_skip(body, i * RPC_CHUNK_BYTES), RPC_CHUNK_BYTES);
        request->chunk_crcs[i] = crc32c_update(0, chunk);
    }
    uint32_t body_crc = crc32c_of_chunks(request->chunk_crcs, RPC_CHUNK_BYTES, body.bytes);
    return crc32c_combine(crc, body_crc, body.bytes);
}

static enum err read_payload(struct io *io, struct request *request)
{
    struct receiver *receiver = &request->served->receiver;
    const struct frame *frame = &request->frame;
    uint32_t crc = 0;
    uint64_t begun_ns = receiver->heard_ns;
    TRY(receiver_take(io, receiver, request->head, frame->head_bytes, &crc));
    if (frame->body_bytes > 0) {
        TRY(receiver_take(io, receiver, request->body.buf->data, frame->body_bytes, NULL));
        crc = sum_body(request, crc);
    }
    request->receive_ns = receiver->heard_ns - begun_ns;
    return crc == frame->payload_crc ? OK : FAIL(ERR_CORRUPT, "frame checksum mismatch");
}

/* Takes the request. */
static enum err start(struct io *io, struct request *request)
{
    AUTO(request) held = request;
    if (io_now_ns(io) >= request->deadline_ns)
        return ERR_TIMEOUT;
    struct load *load = load_of(request->served, &request->frame);
    uint32_t body_bytes = request->frame.body_bytes;
    load->count++;
    load->body_bytes += body_bytes;
    enum err result = fiber_group_spawn(io, &request->served->handlers, handle, request);
    if (result == OK) {
        (void)TAKE(held);
        return OK;
    }
    load->count--;
    load->body_bytes -= body_bytes;
    return result;
}

static enum err read_request(struct io *io, struct served *served, const struct frame *frame)
{
    struct rpc *rpc = served->service->rpc;
    AUTO(request) request = mem_alloc(sizeof *request + frame->head_bytes);
    request->served = served;
    request->handler = atomic_load_explicit(&rpc->handlers[frame->kind], memory_order_acquire);
    request->frame = *frame;
    request->deadline_ns = io_now_ns(io) + frame->budget_ms * IO_NS_PER_MS;
    enum err result = admit(io, request);
    if (result == ERR_CANCELED)
        return result;
    if (result == OK) {
        TRY(read_payload(io, request));
        result = start(io, TAKE(request));
    } else {
        size_t bytes = (size_t)frame->head_bytes + frame->body_bytes;
        TRY(receiver_take(io, &served->receiver, NULL, bytes, NULL));
    }
    if (result != OK)
        answer(io, served, frame, FRAME_REJECTION, result, &(struct rpc_answer){0});
    return OK;
}

/* --- a connection --- */

static void pong(struct io *io, struct served *served, uint64_t call_id)
{
    struct frame frame = {.type = FRAME_PONG, .call_id = call_id};
    sender_put(io, &served->sender, outgoing_new(&frame, (struct slice){0}, (struct io_part){0}));
}

static enum err read_refusal(struct io *io, struct served *served, const struct frame *frame)
{
    AUTO_VALUE(bytes) reason = {.max = RPC_REASON_BYTES_MAX};
    TRY(greeting_read_refusal(io, &served->receiver, frame, &reason));
    notes_warn(io, &served->service->rpc->notes, "refused by a host address=%s reason=%.*s",
               served->greeting.address, SLICE_PRINT(bytes_slice(&reason)));
    return ERR_CLOSED;
}

static enum err read_frame(struct io *io, struct served *served)
{
    if (served->greeting.class != RPC_CONSENSUS)
        TRY(wait_for_room(io, served));
    else if (sender_count(&served->sender) >= UNREAD_ANSWERS_MAX)
        return FAIL(ERR_LIMIT, "peer is not reading its responses");
    struct frame frame;
    TRY(receiver_frame(io, &served->receiver, &frame));
    switch (frame.type) {
    case FRAME_REQUEST:
    case FRAME_ONE_WAY:
        return read_request(io, served, &frame);
    case FRAME_PING:
        pong(io, served, frame.call_id);
        return OK;
    case FRAME_REFUSAL:
        return read_refusal(io, served, &frame);
    case FRAME_HELLO:
    case FRAME_ANSWER:
    case FRAME_PONG:
    case FRAME_REJECTION:
    case FRAME_CAUSE:
        break;
    }
    return FAIL(ERR_CORRUPT, "unexpected frame from a client type=%d", (int)frame.type);
}

static void send_answers(struct io *io, void *argument)
{
    struct served *served = argument;
    if (sender_run(io, &served->sender, served->link) != OK)
        link_end(io, served->link); /* the reader notices */
    sender_end(io, &served->sender);
}

static enum err greet(struct io *io, struct served *served)
{
    struct rpc *rpc = served->service->rpc;
    (void)io_set_deadline(io, io_now_ns(io) + GREETING_NS);
    AUTO_VALUE(bytes) reason = {.max = RPC_REASON_BYTES_MAX};
    enum err result = greet_as_server(io, rpc, &served->receiver, &served->greeting, &reason);
    if (reason.bytes > 0)
        notes_warn(io, &rpc->notes, "refused a host address=%s reason=%.*s",
                   served->greeting.address, SLICE_PRINT(bytes_slice(&reason)));
    else if (result == ERR_CORRUPT || result == ERR_UNSUPPORTED)
        notes_warn(io, &rpc->notes,
                   "closed a connection that does not speak the cluster protocol address=%s",
                   served->greeting.address);
    return result;
}

static enum err converse(struct io *io, struct served *served)
{
    enum err result = fiber_group_spawn(io, &served->senders, send_answers, served);
    served->receiver.silence_ns = SILENCE_NS;
    while (result == OK)
        result = read_frame(io, served);
    if (result == ERR_CORRUPT || result == ERR_LIMIT)
        log_warn("closed the connection from a host address=%s error=%s", served->greeting.address,
                 err_text(result));
    return result;
}

/* To the reactor with the fewest connections of its class. A small host leaves consensus where it
 * arrived: it is little work, and most of its handlers run on the home reactor anyway. */
static void assign(struct served *served)
{
    struct rpc *rpc = served->service->rpc;
    enum rpc_class class = served->greeting.class;
    unsigned first = first_worker_reactor(rpc->reactor_count);
    pthread_mutex_lock(&rpc->assign_mutex);
    if (class != RPC_CONSENSUS || first > 0) {
        served->service = &rpc->services[first];
        for (unsigned i = first + 1; i < rpc->reactor_count; i++) {
            if (rpc->services[i].assigned_counts[class] <= served->service->assigned_counts[class])
                served->service = &rpc->services[i];
        }
    }
    served->service->assigned_counts[class]++;
    served->is_assigned = true;
    pthread_mutex_unlock(&rpc->assign_mutex);
}

static void served_free(struct served *served)
{
    if (served->is_assigned) {
        pthread_mutex_lock(&served->service->rpc->assign_mutex);
        served->service->assigned_counts[served->greeting.class]--;
        pthread_mutex_unlock(&served->service->rpc->assign_mutex);
    }
    sender_deinit(&served->sender);
    greeting_deinit(&served->greeting);
    link_free(served->link);
    mem_free(served);
}

/* A canceled one stops reading; what began is still answered. */
static void serve(struct io *io, void *argument)
{
    struct served *served = argument;
    io_set_request(io, 0);
    served->reader = io_self(io);
    list_push_back(&served->service->connections, &served->node);
    if (converse(io, served) != ERR_CANCELED)
        link_end(io, served->link);
    fiber_group_wait(io, &served->handlers);
    sender_finish(io, &served->sender);
    fiber_group_wait(io, &served->senders);
    list_remove(&served->service->connections, &served->node);
    served_free(served);
}

static void adopt(struct io *io, void *argument)
{
    struct served *served = argument;
    struct service *service = served->service;
    if (stream_attach(io, served->stream) != OK || service->stopping ||
        fiber_group_spawn(io, &service->group, serve, served) != OK)
        served_free(served);
}

static void greet_and_assign(struct io *io, void *argument)
{
    struct served *served = argument;
    struct service *service = served->service;
    served->reader = io_self(io);
    list_push_back(&service->connections, &served->node);
    enum err result = greet(io, served);
    list_remove(&service->connections, &served->node);
    if (result != OK) {
        served_free(served);
        return;
    }
    assign(served);
    stream_detach(io, served->stream);
    /* A call, so that rpc_stop finds the connection in one of the two services. */
    io_call(io, io_reactor(io, (unsigned)(served->service - service->rpc->services)), adopt,
            served);
}

static void take(struct io *io, struct service *service, struct stream *stream)
{
    AUTO(stream) held = stream;
    if (service->stopping)
        return;
    if (service->connections.count >= CONNECTIONS_MAX) {
        notes_warn(io, &service->rpc->notes, "too many cluster connections; closing new ones");
        return;
    }
    struct served *served = mem_new(struct served);
    served->service = service;
    served->stream = stream;
    served->link = link_new(TAKE(held));
    served->receiver.link = served->link;
    sender_init(&served->sender, FRAME_PONG, STALL_NS);
    /* Callers take any frame as a sign that the host is online. Without its home reactor it is not,
     * and it must fall silent to all of them, whichever reactors have their connections. */
    served->sender.home = service->rpc->io;
    fiber_group_init(&served->handlers);
    fiber_group_init(&served->senders);
    if (fiber_group_spawn(io, &service->group, greet_and_assign, served) != OK)
        served_free(served);
}

/* --- a reactor --- */

static void accept_all(struct io *io, void *argument)
{
    struct service *service = argument;
    io_set_request(io, 0);
    enum err result = OK;
    while (result == OK || result == ERR_TIMEOUT) {
        struct stream *stream = NULL;
        result = stream_accept(io, service->rpc->listener, &stream);
        if (result == OK)
            take(io, service, stream);
    }
}

enum err service_start(struct io *io, struct service *service)
{
    return fiber_group_spawn(io, &service->group, accept_all, service);
}

void service_stop(struct io *io, struct service *service)
{
    service->stopping = true;
    LIST_EACH(struct served, served, &service->connections, node)
    io_cancel(io, served->reader);
    fiber_group_wait(io, &service->group);
}
