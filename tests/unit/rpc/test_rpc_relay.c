/* Calls to a process that does not listen, through a hub. The id of each host is the length of its
 * hello. */
#include "hosts.h"
#include "rpc/relay.h"

enum { HUB, SECOND_HUB, CALLER, CALLEE, PARTIES, CALLEE_ID = CALLEE + 1 };

struct party {
    struct host host;
    struct rpc_relay *relay;
    struct rpc_peer *hubs[2]; /* NULL: this party */
    const unsigned *current;
};

struct stage {
    struct party of[PARTIES];
    unsigned hub;
};

static enum err find_hub(struct io *io, void *context, struct rpc_peer **out_peer)
{
    const struct party *party = context;
    (void)io;
    *out_peer = party->hubs[*party->current];
    return OK;
}

static void stage_open(struct io *io, struct stage *stage)
{
    static const char *const hellos[PARTIES] = {"a", "bb", "ccc", "dddd"};
    for (unsigned i = 0; i < PARTIES; i++)
        host_start(io, &stage->of[i].host, hellos[i], false);
    for (unsigned i = 0; i < PARTIES; i++) {
        struct party *party = &stage->of[i];
        party->current = &stage->hub;
        for (unsigned hub = HUB; hub <= SECOND_HUB; hub++)
            if (hub != i)
                party->hubs[hub] =
                    rpc_peer_new(io, party->host.rpc, rpc_address(stage->of[hub].host.rpc));
        party->relay =
            rpc_relay_new(io, &(struct rpc_relay_options){
                                  .rpc = party->host.rpc, .find_hub = find_hub, .context = party});
    }
    rpc_stop(io, stage->of[CALLEE].host.rpc);
    assert_int_equal(rpc_relay_listen(io, stage->of[CALLEE].relay), OK);
}

static void stage_close(struct io *io, struct stage *stage)
{
    for (unsigned i = 0; i < PARTIES; i++) {
        rpc_relay_stop(io, stage->of[i].relay);
        for (unsigned hub = HUB; hub <= SECOND_HUB; hub++)
            if (stage->of[i].hubs[hub] != NULL)
                rpc_peer_free(io, stage->of[i].hubs[hub]);
    }
    for (unsigned i = 0; i < PARTIES; i++) {
        host_stop(io, &stage->of[i].host);
        rpc_relay_free(stage->of[i].relay);
    }
}

/* A handler that has run must have echoed the head. */
static enum err call(struct io *io, struct party *from, uint64_t id, uint16_t kind,
                     bool *out_handled)
{
    static uint8_t head[RPC_RELAY_HEAD_BYTES_MAX] = {1, 2, 3};
    struct rpc_request request = {.kind = kind, .head = slice_of(head, sizeof head)};
    AUTO_VALUE(rpc_answer) answer = {0};
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + 4 * IO_NS_PER_S);
    enum err err = rpc_relay_call(io, from->relay, id, &request, &answer);
    (void)io_set_deadline(io, former_ns);
    if (answer.handled)
        assert_true(slice_equal(bytes_slice(&answer.head), request.head));
    *out_handled = answer.handled;
    return err;
}

static void call_from_everywhere(struct io *io, void *argument)
{
    struct stage *stage = argument;
    bool handled = false;
    stage_open(io, stage);
    for (unsigned i = 0; i < 2 * PARTIES; i++) {
        struct party *from = &stage->of[i % PARTIES];
        stage->hub = i < PARTIES ? HUB : SECOND_HUB;
        assert_int_equal(call(io, from, CALLEE_ID, KIND_ECHO, &handled), OK);
        assert_int_equal(call(io, from, CALLEE_ID, KIND_FAIL, &handled), ERR_NO_SPACE);
        assert_true(handled);
        assert_int_equal(call(io, from, CALLEE_ID, KIND_UNKNOWN, &handled), ERR_STARTING);
        assert_false(handled);
    }
    stage_close(io, stage);
}

static void call_the_absent(struct io *io, void *argument)
{
    struct stage *stage = argument;
    bool handled = true;
    stage_open(io, stage);
    assert_int_equal(call(io, &stage->of[CALLER], CALLEE_ID + 1, KIND_NOTE, &handled), ERR_CLOSED);
    assert_false(handled);
    assert_int_equal(stage->of[CALLEE].host.note_count, 0);
    assert_int_equal(call(io, &stage->of[CALLER], CALLEE_ID, KIND_WAIT, &handled), ERR_TIMEOUT);
    rpc_relay_stop(io, stage->of[CALLEE].relay);
    assert_int_equal(io_sleep_ms(io, 2000), OK); /* its last poll ends */
    assert_int_equal(call(io, &stage->of[HUB], CALLEE_ID, KIND_ECHO, &handled), ERR_CLOSED);
    stage_close(io, stage);
}

static void run_seeds(fiber_fn *fn)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct stage *stage = mem_new(struct stage);
        run_on_simulator(seed, 1 + seed % 2, fn, stage);
        mem_free(stage);
    }
}

static void every_host_reaches_the_callee_also_after_the_hub_changes(void **state)
{
    (void)state;
    run_seeds(call_from_everywhere);
}

static void an_absent_callee_is_told_apart_from_a_slow_one(void **state)
{
    (void)state;
    run_seeds(call_the_absent);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_host_reaches_the_callee_also_after_the_hub_changes),
        cmocka_unit_test(an_absent_callee_is_told_apart_from_a_slow_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
