/* Connections between their requests: the kernel's news of them, heads as they come in, time limits
 * and the end. See http_private.h. */
#include "base/log.h"
#include "base/mem.h"
#include "gateway/forwarded.h"
#include "gateway/local_socket.h"
#include "http_guard.h"

#include <assert.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <sys/epoll.h>

enum {
    NEWS_PER_TURN = 64,
    LOCAL_DROP_BYTES = 4096,
    /* Of the library for one head: enough for one that arrives in TLS records of one byte. */
    HEAD_RUNS_MAX = 2 * S3_HEAD_BYTES_MAX,
};
#define LINGER_NS (2 * IO_NS_PER_S)

/* --- life --- */

enum err http_connection_new(const struct http_server *server, struct connection **out_connection)
{
    struct connection *connection = mem_new(struct connection);
    connection->fd = -1;
    connection->secure = server->tls != NULL;
    enum err err = http_library_start(connection);
    if (err == OK)
        *out_connection = connection;
    else
        mem_free(connection);
    return err;
}

void http_connection_free(struct connection *connection)
{
    if (connection == NULL)
        return;
    assert(!connection->open);
    http_library_stop(connection);
    request_free(connection->next);
    mem_free(connection);
}

static void enlist(struct reactor *reactor, struct connection *connection)
{
    struct http_server *server = reactor->server;
    connection->reactor = reactor;
    connection->open = true;
    connection->deadline_ns =
        io_now_ns(reactor->io) + server->options.head_timeout_ms * IO_NS_PER_MS;
    list_push_back(&reactor->connections, &connection->node);
    source_counts_add(reactor->sources, slice_of_text(connection->peer));
    gauge_add(server->metrics.connections, 1);
    counter_add(server->metrics.connections_total, 1);
}

/* From now on the watcher hears of it. */
static enum err watch(struct connection *connection)
{
    struct reactor *reactor = connection->reactor;
    /* Or the end of an answer waits until the client's kernel acknowledges what came before it. */
    int on = 1;
    if (!reactor->server->is_local &&
        setsockopt(connection->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) != 0)
        return FAIL(ERR_CLOSED, "setsockopt failed cause=\"%s\"", strerrordesc_np(errno));
    http_socket_limit_queue(connection, HTTP_QUEUE_BYTES);
    struct epoll_event event = {.events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET,
                                .data.ptr = connection};
    if (epoll_ctl(reactor->epoll_fd, EPOLL_CTL_ADD, connection->fd, &event) != 0)
        return FAIL(ERR_BUSY, "epoll_ctl failed cause=\"%s\"", strerrordesc_np(errno));
    return OK;
}

void http_connection_shut(struct connection *connection)
{
    struct reactor *reactor = connection->reactor;
    if (connection->open) {
        connection->open = false;
        http_library_stop(connection);
        source_counts_remove(reactor->sources, slice_of_text(connection->peer));
        atomic_fetch_sub_explicit(&reactor->connection_count, 1, memory_order_relaxed);
        atomic_fetch_sub(&reactor->server->long_queues, connection->has_long_queue);
        gauge_add(reactor->server->metrics.connections, -1);
        signal_wake_all(reactor->io, &reactor->left);
    }
    if (connection->fiber == NULL) {
        list_remove(&reactor->connections, &connection->node);
        http_connection_free(connection);
    } else if (connection->waits) {
        io_wake(reactor->io, connection->fiber);
    }
}

/* --- the end --- */

/* Closing the socket of a client that is still sending would make the kernel answer with RST, upon
 * which the client's kernel drops the answer that was not read yet. So what comes is dropped, up to
 * a limit; then the client, which cannot send more, may still read its answer. */
static void drop_received(struct connection *connection)
{
    while (connection->dropped_bytes < EXCHANGE_DRAIN_BYTES_MAX) {
        /* MSG_TRUNC throws the bytes away in the kernel, but only for TCP (tcp(7)). */
        uint8_t unwanted[LOCAL_DROP_BYTES];
        ssize_t count =
            connection->reactor->server->is_local
                ? recv(connection->fd, unwanted, sizeof unwanted, MSG_DONTWAIT)
                : recv(connection->fd, NULL, EXCHANGE_DRAIN_BYTES_MAX - connection->dropped_bytes,
                       MSG_DONTWAIT | MSG_TRUNC);
        if (count < 0 && errno == EAGAIN)
            return;
        if (count == 0 || (count < 0 && errno != EINTR)) {
            http_connection_shut(connection);
            return;
        }
        connection->dropped_bytes += count > 0 ? (size_t)count : 0;
    }
}

void http_connection_end(struct connection *connection, bool linger)
{
    connection->fiber = NULL;
    if (connection->tls_established)
        (void)gnutls_bye(connection->tls, GNUTLS_SHUT_WR); /* the end follows anyway */
    if (!linger || connection->fd < 0 || connection->reactor->stopping) {
        http_connection_shut(connection);
        return;
    }
    connection->lingers = true;
    connection->deadline_ns = io_now_ns(connection->reactor->io) + LINGER_NS;
    (void)shutdown(connection->fd, SHUT_WR); /* ENOTCONN: the client was faster */
    drop_received(connection);
}

/* --- heads --- */

/* The client has begun with a head. */
static void limit_head_time(struct connection *connection)
{
    const struct reactor *reactor = connection->reactor;
    uint64_t end_ns =
        io_now_ns(reactor->io) + reactor->server->options.head_timeout_ms * IO_NS_PER_MS;
    if (end_ns < connection->deadline_ns)
        connection->deadline_ns = end_ns;
}

static bool has_head(const struct connection *connection)
{
    return connection->next != NULL && connection->next->phase != REQUEST_HEAD;
}

static bool client_is_connected(const struct connection *connection)
{
    uint8_t byte = 0;
    ssize_t count = recv(connection->fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT);
    return count > 0 || (count < 0 && errno == EAGAIN);
}

enum err http_receive_head(struct connection *connection)
{
    /* The usual end of a connection needs no run. */
    if (connection->half_closed && connection->blocked && connection->next == NULL &&
        !client_is_connected(connection))
        return ERR_CLOSED;
    /* Saves a run after most responses: the library has just found nothing more to read. */
    bool idle = connection->blocked && !connection->readable && !connection->library_ended;
    enum err err = idle ? ERR_WOULD_BLOCK : OK;
    for (unsigned i = 0; err == OK && !has_head(connection); i++)
        err = i < HEAD_RUNS_MAX ? http_library_run(connection) : ERR_CLOSED;
    if (has_head(connection))
        return OK;
    if (connection->speaks_plainly)
        return ERR_INVALID;
    /* For some malformed request lines the library ends the connection without a response. */
    if (connection->library_ended && client_is_connected(connection) &&
        (!connection->secure || connection->tls_established)) {
        http_library_refuse_head(connection, 400);
        return OK;
    }
    if (err == ERR_WOULD_BLOCK && !idle && connection->next == NULL &&
        http_guard_overhead_exceeded(connection)) {
        http_library_refuse_head(connection, 414);
        return OK;
    }
    if (connection->next != NULL)
        limit_head_time(connection);
    /* The library misses an end that arrives together with data. */
    return connection->half_closed ? ERR_CLOSED : err;
}

/* --- news --- */

static void refuse(struct connection *connection, enum s3_error error, const char *message)
{
    http_refuse_now(connection, error, message);
    http_connection_end(connection, true);
}

/* A connection without a fiber: see what came. */
static void advance(struct connection *connection)
{
    struct reactor *reactor = connection->reactor;
    enum err err = http_receive_head(connection);
    if (err == ERR_INVALID)
        refuse(connection, S3_INVALID_REQUEST, "This port accepts HTTPS only.");
    else if (err != OK && err != ERR_WOULD_BLOCK)
        http_connection_shut(connection);
    else if (err == OK &&
             fiber_group_spawn(reactor->io, &reactor->serving, http_serve, connection) != OK)
        refuse(connection, S3_SLOW_DOWN, NULL); /* after OK the connection may have ended */
}

static void name_peer(const struct http_server *server, struct connection *connection,
                      const struct sockaddr *address)
{
    uid_t uid = 0;
    /* Both texts fit. */
    if (!server->is_local)
        http_address_format(address, connection->peer);
    else if (local_socket_trusts(connection->fd, &uid))
        (void)snprintf(connection->peer, sizeof connection->peer, HTTP_TRUSTED_PEER_PREFIX "%u",
                       uid);
    else
        (void)snprintf(connection->peer, sizeof connection->peer, HTTP_LOCAL_PEER);
}

void http_connection_open(struct reactor *reactor, struct connection *connection, int fd,
                          const struct sockaddr *address, socklen_t address_bytes)
{
    connection->fd = fd;
    connection->owns_fd = true;
    name_peer(reactor->server, connection, address);
    const char *peer = connection->peer;
    uint32_t max = reactor->server->options.connections_per_source_max;
    const struct trusted_proxies *proxies = reactor->server->options.proxies;
    connection->from_proxy =
        proxies != NULL && trusted_proxies_contain(proxies, slice_of_text(peer));
    bool too_many =
        !connection->from_proxy && source_counts_of(reactor->sources, slice_of_text(peer)) >= max;
    if (list_empty(&reactor->connections))
        poller_wake(reactor->io, reactor->news); /* the watcher sleeps without a time */
    enlist(reactor, connection);
    if (too_many)
        log_debug("http: connection refused, per-client limit reached peer=%s", peer);
    if (too_many || reactor->stopping || watch(connection) != OK ||
        http_library_attach(connection, address, address_bytes) != OK) {
        http_connection_shut(connection);
        return;
    }
    /* Most have sent their request, and need not wait behind the news of all who are busy. */
    advance(connection);
}

static void take_news(struct connection *connection, uint32_t events)
{
    struct reactor *reactor = connection->reactor;
    if ((events & ~(uint32_t)EPOLLOUT) != 0)
        connection->readable = true;
    if ((events & EPOLLRDHUP) != 0 && !connection->half_closed) {
        connection->half_closed = true;
        /* It may have left, or wait for its answer: that has so long to begin. */
        if (connection->fiber != NULL && !connection->answered)
            connection->deadline_ns = io_now_ns(reactor->io) + reactor->server->window_ns;
    }
    if (connection->fiber == NULL && !connection->lingers && (events & EPOLLIN) != 0)
        limit_head_time(connection);
    if (connection->fiber == NULL && (events & EPOLLOUT) != 0 && connection->tls_blocked)
        connection->readable = true; /* a handshake may be waiting for room to send */
    if (connection->lingers)
        drop_received(connection);
    else if (connection->fiber == NULL)
        advance(connection);
    else if ((events & (EPOLLHUP | EPOLLERR)) != 0)
        http_connection_shut(connection);
    else if (connection->waits)
        io_wake(reactor->io, connection->fiber);
}

static void sweep(struct reactor *reactor, uint64_t now_ns)
{
    LIST_EACH(struct connection, connection, &reactor->connections, node)
    {
        if (connection->deadline_ns == 0 || now_ns < connection->deadline_ns || connection->waits ||
            !connection->open)
            continue;
        if (connection->fiber == NULL && !connection->lingers) {
            log_debug("http: connection closed, %s peer=%s",
                      connection->next != NULL ? "timed out reading headers" : "idle",
                      connection->peer);
            counter_add(reactor->server->metrics.timed_out, 1);
        }
        http_connection_shut(connection);
    }
}

void http_watch(struct io *io, void *argument)
{
    struct reactor *reactor = argument;
    io_set_urgent(io, reactor->server->options.urgent);
    while (!reactor->stopped) {
        struct epoll_event events[NEWS_PER_TURN];
        int count = epoll_wait(reactor->epoll_fd, events, NEWS_PER_TURN, 0);
        /* No fiber runs between two of them but those they start, and one connection has one. */
        for (int i = 0; i < count; i++)
            take_news(events[i].data.ptr, events[i].events);
        uint64_t now_ns = io_now_ns(io);
        if (now_ns >= reactor->next_sweep_ns) {
            reactor->next_sweep_ns = now_ns + reactor->server->sweep_ns;
            sweep(reactor, now_ns);
        }
        bool alone = list_empty(&reactor->connections);
        /* Nothing cancels the watcher. */
        (void)poller_wait(io, reactor->news, alone ? UINT64_MAX : reactor->next_sweep_ns);
    }
}
