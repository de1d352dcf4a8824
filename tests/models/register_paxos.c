/* The acceptors and the rounds of the register. The rules are those of register.h. */
#include "register.h"

#include <assert.h>

enum { BALLOT_ID_BITS = 20 };

/* A full network loses a message. */
void message_send(struct world *world, struct message message)
{
    if (world->message_count < MESSAGES_MAX)
        world->messages[world->message_count++] = message;
    else
        world->messages[model_draw(world->model, MESSAGES_MAX)] = message;
}

void message_broadcast(struct world *world, struct message message, uint64_t acceptors)
{
    for (; acceptors != 0; acceptors &= acceptors - 1) {
        message.acceptor = set_first(acceptors);
        message_send(world, message);
    }
}

bool value_has_quorum(const struct value *value, uint64_t acceptors)
{
    return set_has_majority(acceptors, value->acceptors) &&
           (value->joining == 0 || set_has_majority(acceptors, value->joining));
}

uint64_t draw_acceptors(struct world *world)
{
    static const unsigned sizes[] = {1, 3, 3, 3, 3, 3, 5, 7};
    unsigned size = sizes[model_draw(world->model, COUNT_OF(sizes))];
    while (size > ACCEPTORS - set_size(world->wiped))
        size -= 2;
    uint64_t set = 0;
    while (set_size(set) < size)
        set |= set_of(model_draw(world->model, ACCEPTORS)) & ~world->wiped;
    return set;
}

/* --- acceptors --- */

/* Rule 2. */
static enum message_type prepare(struct acceptor *acceptor, uint64_t ballot, enum bug bug)
{
    if (ballot < (bug == BUG_PROMISE_LOWERED ? acceptor->accepted : acceptor->promised))
        return MESSAGE_REJECTED;
    acceptor->promised = ballot;
    return MESSAGE_PROMISE;
}

/* Rule 3. */
static enum message_type accept(struct acceptor *acceptor, const struct message *request,
                                enum bug bug)
{
    uint64_t ballot = request->request;
    if (ballot < (bug == BUG_ACCEPT_IGNORES_PROMISE ? acceptor->accepted : acceptor->promised))
        return MESSAGE_REJECTED;
    if (bug != BUG_ACCEPT_KEEPS_PROMISE && ballot > acceptor->promised)
        acceptor->promised = ballot;
    acceptor->previous_accepted = acceptor->accepted;
    acceptor->previous_value = acceptor->value;
    acceptor->accepted = ballot;
    acceptor->value = request->value;
    return MESSAGE_ACCEPTED;
}

/* Rule 8. */
static enum message_type renew(const struct world *world, unsigned held, unsigned wanted)
{
    const struct value *value = &world->values[held];
    if (world->bug == BUG_GRANT_BY_INCARNATION && held != 0 && !value->is_sealed &&
        value->incarnation == world->values[wanted].incarnation)
        return MESSAGE_GRANTED;
    return held == wanted ? MESSAGE_GRANTED : MESSAGE_REFUSED;
}

void acceptor_receive(struct world *world, const struct message *request)
{
    struct acceptor *acceptor = &world->acceptors[request->acceptor];
    struct message response = *request;
    if (set_has(world->down | world->wiped, request->acceptor))
        return;
    if (request->type == MESSAGE_PREPARE)
        response.type = prepare(acceptor, request->request, world->bug);
    else if (request->type == MESSAGE_ACCEPT)
        response.type = accept(acceptor, request, world->bug);
    else
        response.type = renew(world, acceptor->value, request->value);
    response.value = acceptor->value;
    response.number = response.type == MESSAGE_REJECTED ? acceptor->promised : acceptor->accepted;
    message_send(world, response);
}

/* Rule 1. */
void acceptor_crash(struct world *world, unsigned id)
{
    struct acceptor *acceptor = &world->acceptors[id];
    if (world->bug == BUG_PROMISE_NOT_SYNCED)
        acceptor->promised = acceptor->accepted;
    if (world->bug == BUG_VALUE_NOT_SYNCED && acceptor->previous_value != 0) {
        acceptor->accepted = acceptor->previous_accepted;
        acceptor->value = acceptor->previous_value;
    }
}

/* --- changes --- */

/* Rules 7, 13 and 15. False: the condition does not hold. */
static bool apply_change(struct world *world, const struct process *process, struct value *value)
{
    enum bug bug = world->bug;
    bool is_named = value->incarnation == process->replaces;
    switch (process->round.change) {
    case CHANGE_NONE:
        return false;
    case CHANGE_JOIN:
        if (value->joining != 0)
            return false;
        *(bug == BUG_NO_JOINT_VALUE ? &value->acceptors : &value->joining) = draw_acceptors(world);
        return true;
    case CHANGE_FINISH:
        if (value->joining == 0 ||
            (process->round.found != process->known && bug != BUG_JOINT_NOT_CHOSEN))
            return false;
        value->acceptors = value->joining;
        value->joining = 0;
        return true;
    case CHANGE_SEAL:
        if (value->is_sealed || (!is_named && bug != BUG_SEAL_ANY_INCARNATION))
            return false;
        value->is_sealed = true;
        return true;
    case CHANGE_REPLACE:
        if (!value->is_sealed || (!is_named && bug != BUG_REPLACE_ANY_SEAL))
            return false;
        value->incarnation = process->incarnation;
        value->is_sealed = false;
        return true;
    }
    return false;
}

static unsigned changed_value(struct world *world, const struct process *process)
{
    struct value value = world->values[process->round.found];
    if (!apply_change(world, process, &value))
        return process->round.found;
    assert(world->value_count < VALUES_MAX);
    value.previous = process->round.found;
    world->values[world->value_count] = value;
    return world->value_count++;
}

/* --- rounds --- */

static void ask_for_promises(struct world *world, struct process *process, unsigned value)
{
    struct round *round = &process->round;
    uint64_t acceptors = world->values[value].acceptors | world->values[value].joining;
    struct message request = {.type = MESSAGE_PREPARE,
                              .process = (unsigned)(process - world->processes),
                              .request = round->ballot};
    message_broadcast(world, request, acceptors & ~round->asked);
    round->asked |= acceptors;
}

void round_begin(struct world *world, struct process *process, enum change change)
{
    uint64_t id = world->bug == BUG_BALLOT_WITHOUT_ID ? 0 : process->id;
    process->round = (struct round){.phase = PHASE_PREPARE,
                                    .change = change,
                                    .ballot = ++process->counter << BALLOT_ID_BITS | id,
                                    .chosen_before = world->chosen};
    ask_for_promises(world, process, process->known);
}

static bool descends_from(const struct world *world, unsigned value, unsigned ancestor)
{
    while (value > ancestor)
        value = world->values[value].previous;
    return value == ancestor;
}

static bool end_round(struct world *world, struct process *process)
{
    unsigned value = process->round.proposed;
    unsigned older = value < world->chosen ? value : world->chosen;
    world->chosen = value < world->chosen ? world->chosen : value;
    model_require(world->model, descends_from(world, world->chosen, older), FORK);
    model_require(world->model, descends_from(world, value, process->round.chosen_before), FORK);
    MODEL_TRACE(world->model, "process %td: value %u is chosen, incarnation=%u is_sealed=%d",
                process - world->processes, value, world->values[value].incarnation,
                world->values[value].is_sealed);
    process->known = value;
    process->round.phase = PHASE_IDLE;
    return true;
}

/* Rules 5 and 6. */
static bool receive_promise(struct world *world, struct process *process,
                            const struct message *promise)
{
    struct round *round = &process->round;
    round->responded |= set_of(promise->acceptor);
    if (promise->number > round->highest_ballot) {
        round->highest_ballot = promise->number;
        round->found = promise->value;
    }
    ask_for_promises(world, process, promise->value);
    unsigned deciding = world->bug == BUG_QUORUM_OF_KNOWN_VALUE ? process->known : round->found;
    if (round->found == 0 || !value_has_quorum(&world->values[deciding], round->responded))
        return false;
    round->proposed = changed_value(world, process);
    if (round->proposed == round->found && world->bug == BUG_READ_WITHOUT_ACCEPT)
        return end_round(world, process);
    round->phase = PHASE_ACCEPT;
    round->responded = 0;
    const struct value *value = &world->values[round->proposed];
    struct message request = {.type = MESSAGE_ACCEPT,
                              .process = promise->process,
                              .request = round->ballot,
                              .value = round->proposed};
    message_broadcast(world, request, value->acceptors | value->joining);
    return false;
}

bool round_receive(struct world *world, struct process *process, const struct message *response)
{
    struct round *round = &process->round;
    if (response->request != round->ballot)
        return false;
    if (response->type == MESSAGE_REJECTED && response->number >> BALLOT_ID_BITS > process->counter)
        process->counter = response->number >> BALLOT_ID_BITS;
    if (response->type == MESSAGE_PROMISE && round->phase == PHASE_PREPARE)
        return receive_promise(world, process, response);
    if (response->type != MESSAGE_ACCEPTED || round->phase != PHASE_ACCEPT)
        return false;
    round->responded |= set_of(response->acceptor);
    return value_has_quorum(&world->values[round->proposed], round->responded) &&
           end_round(world, process);
}
