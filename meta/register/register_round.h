/* One round of a proposer (rules 5 and 6), without any I/O: the caller sends the requests that the
 * round produces, and passes in the responses. Pure. */
#pragma once
#include "register.h"

/* Promises can name further acceptors. Any beyond this number are not asked. */
enum { ROUND_ACCEPTORS_MAX = 8 * REGISTER_ACCEPTORS_MAX };

enum round_phase { ROUND_PREPARING, ROUND_ACCEPTING, ROUND_CHOSEN, ROUND_REJECTED };

struct register_round {
    enum round_phase phase;
    struct ballot ballot;
    uint64_t expected_id;
    struct register_value desired;
    struct ballot highest;       /* accepted in any promise; once rejected, the rival's ballot */
    struct register_value value; /* of `highest`; later the one that is proposed, or chosen */
    /* Of the current phase. */
    uint32_t asked_count, sent_count, granted_count;
    struct acceptor_name asked[ROUND_ACCEPTORS_MAX];
    uint64_t granted[ROUND_ACCEPTORS_MAX];
};

/* `known` is a chosen value, however old. The round replaces it by `desired` if the register still
 * holds it. Otherwise, or if `desired` is NULL, the round reads the register. */
void round_begin(struct register_round *round, struct ballot ballot,
                 const struct register_value *known, const struct register_value *desired);
/* False: nothing is to be sent until another response arrives. */
bool round_next_request(struct register_round *round, uint64_t *out_host,
                        struct register_request *out_request);
/* Responses to other rounds and phases, and repeated ones, are ignored. */
void round_receive(struct register_round *round, const struct register_request *request,
                   const struct register_response *response);
