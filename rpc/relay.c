/* See rpc/relay.h. */
#include "rpc/relay.h"

#include "base/mem.h"
#include "frame.h"
#include "host.h"
#include "relay_message.h"
#include "runtime/task.h"

#include <assert.h>

enum {
    CALLS_MAX = 4096,   /* that wait at a hub */
    HANDLERS_MAX = 256, /* that run for relayed requests */
    RETRY_MS = 100,
    RETURN_MS = 200, /* of the caller's time are left for the hub's response */
};
/* A poll is short, so that the process soon turns to a new hub. */
#define POLL_NS IO_NS_PER_S
#define ROUND_TRIP_NS IO_NS_PER_S

/* A request at the hub, on the stack of the fiber that waits for its result. */
struct call {
    struct list_node node;
    uint64_t callee;
    struct relay_message request;
    enum { CALL_QUEUED, CALL_DELIVERED, CALL_DONE } state;
    enum err result;
    struct bytes *head; /* of the result */
    struct signal done;
};

struct poll {
    struct list_node node;
    uint64_t process;
    struct signal has_call;
};

struct rpc_relay {
    struct io *home;
    struct rpc_relay_options options;
    struct list calls, polls;
    uint64_t next_ticket;
    struct fiber_group fibers; /* the handlers */
    bool stopping;
};

/* --- the hub --- */

static uint32_t budget_ms_of(struct io *io)
{
    uint64_t now_ns = io_now_ns(io);
    uint64_t deadline_ns = io_deadline(io) != 0 ? io_deadline(io) : UINT64_MAX;
    uint64_t left_ms = deadline_ns > now_ns ? (deadline_ns - now_ns) / IO_NS_PER_MS : 0;
    left_ms = left_ms > RETURN_MS ? left_ms - RETURN_MS : 0;
    return left_ms < RELAY_BUDGET_MS_MAX ? (uint32_t)left_ms : RELAY_BUDGET_MS_MAX;
}

/* OK: the handler has run, and call->result is its result. */
static enum err deliver(struct io *io, struct rpc_relay *relay, struct call *call)
{
    if (relay->calls.count >= CALLS_MAX)
        return FAIL(ERR_BUSY, "too many relayed calls");
    uint64_t until_ns = io_now_ns(io) + call->request.budget_ms * IO_NS_PER_MS;
    call->request.ticket = relay->next_ticket++;
    signal_init(&call->done);
    list_push_back(&relay->calls, &call->node);
    LIST_EACH(struct poll, poll, &relay->polls, node)
    {
        if (poll->process == call->callee)
            signal_wake_all(io, &poll->has_call);
    }
    enum err err = OK;
    while (err == OK && call->state != CALL_DONE)
        err = relay->stopping ? ERR_CLOSED : signal_wait(io, &call->done, until_ns);
    list_remove(&relay->calls, &call->node);
    if (call->state == CALL_DONE)
        return OK;
    return err == ERR_TIMEOUT && call->state == CALL_QUEUED ? ERR_CLOSED : err;
}

struct visit {
    struct rpc_relay *relay;
    const struct rpc_arrival *arrival;
    struct rpc_answer *answer;
    enum err (*serve)(struct io *io, const struct visit *visit);
    enum err result;
};

static enum err serve_call(struct io *io, const struct visit *visit)
{
    AUTO_VALUE(bytes) head = {.max = RPC_RELAY_HEAD_BYTES_MAX};
    struct call call = {.head = &head};
    TRY(relay_message_decode(visit->arrival->head, &call.request));
    call.callee = call.request.process;
    call.request.process = visit->arrival->peer->id;
    TRY(deliver(io, visit->relay, &call));
    relay_message_encode(&(struct relay_message){.result = call.result, .head = bytes_slice(&head)},
                         &visit->answer->head);
    return OK;
}

static struct call *find_queued(struct rpc_relay *relay, uint64_t process)
{
    LIST_EACH(struct call, call, &relay->calls, node)
    {
        if (call->callee == process && call->state == CALL_QUEUED)
            return call;
    }
    return NULL;
}

static enum err serve_poll(struct io *io, const struct visit *visit)
{
    struct rpc_relay *relay = visit->relay;
    struct poll poll = {.process = visit->arrival->peer->id};
    uint64_t until_ns = io_now_ns(io) + POLL_NS;
    struct call *call = find_queued(relay, poll.process);
    signal_init(&poll.has_call);
    list_push_back(&relay->polls, &poll.node);
    for (enum err err = OK; call == NULL && err == OK && !relay->stopping;) {
        err = signal_wait(io, &poll.has_call, until_ns);
        call = find_queued(relay, poll.process);
    }
    list_remove(&relay->polls, &poll.node);
    if (relay->stopping)
        return ERR_CLOSED;
    if (call != NULL) {
        call->state = CALL_DELIVERED;
        relay_message_encode(&call->request, &visit->answer->head);
    }
    return OK;
}

/* A result whose caller has given up is dropped. */
static enum err serve_result(struct io *io, const struct visit *visit)
{
    struct relay_message result;
    TRY(relay_message_decode(visit->arrival->head, &result));
    LIST_EACH(struct call, call, &visit->relay->calls, node)
    {
        if (call->request.ticket != result.ticket || call->state != CALL_DELIVERED ||
            call->callee != visit->arrival->peer->id)
            continue;
        call->state = CALL_DONE;
        call->result = result.result;
        bytes_append(call->head, result.head);
        signal_wake_all(io, &call->done);
        break;
    }
    return OK;
}

static void serve_at_home(struct io *io, void *argument)
{
    struct visit *visit = argument;
    visit->result = visit->serve(io, visit);
}

static enum err bring_home(struct io *io, struct visit visit)
{
    if (visit.arrival->peer->id == 0)
        return FAIL(ERR_MISMATCH, "relayed call from outside the cluster address=%s",
                    visit.arrival->peer->address);
    io_call(io, visit.relay->home, serve_at_home, &visit);
    return visit.result;
}

static enum err handle_call(struct io *io, void *relay, const struct rpc_arrival *arrival,
                            struct rpc_answer *answer)
{
    return bring_home(io, (struct visit){relay, arrival, answer, serve_call, OK});
}

static enum err handle_poll(struct io *io, void *relay, const struct rpc_arrival *arrival,
                            struct rpc_answer *answer)
{
    return bring_home(io, (struct visit){relay, arrival, answer, serve_poll, OK});
}

static enum err handle_result(struct io *io, void *relay, const struct rpc_arrival *arrival,
                              struct rpc_answer *answer)
{
    return bring_home(io, (struct visit){relay, arrival, answer, serve_result, OK});
}

/* --- the caller --- */

static enum err ask_hub(struct io *io, struct rpc_peer *hub, uint16_t kind,
                        const struct relay_message *message, struct rpc_answer *out_answer)
{
    AUTO_VALUE(bytes) head = {.max = RPC_HEAD_BYTES_MAX};
    if (message != NULL)
        relay_message_encode(message, &head);
    struct rpc_request request = {.kind = kind, .class = RPC_CONSENSUS, .head = bytes_slice(&head)};
    enum err err = rpc_call(io, hub, &request, out_answer);
    return err == ERR_STARTING ? ERR_CLOSED : err; /* of the hub, not of the callee */
}

static enum err deliver_through(struct io *io, struct rpc_peer *hub, struct call *call)
{
    AUTO_VALUE(rpc_answer) answer = {0};
    struct relay_message result;
    call->request.process = call->callee;
    TRY(ask_hub(io, hub, RELAY_KIND_CALL, &call->request, &answer));
    TRY(relay_message_decode(bytes_slice(&answer.head), &result));
    call->result = result.result;
    bytes_append(call->head, result.head);
    return OK;
}

enum err rpc_relay_call(struct io *io, struct rpc_relay *relay, uint64_t id,
                        const struct rpc_request *request, struct rpc_answer *out_answer)
{
    assert(io == relay->home);
    assert(request->head.bytes <= RPC_RELAY_HEAD_BYTES_MAX);
    assert(request->body.bytes == 0);
    struct call call = {
        .callee = id,
        .request = {.kind = request->kind, .budget_ms = budget_ms_of(io), .head = request->head},
        .head = &out_answer->head};
    struct rpc_peer *hub = NULL;
    out_answer->head.max = RPC_HEAD_BYTES_MAX;
    if (call.request.budget_ms == 0)
        return ERR_TIMEOUT;
    TRY(relay->options.find_hub(io, relay->options.context, &hub));
    TRY(hub == NULL ? deliver(io, relay, &call) : deliver_through(io, hub, &call));
    out_answer->handled = call.result != FRAME_NO_HANDLER;
    return out_answer->handled ? call.result : ERR_STARTING;
}

/* --- the callee --- */

static enum err ask_current_hub(struct io *io, const struct rpc_relay *relay, uint16_t kind,
                                const struct relay_message *message, struct rpc_answer *out_answer)
{
    struct rpc_peer *hub = NULL;
    TRY(relay->options.find_hub(io, relay->options.context, &hub));
    return hub != NULL ? ask_hub(io, hub, kind, message, out_answer) : ERR_CLOSED;
}

struct delivery {
    struct rpc_relay *relay;
    struct relay_message request;
};

static enum err run_handler(struct io *io, struct rpc *rpc, const struct relay_message *request,
                            struct rpc_answer *answer)
{
    const struct handler *handler = atomic_load(&rpc->handlers[request->kind]);
    if (handler == NULL)
        return FRAME_NO_HANDLER;
    /* Handlers refuse the id 0, and the hub does not know its own. */
    struct rpc_identity caller = {.id = request->process != 0 ? request->process : UINT64_MAX,
                                  .address = "relay"};
    struct rpc_arrival arrival = {.peer = &caller, .head = request->head};
    enum err err = handler->fn(io, handler->context, &arrival, answer);
    if (answer->head.overflow || answer->body.buf != NULL)
        return FAIL(ERR_LIMIT, "response is too long to be relayed kind=%u", request->kind);
    return err;
}

static void handler_fiber(struct io *io, void *argument)
{
    struct delivery delivery = *(const struct delivery *)argument; /* the spawner's */
    AUTO_VALUE(bytes) head = {.max = RPC_RELAY_HEAD_BYTES_MAX};
    AUTO_VALUE(rpc_answer) answer = {.head.max = RPC_RELAY_HEAD_BYTES_MAX};
    bytes_append(&head, delivery.request.head);
    delivery.request.head = bytes_slice(&head);
    (void)io_set_deadline(io, io_now_ns(io) + delivery.request.budget_ms * IO_NS_PER_MS);
    struct relay_message result = {.ticket = delivery.request.ticket};
    result.result = run_handler(io, delivery.relay->options.rpc, &delivery.request, &answer);
    result.head = bytes_slice(&answer.head);
    (void)io_set_deadline(io, io_now_ns(io) + ROUND_TRIP_NS);
    /* If the result is lost, or the hub has changed, the call times out. */
    (void)ask_current_hub(io, delivery.relay, RELAY_KIND_RESULT, &result, NULL);
}

static enum err poll_once(struct io *io, struct task *task)
{
    struct rpc_relay *relay = task->owner;
    AUTO_VALUE(rpc_answer) answer = {0};
    struct delivery delivery = {.relay = relay};
    if (relay->fibers.running > HANDLERS_MAX)
        return ERR_BUSY;
    (void)io_set_deadline(io, io_now_ns(io) + POLL_NS + ROUND_TRIP_NS);
    TRY(ask_current_hub(io, relay, RELAY_KIND_POLL, NULL, &answer));
    if (answer.head.bytes == 0)
        return OK;
    TRY(relay_message_decode(bytes_slice(&answer.head), &delivery.request));
    return fiber_group_spawn(io, &relay->fibers, handler_fiber, &delivery);
}

static const struct task_type POLL_TASK = TASK("relay", poll_once, 0, .retry_ms = RETRY_MS);

/* --- life cycle --- */

struct rpc_relay *rpc_relay_new(struct io *io, const struct rpc_relay_options *options)
{
    struct rpc_relay *relay = mem_new(struct rpc_relay);
    *relay = (struct rpc_relay){.home = io, .options = *options};
    list_init(&relay->calls);
    list_init(&relay->polls);
    fiber_group_init(&relay->fibers);
    /* A late result for another hub, or for an earlier start of this one, must match no call. */
    io_random(io, &relay->next_ticket, sizeof relay->next_ticket);
    rpc_handle(options->rpc, RELAY_KIND_CALL, handle_call, relay);
    rpc_handle(options->rpc, RELAY_KIND_POLL, handle_poll, relay);
    rpc_handle(options->rpc, RELAY_KIND_RESULT, handle_result, relay);
    return relay;
}

enum err rpc_relay_listen(struct io *io, struct rpc_relay *relay)
{
    assert(io == relay->home);
    return task_start(io, &POLL_TASK, relay, NULL);
}

void rpc_relay_stop(struct io *io, struct rpc_relay *relay)
{
    if (relay == NULL)
        return;
    relay->stopping = true;
    LIST_EACH(struct call, call, &relay->calls, node)
    {
        signal_wake_all(io, &call->done);
    }
    LIST_EACH(struct poll, poll, &relay->polls, node)
    {
        signal_wake_all(io, &poll->has_call);
    }
    task_stop(io, NULL, relay);
    fiber_group_wait(io, &relay->fibers);
}

void rpc_relay_free(struct rpc_relay *relay)
{
    if (relay == NULL)
        return;
    assert(list_empty(&relay->calls));
    assert(list_empty(&relay->polls));
    mem_free(relay);
}
