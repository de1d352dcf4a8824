/* Reactors on threads: start them, run a program on them, find out when all its work has ended. */
#include "runtime/runtime.h"
#include "base/choice.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"
#include "page_cache.h"
#include "reactor.h"
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* How long runtime_run waits for abandoned operations of a device that does not answer. */
#define ABANDONED_WAIT_NS IO_DEFAULT_TIMEOUT_NS

/* --- when has all work ended --- */

/* All fibers have ended and no post is under way.
 *
 * Counts never fall and started >= ended holds at every moment. Ended is read first: when the two
 * sums, read at different moments, are equal, then they were equal in between, and nothing can
 * start by itself afterwards. */
static bool fibers_ended(struct runtime *runtime)
{
    uint64_t ended = 0;
    for (unsigned i = 0; i < runtime->reactor_count; i++) {
        ended += atomic_load(&runtime->reactors[i].io.ended_count);
        ended += atomic_load(&runtime->reactors[i].io.arrived_count);
    }
    uint64_t started = 0;
    for (unsigned i = 0; i < runtime->reactor_count; i++) {
        started += atomic_load(&runtime->reactors[i].io.started_count);
        started += atomic_load(&runtime->reactors[i].io.posted_count);
    }
    assert(started >= ended);
    return started == ended;
}

/* Operations that were abandoned, and pollers that leave their ring. Meaningful once the fibers
 * have ended. */
static unsigned unfinished_count(struct runtime *runtime)
{
    unsigned count = 0;
    for (unsigned i = 0; i < runtime->reactor_count; i++) {
        count += atomic_load(&runtime->reactors[i].io.operation_count);
        count += atomic_load(&runtime->reactors[i].poller_count);
    }
    return count;
}

static void idle_arrive(struct io *io, struct io_message *message)
{
    (void)io; /* reactor 0: its coming awake was the purpose */
    struct reactor *sender = CONTAINER_OF(message, struct reactor, idle_message);
    atomic_store(&sender->idle_message_sent, false);
}

/* Before a reactor other than 0 rests: its counters may be what reactor 0 waits for. Both sides
 * modify main_returned, so one comes first: either we see that main returned, or reactor 0 sees our
 * counters. */
static void tell_idle(struct reactor *reactor)
{
    struct runtime *runtime = reactor->runtime;
    if (scheduler_fiber_count(&reactor->io) > 0)
        return;
    if (atomic_fetch_or(&runtime->main_returned, 0) == 0)
        return;
    if (!atomic_exchange(&reactor->idle_message_sent, true))
        reactor_deliver(&runtime->reactors[0].io, &reactor->idle_message);
}

/* --- threads --- */

static void stop_arrive(struct io *io, struct io_message *message)
{
    (void)message;
    reactor_of(io)->stopped = true;
}

static void *reactor_thread(void *argument)
{
    struct reactor *reactor = argument;
    reactor->engine->adopt_thread(reactor);
    for (;;) {
        bool more = reactor_work(reactor);
        if (reactor->stopped)
            break;
        if (!more)
            tell_idle(reactor);
        reactor_rest(reactor, more, IO_NEVER);
    }
    return NULL;
}

static enum err start_thread(struct reactor *reactor)
{
    AUTO_STRING name = mem_format("reactor %u", reactor->io.index);
    TRY(thread_start(name, reactor_thread, reactor, &reactor->thread));
    reactor->thread_started = true;
    return OK;
}

static void stop_threads(struct runtime *runtime)
{
    for (unsigned i = 0; i < runtime->reactor_count; i++) {
        struct reactor *reactor = &runtime->reactors[i];
        if (!reactor->thread_started)
            continue;
        reactor_deliver(&reactor->io, &reactor->stop_message);
        int result = pthread_join(reactor->thread, NULL);
        assert(result == 0);
    }
}

/* --- life --- */

bool io_way_named(const char *name, enum io_way *out_way)
{
    static const char *const names[] = {"auto", "uring", "threads"};
    for (unsigned i = 0; i < sizeof names / sizeof *names; i++) {
        if (!choice_is(name, names[i]))
            continue;
        *out_way = (enum io_way)i;
        return true;
    }
    return false;
}

static enum io_way way_of(const struct runtime_options *options)
{
    enum io_way way = options->io_way;
    const char *said = getenv("SHALE_IO");
    if (way == IO_WAY_AUTO && said != NULL && said[0] != '\0' && !io_way_named(said, &way))
        log_warn("runtime: ignoring SHALE_IO: expected auto, uring or threads value=%s", said);
    return way;
}

static void free_reactors(struct runtime *runtime)
{
    for (unsigned i = 0; i < runtime->made_count; i++)
        reactor_deinit(&runtime->reactors[i]);
    memset(runtime->reactors, 0, runtime->made_count * sizeof *runtime->reactors);
    runtime->made_count = 0;
}

static enum err make_reactors(struct runtime *runtime, const struct engine *engine)
{
    enum err result = OK;
    while (result == OK && runtime->made_count < runtime->reactor_count) {
        struct reactor *reactor = &runtime->reactors[runtime->made_count];
        result = reactor_init(reactor, runtime, runtime->made_count, engine);
        reactor->stop_message.arrive = stop_arrive;
        reactor->idle_message.arrive = idle_arrive;
        runtime->made_count++;
    }
    return result;
}

static enum err make_reactors_by(struct runtime *runtime, enum io_way way)
{
    enum err result = ERR_UNSUPPORTED;
    if (way != IO_WAY_THREADS) {
        result = make_reactors(runtime, &ring_engine);
        if (result != OK && way == IO_WAY_URING)
            log_error("%s", runtime->refusal);
        if (result == OK || way == IO_WAY_URING)
            return result;
        log_warn("%s. Falling back to threaded I/O", runtime->refusal);
        free_reactors(runtime);
    }
    return make_reactors(runtime, &threads_engine);
}

enum err runtime_new(const struct runtime_options *options, struct runtime **out_runtime)
{
    assert(options->reactor_count <= REACTORS_MAX);
    unsigned count = options->reactor_count > 0 ? options->reactor_count : 1;
    AUTO(runtime)
    runtime = mem_alloc(sizeof(struct runtime) + count * sizeof(struct reactor));
    runtime->reactor_count = count;
    page_cache_init();
    TRY(offload_init(&runtime->offload));
    TRY(make_reactors_by(runtime, way_of(options)));
    for (unsigned i = 0; i < count; i++)
        runtime->reactors[i].io.wake_grid_ns = options->wake_grid_ms * IO_NS_PER_MS;
    for (unsigned i = 1; i < count; i++)
        TRY(start_thread(&runtime->reactors[i]));
    *out_runtime = TAKE(runtime);
    return OK;
}

void runtime_free(struct runtime *runtime)
{
    if (runtime == NULL)
        return;
    assert(fibers_ended(runtime));
    stop_threads(runtime);
    if (unfinished_count(runtime) > 0) {
        log_error("runtime: I/O operations never completed; a device is hung count=%u",
                  unfinished_count(runtime));
        return; /* the kernel may still write into their buffers: nothing is freed */
    }
    offload_deinit(&runtime->offload);
    free_reactors(runtime);
    mem_free(runtime);
}

unsigned runtime_reactor_count(const struct runtime *runtime)
{
    return runtime->reactor_count;
}

struct io *runtime_io(struct runtime *runtime, unsigned index)
{
    assert(index < runtime->reactor_count);
    return &runtime->reactors[index].io;
}

unsigned runtime_fiber_count(const struct runtime *runtime)
{
    uint64_t ended = 0;
    uint64_t started = 0;
    for (unsigned i = 0; i < runtime->reactor_count; i++)
        ended += atomic_load(&runtime->reactors[i].io.ended_count);
    for (unsigned i = 0; i < runtime->reactor_count; i++)
        started += atomic_load(&runtime->reactors[i].io.started_count);
    return (unsigned)(started - ended);
}

/* --- run --- */

struct program {
    struct runtime *runtime;
    fiber_fn *fn;
    void *argument;
};

static void program_body(struct io *io, void *argument)
{
    struct program *program = argument;
    program->fn(io, program->argument);
    (void)atomic_exchange(&program->runtime->main_returned, 1); /* see tell_idle */
}

void runtime_run(struct runtime *runtime, fiber_fn *fn, void *argument)
{
    struct reactor *reactor = &runtime->reactors[0];
    struct program program = {.runtime = runtime, .fn = fn, .argument = argument};
    atomic_store(&runtime->main_returned, 0);
    reactor->engine->adopt_thread(reactor);
    io_post(&reactor->io, program_body, &program);
    uint64_t give_up_ns = IO_NEVER; /* set once only abandoned operations are left */
    for (;;) {
        bool more = reactor_work(reactor);
        bool ended = atomic_load(&runtime->main_returned) != 0 && fibers_ended(runtime);
        if (ended && (unfinished_count(runtime) == 0 || reactor->io.now_ns >= give_up_ns))
            break;
        if (ended && give_up_ns == IO_NEVER)
            give_up_ns = reactor->io.now_ns + ABANDONED_WAIT_NS;
        reactor_rest(reactor, more, give_up_ns);
    }
}
