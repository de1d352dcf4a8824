/* Waiting for the client of a connection, and sending past the library. See http_private.h. */
#include "base/log.h"
#include "http_private.h"

#include <errno.h>
#include <linux/tcp.h>

/* --- sending --- */

static enum err send_plain(struct connection *connection, struct slice *bytes)
{
    ssize_t count = 0;
    do
        count = send(connection->fd, bytes->data, bytes->bytes, MSG_DONTWAIT | MSG_NOSIGNAL);
    while (count < 0 && errno == EINTR);
    if (count < 0)
        return errno == EAGAIN ? ERR_WOULD_BLOCK : ERR_CLOSED;
    *bytes = slice_skip(*bytes, (size_t)count);
    return OK;
}

/* One record. */
static enum err send_tls(struct connection *connection, struct slice *bytes)
{
    if (connection->tls == NULL)
        return ERR_CLOSED;
    ssize_t count = gnutls_record_send(connection->tls, bytes->data, bytes->bytes);
    if (count == GNUTLS_E_AGAIN)
        return ERR_WOULD_BLOCK; /* the next call must be the same one, which it is */
    if (count < 0)
        return ERR_CLOSED;
    *bytes = slice_skip(*bytes, (size_t)count);
    return OK;
}

enum err http_socket_send(struct connection *connection, struct slice *bytes)
{
    bool encrypted = connection->secure && !connection->speaks_plainly;
    while (bytes->bytes > 0) {
        if (connection->fd < 0)
            return ERR_CLOSED;
        TRY(encrypted ? send_tls(connection, bytes) : send_plain(connection, bytes));
    }
    return OK;
}

void http_socket_uncork(struct connection *connection)
{
    int on = 1;
    if (connection->is_corked && connection->fd >= 0) /* setting it again flushes: tcp(7) */
        (void)setsockopt(connection->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on); /* or closed */
    connection->is_corked = false;
}

void http_socket_limit_queue(struct connection *connection, int bytes)
{
    (void)setsockopt(connection->fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes,
                     sizeof bytes); /* some sandboxes lack it */
}

/* The kernel gives no queued bytes back, so the connection keeps its share until it ends. */
void http_socket_lengthen_queue(struct connection *connection)
{
    struct http_server *server = connection->reactor->server;
    uint64_t count_max = server->options.long_queues_bytes / HTTP_LONG_QUEUE_BYTES;
    uint32_t count = atomic_load(&server->long_queues);
    if (connection->has_long_queue || !connection->open || count >= count_max ||
        !atomic_compare_exchange_strong(&server->long_queues, &count, count + 1))
        return;
    connection->has_long_queue = true;
    http_socket_limit_queue(connection, HTTP_LONG_QUEUE_BYTES);
}

/* --- receiving --- */

void http_socket_set_small_buffer(struct connection *connection, bool is_small)
{
    if (connection->has_small_buffer == is_small)
        return;
    connection->has_small_buffer = is_small;
    /* SO_RCVBUF turns the tuning off. Before Linux 5.14 nothing turns it on again, so the buffer is
     * then left alone. */
    int locks = 0;
    int bytes = 128 << 10; /* the kernel doubles it */
    if (setsockopt(connection->fd, SOL_SOCKET, SO_BUF_LOCK, &locks, sizeof locks) == 0 && is_small)
        (void)setsockopt(connection->fd, SOL_SOCKET, SO_RCVBUF, &bytes, sizeof bytes); /* advice */
}

/* --- waiting --- */

enum err http_wait(struct io *io, struct connection *connection, uint64_t deadline_ns)
{
    if (connection->fd < 0)
        return ERR_CLOSED;
    uint64_t own_ns = io_deadline(io);
    connection->waits = true;
    enum err err = io_park(io, own_ns != 0 && own_ns < deadline_ns ? own_ns : deadline_ns);
    connection->waits = false;
    return err;
}

/* That the client acknowledged, as its kernel told ours. */
static uint64_t acknowledged_bytes(const struct connection *connection)
{
    struct tcp_info info = {0};
    socklen_t bytes = sizeof info;
    if (getsockopt(connection->fd, IPPROTO_TCP, TCP_INFO, &info, &bytes) != 0)
        return 0; /* being closed */
    return info.tcpi_bytes_acked;
}

enum err http_wait_for_room(struct io *io, struct connection *connection)
{
    /* The kernel tells of room when there is a good deal of it, which takes a slow client longer
     * than a window: then what it acknowledged counts. */
    uint64_t window_ns = connection->reactor->server->window_ns;
    struct http_pace pace = {.window_ns = window_ns};
    uint64_t before = 0;
    for (uint64_t wait_ns = window_ns / 8;; wait_ns = window_ns) {
        uint64_t end_ns = io_now_ns(io) + wait_ns;
        enum err err = http_wait(io, connection, end_ns);
        if (err != ERR_TIMEOUT || io_now_ns(io) < end_ns) /* else it was the fiber's deadline */
            return err;
        uint64_t now = acknowledged_bytes(connection);
        if (wait_ns == window_ns && !http_pace_move(&pace, window_ns, now - before))
            break;
        before = now;
    }
    counter_add(connection->reactor->server->metrics.timed_out, 1);
    return FAIL(ERR_TIMEOUT, "the client is not reading the response peer=%s", connection->peer);
}
