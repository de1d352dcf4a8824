/* See register_round.h. */
#include "register_round.h"

#include <assert.h>

static bool is_asked(const struct register_round *round, uint64_t id)
{
    for (uint32_t i = 0; i < round->asked_count; i++) {
        if (round->asked[i].id == id)
            return true;
    }
    return false;
}

static void ask_set(struct register_round *round, const struct acceptor_set *set)
{
    for (uint32_t i = 0; i < set->count && round->asked_count < ROUND_ACCEPTORS_MAX; i++) {
        if (!is_asked(round, set->of[i].id))
            round->asked[round->asked_count++] = set->of[i];
    }
}

static void ask_acceptors(struct register_round *round, const struct register_value *value)
{
    ask_set(round, &value->acceptors);
    ask_set(round, &value->joining);
}

void round_begin(struct register_round *round, struct ballot ballot,
                 const struct register_value *known, const struct register_value *desired)
{
    assert(known->id != 0);
    *round = (struct register_round){.phase = ROUND_PREPARING, .ballot = ballot};
    if (desired != NULL) {
        round->expected_id = known->id;
        round->desired = *desired;
    }
    ask_acceptors(round, known);
}

bool round_next_request(struct register_round *round, uint64_t *out_host,
                        struct register_request *out_request)
{
    if (round->phase > ROUND_ACCEPTING || round->sent_count == round->asked_count)
        return false;
    const struct acceptor_name *acceptor = &round->asked[round->sent_count++];
    *out_host = acceptor->host;
    *out_request = (struct register_request){
        .type = REGISTER_PREPARE, .acceptor = acceptor->id, .ballot = round->ballot};
    if (round->phase == ROUND_ACCEPTING) {
        out_request->type = REGISTER_ACCEPT;
        out_request->value = round->value;
    }
    return true;
}

static bool is_awaited(const struct register_round *round, const struct register_request *request)
{
    enum register_request_type type =
        round->phase == ROUND_PREPARING ? REGISTER_PREPARE : REGISTER_ACCEPT;
    for (uint32_t i = 0; i < round->granted_count; i++) {
        if (round->granted[i] == request->acceptor)
            return false;
    }
    return round->phase <= ROUND_ACCEPTING && request->type == type &&
           request->ballot.counter == round->ballot.counter &&
           request->ballot.proposer == round->ballot.proposer && is_asked(round, request->acceptor);
}

static bool has_quorum(const struct register_round *round)
{
    return register_has_quorum(&round->value, round->granted, round->granted_count);
}

static void receive_promise(struct register_round *round, const struct acceptor_state *state)
{
    if (ballot_is_lower(round->highest, state->accepted)) {
        round->highest = state->accepted;
        round->value = state->value;
    }
    ask_acceptors(round, &state->value);
    if (!has_quorum(round))
        return;
    if (round->value.id == round->expected_id)
        round->value = round->desired;
    /* Also for a read: what a minority has accepted could otherwise be seen and then vanish. */
    round->phase = ROUND_ACCEPTING;
    round->asked_count = round->sent_count = round->granted_count = 0;
    ask_acceptors(round, &round->value);
}

void round_receive(struct register_round *round, const struct register_request *request,
                   const struct register_response *response)
{
    if (!is_awaited(round, request))
        return;
    if (!response->is_granted) {
        round->phase = ROUND_REJECTED;
        round->highest = response->state.promised;
        return;
    }
    round->granted[round->granted_count++] = request->acceptor;
    if (round->phase == ROUND_PREPARING)
        receive_promise(round, &response->state);
    else if (has_quorum(round))
        round->phase = ROUND_CHOSEN;
}
