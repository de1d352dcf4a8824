/* A reactor's loop: complete, deliver messages, run fibers, sleep. */
#include "reactor.h"
#include "base/mem.h"
#include "page_cache.h"
#include <assert.h>
#include <errno.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

/* An idle reactor wakes this often, because only then can it be told from a stalled one. */
#define SLEEP_NS_MAX (2 * IO_NS_PER_S)

/* --- life --- */

enum err reactor_init(struct reactor *reactor, struct runtime *runtime, unsigned index,
                      const struct engine *engine)
{
    reactor->runtime = runtime;
    reactor->wake_fd = -1;
    list_init(&reactor->backlog);
    list_init(&reactor->freed_pollers);
    for (unsigned i = 0; i < PLACES_MAX; i++)
        list_init(&reactor->shares[i].waiting);
    scheduler_init(&reactor->io, &kernel_backend, index, runtime->reactor_count);
    uint32_t stacks = fiber_stacks_max() / runtime->reactor_count;
    if (stacks < reactor->io.fibers_max)
        reactor->io.fibers_max = stacks;
    reactor->wake_fd = eventfd(0, EFD_CLOEXEC);
    if (reactor->wake_fd < 0)
        return error_of_errno(errno, "eventfd", "");
    TRY(engine->init(reactor));
    reactor->engine = engine;
    return OK;
}

void reactor_deinit(struct reactor *reactor)
{
    assert(reactor->in_flight == 0);
    assert(list_empty(&reactor->backlog));
    assert(atomic_load(&reactor->poller_count) == 0);
    assert(reactor->stream_count == 0);
    if (reactor->wake_fd >= 0)
        (void)close(reactor->wake_fd); /* an eventfd has nothing to lose */
    if (reactor->engine != NULL)
        reactor->engine->deinit(reactor);
    scheduler_deinit(&reactor->io);
}

/* --- messages --- */

static void wake(struct reactor *reactor)
{
    if (!atomic_exchange(&reactor->sleeping, false))
        return; /* another sender does it */
    uint64_t one = 1;
    ssize_t written = write(reactor->wake_fd, &one, sizeof one);
    assert(written == sizeof one);
}

void reactor_deliver(struct io *target, struct io_message *message)
{
    struct reactor *reactor = reactor_of(target);
    message->next = atomic_load_explicit(&reactor->inbox, memory_order_relaxed);
    /* Sequentially consistent with `sleeping`: either the reactor sees the message before it
     * sleeps, or the sender sees that it sleeps. */
    while (!atomic_compare_exchange_weak(&reactor->inbox, &message->next, message)) {
    }
    if (atomic_load(&reactor->sleeping))
        wake(reactor);
}

static void take_messages(struct reactor *reactor)
{
    if (atomic_load_explicit(&reactor->inbox, memory_order_relaxed) == NULL)
        return;
    struct io_message *newest_first =
        atomic_exchange_explicit(&reactor->inbox, NULL, memory_order_acquire);
    struct io_message *oldest_first = NULL;
    while (newest_first != NULL) {
        struct io_message *message = newest_first;
        newest_first = message->next;
        message->next = oldest_first;
        oldest_first = message;
    }
    while (oldest_first != NULL) {
        struct io_message *message = oldest_first;
        oldest_first = message->next; /* arriving may end the message's life */
        message->arrive(&reactor->io, message);
    }
}

/* --- the loop --- */

static uint64_t read_clock_ns(clockid_t clock)
{
    struct timespec now = {0};
    int result = clock_gettime(clock, &now);
    assert(result == 0);
    return (uint64_t)now.tv_sec * IO_NS_PER_S + (uint64_t)now.tv_nsec + 1;
}

static uint64_t kernel_now_ns(struct io *io)
{
    (void)io;
    return read_clock_ns(CLOCK_MONOTONIC);
}

static uint64_t kernel_boot_ns(struct io *io)
{
    (void)io;
    return read_clock_ns(CLOCK_BOOTTIME);
}

bool reactor_work(struct reactor *reactor)
{
    reactor->engine->reap(reactor);
    take_messages(reactor);
    transfer_start_backlog(reactor);
    poller_unwatch_freed(reactor);
    return scheduler_turn(&reactor->io, FIBERS_PER_TURN);
}

static void sleep_until(struct reactor *reactor, uint64_t until_ns)
{
    uint64_t now_ns = io_now_ns(&reactor->io); /* the turn took time */
    uint64_t sleep_ns = until_ns > now_ns ? until_ns - now_ns : 0;
    sleep_ns = sleep_ns < SLEEP_NS_MAX ? sleep_ns : SLEEP_NS_MAX;
    atomic_store_explicit(&reactor->io.due_ns, now_ns + sleep_ns, memory_order_relaxed);
    reactor->engine->sleep(reactor, sleep_ns);
}

void reactor_rest(struct reactor *reactor, bool more, uint64_t until_ns)
{
    bool can_be_woken = reactor->engine->watch_wake(reactor);
    bool sleeps = false;
    if (!more && can_be_woken && !reactor->unwatch_again) {
        atomic_store(&reactor->sleeping, true);
        sleeps = atomic_load(&reactor->inbox) == NULL;
    }
    if (sleeps) {
        uint64_t timer_ns = scheduler_next_timer_ns(&reactor->io);
        sleep_until(reactor, timer_ns < until_ns ? timer_ns : until_ns);
    } else {
        atomic_store_explicit(&reactor->io.due_ns, reactor->io.now_ns, memory_order_relaxed);
        reactor->engine->pass(reactor);
    }
    atomic_store(&reactor->sleeping, false);
}

/* --- the rest of the back end --- */

static void kernel_submit(struct io *io, struct io_operation *operation)
{
    struct reactor *reactor = reactor_of(io);
    switch (operation->kind) {
    case IO_READ:
    case IO_WRITE:
    case IO_SYNC:
    case IO_ALLOCATE:
    case IO_PUNCH:
        transfer_start(reactor, operation);
        break;
    case IO_OPEN:
    case IO_TRUNCATE:
    case IO_LOCK:
    case IO_FILE_INFO:
    case IO_FIND_DATA:
    case IO_REVOKE:
    case IO_STAT:
    case IO_MAKE_DIRECTORY:
    case IO_RENAME:
    case IO_UNLINK:
    case IO_REMOVE_DIRECTORY:
    case IO_LIST_DIRECTORY:
    case IO_SPACE:
        offload_submit(&reactor->runtime->offload, operation);
        break;
    case IO_RESOLVE:
        resolver_submit(&reactor->runtime->offload, operation);
        break;
    }
}

static uint64_t kernel_wall_ms(struct io *io)
{
    (void)io;
    struct timespec now = {0};
    int result = clock_gettime(CLOCK_REALTIME, &now);
    assert(result == 0);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / IO_NS_PER_MS;
}

static void kernel_random(struct io *io, void *out, size_t bytes)
{
    (void)io;
    for (size_t done = 0; done < bytes;) {
        ssize_t got = getrandom((uint8_t *)out + done, bytes - done, 0);
        assert(got > 0 || errno == EINTR);
        if (got > 0)
            done += (size_t)got;
    }
}

static struct io *kernel_reactor(struct io *io, unsigned index)
{
    return &reactor_of(io)->runtime->reactors[index].io;
}

static void kernel_isolate(struct io *io, const char *directory)
{
    places_add(&reactor_of(io)->runtime->offload.places, directory);
}

const struct io_backend kernel_backend = {
    .now_ns = kernel_now_ns,
    .boot_ns = kernel_boot_ns,
    .wall_ms = kernel_wall_ms,
    .random = kernel_random,
    .reactor = kernel_reactor,
    .isolate = kernel_isolate,
    .submit = kernel_submit,
    .file_release = offload_close,
    .is_uncached = page_cache_lacks,
    .deliver = reactor_deliver,
    .streams = &tcp_streams,
};
