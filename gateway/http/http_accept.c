/* Taking new connections: fairly, however busy the others are, and again after each shortage. See
 * http_private.h.
 *
 * The kernel spreads clients over the reactors by a hash of their addresses, which leaves a few
 * clients to one reactor by chance. So a connection goes to the reactor that has the fewest. */
#include "base/log.h"
#include "base/mem.h"
#include "http_private.h"
#include "runtime/reactor_roles.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    ACCEPTS_PER_TURN = 64,
    /* If no other descriptors are left, a listener still serves one client per so many reserved
     * descriptors, and at least one. */
    RESERVED_PER_CONNECTION = 32,
};
#define RETRY_NS (100 * IO_NS_PER_MS)
#define WARNING_NS (10 * IO_NS_PER_S)

/* The kernel gives the lowest free descriptor, so its number tells how many are in use. */
static bool has_descriptors(const struct reactor *reactor)
{
    int fd = fcntl(reactor->listen_fd, F_DUPFD_CLOEXEC, 0);
    if (fd < 0)
        return false;
    (void)close(fd); /* a copy */
    return fd < reactor->server->descriptor_end;
}

/* The one with the fewest connections, or this one when the difference is not worth the way. Of few
 * connections the first reactor gets the odd one: the metadata is at home there. On a large host it
 * gets only those for which the others have no room. */
static struct reactor *find_reactor(struct reactor *reactor)
{
    struct http_server *server = reactor->server;
    struct reactor *found = reactor;
    uint32_t own = atomic_load_explicit(&reactor->connection_count, memory_order_relaxed);
    unsigned first = first_worker_reactor(server->reactor_count);
    uint32_t fewest = reactor < &server->reactors[first] ? UINT32_MAX : own - own / 8;
    for (unsigned i = first; i < server->reactor_count; i++) {
        struct reactor *other = &server->reactors[i];
        uint32_t count = atomic_load_explicit(&other->connection_count, memory_order_relaxed);
        if (count < fewest || (count == fewest && other < found)) {
            found = other;
            fewest = count;
        }
    }
    bool overflows = first > 0 && found->connection_count >= server->options.connections_max;
    return overflows ? &server->reactors[0] : found;
}

struct handover {
    struct reactor *reactor;
    struct connection *connection;
    int fd;
    struct sockaddr_storage address;
    socklen_t address_bytes;
};

/* On the reactor that gets the connection. */
static void take_over(struct io *io, void *argument)
{
    (void)io;
    struct handover *handover = argument;
    http_connection_open(handover->reactor, handover->connection, handover->fd,
                         (const struct sockaddr *)&handover->address, handover->address_bytes);
    mem_free(handover);
}

static void hand_over(struct reactor *from, struct reactor *to, int fd,
                      const struct sockaddr_storage *address, socklen_t address_bytes)
{
    struct handover *handover = mem_new(struct handover);
    handover->reactor = to;
    handover->fd = fd;
    handover->connection = TAKE(from->spare);
    handover->address = *address;
    handover->address_bytes = address_bytes;
    atomic_fetch_add_explicit(&to->connection_count, 1, memory_order_relaxed);
    if (to == from)
        take_over(from->io, handover);
    else
        io_post(to->io, take_over, handover);
}

/* Give the spare connection to the next client in the queue. Results as accept_one. */
static const char *accept_client(struct reactor *reactor, bool *out_none)
{
    struct reactor *to = find_reactor(reactor);
    if (to->connection_count >= reactor->server->options.connections_max)
        return "the connection limit is reached";
    struct sockaddr_storage address = {0};
    socklen_t bytes = sizeof address;
    int fd = accept4(reactor->listen_fd, (struct sockaddr *)&address, &bytes,
                     SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd >= 0) {
        hand_over(reactor, to, fd, &address, bytes);
        return NULL;
    }
    *out_none = errno == EAGAIN;
    bool short_of = errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM;
    return short_of ? strerrordesc_np(errno) : NULL; /* accept(2): others are of that client */
}

/* Only reserved descriptors are left, so the listener serves just its minimum of clients. */
static const char *accept_from_reserve(struct reactor *reactor, bool *out_none)
{
    struct http_server *server = reactor->server;
    const char *why = "the remaining file descriptors are reserved for drives (limit: ulimit -n)";
    uint32_t others = atomic_fetch_add(&server->reserve_claims, 1);
    uint32_t count = http_server_connections(server) + others;
    if (count == 0 || count < server->options.descriptors_kept / RESERVED_PER_CONNECTION)
        why = accept_client(reactor, out_none);
    atomic_fetch_sub(&server->reserve_claims, 1);
    http_connection_free(TAKE(reactor->spare)); /* it holds a descriptor, too */
    return why;
}

/* Take one client from the queue. NULL: it was taken, or left meanwhile; *out_none: nobody waits.
 * Else why none can be taken. */
static const char *accept_one(struct reactor *reactor, bool *out_none)
{
    if (reactor->spare == NULL && http_connection_new(reactor->server, &reactor->spare) != OK)
        return "file descriptors or memory are exhausted (limit: ulimit -n)";
    return has_descriptors(reactor) ? accept_client(reactor, out_none)
                                    : accept_from_reserve(reactor, out_none);
}

/* Until a connection closed, or others may have given something back. */
static void wait_for_resources(struct io *io, struct reactor *reactor, const char *why)
{
    uint64_t now_ns = io_now_ns(io);
    if (!atomic_exchange(&reactor->full, true))
        gauge_add(reactor->server->metrics.full, 1);
    if (now_ns >= reactor->next_warning_ns) {
        log_warn("http: new connections are queued: %s server=%s connections=%" PRIu32, why,
                 reactor->server->options.name, reactor->connection_count);
        reactor->next_warning_ns = now_ns + WARNING_NS;
    }
    (void)signal_wait(io, &reactor->left, now_ns + RETRY_NS); /* nothing cancels it */
}

void http_accept(struct io *io, void *argument)
{
    struct reactor *reactor = argument;
    io_set_urgent(io, true); /* it is short, and who waits outside is not counted anywhere */
    unsigned taken = 0;
    while (!reactor->stopping) {
        bool none = false;
        const char *why = accept_one(reactor, &none);
        if (why != NULL) {
            wait_for_resources(io, reactor, why);
            continue;
        }
        if (atomic_exchange(&reactor->full, false))
            gauge_add(reactor->server->metrics.full, -1);
        if (none)
            (void)poller_wait(io, reactor->listener, UINT64_MAX); /* as above */
        else if (++taken % ACCEPTS_PER_TURN == 0)
            (void)io_yield(io);
    }
}
