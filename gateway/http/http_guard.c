/* See http_guard.h. */
#include "http_guard.h"

#include "s3/uri.h"

#include <linux/tcp.h>
#include <sys/ioctl.h>

enum {
    OVERHEAD_BYTES_MAX = 10 << 10,
    /* Assumed for each delivery: a chunk line with extensions, or empty lines before a head. */
    FRAMING_BYTES = 1 << 10,
    /* The same over TLS, where the record can be padded to its maximum size (RFC 8446 §5.4). */
    TLS_FRAMING_BYTES = FRAMING_BYTES + (16 << 10),
};
static_assert(S3_TARGET_BYTES_MAX + FRAMING_BYTES < OVERHEAD_BYTES_MAX, "a request line fits");

/* --- overhead --- */

static bool socket_has_input(const struct connection *connection)
{
    int bytes = 0;
    return ioctl(connection->fd, FIONREAD, &bytes) != 0 || bytes > 0;
}

/* Total input that the library has read, after decryption. False: not known at the moment. */
static bool count_input(const struct connection *connection, uint64_t *out_bytes)
{
    if (connection->secure) {
        *out_bytes = connection->guard.decrypted_bytes;
        return true;
    }
    struct tcp_info info = {0};
    socklen_t bytes = sizeof info;
    /* In this order: if the socket is empty afterwards, all that was received has been read. */
    if (getsockopt(connection->fd, IPPROTO_TCP, TCP_INFO, &info, &bytes) != 0 ||
        socket_has_input(connection))
        return false;
    *out_bytes = info.tcpi_bytes_received;
    return true;
}

void http_guard_delivered(struct connection *connection, size_t bytes)
{
    connection->guard.accounted_bytes +=
        bytes + (connection->secure ? TLS_FRAMING_BYTES : FRAMING_BYTES);
}

bool http_guard_overhead_exceeded(struct connection *connection)
{
    struct http_guard *guard = &connection->guard;
    uint64_t input_bytes = 0;
    if (!count_input(connection, &input_bytes))
        return false;
    if (guard->accounted_bytes > input_bytes) /* unused allowances expire */
        guard->accounted_bytes = input_bytes;
    return input_bytes - guard->accounted_bytes > OVERHEAD_BYTES_MAX;
}

void http_guard_run_ended(struct connection *connection)
{
    struct http_guard *guard = &connection->guard;
    guard->chunks_just_ended = false;
    /* A run reads at most one TLS record, and may read nothing of one that has begun. */
    if (!connection->tls_established || guard->awaits_input)
        return;
    size_t record_overhead = gnutls_record_overhead_size(connection->tls);
    if (guard->record_bytes > record_overhead)
        guard->decrypted_bytes += guard->record_bytes - record_overhead;
    guard->record_bytes = 0;
}

/* --- chunk framing --- */

static bool has_unverified_chunks(const struct request *request)
{
    return request->exchange.framing.chunked && http_library_is_lenient();
}

static bool came_through_proxy(const struct request *request)
{
    const struct s3_head *head = &request->exchange.head;
    return request->connection->from_proxy || s3_head_find(head, "via") != NULL ||
           s3_head_find(head, "forwarded") != NULL || s3_head_find(head, "x-forwarded-for") != NULL;
}

bool http_guard_must_close(const struct request *request)
{
    const struct connection *connection = request->connection;
    if (!has_unverified_chunks(request))
        return false;
    return came_through_proxy(request) || socket_has_input(connection) ||
           (connection->tls != NULL && gnutls_record_check_pending(connection->tls) > 0);
}

void http_guard_completed(const struct request *request)
{
    struct http_guard *guard = &request->connection->guard;
    if (request->exchange.framing.chunked)
        guard->accounted_bytes += OVERHEAD_BYTES_MAX; /* its trailer */
    guard->chunks_just_ended = has_unverified_chunks(request);
}

bool http_guard_follows_chunks(const struct connection *connection)
{
    return connection->guard.chunks_just_ended;
}
