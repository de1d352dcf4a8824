/* Which hosts are the acceptors of the register (I89). Pure.
 *
 * Nothing is served without a majority of the acceptors, so they must keep it through every failure
 * that the cluster tolerates, and through the loss of a bare majority of the voters. Where that is
 * impossible there is no register. The rules are those of tests/models/test_register_layouts.c. */
#pragma once
#include "register_codec.h"

struct acceptor_candidate {
    uint64_t host;
    uint8_t domain;    /* its zone, or else its rack */
    bool stores_data;  /* it has the storage role, and is not being removed */
    bool may_vote;     /* it has the meta role, and is not being removed */
    bool is_voter;     /* of the root group */
    bool is_available; /* it can run an acceptor, or failed only recently */
    bool is_acceptor;  /* now */
};

struct acceptor_layout {
    uint32_t count;
    struct acceptor_candidate of[REGISTER_MEMBERS_MAX]; /* all members, offline ones included */
    uint32_t parity_shards;                             /* of the cluster's erasure profile */
    bool tolerates_domain;                              /* the loss of a whole zone or rack */
};

/* The number of hosts that are to have the root's voters. */
uint32_t acceptor_layout_voter_hosts(const struct acceptor_layout *layout);
/* The number of acceptors while all hosts are available. 0: the cluster has no register. It does
 * not depend on which hosts vote, are available or are acceptors. */
uint32_t acceptors_count(const struct acceptor_layout *layout);
/* The chosen hosts, as a set whose acceptor ids are 0. It has fewer than acceptors_count, though at
 * least three, if that tolerates more further failures. */
struct acceptor_set acceptors_place(const struct acceptor_layout *layout);
