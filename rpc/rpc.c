/* A host: what it shows, whom it lets in, its handlers, its listener. */
#include "base/mem.h"
#include "host.h"
#include <assert.h>

enum { WIRE_POOL_BYTES = 16 << 20 };

void rpc_answer_deinit(struct rpc_answer *answer)
{
    bytes_deinit(&answer->head);
    if (answer->body.buf != NULL)
        buf_unref(answer->body.buf);
    *answer = (struct rpc_answer){0};
}

static struct rpc *host_new(struct io *io, const struct rpc_options *options)
{
    unsigned count = io_reactor_count(io);
    struct rpc *rpc = mem_alloc(sizeof *rpc + count * sizeof rpc->services[0]);
    rpc->judge = options->judge;
    rpc->judge_context = options->judge_context;
    rpc->pool = options->pool;
    rpc->wire_pool = buf_pool_new(WIRE_POOL_BYTES);
    if (options->private_key != NULL)
        rpc->identity = tls_identity_new(options->private_key);
    rpc->io = io;
    rpc->reactor_count = count;
    rpc->prefers_plain = options->plain_hello.bytes > 0;
    rpc->hello.max = RPC_HELLO_BYTES_MAX;
    rpc->plain_hello.max = RPC_HELLO_BYTES_MAX;
    notes_init(&rpc->notes);
    int result = pthread_mutex_init(&rpc->hello_mutex, NULL);
    assert(result == 0);
    result = pthread_mutex_init(&rpc->assign_mutex, NULL);
    assert(result == 0);
    for (unsigned i = 0; i < count; i++) {
        rpc->services[i].rpc = rpc;
        list_init(&rpc->services[i].connections);
        fiber_group_init(&rpc->services[i].group);
    }
    rpc_set_hello(rpc, options->hello, options->plain_hello);
    return rpc;
}

static void host_free(struct rpc *rpc)
{
    for (unsigned i = 0; i < RPC_KIND_COUNT; i++)
        mem_free(atomic_load(&rpc->handlers[i]));
    if (rpc->identity != NULL)
        tls_identity_free(rpc->identity);
    buf_pool_free(rpc->wire_pool);
    bytes_deinit(&rpc->hello);
    bytes_deinit(&rpc->plain_hello);
    notes_deinit(&rpc->notes);
    pthread_mutex_destroy(&rpc->hello_mutex);
    pthread_mutex_destroy(&rpc->assign_mutex);
    mem_free(rpc);
}

/* --- on each reactor --- */

struct start {
    struct rpc *rpc;
    enum err result;
};

static void start_here(struct io *io, void *argument)
{
    struct start *start = argument;
    start->result = service_start(io, &start->rpc->services[io_reactor_index(io)]);
}

static void stop_here(struct io *io, void *argument)
{
    struct rpc *rpc = argument;
    service_stop(io, &rpc->services[io_reactor_index(io)]);
}

static void close_listener(struct io *io, void *argument)
{
    struct rpc *rpc = argument;
    stream_listener_close(io, rpc->listener);
}

enum err rpc_new(struct io *io, const struct rpc_options *options, struct rpc **out_rpc)
{
    assert(options->judge != NULL);
    assert(options->pool != NULL);
    assert(options->plain_hello.bytes == 0 || options->private_key != NULL);
    struct rpc *rpc = host_new(io, options);
    struct start start = {.rpc = rpc};
    if (options->listen != NULL)
        start.result = stream_listen(io, options->listen, &rpc->listener);
    for (unsigned i = 0; i < rpc->reactor_count && rpc->listener != NULL; i++)
        if (start.result == OK)
            io_call(io, io_reactor(io, i), start_here, &start);
    if (start.result != OK) {
        rpc_free(io, rpc);
        return start.result;
    }
    *out_rpc = rpc;
    return OK;
}

void rpc_stop(struct io *io, struct rpc *rpc)
{
    if (rpc->stopped || rpc->listener == NULL)
        return;
    rpc->stopped = true;
    io_call(io, rpc->io, close_listener, rpc);
    for (unsigned i = 0; i < rpc->reactor_count; i++)
        io_call(io, io_reactor(io, i), stop_here, rpc);
}

void rpc_free(struct io *io, struct rpc *rpc)
{
    assert(atomic_load(&rpc->peer_count) == 0);
    rpc_stop(io, rpc);
    host_free(rpc);
}

/* --- what may change --- */

const char *rpc_address(const struct rpc *rpc)
{
    return rpc->listener == NULL ? NULL : stream_listener_address(rpc->listener);
}

void rpc_set_hello(struct rpc *rpc, struct slice hello, struct slice plain_hello)
{
    assert(hello.bytes <= RPC_HELLO_BYTES_MAX);
    assert(plain_hello.bytes <= RPC_HELLO_BYTES_MAX);
    assert((plain_hello.bytes > 0) == rpc->prefers_plain);
    pthread_mutex_lock(&rpc->hello_mutex);
    bytes_clear(&rpc->hello);
    bytes_append(&rpc->hello, hello);
    bytes_clear(&rpc->plain_hello);
    bytes_append(&rpc->plain_hello, plain_hello);
    pthread_mutex_unlock(&rpc->hello_mutex);
}

void rpc_handle(struct rpc *rpc, uint16_t kind, rpc_handler_fn *fn, void *context)
{
    assert(kind > 0);
    assert(kind < RPC_KIND_COUNT);
    struct handler *handler = mem_new(struct handler);
    *handler = (struct handler){.fn = fn, .context = context};
    struct handler *former = atomic_exchange(&rpc->handlers[kind], handler);
    assert(former == NULL);
}
