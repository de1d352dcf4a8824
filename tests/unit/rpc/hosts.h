/* Hosts of one process that call each other, on the loopback device and on a simulated one. */
#pragma once
#include "base/buf.h"
#include "base/mem.h"
#include "rpc/rpc.h"
#include "runtime/runtime.h"
#include "runtime/sim.h"
#include "runtime/sync.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

enum { POOL_BYTES = 64 << 20, SEEDS = 5 };

/* Kinds of requests that every host of the tests answers. */
enum {
    KIND_ECHO = 1, /* head and body as they came */
    KIND_WAIT,     /* until host->gate opens, or the deadline */
    KIND_NOTE,     /* counts and remembers the first byte of the head */
    KIND_FAIL,     /* ERR_NO_SPACE with the head as answer */
    KIND_UNKNOWN,  /* no handler */
};

struct host {
    struct rpc *rpc;
    struct buf_pool *pool;
    struct slice accepted;      /* hellos that are let in; empty: all */
    uint8_t key[RPC_KEY_BYTES]; /* of the last one that was */
    bool prefers_plain;
    struct signal gate;
    bool open;
    unsigned waiting;
    uint64_t left_ns; /* of the last waiting handler's deadline, when it began */
    unsigned note_count;
    uint8_t notes[4096];
};

static inline enum err judge_hello(struct io *io, void *context, struct rpc_identity *peer,
                                   struct bytes *out_reason)
{
    struct host *host = context;
    if (host->accepted.bytes > 0 && !slice_equal(host->accepted, peer->hello)) {
        bytes_append_format(out_reason, "not my kind of host hello=%.*s", SLICE_PRINT(peer->hello));
        return ERR_MISMATCH;
    }
    if (io_reactor_count(io) == 1) /* several would race */
        memcpy(host->key, peer->key, sizeof host->key);
    peer->id = peer->hello.bytes;
    return OK;
}

static inline enum err handle_echo(struct io *io, void *context, const struct rpc_arrival *arrival,
                                   struct rpc_answer *answer)
{
    (void)io, (void)context;
    bytes_append(&answer->head, arrival->head);
    answer->body = arrival->body;
    if (answer->body.buf != NULL)
        (void)buf_ref(answer->body.buf);
    return OK;
}

static inline enum err handle_wait(struct io *io, void *context, const struct rpc_arrival *arrival,
                                   struct rpc_answer *answer)
{
    struct host *host = context;
    host->left_ns = io_deadline(io) - io_now_ns(io);
    host->waiting++;
    enum err result = OK;
    while (!host->open && result == OK)
        result = signal_wait(io, &host->gate, 0);
    host->waiting--;
    bytes_append(&answer->head, arrival->head);
    return result;
}

static inline enum err handle_note(struct io *io, void *context, const struct rpc_arrival *arrival,
                                   struct rpc_answer *answer)
{
    (void)io, (void)answer;
    struct host *host = context;
    if (host->note_count < sizeof host->notes && arrival->head.bytes > 0)
        host->notes[host->note_count] = arrival->head.data[0];
    host->note_count++;
    return OK;
}

static inline enum err handle_fail(struct io *io, void *context, const struct rpc_arrival *arrival,
                                   struct rpc_answer *answer)
{
    (void)io, (void)context;
    bytes_append(&answer->head, arrival->head);
    return ERR_NO_SPACE;
}

static inline void host_start_at(struct io *io, struct host *host, const char *address,
                                 const char *hello, const uint8_t *private_key)
{
    *host = (struct host){.pool = buf_pool_new(POOL_BYTES),
                          .accepted = host->accepted,
                          .prefers_plain = host->prefers_plain};
    signal_init(&host->gate);
    struct rpc_options options = {.listen = address,
                                  .private_key = private_key,
                                  .hello = slice_of_text(hello),
                                  .plain_hello =
                                      slice_of_text(host->prefers_plain ? "plain" : NULL),
                                  .judge = judge_hello,
                                  .judge_context = host,
                                  .pool = host->pool};
    assert_int_equal(rpc_new(io, &options, &host->rpc), OK);
    rpc_handle(host->rpc, KIND_ECHO, handle_echo, host);
    rpc_handle(host->rpc, KIND_WAIT, handle_wait, host);
    rpc_handle(host->rpc, KIND_NOTE, handle_note, host);
    rpc_handle(host->rpc, KIND_FAIL, handle_fail, host);
}

/* On any port. `tls`: with a key made of the hello. */
static inline void host_start(struct io *io, struct host *host, const char *hello, bool tls)
{
    uint8_t key[RPC_KEY_BYTES] = {0};
    (void)snprintf((char *)key, sizeof key, "%s", hello);
    host_start_at(io, host, "127.0.0.1:0", hello, tls ? key : NULL);
}

static inline void host_open_gate(struct io *io, struct host *host)
{
    host->open = true;
    signal_wake_all(io, &host->gate);
}

/* Nothing may be left of what went over the wire. */
static inline void host_stop(struct io *io, struct host *host)
{
    rpc_free(io, host->rpc);
    assert_int_equal(buf_pool_used_bytes(host->pool), 0);
    buf_pool_free(host->pool);
}

/* --- where they run --- */

struct simulated {
    fiber_fn *fn;
    void *argument;
    bool done;
};

static inline void run_simulated(struct io *io, void *argument)
{
    struct simulated *simulated = argument;
    simulated->fn(io, simulated->argument);
    simulated->done = true;
}

static inline bool simulated_is_done(void *context)
{
    const struct simulated *simulated = context;
    return simulated->done;
}

static inline void run_on_simulator(uint64_t seed, unsigned reactor_count, fiber_fn *fn,
                                    void *argument)
{
    AUTO(sim) sim = sim_new(&(struct sim_options){.seed = seed});
    struct sim_machine *machine = sim_machine_new(sim, reactor_count);
    struct simulated simulated = {.fn = fn, .argument = argument};
    assert_int_equal(sim_spawn(machine, 0, run_simulated, &simulated), OK);
    assert_true(sim_run(sim, simulated_is_done, &simulated, 3600 * IO_NS_PER_S));
    sim_stop(machine);
}

/* `argument` is copied for each run. */
static inline void run_everywhere(unsigned reactor_count, fiber_fn *fn, const void *argument,
                                  size_t bytes)
{
    struct runtime_options options = {.reactor_count = reactor_count};
    AUTO(runtime) runtime = NULL;
    assert_int_equal(runtime_new(&options, &runtime), OK);
    for (uint64_t seed = 0; seed <= SEEDS; seed++) {
        void *copy = mem_copy(argument, bytes);
        if (seed == 0)
            runtime_run(runtime, fn, copy);
        else
            run_on_simulator(seed, reactor_count, fn, copy);
        mem_free(copy);
    }
    assert_int_equal(runtime_fiber_count(runtime), 0);
}
