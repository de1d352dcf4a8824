/* Which hosts are the acceptors of the register (I89). Pure.
 *
 * Nothing is served without a majority of the acceptors, so they must keep it through every failure
 * that the cluster tolerates. The rules are those of tests/models/test_register_layouts.c. */
#pragma once
#include "register_codec.h"

struct acceptor_candidate {
    uint64_t host;
    uint8_t domain;    /* its zone, or else its rack */
    bool stores_data;  /* it has the storage role, and is not being removed */
    bool is_voter;     /* of the root group */
    bool is_available; /* it can run an acceptor, or failed only recently */
    bool is_acceptor;  /* now */
};

struct acceptor_layout {
    uint32_t count;
    struct acceptor_candidate of[REGISTER_MEMBERS_MAX]; /* all members, offline ones included */
    uint32_t parity_shards;                             /* of the cluster's erasure profile */
    uint32_t voter_count;                               /* that the root group is to have */
    bool tolerates_domain;                              /* the loss of a whole zone or rack */
};

/* The chosen hosts, as a set whose acceptor ids are 0. Empty: the cluster has no register. */
struct acceptor_set acceptors_place(const struct acceptor_layout *layout);
