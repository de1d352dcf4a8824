/* The register that decides which incarnation of the metadata may serve (I87): its value, its
 * messages and the rules of an acceptor. Pure.
 *
 * It is a CASPaxos register (Rystsov, arXiv 1802.07000). The protocol is specified in
 * tests/models/register.h, and "rule N" in this folder refers to that. Every change is a
 * compare-and-set on the id of the value, which implies the conditions of rules 7, 13 and 15. */
#pragma once
#include "runtime/io.h"

enum { REGISTER_ACCEPTORS_MAX = 7 };

#define REGISTER_LEASE_NS (10 * IO_NS_PER_S)
/* Outlasts every lease while clocks run at 0.8 to 1.2 times the true rate (rule 14). */
#define REGISTER_WAIT_NS (15 * IO_NS_PER_S)
static_assert(REGISTER_WAIT_NS * 8 >= REGISTER_LEASE_NS * 12);

struct acceptor_name {
    uint64_t id;   /* random and never 0; it belongs to one register, and is lost with its state */
    uint64_t host; /* node id */
};

struct acceptor_set {
    uint32_t count;
    struct acceptor_name of[REGISTER_ACCEPTORS_MAX];
};

/* The numbers are stored. */
enum register_state {
    REGISTER_OPEN,    /* the incarnation may hold leases */
    REGISTER_SEALED,  /* it gets no more of them, and a recovery may replace it */
    REGISTER_RETIRED, /* it continues without a register, because its layout allows none */
};

struct register_value {
    uint64_t id;          /* random; 0: no value */
    uint64_t sequence;    /* the number of changes before it */
    uint64_t incarnation; /* the id of the last recovery; 0 before the first */
    enum register_state state;
    struct acceptor_set acceptors;
    struct acceptor_set joining; /* not empty while the acceptors change (rule 7) */
};

struct ballot {
    uint64_t counter;
    uint64_t proposer; /* random, for each process */
};

struct acceptor_state {
    struct ballot promised, accepted;
    struct register_value value;
};

/* The numbers are sent. */
enum register_request_type { REGISTER_PREPARE, REGISTER_ACCEPT, REGISTER_RENEW };

struct register_request {
    enum register_request_type type;
    uint64_t acceptor;           /* its id */
    struct ballot ballot;        /* not of a Renew */
    struct register_value value; /* not of a Prepare */
};

struct register_response {
    bool is_granted;
    struct acceptor_state state; /* after the request */
};

/* Whether `a` is lower than `b`. */
bool ballot_is_lower(struct ballot a, struct ballot b);

/* NULL: none of the set is on this host. */
const struct acceptor_name *acceptor_set_find_host(const struct acceptor_set *set, uint64_t host);
/* Whether both have the same acceptors, in any order. */
bool acceptor_set_equal(const struct acceptor_set *a, const struct acceptor_set *b);

/* Whether these acceptor ids include a majority of the acceptors, and of the joining ones. */
bool register_has_quorum(const struct register_value *value, const uint64_t *ids, uint32_t count);
/* A copy of `value` that can replace it. `random` becomes its id. */
struct register_value register_value_next(const struct register_value *value, uint64_t random);

/* Rules 2, 3 and 8. The caller makes the returned state durable before it responds. */
struct register_response acceptor_apply(const struct acceptor_state *state,
                                        const struct register_request *request);
