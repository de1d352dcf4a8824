/* How well the network to another host works: what ordinary traffic shows, and a test. */
#pragma once
#include "rpc/rpc.h"

/* Totals of this host's connections to the peer. */
struct rpc_link_totals {
    uint64_t segments, lost_segments; /* sent, and retransmitted */
    uint64_t incidents;               /* late pings and failed connections */
};
/* From any thread, like the next two. */
struct rpc_link_totals rpc_peer_link_totals(const struct rpc_peer *peer);
/* For how long frames have kept arriving from the peer although it answers no ping. */
uint64_t rpc_peer_one_way_ns(const struct rpc_peer *peer);
/* Of the bodies that this host has sent and received. */
uint64_t rpc_body_bytes(const struct rpc *rpc);

enum { RPC_LINK_TEST_BYTES = 10 << 10 }; /* more than a jumbo frame, less than TCP's first window */

struct rpc_link_test {
    enum {
        LINK_TEST_UNREACHABLE,
        LINK_TEST_ONLY_SMALL, /* the small message returned, and the large one timed out */
        LINK_TEST_PASSED,
    } outcome;
    uint64_t large_ns; /* how long the large one was awaited */
    bool is_peer_slow; /* its kernel connected promptly, but its process kept stalling */
};
struct rpc_link_test_options {
    uint64_t patience_ns; /* for the large message, which gets more if the small one was slow */
    bool warns;           /* see rpc_take_link_warning */
    bool suspects_peer;   /* time its process even if the small message was prompt */
};
/* Have the peer echo a small and a large message. The test has a connection of its own, because a
 * packet that is always dropped blocks its connection, and because it must not queue behind shards.
 * It does not change the peer's state.
 * One test of a peer at a time. */
struct rpc_link_test rpc_peer_test_link(struct io *io, struct rpc_peer *peer,
                                        struct rpc_link_test_options options);
/* Echo the tests of other hosts from now on. */
void rpc_serve_link_tests(struct rpc *rpc);
/* The id of the last host that has sent a test with `warns` since the last call, or 0. A host does
 * not notice by itself that what is sent to it gets stuck. */
uint64_t rpc_take_link_warning(struct rpc *rpc);
