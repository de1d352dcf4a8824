/* Serving the requests of a connection: handler and body. See http_private.h. */
#include "base/log.h"
#include "http_guard.h"

#include <assert.h>

enum {
    RUNS_PER_TURN = 64, /* of the library, then other fibers run */
    /* Consecutive runs that neither block nor deliver body bytes. Version 0.9 runs so forever when
     * a chunk line fills its memory; valid framing takes one run per TLS record. */
    IDLE_RUNS_MAX = 256,
};
/* An early response is held back for the rest of the body, unless that stalls for a window or takes
 * longer than the maximum. */
#define DEFERRAL_WINDOW_NS IO_NS_PER_S
#define DEFERRAL_NS_MAX (10 * IO_NS_PER_S)
#define FIRST_PROBE_NS IO_NS_PER_S

/* --- bodies --- */

/* Whether the body may go on although it is too slow; see http_options.quiet_body_ms. */
static bool may_be_quiet(struct request *request)
{
    struct http_server *server = request->connection->reactor->server;
    if (request->dropping || request->silent_ns >= server->options.quiet_body_ms * IO_NS_PER_MS)
        return false;
    uint32_t count = atomic_load(&server->quiet_bodies);
    while (!request->is_quiet && count < server->options.quiet_bodies_max)
        request->is_quiet = atomic_compare_exchange_weak(&server->quiet_bodies, &count, count + 1);
    return request->is_quiet;
}

static bool keeps_pace(struct request *request, struct http_pace *pace, uint64_t bytes)
{
    if (bytes > 0)
        request->silent_ns = 0;
    return http_pace_move(pace, 0, bytes) || may_be_quiet(request);
}

/* The library is blocked: wait for the client, subject to `pace`. */
static enum err wait_for_body(struct io *io, struct request *request, struct http_pace *pace)
{
    struct connection *connection = request->connection;
    if (connection->half_closed) /* the library misses an end that arrives together with data */
        return ERR_CLOSED;
    if (!keeps_pace(request, pace, 0))
        return ERR_TIMEOUT;
    uint64_t start_ns = io_now_ns(io);
    uint64_t rest_ns = http_pace_rest_ns(pace);
    enum err err = http_wait(io, connection, start_ns + rest_ns);
    uint64_t waited_ns = io_now_ns(io) - start_ns;
    pace->waited_ns += waited_ns;
    request->silent_ns += waited_ns;
    return waited_ns < rest_ns ? err : OK; /* canceled, or the fiber's own deadline */
}

/* Run the library until it has delivered more of the body or its end. */
static enum err receive(struct io *io, struct request *request, struct http_pace *pace)
{
    struct connection *connection = request->connection;
    uint64_t before = request->body_bytes_received;
    for (unsigned idle_runs = 0; idle_runs < IDLE_RUNS_MAX; idle_runs++) {
        if (++request->runs % RUNS_PER_TURN == 0)
            (void)io_yield(io); /* the next wait reports a cancellation */
        enum err err = http_library_run(connection);
        uint64_t bytes = request->body_bytes_received - before;
        counter_add(connection->reactor->server->metrics.received_bytes, bytes);
        if (bytes > 0 || request->body_ended)
            return request->body_ended || keeps_pace(request, pace, bytes) ? OK : ERR_TIMEOUT;
        if (request->body_error != OK)
            return request->body_error;
        if (err == ERR_WOULD_BLOCK) {
            if (request->exchange.framing.chunked && http_guard_overhead_exceeded(connection))
                break;
            idle_runs = 0;
            err = wait_for_body(io, request, pace);
        }
        TRY(err);
    }
    return FAIL(ERR_INVALID, "a chunk line is too long");
}

static void fail_body(struct io *io, struct request *request, enum err err)
{
    struct connection *connection = request->connection;
    uint64_t own_ns = io_deadline(io);
    if (err == ERR_TIMEOUT && (own_ns == 0 || io_now_ns(io) < own_ns)) {
        counter_add(connection->reactor->server->metrics.timed_out, 1);
        log_debug("http: timed out reading the request body peer=%s", connection->peer);
    }
    request->body_error = err;
}

/* What the library delivered beyond the previous read. */
static size_t take_surplus(struct request *request, uint8_t *out, size_t bytes_max)
{
    struct slice taken =
        slice_first(slice_skip(bytes_slice(&request->surplus), request->surplus_used), bytes_max);
    if (taken.bytes == 0)
        return 0;
    memcpy(out, taken.data, taken.bytes);
    request->surplus_used += taken.bytes;
    if (request->surplus_used == request->surplus.bytes) {
        bytes_clear(&request->surplus);
        request->surplus_used = 0;
    }
    return taken.bytes;
}

static enum err http_read(struct io *io, struct exchange *exchange, uint8_t *out, size_t bytes_max,
                          size_t *out_bytes)
{
    struct request *request = http_request_of(exchange);
    if (request->connection->fd < 0 && !request->body_ended)
        request->surplus_used = request->surplus.bytes; /* a paced read of it would take long */
    *out_bytes = take_surplus(request, out, bytes_max);
    if (*out_bytes > 0 || request->body_ended)
        return OK;
    TRY(request->body_error);
    if (request->phase == REQUEST_HELD)
        http_library_resume(request->connection); /* which usually sends "100 Continue" */
    request->destination = out;
    request->destination_room = bytes_max;
    enum err err = http_send_continue(io, request);
    if (err == OK)
        err = receive(io, request, &request->pace);
    *out_bytes = bytes_max - request->destination_room;
    request->destination = NULL;
    request->destination_room = 0;
    if (err != OK)
        fail_body(io, request, err);
    return err;
}

/* Read and discard the rest of the body, up to EXCHANGE_DRAIN_BYTES_MAX (ERR_LIMIT) and until
 * `deadline_ns` (ERR_TIMEOUT). */
static enum err drop_body(struct io *io, struct request *request, struct http_pace *pace,
                          uint64_t deadline_ns)
{
    request->dropping = true;
    while (!request->body_ended) {
        TRY(request->body_error);
        if (request->body_bytes_received - request->exchange.body_bytes_read >
            EXCHANGE_DRAIN_BYTES_MAX)
            return ERR_LIMIT;
        if (io_now_ns(io) >= deadline_ns)
            return ERR_TIMEOUT;
        TRY(receive(io, request, pace));
    }
    return OK;
}

/* The library accepts a response only after the body, so the body is dropped first. A client that
 * pauses may be waiting for the response, and gets it at the price of the connection. */
static void send_deferred(struct io *io, struct request *request)
{
    uint64_t window_ns = request->pace.window_ns;
    struct http_pace pace = {.window_ns =
                                 window_ns < DEFERRAL_WINDOW_NS ? window_ns : DEFERRAL_WINDOW_NS};
    enum err err = drop_body(io, request, &pace, io_now_ns(io) + DEFERRAL_NS_MAX);
    request->exchange.close |= err != OK;
    if (http_send_response(io, request, bytes_slice(&request->deferred_body), false) != OK ||
        err != ERR_TIMEOUT)
        return;
    /* Many clients read the response only after they have sent everything. */
    err = drop_body(io, request, &request->pace, UINT64_MAX);
    if (err != OK)
        fail_body(io, request, err);
}

/* --- clients that have left --- */

static bool has_unread_input(const struct connection *connection)
{
    uint8_t byte = 0;
    return recv(connection->fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) > 0;
}

/* Take the first bytes of a body, without waiting. After them the library sends no "100 Continue",
 * which clients await for only a second or so. */
static void begin_body(struct request *request)
{
    struct connection *connection = request->connection;
    if (request->phase == REQUEST_HELD)
        http_library_resume(connection);
    enum err err = OK;
    for (unsigned i = 0; i < IDLE_RUNS_MAX && err == OK && request->body_bytes_received == 0; i++)
        err = http_library_run(connection);
    counter_add(connection->reactor->server->metrics.received_bytes, request->body_bytes_received);
}

/* The FIN of a client that has left waits behind the megabytes that its kernel has yet to send, so
 * only a probe finds it out. Interim responses would be unlimited in number, but some clients and
 * proxies take an unexpected one for the final response. The status line allows nine probes, so
 * each is sent at twice the request's age at the previous one. */
static void probe_client(struct request *request)
{
    struct connection *connection = request->connection;
    uint64_t now_ns = io_now_ns(connection->reactor->io);
    uint64_t age_ns = now_ns - request->exchange.started_ns;
    if (age_ns < FIRST_PROBE_NS || now_ns < request->probe_ns || request->body_ended ||
        request->owes_continue || connection->answered || !has_unread_input(connection))
        return;
    request->probe_ns = now_ns + age_ns;
    if (request->body_bytes_received == 0)
        begin_body(request);
    if (request->body_bytes_received > 0)
        http_send_probe(request);
}

/* --- exchanges --- */

static enum exchange_state http_state(struct exchange *exchange)
{
    const struct connection *connection = http_request_of(exchange)->connection;
    probe_client(http_request_of(exchange));
    if (connection->half_closed || connection->fd < 0)
        return EXCHANGE_CLIENT_CLOSED;
    return connection->reactor->stopping ? EXCHANGE_SERVER_STOPPING : EXCHANGE_OPEN;
}

static void http_set_small_buffer(struct exchange *exchange, bool is_small)
{
    http_socket_set_small_buffer(http_request_of(exchange)->connection, is_small);
}

static const struct exchange_transport http_transport = {
    .read = http_read,
    .respond = http_respond,
    .send = http_send,
    .withdraw = http_withdraw,
    .end = http_end,
    .state = http_state,
    .set_small_buffer = http_set_small_buffer,
};

void http_request_begin(struct request *request)
{
    struct reactor *reactor = request->connection->reactor;
    struct exchange *exchange = &request->exchange;
    request->pace.window_ns = reactor->server->window_ns;
    exchange->transport = &http_transport;
    exchange->peer = slice_of_text(request->connection->peer);
    exchange->request_id = reactor->next_request_id;
    exchange->started_ns = io_now_ns(reactor->io);
    reactor->next_request_id += reactor->server->reactor_count;
}

/* --- the fiber --- */

static void run_handler(struct io *io, struct request *request)
{
    struct http_server *server = request->connection->reactor->server;
    if (request->body_ended && http_send_continue(io, request) != OK)
        return;
    server->options.handler(io, server->options.context, &request->exchange);
    /* A proxy sends the requests of other users over the same connection. */
    http_socket_set_small_buffer(request->connection, false);
    if (request->is_quiet)
        atomic_fetch_sub(&server->quiet_bodies, 1);
    if (request->deferred)
        send_deferred(io, request);
    if (request->exchange.responded || request->body_error != ERR_INVALID)
        return;
    AUTO_VALUE(s3_failure) failure = {0};
    request->exchange.close = true;
    http_refuse(io, request,
                S3_FAIL_SAY(&failure, S3_INVALID_REQUEST, "The chunked request body is malformed."),
                &failure);
}

/* Serve the request whose head is complete. False: the connection has to end. */
static bool serve_request(struct io *io, struct connection *connection, bool *out_linger)
{
    const struct http_metrics *metrics = &connection->reactor->server->metrics;
    AUTO(request) request = TAKE(connection->next);
    http_request_begin(request);
    io_set_request(io, request->exchange.request_id);
    counter_add(metrics->requests, 1);
    counter_add(metrics->received_bytes, request->body_bytes_received); /* came with the head */
    if (request->refusal == S3_OK) {
        run_handler(io, request);
    } else {
        const struct http_options *options = &connection->reactor->server->options;
        counter_add(metrics->refused, 1);
        if (options->before_refusal != NULL)
            options->before_refusal(io, options->refusal_context, &request->exchange);
        http_refuse(io, request, request->refusal, &request->failure);
    }
    counter_add(request->sent ? metrics->sent_bytes : metrics->aborted,
                request->sent ? request->exchange.body_bytes_sent : 1);
    /* Pipelined requests may follow a chunked one that ends the connection (http_guard.h). */
    *out_linger = request->sent && (!request->body_ended || request->exchange.framing.chunked);
    return request->sent && !request->exchange.close;
}

static void begin_request(struct io *io, struct connection *connection)
{
    uint64_t window_ns = connection->reactor->server->window_ns;
    connection->answered = false;
    connection->deadline_ns = connection->half_closed ? io_now_ns(io) + window_ns : 0;
}

/* From now on the connection waits for the next one. */
static void end_request(struct io *io, struct connection *connection)
{
    const struct http_options *options = &connection->reactor->server->options;
    connection->deadline_ns = io_now_ns(io) + options->idle_timeout_ms * IO_NS_PER_MS;
}

void http_serve(struct io *io, void *argument)
{
    struct connection *connection = argument;
    struct reactor *reactor = connection->reactor;
    io_set_urgent(io, reactor->server->options.urgent);
    connection->fiber = io_self(io);
    bool linger = false;
    bool goes_on = true;
    while (goes_on) {
        begin_request(io, connection);
        goes_on = serve_request(io, connection, &linger) && !reactor->stopping;
        end_request(io, connection);
        enum err err = goes_on ? http_receive_head(connection) : ERR_CLOSED;
        if (err == ERR_WOULD_BLOCK) {
            connection->fiber = NULL; /* the watcher goes on */
            return;
        }
        goes_on = err == OK;
        if (goes_on)
            (void)io_yield(io); /* who sends many at once leaves room for others */
    }
    http_connection_end(connection, linger);
}
