/* See rpc/link_quality.h. */
#include "rpc/link_quality.h"

#include "peer.h"
#include "runtime/deadline.h"

enum { KIND_ECHO = 0x024, WARNING_BYTES = 1, PATIENCE_PER_SETUP = 4, STALLED_ECHOES = 3 };
#define ECHO_GAP_NS (50 * IO_NS_PER_MS)
#define STALL_NS (150 * IO_NS_PER_MS)

struct rpc_link_totals rpc_peer_link_totals(const struct rpc_peer *peer)
{
    return (struct rpc_link_totals){.segments = atomic_load(&peer->segments),
                                    .lost_segments = atomic_load(&peer->lost_segments),
                                    .incidents = atomic_load(&peer->late_pongs) +
                                                 atomic_load(&peer->failures)};
}

uint64_t rpc_peer_one_way_ns(const struct rpc_peer *peer)
{
    uint64_t heard_ns = atomic_load(&peer->heard_ns);
    uint64_t round_trip_ns = atomic_load(&peer->round_trip_ns);
    return heard_ns > round_trip_ns ? heard_ns - round_trip_ns : 0;
}

uint64_t rpc_body_bytes(const struct rpc *rpc)
{
    return atomic_load(&rpc->body_bytes);
}

static enum err handle_echo(struct io *io, void *context, const struct rpc_arrival *arrival,
                            struct rpc_answer *answer)
{
    struct rpc *rpc = context;
    (void)io;
    if (arrival->head.bytes == WARNING_BYTES)
        atomic_store(&rpc->link_warning, arrival->peer->id);
    if (arrival->head.bytes > 0)
        bytes_append(&answer->head, arrival->head);
    return OK;
}

void rpc_serve_link_tests(struct rpc *rpc)
{
    rpc_handle(rpc, KIND_ECHO, handle_echo, rpc);
}

uint64_t rpc_take_link_warning(struct rpc *rpc)
{
    return atomic_exchange(&rpc->link_warning, 0);
}

static enum err echo(struct io *io, struct channel *channel, size_t bytes, uint64_t timeout_ns)
{
    static const uint8_t zeros[RPC_LINK_TEST_BYTES];
    SCOPED_DETACHED_TIMEOUT(io, timeout_ns);
    struct rpc_request request = {.kind = KIND_ECHO, .head = slice_of(zeros, bytes)};
    enum err err = channel_call(io, channel, &request, NULL);
    return err == ERR_STARTING ? OK : err; /* it has read the message */
}

/* A starved process runs in short turns, in which it responds promptly. Each echo therefore waits
 * until the turn is over. Only delays that neither the network nor this process explains count. */
static bool keeps_stalling(struct io *io, struct channel *channel)
{
    for (unsigned i = 0; i < STALLED_ECHOES; i++) {
        uint64_t due_ns = io_now_ns(io) + ECHO_GAP_NS;
        if (io_sleep_ms(io, ECHO_GAP_NS / IO_NS_PER_MS) != OK)
            return false;
        uint64_t sent_ns = io_now_ns(io);
        uint64_t explained_ns = channel->connect_ns + (sent_ns > due_ns ? sent_ns - due_ns : 0);
        if (echo(io, channel, 0, GREETING_NS) != OK ||
            io_now_ns(io) - sent_ns < STALL_NS + 2 * explained_ns)
            return false;
    }
    return true;
}

struct rpc_link_test rpc_peer_test_link(struct io *io, struct rpc_peer *peer,
                                        struct rpc_link_test_options options)
{
    struct channel *channel = &peer->reactors[io_reactor_index(io)].of[CHANNEL_TESTS];
    struct rpc_link_test test = {.outcome = LINK_TEST_UNREACHABLE};
    uint64_t begun_ns = io_now_ns(io);
    fiber_group_enter(&channel->users);
    channel->retry_ns = 0; /* the caller paces the tests */
    if (echo(io, channel, options.warns ? WARNING_BYTES : 0, GREETING_NS) == OK) {
        uint64_t sent_ns = io_now_ns(io);
        enum err err = echo(io, channel, RPC_LINK_TEST_BYTES,
                            options.patience_ns + PATIENCE_PER_SETUP * (sent_ns - begun_ns));
        test.large_ns = io_now_ns(io) - sent_ns;
        if (err == OK || err == ERR_TIMEOUT)
            test.outcome = err == OK ? LINK_TEST_PASSED : LINK_TEST_ONLY_SMALL;
        bool was_late = sent_ns - begun_ns > ECHO_GAP_NS + PATIENCE_PER_SETUP * channel->connect_ns;
        if (err == OK && (was_late || options.suspects_peer))
            test.is_peer_slow = keeps_stalling(io, channel);
    }
    if (channel->state != CHANNEL_DOWN) {
        io_cancel(io, channel->driver);
        /* After an error it still goes down. */
        (void)signal_wait(io, &channel->went_down, io_now_ns(io) + GREETING_NS);
    }
    fiber_group_leave(io, &channel->users);
    return test;
}
