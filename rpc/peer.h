/* What the connections to one host share. Used by all reactors. */
#pragma once
#include "channel.h"

/* After one for each class. Long bodies travel in one direction of a connection only, so that
 * reads, writes and short calls do not queue behind each other. */
enum {
    CHANNEL_READS = RPC_CLASS_COUNT, /* RPC_BULK with a long `into` */
    CHANNEL_SHORT,                   /* RPC_BULK without a long body */
    CHANNEL_TESTS,                   /* rpc_peer_test_link */
    CHANNEL_COUNT
};

struct reactor_channels {
    struct channel of[CHANNEL_COUNT];
};

struct rpc_peer {
    struct rpc *rpc;
    bool is_quiet;
    _Atomic unsigned connections;
    _Atomic uint64_t latency_ns, heard_ns, failures, dropped;
    _Atomic uint64_t segments, lost_segments, late_pongs;
    _Atomic uint64_t round_trip_ns; /* when a handshake or a ping last completed */
    _Atomic uint64_t congested_until_ns;
    _Atomic uint64_t hint_version; /* +1 with each new hint */
    _Atomic bool prefers_hint;     /* try the hint before the address */
    pthread_mutex_t mutex;         /* guards what follows */
    char address[STREAM_ADDRESS_BYTES_MAX];
    char hint[STREAM_ADDRESS_BYTES_MAX]; /* empty: none */
    char trouble[RPC_REASON_BYTES_MAX + 1];
    struct reactor_channels reactors[];
};

void peer_copy_address(struct rpc_peer *peer, char out[STREAM_ADDRESS_BYTES_MAX]);
/* A connect ended: `reason` empty when it was good. A change is logged. */
void peer_note_connect(struct rpc_peer *peer, const char *reason, bool refused);
