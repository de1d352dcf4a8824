/* Streams over the kernel's TCP: non-blocking calls, and a poll when they would block.
 */
#include "base/log.h"
#include "base/mem.h"
#include "reactor.h"
#include "stream_backend.h"
#include <assert.h>
#include <errno.h>
#include <linux/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

enum {
    BACKLOG = 1024,
    KEEPALIVE_IDLE_S = 10,
    KEEPALIVE_INTERVAL_S = 5,
    KEEPALIVE_PROBES = 4, /* STREAM_SILENCE_MS_MAX decides where the kernel heeds it */
};
#define SHORTAGE_PAUSE_MS 100

struct tcp_stream {
    struct stream stream;
    int fd;
    struct poller *pollers[2]; /* by enum stream_side; made at the first wait */
    bool is_drained;           /* the last receive was short: poll before the next */
};

struct tcp_listener {
    struct stream_listener listener;
    int fd;
    _Atomic bool is_short; /* and it was said */
};

static struct tcp_stream *tcp_stream_of(struct stream *stream)
{
    return CONTAINER_OF(stream, struct tcp_stream, stream);
}

static struct tcp_listener *tcp_listener_of(struct stream_listener *listener)
{
    return CONTAINER_OF(listener, struct tcp_listener, listener);
}

static bool set_option(int fd, int level, int name, int value)
{
    return setsockopt(fd, level, name, &value, sizeof value) == 0;
}

/* --- life of a stream --- */

/* Takes fd. */
static enum err make_stream(struct io *io, int fd, const union inet_address *peer,
                            struct stream **out_stream)
{
    struct reactor *reactor = reactor_of(io);
    if (reactor->stream_count >= STREAMS_MAX) {
        (void)close(fd); /* nothing was written */
        return FAIL(ERR_BUSY, "stream limit reached count=%u", reactor->stream_count);
    }
    bool set = set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1) &&
               set_option(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, STREAM_SILENCE_MS_MAX) &&
               set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1) &&
               set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, KEEPALIVE_IDLE_S) &&
               set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, KEEPALIVE_INTERVAL_S) &&
               set_option(fd, IPPROTO_TCP, TCP_KEEPCNT, KEEPALIVE_PROBES);
    if (!set)
        log_debug("stream: cannot set a socket option cause=\"%s\"", strerrordesc_np(errno));
    reactor->stream_count++;
    struct tcp_stream *stream = mem_new(struct tcp_stream);
    stream->stream.io = io;
    stream->fd = fd;
    inet_format(peer, stream->stream.peer);
    *out_stream = &stream->stream;
    return OK;
}

static void tcp_end(struct stream *stream)
{
    struct tcp_stream *ended = tcp_stream_of(stream);
    (void)shutdown(ended->fd, SHUT_RDWR); /* a peer that is gone needs none */
    for (unsigned side = 0; side < 2; side++) {
        if (ended->pollers[side] != NULL)
            poller_wake(stream->io, ended->pollers[side]);
    }
}

static void tcp_detach(struct stream *stream)
{
    struct reactor *reactor = reactor_of(stream->io);
    for (unsigned side = 0; side < 2; side++)
        poller_free(stream->io, TAKE(tcp_stream_of(stream)->pollers[side]));
    assert(reactor->stream_count > 0);
    reactor->stream_count--;
}

static enum err tcp_attach(struct stream *stream)
{
    if (++reactor_of(stream->io)->stream_count > STREAMS_MAX)
        return FAIL(ERR_BUSY, "stream limit reached count=%d", STREAMS_MAX);
    return OK;
}

static void tcp_free(struct stream *stream)
{
    struct tcp_stream *freed = tcp_stream_of(stream);
    tcp_detach(stream);
    (void)close(freed->fd); /* whoever needs to know that bytes arrived was answered */
    mem_free(freed);
}

/* --- moving bytes --- */

static enum err transfer_failed(const struct stream *stream, const char *call)
{
    if (errno == EAGAIN || errno == EINTR)
        return ERR_WOULD_BLOCK;
    return FAIL(ERR_CLOSED, "%s failed peer=%s cause=\"%s\"", call, stream->peer,
                strerrordesc_np(errno));
}

static enum err tcp_send(struct stream *stream, const struct slice *parts, unsigned part_count,
                         size_t *out_bytes)
{
    struct iovec vectors[STREAM_PARTS_MAX];
    for (unsigned i = 0; i < part_count; i++)
        vectors[i] =
            (struct iovec){.iov_base = (void *)(uintptr_t)parts[i].data, .iov_len = parts[i].bytes};
    struct msghdr message = {.msg_iov = vectors, .msg_iovlen = part_count};
    ssize_t sent = sendmsg(tcp_stream_of(stream)->fd, &message, MSG_NOSIGNAL | MSG_DONTWAIT);
    if (sent < 0)
        return transfer_failed(stream, "send");
    *out_bytes = (size_t)sent;
    return OK;
}

static enum err tcp_receive(struct stream *stream, void *out, size_t bytes_max, size_t *out_bytes)
{
    struct tcp_stream *receiving = tcp_stream_of(stream);
    if (receiving->is_drained) {
        receiving->is_drained = false;
        return ERR_WOULD_BLOCK;
    }
    ssize_t got = recv(receiving->fd, out, bytes_max, MSG_DONTWAIT);
    if (got < 0)
        return transfer_failed(stream, "receive");
    if (got == 0)
        return ERR_CLOSED;
    receiving->is_drained = (size_t)got < bytes_max;
    *out_bytes = (size_t)got;
    return OK;
}

static enum err tcp_wait(struct io *io, struct stream *stream, enum stream_side side)
{
    struct tcp_stream *waiting = tcp_stream_of(stream);
    if (waiting->pollers[side] == NULL)
        TRY(poller_new_for(io, waiting->fd, side == STREAM_SENDS ? POLLOUT : POLLIN,
                           &waiting->pollers[side]));
    return poller_wait(io, waiting->pollers[side], 0);
}

/* --- connecting --- */

static enum err err_of_socket(int number, const char *call, const union inet_address *address)
{
    char text[INET_TEXT_BYTES_MAX];
    inet_format(address, text);
    enum err err = ERR_CLOSED;
    switch (number) {
    case EADDRINUSE:
        err = ERR_EXISTS;
        break;
    case EMFILE:
    case ENFILE:
    case ENOBUFS:
    case ENOMEM:
        err = ERR_BUSY;
        break;
    case ETIMEDOUT:
        err = ERR_TIMEOUT;
        break;
    }
    return FAIL(err, "%s failed address=%s cause=\"%s\"", call, text, strerrordesc_np(number));
}

/* A port of the range for clients may be given to the very socket that connects to it. */
static bool is_connected_to_itself(int fd, const union inet_address *address)
{
    union inet_address own = {0};
    socklen_t bytes = sizeof own;
    return getsockname(fd, &own.any, &bytes) == 0 && inet_equal(&own, address);
}

static enum err finish_connect(struct io *io, struct tcp_stream *stream,
                               const union inet_address *address, uint64_t deadline_ns)
{
    TRY(poller_new_for(io, stream->fd, POLLOUT, &stream->pollers[STREAM_SENDS]));
    TRY(poller_wait(io, stream->pollers[STREAM_SENDS], deadline_ns));
    int number = 0;
    socklen_t bytes = sizeof number;
    if (getsockopt(stream->fd, SOL_SOCKET, SO_ERROR, &number, &bytes) != 0)
        number = errno;
    return number == 0 ? OK : err_of_socket(number, "connect", address);
}

static enum err tcp_connect(struct io *io, const union inet_address *address, uint64_t deadline_ns,
                            struct stream **out_stream)
{
    int fd = socket(address->any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return err_of_socket(errno, "socket", address);
    AUTO(stream) stream = NULL;
    TRY(make_stream(io, fd, address, &stream));
    if (connect(fd, &address->any, inet_bytes(address)) != 0) {
        if (errno != EINPROGRESS && errno != EINTR)
            return err_of_socket(errno, "connect", address);
        TRY(finish_connect(io, tcp_stream_of(stream), address, deadline_ns));
    }
    if (is_connected_to_itself(fd, address))
        return err_of_socket(ECONNREFUSED, "connect", address);
    *out_stream = TAKE(stream);
    return OK;
}

/* --- listening --- */

static enum err tcp_listen(struct io *io, const union inet_address *address,
                           struct stream_listener **out_listener)
{
    int fd = socket(address->any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0 && errno == EAFNOSUPPORT)
        return FAIL(ERR_INVALID, "address family not supported family=%u", address->any.sa_family);
    if (fd < 0)
        return err_of_socket(errno, "socket", address);
    union inet_address bound = *address;
    socklen_t bytes = sizeof bound;
    bool listens =
        set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1) &&
        (address->any.sa_family != AF_INET6 || set_option(fd, IPPROTO_IPV6, IPV6_V6ONLY, 0)) &&
        bind(fd, &address->any, inet_bytes(address)) == 0 && listen(fd, BACKLOG) == 0 &&
        getsockname(fd, &bound.any, &bytes) == 0;
    if (!listens) {
        int number = errno;
        (void)close(fd); /* nothing was written */
        enum err err = err_of_socket(number, "listen", address);
        return err == ERR_CLOSED ? ERR_INVALID : err;
    }
    struct tcp_listener *listener = mem_new(struct tcp_listener);
    listener->listener.io = io;
    atomic_init(&listener->listener.references, 1);
    listener->fd = fd;
    inet_format(&bound, listener->listener.address);
    *out_listener = &listener->listener;
    return OK;
}

/* Polls of the socket in every reactor end with it. */
static void tcp_listener_end(struct stream_listener *listener)
{
    (void)shutdown(tcp_listener_of(listener)->fd, SHUT_RDWR); /* a listener has nothing to lose */
}

static void tcp_listener_release(struct stream_listener *listener)
{
    struct tcp_listener *released = tcp_listener_of(listener);
    (void)close(released->fd); /* as above */
    released->fd = -1;
}

static void tcp_listener_free(struct stream_listener *listener)
{
    struct tcp_listener *freed = tcp_listener_of(listener);
    assert(freed->fd < 0);
    mem_free(freed);
}

/* ERR_BUSY: something is short. ERR_WOULD_BLOCK: nobody is there, or left again. */
static enum err try_accept(struct io *io, struct tcp_listener *listener, struct stream **out_stream)
{
    union inet_address peer = {0};
    socklen_t bytes = sizeof peer;
    int fd = accept4(listener->fd, &peer.any, &bytes, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd >= 0)
        return make_stream(io, fd, &peer, out_stream);
    bool is_short = errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM;
    return is_short ? ERR_BUSY : ERR_WOULD_BLOCK; /* accept(2): others are of that client */
}

/* Waited out; said once, until it passed. */
static enum err wait_for_resources(struct io *io, struct tcp_listener *listener)
{
    if (!atomic_exchange(&listener->is_short, true))
        log_warn("stream: out of file descriptors or memory, new connections are queued address=%s",
                 listener->listener.address);
    uint64_t now_ns = io_now_ns(io);
    uint64_t wake_ns = now_ns + SHORTAGE_PAUSE_MS * IO_NS_PER_MS;
    uint64_t end_ns = scheduler_deadline(io, 0);
    if (now_ns >= end_ns)
        return ERR_TIMEOUT;
    return io_sleep_until(io, wake_ns < end_ns ? wake_ns : end_ns);
}

static enum err tcp_accept(struct io *io, struct stream_listener *listener,
                           struct stream **out_stream)
{
    struct tcp_listener *accepting = tcp_listener_of(listener);
    struct poller *poller = NULL;
    TRY(poller_new_for(io, accepting->fd, POLLIN, &poller));
    enum err waited = OK;
    bool accepted = false;
    while (waited == OK && !accepted && !atomic_load(&listener->closed)) {
        enum err result = try_accept(io, accepting, out_stream);
        accepted = result == OK;
        if (result == ERR_BUSY)
            waited = wait_for_resources(io, accepting);
        else if (!accepted)
            waited = poller_wait(io, poller, 0);
    }
    poller_free(io, poller);
    if (!accepted)
        return waited == OK ? ERR_CLOSED : waited;
    atomic_store(&accepting->is_short, false);
    return OK;
}

static struct stream_loss tcp_get_loss(struct stream *stream)
{
    struct tcp_info info = {0};
    socklen_t bytes = sizeof info;
    if (getsockopt(tcp_stream_of(stream)->fd, IPPROTO_TCP, TCP_INFO, &info, &bytes) != 0 ||
        bytes <= offsetof(struct tcp_info, tcpi_dsack_dups))
        return (struct stream_loss){0};
    return (struct stream_loss){.sent = info.tcpi_data_segs_out,
                                .lost = info.tcpi_total_retrans - info.tcpi_dsack_dups};
}

const struct stream_backend tcp_streams = {
    .listen = tcp_listen,
    .accept = tcp_accept,
    .listener_end = tcp_listener_end,
    .listener_release = tcp_listener_release,
    .listener_free = tcp_listener_free,
    .connect = tcp_connect,
    .send = tcp_send,
    .receive = tcp_receive,
    .wait = tcp_wait,
    .detach = tcp_detach,
    .attach = tcp_attach,
    .get_loss = tcp_get_loss,
    .end = tcp_end,
    .free = tcp_free,
};
