/* Calls between hosts: answers, errors, deadlines, bounds. */
#include "hosts.h"

static struct rpc_request request_of(uint16_t kind, const char *head)
{
    return (struct rpc_request){.kind = kind, .class = RPC_BULK, .head = slice_of_text(head)};
}

static struct buf *pattern_of(size_t bytes)
{
    struct buf *buf = buf_new(bytes);
    for (size_t i = 0; i < bytes; i += sizeof i) {
        size_t word = i * (size_t)0x9e3779b97f4a7c15;
        memcpy(buf->data + i, &word, bytes - i < sizeof i ? bytes - i : sizeof i);
    }
    return buf;
}

/* A server and a caller with one peer. */
struct pair {
    bool tls;
    struct host server, caller;
    struct rpc_peer *peer;
};

static void pair_start(struct io *io, struct pair *pair)
{
    host_start(io, &pair->server, "server", pair->tls);
    host_start(io, &pair->caller, "caller", pair->tls);
    pair->peer = rpc_peer_new(io, pair->caller.rpc, rpc_address(pair->server.rpc));
}

static void pair_stop(struct io *io, struct pair *pair)
{
    rpc_peer_free(io, pair->peer);
    host_stop(io, &pair->caller);
    host_stop(io, &pair->server);
}

/* `state` says whether with TLS. */
static void run(unsigned reactor_count, fiber_fn *fn, void **state)
{
    struct pair pair = {.tls = *(const bool *)*state};
    run_everywhere(reactor_count, fn, &pair, sizeof pair);
}

/* --- answers --- */

static void echo_once(struct io *io, struct rpc_peer *peer, size_t head_bytes, size_t body_bytes,
                      bool into)
{
    AUTO(buf) head = pattern_of(head_bytes + 1);
    AUTO(buf) body = pattern_of(body_bytes + 1);
    AUTO(buf) place = buf_new(body_bytes + 9);
    struct rpc_request request = {.kind = KIND_ECHO,
                                  .class = RPC_BULK,
                                  .head = buf_slice(head, 1, head_bytes),
                                  .body = {.buf = body, .offset = 1, .bytes = body_bytes}};
    if (into)
        request.into = (struct io_part){.buf = place, .offset = 3, .bytes = body_bytes};
    AUTO_VALUE(rpc_answer) answer = {0};
    assert_int_equal(rpc_call(io, peer, &request, &answer), OK);
    assert_true(answer.handled);
    assert_true(slice_equal(bytes_slice(&answer.head), request.head));
    assert_int_equal(answer.body.bytes, body_bytes);
    if (body_bytes == 0)
        return;
    assert_true(slice_equal(buf_slice(answer.body.buf, answer.body.offset, body_bytes),
                            buf_slice(body, 1, body_bytes)));
    assert_true(!into || (answer.body.buf == place && answer.body.offset == 3));
}

static void echo_sizes(struct io *io, void *argument)
{
    struct pair *pair = argument;
    static const size_t heads[] = {0, 1, 2048, 2049, 16384, RPC_HEAD_BYTES_MAX};
    static const size_t bodies[] = {0, 1, 2049, 16345, 1 << 20, RPC_BODY_BYTES_MAX};
    pair_start(io, pair);
    for (size_t i = 0; i < sizeof heads / sizeof heads[0]; i++)
        for (size_t j = 0; j < sizeof bodies / sizeof bodies[0]; j++)
            echo_once(io, pair->peer, heads[i], bodies[j], (i + j) % 2 == 0);
    pair_stop(io, pair);
}

static void heads_and_bodies_of_all_sizes_come_back(void **state)
{
    run(1, echo_sizes, state);
}

static void errors(struct io *io, void *argument)
{
    struct pair *pair = argument;
    pair_start(io, pair);
    AUTO_VALUE(rpc_answer) answer = {0};
    struct rpc_request request = request_of(KIND_FAIL, "why");
    assert_int_equal(rpc_call(io, pair->peer, &request, &answer), ERR_NO_SPACE);
    assert_true(answer.handled);
    assert_true(slice_equal_text(bytes_slice(&answer.head), "why"));
    AUTO_VALUE(rpc_answer) none = {0};
    request = request_of(KIND_UNKNOWN, "");
    assert_int_equal(rpc_call(io, pair->peer, &request, &none), ERR_STARTING);
    assert_false(none.handled);
    AUTO(buf) body = pattern_of(5000);
    request = (struct rpc_request){.kind = KIND_ECHO,
                                   .body = {.buf = body, .bytes = 5000},
                                   .into = {.buf = body, .bytes = 4999}};
    assert_int_equal(rpc_call(io, pair->peer, &request, &none), ERR_LIMIT);
    assert_false(none.handled);
    assert_int_equal(rpc_call(io, pair->peer, &request, NULL), OK);
    pair_stop(io, pair);
}

static void errors_say_whether_a_handler_ran(void **state)
{
    run(1, errors, state);
}

/* --- many at once, on two reactors --- */

enum { CROWD_FIBERS = 100, CROWD_CALLS = 20 };

struct crowd {
    struct pair *pair;
    struct fiber_group group;
    unsigned answered;
};

static void call_often(struct io *io, void *argument)
{
    struct crowd *crowd = argument;
    for (unsigned i = 0; i < CROWD_CALLS; i++) {
        uint8_t word[16];
        io_random(io, word, sizeof word);
        struct rpc_request request = {
            .kind = KIND_ECHO, .class = i % 2, .head = slice_of(word, sizeof word)};
        AUTO_VALUE(rpc_answer) answer = {0};
        assert_int_equal(rpc_call(io, crowd->pair->peer, &request, &answer), OK);
        assert_true(slice_equal(bytes_slice(&answer.head), request.head));
        crowd->answered++;
    }
}

static void be_a_crowd(struct io *io, void *argument)
{
    struct crowd crowd = {.pair = argument};
    fiber_group_init(&crowd.group);
    for (unsigned i = 0; i < CROWD_FIBERS; i++)
        assert_int_equal(fiber_group_spawn(io, &crowd.group, call_often, &crowd), OK);
    fiber_group_wait(io, &crowd.group);
    assert_int_equal(crowd.answered, CROWD_FIBERS * CROWD_CALLS);
}

static void two_crowds(struct io *io, void *argument)
{
    struct pair *pair = argument;
    pair_start(io, pair);
    be_a_crowd(io, pair);
    io_call(io, io_reactor(io, 1), be_a_crowd, pair);
    pair_stop(io, pair);
}

static void each_of_many_callers_gets_its_own_answer(void **state)
{
    run(2, two_crowds, state);
}

struct reactor_counts {
    _Atomic unsigned of[8];
};

static enum err count_by_reactor(struct io *io, void *context, const struct rpc_arrival *arrival,
                                 struct rpc_answer *answer)
{
    (void)arrival, (void)answer;
    struct reactor_counts *counts = context;
    counts->of[io_reactor_index(io)]++;
    return OK;
}

static void open_many_connections(struct io *io, void *argument)
{
    enum { CONNECTIONS = 14 };
    struct pair *pair = argument;
    struct rpc_peer *peers[CONNECTIONS];
    struct reactor_counts counts = {0};
    pair_start(io, pair);
    rpc_handle(pair->server.rpc, KIND_UNKNOWN, count_by_reactor, &counts);
    for (unsigned i = 0; i < CONNECTIONS; i++) {
        struct rpc_request request = request_of(KIND_UNKNOWN, "");
        peers[i] = rpc_peer_new(io, pair->caller.rpc, rpc_address(pair->server.rpc));
        assert_int_equal(rpc_call(io, peers[i], &request, NULL), OK);
        /* Connections of the other class must not shift the distribution. */
        request = (struct rpc_request){.kind = KIND_ECHO, .class = RPC_CONSENSUS};
        assert_int_equal(rpc_call(io, peers[i], &request, NULL), OK);
    }
    unsigned first = io_reactor_count(io) == 8;
    for (unsigned i = first; i < io_reactor_count(io); i++)
        assert_int_equal(counts.of[i], CONNECTIONS / (io_reactor_count(io) - first));
    for (unsigned i = 0; i < CONNECTIONS; i++)
        rpc_peer_free(io, peers[i]);
    pair_stop(io, pair);
}

static void shards_are_spread_evenly_and_spare_the_first_of_eight_reactors(void **state)
{
    run(2, open_many_connections, state);
    run(8, open_many_connections, state);
}

/* --- one-way --- */

static void send_notes(struct io *io, void *argument)
{
    struct pair *pair = argument;
    pair_start(io, pair);
    for (unsigned i = 0; i < 200; i++) {
        uint8_t letter = (uint8_t)i;
        struct rpc_request request = {.kind = KIND_NOTE, .head = slice_of(&letter, 1)};
        rpc_send(io, pair->peer, &request);
    }
    struct rpc_request last = request_of(KIND_ECHO, "");
    last.class = RPC_CONSENSUS;
    assert_int_equal(rpc_call(io, pair->peer, &last, NULL), OK);
    assert_int_equal(pair->server.note_count, 200);
    for (unsigned i = 0; i < 200; i++)
        assert_int_equal(pair->server.notes[i], i);
    pair_stop(io, pair);
}

static void requests_of_a_connection_begin_in_order(void **state)
{
    run(1, send_notes, state);
}

/* --- deadlines and cancels --- */

static void pass_deadlines(struct io *io, void *argument)
{
    struct pair *pair = argument;
    pair_start(io, pair);
    struct rpc_request request = request_of(KIND_ECHO, "");
    assert_int_equal(rpc_call(io, pair->peer, &request, NULL), OK);
    request = request_of(KIND_WAIT, "");
    uint64_t former = io_set_deadline(io, io_now_ns(io) + 30 * IO_NS_PER_MS);
    assert_int_equal(rpc_call(io, pair->peer, &request, NULL), ERR_TIMEOUT);
    assert_in_range(pair->server.left_ns, 1, 31 * IO_NS_PER_MS);
    (void)io_set_deadline(io, former);
    while (pair->server.waiting > 0) /* the handler has the same deadline */
        assert_int_equal(io_sleep_ms(io, 1), OK);
    request = request_of(KIND_ECHO, "");
    assert_int_equal(rpc_call(io, pair->peer, &request, NULL), OK);
    pair_stop(io, pair);
}

static void a_deadline_ends_the_call_and_its_handler(void **state)
{
    run(1, pass_deadlines, state);
}

static void wait_in_call(struct io *io, void *argument)
{
    struct pair *pair = argument;
    AUTO(buf) body = pattern_of(100000);
    struct rpc_request request = request_of(KIND_WAIT, "");
    request.body = (struct io_part){.buf = body, .bytes = 100000};
    assert_int_equal(rpc_call(io, pair->peer, &request, NULL), ERR_CANCELED);
}

struct canceled {
    struct pair *pair;
    struct fiber *fiber;
};

static void be_canceled(struct io *io, void *argument)
{
    struct canceled *canceled = argument;
    canceled->fiber = io_self(io);
    wait_in_call(io, canceled->pair);
    canceled->fiber = NULL;
}

static void cancel_calls(struct io *io, void *argument)
{
    struct pair *pair = argument;
    pair_start(io, pair);
    struct canceled early = {.pair = pair}, late = {.pair = pair};
    assert_int_equal(io_spawn(io, be_canceled, &early), OK); /* while it connects */
    io_cancel(io, early.fiber);
    assert_int_equal(io_spawn(io, be_canceled, &late), OK);
    while (pair->server.waiting == 0)
        assert_int_equal(io_sleep_ms(io, 1), OK);
    io_cancel(io, late.fiber);
    while (early.fiber != NULL || late.fiber != NULL)
        assert_int_equal(io_sleep_ms(io, 1), OK);
    assert_int_equal(pair->server.waiting, 1); /* the first one never left */
    host_open_gate(io, &pair->server);
    pair_stop(io, pair);
}

static void a_canceled_call_leaves_nothing_behind(void **state)
{
    run(1, cancel_calls, state);
}

#define BOTH_WAYS(test)                                                                            \
    {"plain " #test, test, NULL, NULL, &plain},                                                    \
    {                                                                                              \
        "TLS " #test, test, NULL, NULL, &tls                                                       \
    }

int main(void)
{
    static bool plain = false, tls = true;
    const struct CMUnitTest tests[] = {
        BOTH_WAYS(heads_and_bodies_of_all_sizes_come_back),
        BOTH_WAYS(errors_say_whether_a_handler_ran),
        BOTH_WAYS(each_of_many_callers_gets_its_own_answer),
        BOTH_WAYS(shards_are_spread_evenly_and_spare_the_first_of_eight_reactors),
        BOTH_WAYS(requests_of_a_connection_begin_in_order),
        BOTH_WAYS(a_deadline_ends_the_call_and_its_handler),
        BOTH_WAYS(a_canceled_call_leaves_nothing_behind),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
