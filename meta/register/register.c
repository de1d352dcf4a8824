/* See register.h. */
#include "register.h"

bool ballot_is_lower(struct ballot a, struct ballot b)
{
    return a.counter != b.counter ? a.counter < b.counter : a.proposer < b.proposer;
}

const struct acceptor_name *acceptor_set_find_host(const struct acceptor_set *set, uint64_t host)
{
    for (uint32_t i = 0; i < set->count; i++) {
        if (set->of[i].host == host)
            return &set->of[i];
    }
    return NULL;
}

bool acceptor_set_equal(const struct acceptor_set *a, const struct acceptor_set *b)
{
    for (uint32_t i = 0; i < a->count; i++) {
        const struct acceptor_name *other = acceptor_set_find_host(b, a->of[i].host);
        if (other == NULL || other->id != a->of[i].id)
            return false;
    }
    return a->count == b->count;
}

static bool has_majority(const struct acceptor_set *set, const uint64_t *ids, uint32_t count)
{
    uint32_t found = 0;
    for (uint32_t i = 0; i < set->count; i++) {
        bool is_included = false;
        for (uint32_t j = 0; j < count; j++)
            is_included |= ids[j] == set->of[i].id;
        found += is_included;
    }
    return 2 * found > set->count;
}

bool register_has_quorum(const struct register_value *value, const uint64_t *ids, uint32_t count)
{
    return has_majority(&value->acceptors, ids, count) &&
           (value->joining.count == 0 || has_majority(&value->joining, ids, count));
}

struct register_value register_value_next(const struct register_value *value, uint64_t random)
{
    struct register_value next = *value;
    next.id = random | 1;
    next.sequence++;
    return next;
}

struct register_response acceptor_apply(const struct acceptor_state *state,
                                        const struct register_request *request)
{
    struct register_response response = {.state = *state};
    if (request->type == REGISTER_RENEW) {
        response.is_granted = state->value.id == request->value.id;
        return response;
    }
    if (ballot_is_lower(request->ballot, state->promised))
        return response;
    response.is_granted = true;
    response.state.promised = request->ballot;
    if (request->type == REGISTER_ACCEPT) {
        response.state.accepted = request->ballot;
        response.state.value = request->value;
    }
    return response;
}
