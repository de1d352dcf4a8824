/* See gateway/http.h; how it works: http_private.h. Here: start and stop. */
#include "gateway/http.h"

#include "base/log.h"
#include "base/mem.h"
#include "client_hello.h"
#include "gateway/local_socket.h"
#include "http_tls.h"
#include "runtime/lane.h"

#include <assert.h>
#include <limits.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <unistd.h>

#define SWEEP_NS_MAX IO_NS_PER_S
#define SWEEP_NS_MIN (10 * IO_NS_PER_MS)

/* --- start and stop --- */

struct start {
    struct reactor *reactor;
    enum err result;
};

static void start_watching(struct io *io, void *argument)
{
    struct start *start = argument;
    struct reactor *reactor = start->reactor;
    reactor->io = io;
    reactor->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    start->result = reactor->epoll_fd >= 0 ? OK : FAIL(ERR_BUSY, "epoll_create1 failed");
    if (start->result == OK)
        start->result = poller_new(io, reactor->epoll_fd, &reactor->news);
    if (start->result == OK)
        start->result = fiber_group_spawn(io, &reactor->watching, http_watch, reactor);
}

/* When all of them watch: a client may be given to any. */
static void start_accepting(struct io *io, void *argument)
{
    struct start *start = argument;
    struct reactor *reactor = start->reactor;
    start->result = http_connection_new(reactor->server, &reactor->spare);
    if (start->result != OK)
        log_error("http: cannot start libmicrohttpd: it lacks epoll or TLS support, or file "
                  "descriptors are exhausted; check the library's build and ulimit -n");
    else
        start->result = poller_new(io, reactor->listen_fd, &reactor->listener);
    if (start->result == OK)
        start->result = fiber_group_spawn(io, &reactor->accepting, http_accept, reactor);
}

/* Close the listener and the connections that wait for a request. */
static void quiesce_reactor(struct io *io, void *argument)
{
    struct reactor *reactor = argument;
    reactor->stopping = true;
    if (reactor->listener != NULL) {
        /* The ring keeps the socket for a while, but it listens no more. */
        (void)shutdown(reactor->listen_fd, SHUT_RDWR);
        poller_wake(io, reactor->listener);
        signal_wake_all(io, &reactor->left);
        fiber_group_wait(io, &reactor->accepting);
        poller_free(io, reactor->listener);
        reactor->listener = NULL;
    }
    if (reactor->listen_fd >= 0)
        (void)close(reactor->listen_fd); /* nothing was written */
    reactor->listen_fd = -1;
    http_connection_free(TAKE(reactor->spare));
    LIST_EACH(struct connection, connection, &reactor->connections, node)
    {
        if (connection->fiber == NULL)
            http_connection_shut(connection);
    }
}

struct stop {
    struct reactor *reactor;
    uint64_t deadline_ns;
};

static void stop_watcher(struct io *io, struct reactor *reactor)
{
    reactor->stopped = true;
    if (reactor->news != NULL) {
        poller_wake(io, reactor->news);
        fiber_group_wait(io, &reactor->watching);
        poller_free(io, reactor->news);
    }
    if (reactor->epoll_fd >= 0)
        (void)close(reactor->epoll_fd); /* nothing to lose */
}

static void stop_reactor(struct io *io, void *argument)
{
    const struct stop *stop = argument;
    struct reactor *reactor = stop->reactor;
    enum err result = OK;
    while (reactor->connection_count > 0 && result == OK)
        result = signal_wait(io, &reactor->left, stop->deadline_ns);
    if (reactor->connection_count > 0)
        log_info(
            "http: shutdown timed out, closing the remaining connections server=%s connections=%u",
            reactor->server->options.name, reactor->connection_count);
    LIST_EACH(struct connection, connection, &reactor->connections, node)
    {
        if (connection->fiber != NULL)
            io_cancel(io, connection->fiber);
        http_connection_shut(connection);
    }
    while (reactor->connection_count > 0) /* on their way from another reactor, to be closed */
        (void)signal_wait(io, &reactor->left, UINT64_MAX);
    fiber_group_wait(io, &reactor->serving);
    assert(reactor->connection_count == 0);
    assert(list_empty(&reactor->connections));
    stop_watcher(io, reactor);
    source_counts_free(reactor->sources);
}

static void register_metrics(struct http_server *server)
{
    struct metrics *registry = server->options.metrics;
    struct http_metrics *metrics = &server->metrics;
    AUTO_STRING labels = mem_format("server=\"%s\"", server->options.name);
    metrics->connections =
        metrics_gauge(registry, "shale_http_connections", labels, "Open client connections.");
    metrics->connections_total = metrics_counter(registry, "shale_http_connections_total", labels,
                                                 "Client connections accepted.");
    metrics->full = metrics_gauge(registry, "shale_http_full", labels,
                                  "Reactors that are not accepting connections because of the "
                                  "connection limit or a lack of file descriptors or memory.");
    metrics->requests =
        metrics_counter(registry, "shale_http_requests_total", labels, "HTTP requests received.");
    metrics->refused =
        metrics_counter(registry, "shale_http_heads_refused_total", labels,
                        "Requests rejected because their headers were ambiguous or too large.");
    metrics->aborted = metrics_counter(registry, "shale_http_requests_aborted_total", labels,
                                       "Requests aborted before the response was sent.");
    metrics->timed_out =
        metrics_counter(registry, "shale_http_timeouts_total", labels,
                        "Connections closed because the client was too slow or idle for too long.");
    metrics->received_bytes = metrics_counter(registry, "shale_http_received_bytes_total", labels,
                                              "Bytes of request bodies received.");
    metrics->sent_bytes = metrics_counter(registry, "shale_http_sent_bytes_total", labels,
                                          "Bytes of response bodies that were sent completely.");
    for (unsigned i = 1; i < HTTP_CLASS_COUNT; i++) {
        AUTO_STRING class_labels =
            mem_format("server=\"%s\",class=\"%uxx\"", server->options.name, i);
        metrics->answers[i] = metrics_counter(registry, "shale_http_answers_total", class_labels,
                                              "Responses by status class.");
    }
}

static void apply_defaults(struct http_options *options)
{
    if (options->connections_max == 0)
        options->connections_max = 10000;
    if (options->connections_per_source_max == 0)
        options->connections_per_source_max = HTTP_CONNECTIONS_PER_SOURCE_DEFAULT;
    if (options->head_timeout_ms == 0)
        options->head_timeout_ms = 10000;
    if (options->idle_timeout_ms == 0)
        options->idle_timeout_ms = 60000;
    if (options->slow_window_ms == 0)
        options->slow_window_ms = 30000;
}

/* The first descriptor that is not for clients. */
static int descriptor_end(uint32_t kept)
{
    struct rlimit limit;
    int result = getrlimit(RLIMIT_NOFILE, &limit);
    assert(result == 0);
    if (limit.rlim_cur > INT_MAX)
        return INT_MAX;
    return limit.rlim_cur > kept ? (int)(limit.rlim_cur - kept) : 0;
}

static struct http_server *server_new(struct io *io, const struct http_options *options,
                                      unsigned reactor_count)
{
    struct http_server *server =
        mem_alloc(sizeof(struct http_server) + reactor_count * sizeof(struct reactor));
    server->options = *options;
    apply_defaults(&server->options);
    server->options.address = NULL; /* not borrowed */
    register_metrics(server);
    server->window_ns = server->options.slow_window_ms * IO_NS_PER_MS;
    uint64_t shortest_ms = server->options.slow_window_ms;
    if (server->options.head_timeout_ms < shortest_ms)
        shortest_ms = server->options.head_timeout_ms;
    if (server->options.idle_timeout_ms < shortest_ms)
        shortest_ms = server->options.idle_timeout_ms;
    uint64_t sweep_ns = shortest_ms * IO_NS_PER_MS / 4;
    sweep_ns = sweep_ns < SWEEP_NS_MIN ? SWEEP_NS_MIN : sweep_ns;
    server->sweep_ns = sweep_ns > SWEEP_NS_MAX ? SWEEP_NS_MAX : sweep_ns;
    server->descriptor_end = descriptor_end(server->options.descriptors_kept);
    server->reactor_count = reactor_count;
    uint64_t first_id = 0;
    io_random(io, &first_id, sizeof first_id);
    for (unsigned i = 0; i < reactor_count; i++) {
        struct reactor *reactor = &server->reactors[i];
        reactor->server = server;
        reactor->listen_fd = -1;
        reactor->next_request_id = first_id + i;
        reactor->sources = source_counts_new();
        reactor->epoll_fd = -1;
        list_init(&reactor->connections);
        fiber_group_init(&reactor->accepting);
        fiber_group_init(&reactor->watching);
        fiber_group_init(&reactor->serving);
        signal_init(&reactor->left);
    }
    return server;
}

static enum err start_each(struct io *io, struct http_server *server, fiber_fn *start_one)
{
    for (unsigned i = 0; i < server->reactor_count; i++) {
        struct start start = {.reactor = &server->reactors[i]};
        io_call(io, io_reactor(io, i), start_one, &start);
        TRY(start.result);
    }
    return OK;
}

static enum err start_all(struct io *io, struct http_server *server)
{
    for (unsigned i = 0; i < server->reactor_count; i++)
        TRY(http_address_listen(&server->address, &server->reactors[i].listen_fd));
    http_address_format((const struct sockaddr *)&server->address.storage, server->address_text);
    TRY(start_each(io, server, start_watching));
    return start_each(io, server, start_accepting);
}

/* The TCP listener works without it. */
static enum err start_local(struct io *io, struct http_server *server)
{
    uint64_t random = 0;
    int fd = -1;
    io_random(io, &random, sizeof random);
    if (local_socket_listen(server->address_text, random, &fd) != OK)
        return OK;
    server->local = server_new(io, &server->options, 1);
    server->local->is_local = true;
    server->local->reactors[0].listen_fd = fd;
    TRY(start_each(io, server->local, start_watching));
    return start_each(io, server->local, start_accepting);
}

struct address_job {
    const char *text;
    struct http_address *address;
    enum err result;
};

static void parse_on_lane(struct lane *lane, void *argument)
{
    (void)lane;
    struct address_job *job = argument;
    job->result = http_address_parse(job->text, job->address);
}

/* The address may be a host name, and other listeners may be serving already. */
static enum err resolve(struct io *io, const char *text, struct http_address *out_address)
{
    AUTO(lane) lane = NULL;
    struct address_job job = {.text = text, .address = out_address};
    TRY(lane_new(io, "resolve", 1, &lane));
    TRY(lane_run(io, lane, parse_on_lane, &job));
    return job.result;
}

enum err http_server_start(struct io *io, const struct http_options *options,
                           struct http_server **out_server)
{
    assert(options->handler != NULL);
    assert((options->tls_certificate_path == NULL) == (options->tls_key_path == NULL));
    struct http_address address;
    TRY(resolve(io, options->address, &address));
    TRY(http_address_check_free(&address, 0));
    unsigned reactor_count = options->only_first_reactor ? 1 : io_reactor_count(io);
    struct http_server *server = server_new(io, options, reactor_count);
    server->address = address;
    enum err result = options->tls_certificate_path != NULL ? http_tls_start(io, server) : OK;
    if (result == OK)
        result = start_all(io, server);
    if (result == OK && options->has_local_socket)
        result = start_local(io, server);
    if (result != OK) {
        http_server_stop(io, server, 1);
        return result;
    }
    *out_server = server;
    return OK;
}

const char *http_server_address(const struct http_server *server)
{
    return server->address_text;
}

void http_server_stop(struct io *io, struct http_server *server, uint64_t deadline_ns)
{
    if (server->local != NULL) /* first, so that whoever gets the port next finds the name free */
        http_server_stop(io, server->local, deadline_ns);
    for (unsigned i = 0; i < server->reactor_count; i++)
        io_call(io, io_reactor(io, i), quiesce_reactor, &server->reactors[i]);
    for (unsigned i = 0; i < server->reactor_count; i++) {
        struct stop stop = {.reactor = &server->reactors[i], .deadline_ns = deadline_ns};
        io_call(io, io_reactor(io, i), stop_reactor, &stop);
    }
    if (server->tls != NULL)
        http_tls_stop(io, server);
    mem_free(server);
}

void http_server_reload(struct io *io, struct http_server *server)
{
    if (server->tls != NULL)
        http_tls_reload(io, server);
}

bool http_server_serves_name(struct io *io, const struct http_server *server, const char *name,
                             uint64_t *out_issuer)
{
    struct certificate *certificate =
        server->tls != NULL
            ? http_tls_select(&server->reactors[io_reactor_index(io)], name, KEY_TYPES_ALL)
            : NULL;
    int64_t now_s = (int64_t)(io_wall_ms(io) / 1000);
    *out_issuer = 0;
    return certificate == NULL || (certificate_begins_s(certificate) <= now_s &&
                                   now_s < certificate_expires_s(certificate) &&
                                   certificate_covers(certificate, name, out_issuer));
}

uint32_t http_server_connections(const struct http_server *server)
{
    uint32_t count = 0;
    for (unsigned i = 0; i < server->reactor_count; i++)
        count += atomic_load_explicit(&server->reactors[i].connection_count, memory_order_relaxed);
    return count;
}

bool http_server_accepts(const struct http_server *server)
{
    for (unsigned i = 0; i < server->reactor_count; i++)
        if (server->reactors[i].full)
            return false;
    return true;
}
