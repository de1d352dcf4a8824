/* See proposer.h. */
#include "proposer.h"

#include "base/mem.h"
#include "register_round.h"
#include "runtime/boot_clock.h"
#include "runtime/sync.h"

#include <assert.h>

enum { CALLS_MAX = 256, ROUNDS_MAX = 4, BACKOFF_MS_MAX = 100 };
#define RENEW_NS (2 * IO_NS_PER_S)
#define VOTE_NS (4 * IO_NS_PER_S) /* includes two syncs */

struct proposer {
    struct register_transport transport;
    struct ballot ballot; /* the last one used */
    struct list calls;
    struct fiber_group fibers;
    struct signal responded;
    bool was_refused;
    /* The operation in progress. A response counts only for the one that asked for it. */
    uint64_t operation;
    uint32_t pending_count;
    bool is_round;
    struct register_round round;
    uint32_t granted_count; /* unless it is a round */
    uint64_t granted[2 * REGISTER_ACCEPTORS_MAX];
};

struct call {
    struct list_node node;
    struct fiber *fiber;
    struct proposer *proposer;
    uint64_t operation, host;
    struct register_request request;
};

static uint64_t draw(struct io *io)
{
    uint64_t random = 0;
    io_random(io, &random, sizeof random);
    return random;
}

struct proposer *proposer_new(struct io *io, struct register_transport transport)
{
    struct proposer *proposer = mem_new(struct proposer);
    proposer->transport = transport;
    proposer->ballot.proposer = draw(io) | 1;
    list_init(&proposer->calls);
    fiber_group_init(&proposer->fibers);
    signal_init(&proposer->responded);
    return proposer;
}

void proposer_free(struct io *io, struct proposer *proposer)
{
    if (proposer == NULL)
        return;
    LIST_EACH(struct call, call, &proposer->calls, node)
    {
        io_cancel(io, call->fiber);
    }
    fiber_group_wait(io, &proposer->fibers);
    mem_free(proposer);
}

/* --- calls --- */

static void receive(struct proposer *proposer, const struct register_request *request,
                    const struct register_response *response)
{
    if (proposer->is_round)
        round_receive(&proposer->round, request, response);
    else if (response->is_granted)
        proposer->granted[proposer->granted_count++] = request->acceptor;
    else
        proposer->was_refused = true;
}

static void call_fiber(struct io *io, void *argument)
{
    struct call call = *(const struct call *)argument;
    struct proposer *proposer = call.proposer;
    struct register_response response;
    call.fiber = io_self(io);
    list_push_back(&proposer->calls, &call.node);
    (void)io_set_deadline(io, io_now_ns(io) +
                                  (call.request.type == REGISTER_RENEW ? RENEW_NS : VOTE_NS));
    enum err err = proposer->transport.call(io, proposer->transport.context, call.host,
                                            &call.request, &response);
    list_remove(&proposer->calls, &call.node);
    if (call.operation != proposer->operation)
        return;
    proposer->pending_count--;
    if (err == OK)
        receive(proposer, &call.request, &response);
    signal_wake_all(io, &proposer->responded);
}

/* A request that cannot be sent is like one that was lost. */
static void send(struct io *io, struct proposer *proposer, uint64_t host,
                 const struct register_request *request)
{
    struct call call = {
        .proposer = proposer, .operation = proposer->operation, .host = host, .request = *request};
    if (proposer->calls.count == CALLS_MAX)
        return;
    proposer->pending_count++;
    if (fiber_group_spawn(io, &proposer->fibers, call_fiber, &call) != OK)
        proposer->pending_count--;
}

static void begin_operation(struct proposer *proposer, bool is_round)
{
    proposer->operation++;
    proposer->is_round = is_round;
    proposer->pending_count = proposer->granted_count = 0;
}

static enum err await_response(struct io *io, struct proposer *proposer)
{
    if (proposer->pending_count == 0)
        return ERR_CLOSED;
    enum err err = signal_wait(io, &proposer->responded, io_now_ns(io) + VOTE_NS);
    return err == ERR_TIMEOUT ? ERR_CLOSED : err;
}

static void broadcast(struct io *io, struct proposer *proposer, struct register_request request)
{
    const struct register_value *value = &request.value;
    begin_operation(proposer, false);
    for (uint32_t i = 0; i < value->acceptors.count; i++) {
        request.acceptor = value->acceptors.of[i].id;
        send(io, proposer, value->acceptors.of[i].host, &request);
    }
    for (uint32_t i = 0; i < value->joining.count; i++) {
        request.acceptor = value->joining.of[i].id;
        send(io, proposer, value->joining.of[i].host, &request);
    }
}

/* --- operations --- */

enum err proposer_create(struct io *io, struct proposer *proposer,
                         const struct register_value *value)
{
    assert(value->joining.count == 0);
    struct ballot lowest = {.proposer = 1};
    broadcast(
        io, proposer,
        (struct register_request){.type = REGISTER_ACCEPT, .ballot = lowest, .value = *value});
    while (proposer->granted_count < value->acceptors.count)
        TRY(await_response(io, proposer));
    return OK;
}

static enum err run_round(struct io *io, struct proposer *proposer,
                          const struct register_value *known, const struct register_value *desired)
{
    struct register_round *round = &proposer->round;
    struct register_request request;
    uint64_t host = 0;
    proposer->ballot.counter++;
    begin_operation(proposer, true);
    round_begin(round, proposer->ballot, known, desired);
    for (;;) {
        while (round_next_request(round, &host, &request))
            send(io, proposer, host, &request);
        if (round->phase == ROUND_CHOSEN || round->phase == ROUND_REJECTED)
            return OK;
        TRY(await_response(io, proposer));
    }
}

enum err proposer_change(struct io *io, struct proposer *proposer, struct register_value *known,
                         const struct register_value *desired)
{
    const struct register_round *round = &proposer->round;
    for (unsigned i = 0; i < ROUNDS_MAX; i++) {
        TRY(run_round(io, proposer, known, desired));
        if (round->phase == ROUND_CHOSEN) {
            *known = round->value;
            proposer->was_refused = false;
            return OK;
        }
        if (round->highest.counter > proposer->ballot.counter)
            proposer->ballot.counter = round->highest.counter;
        if (i > 0) /* the first rejection only tells a new process the counter */
            TRY(io_sleep_ms(io, 1 + draw(io) % BACKOFF_MS_MAX));
    }
    return ERR_BUSY;
}

enum err proposer_renew(struct io *io, struct proposer *proposer,
                        const struct register_value *value, uint64_t *out_end_ns)
{
    assert(value->state == REGISTER_OPEN); /* I87 */
    uint64_t sent_ns = boot_clock_ns(io);
    broadcast(io, proposer, (struct register_request){.type = REGISTER_RENEW, .value = *value});
    while (!register_has_quorum(value, proposer->granted, proposer->granted_count))
        TRY(await_response(io, proposer));
    *out_end_ns = sent_ns + REGISTER_LEASE_NS;
    return OK;
}

bool proposer_was_refused(const struct proposer *proposer)
{
    return proposer->was_refused;
}
