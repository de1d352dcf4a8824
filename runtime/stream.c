/* The front of streams: names are resolved, arguments checked, whole messages moved. */
#include "runtime/stream.h"
#include "base/log.h"
#include "runtime/stream_move.h"
#include "scheduler.h"
#include "stream_backend.h"
#include <assert.h>
#include <string.h>

enum { STREAK_BYTES_MAX = 1 << 20 };

static const struct stream_backend *backend_of(const struct io *io)
{
    return io->backend->streams;
}

/* --- names --- */

struct addresses {
    union inet_address list[INET_ADDRESSES_MAX];
    unsigned count; /* at least 1 once resolved */
};

static enum err resolve_name(struct io *io, const char *host, struct addresses *out)
{
    AUTO_VALUE(bytes) found = {.max = sizeof out->list};
    TRY(scheduler_resolve(io, host, &found));
    assert(found.bytes % sizeof *out->list == 0);
    out->count = (unsigned)(found.bytes / sizeof *out->list);
    if (out->count == 0)
        return FAIL(ERR_NOT_FOUND, "host has no address host=%s", host);
    memcpy(out->list, found.data, found.bytes);
    return OK;
}

/* Of ":PORT": all addresses of this machine, IPv6 with IPv4 or, where there is none, IPv4. */
static void list_any(struct addresses *out)
{
    *out = (struct addresses){.count = 2};
    out->list[0].v6 = (struct sockaddr_in6){.sin6_family = AF_INET6};
    out->list[1].v4 = (struct sockaddr_in){.sin_family = AF_INET};
}

static enum err resolve(struct io *io, const struct inet_name *name, struct addresses *out)
{
    if (name->host[0] == '\0')
        list_any(out);
    else if (inet_parse_digits(name->host, &out->list[0]))
        out->count = 1;
    else
        TRY(resolve_name(io, name->host, out));
    for (unsigned i = 0; i < out->count; i++)
        inet_set_port(&out->list[i], name->port);
    return OK;
}

bool stream_resolves_to(struct io *io, const char *address, const char *ip_address)
{
    struct inet_name name;
    struct addresses addresses;
    if (inet_parse(address, &name) != OK || resolve(io, &name, &addresses) != OK)
        return false;
    for (unsigned i = 0; i < addresses.count; i++) {
        char text[INET_TEXT_BYTES_MAX];
        inet_format(&addresses.list[i], text);
        if (slice_equal_text(slice_of(text, (size_t)(strrchr(text, ':') - text)), ip_address))
            return true;
    }
    return false;
}

/* --- listening --- */

enum err stream_listen(struct io *io, const char *address, struct stream_listener **out_listener)
{
    struct inet_name name;
    TRY(inet_parse(address, &name));
    struct addresses addresses;
    TRY(resolve(io, &name, &addresses));
    enum err result = OK;
    for (unsigned i = 0; i < addresses.count; i++) {
        result = backend_of(io)->listen(io, &addresses.list[i], out_listener);
        if (result != ERR_INVALID) /* else another address of the name may be this machine's */
            break;
    }
    return result;
}

const char *stream_listener_address(const struct stream_listener *listener)
{
    return listener->address;
}

static void listener_unref(struct io *io, struct stream_listener *listener)
{
    unsigned former = atomic_fetch_sub_explicit(&listener->references, 1, memory_order_acq_rel);
    assert(former > 0);
    if (former == 1 && !atomic_exchange(&listener->released, true))
        backend_of(io)->listener_release(listener);
}

enum err stream_accept(struct io *io, struct stream_listener *listener, struct stream **out_stream)
{
    if (io_canceled(io))
        return ERR_CANCELED;
    (void)atomic_fetch_add(&listener->references, 1);
    enum err result = atomic_load(&listener->closed)
                          ? ERR_CLOSED
                          : backend_of(io)->accept(io, listener, out_stream);
    listener_unref(io, listener);
    return result;
}

void stream_listener_close(struct io *io, struct stream_listener *listener)
{
    if (listener == NULL)
        return;
    assert(listener->io == io);
    atomic_store(&listener->closed, true);
    backend_of(io)->listener_end(listener);
    listener_unref(io, listener);
    listener->next = io->closed_listeners;
    io->closed_listeners = listener;
}

void scheduler_free_listeners(struct io *io)
{
    while (io->closed_listeners != NULL) {
        struct stream_listener *listener = io->closed_listeners;
        io->closed_listeners = listener->next;
        backend_of(io)->listener_free(listener);
    }
}

/* --- connecting --- */

enum err stream_connect(struct io *io, const char *address, struct stream **out_stream)
{
    struct inet_name name;
    TRY(inet_parse(address, &name));
    if (name.host[0] == '\0' || name.port == 0)
        return FAIL(ERR_INVALID, "address lacks a host or port address=%s", address);
    if (io_canceled(io))
        return ERR_CANCELED;
    uint64_t end_ns = scheduler_deadline(io, 0);
    struct addresses addresses;
    TRY(resolve(io, &name, &addresses));
    enum err result = OK;
    for (unsigned i = 0; i < addresses.count; i++) {
        uint64_t now_ns = io_now_ns(io);
        if (now_ns >= end_ns)
            return ERR_TIMEOUT;
        uint64_t share_ns = (end_ns - now_ns) / (addresses.count - i);
        result = backend_of(io)->connect(io, &addresses.list[i], now_ns + share_ns, out_stream);
        if (result == OK || result == ERR_CANCELED)
            break;
    }
    return result;
}

/* --- moving bytes --- */

/* One fiber a side. */
static enum err enter(struct io *io, struct stream *stream, enum stream_side side)
{
    assert(stream->io == io);
    assert(!stream->busy[side]);
    if (stream->ended)
        return ERR_CLOSED;
    if (io_canceled(io))
        return ERR_CANCELED;
    if (scheduler_deadline(io, 0) <= io->now_ns)
        return ERR_TIMEOUT;
    stream->busy[side] = true;
    return OK;
}

static enum err wait(struct io *io, struct stream *stream, enum stream_side side)
{
    stream->streak_bytes = 0;
    TRY(backend_of(io)->wait(io, stream, side));
    return stream->ended ? ERR_CLOSED : OK;
}

/* However fast the peer is, others run now and then. */
static enum err let_others_run(struct io *io, struct stream *stream)
{
    if (stream->streak_bytes < STREAK_BYTES_MAX)
        return OK;
    stream->streak_bytes = 0;
    TRY(io_yield(io));
    return stream->ended ? ERR_CLOSED : OK;
}

/* Take `bytes` from the front of the parts. Returns how many of these are empty then. */
static unsigned skip(struct slice *parts, unsigned part_count, size_t bytes)
{
    unsigned done = 0;
    while (done < part_count && bytes >= parts[done].bytes)
        bytes -= parts[done++].bytes;
    if (done < part_count)
        parts[done] = slice_skip(parts[done], bytes);
    else
        assert(bytes == 0);
    return done;
}

static enum err send_parts(struct io *io, struct stream *stream, struct slice *parts,
                           unsigned part_count)
{
    unsigned done = skip(parts, part_count, 0);
    while (done < part_count) {
        TRY(let_others_run(io, stream));
        size_t sent = 0;
        enum err result = backend_of(io)->send(stream, parts + done, part_count - done, &sent);
        if (result == ERR_WOULD_BLOCK) {
            TRY(wait(io, stream, STREAM_SENDS));
            continue;
        }
        TRY(result);
        done += skip(parts + done, part_count - done, sent);
        stream->streak_bytes += sent;
    }
    return OK;
}

enum err stream_send(struct io *io, struct stream *stream, const struct slice *parts,
                     unsigned part_count)
{
    assert(part_count > 0);
    assert(part_count <= STREAM_PARTS_MAX);
    struct slice left[STREAM_PARTS_MAX];
    memcpy(left, parts, part_count * sizeof *parts);
    TRY(enter(io, stream, STREAM_SENDS));
    enum err result = send_parts(io, stream, left, part_count);
    stream->busy[STREAM_SENDS] = false;
    return result;
}

static enum err receive_some(struct io *io, struct stream *stream, void *out, size_t bytes_max,
                             size_t *out_bytes)
{
    enum err result = ERR_WOULD_BLOCK;
    while ((result = backend_of(io)->receive(stream, out, bytes_max, out_bytes)) == ERR_WOULD_BLOCK)
        TRY(wait(io, stream, STREAM_RECEIVES));
    return result;
}

enum err stream_receive(struct io *io, struct stream *stream, void *out, size_t bytes_max,
                        size_t *out_bytes)
{
    assert(bytes_max > 0);
    TRY(enter(io, stream, STREAM_RECEIVES));
    size_t got = 0;
    enum err result = let_others_run(io, stream);
    if (result == OK)
        result = receive_some(io, stream, out, bytes_max, &got);
    stream->busy[STREAM_RECEIVES] = false;
    TRY(result);
    stream->streak_bytes += got;
    *out_bytes = got;
    return OK;
}

enum err stream_receive_all(struct io *io, struct stream *stream, void *out, size_t bytes)
{
    size_t got = 0;
    for (size_t done = 0; done < bytes; done += got)
        TRY(stream_receive(io, stream, (uint8_t *)out + done, bytes - done, &got));
    return OK;
}

/* --- another reactor --- */

void stream_detach(struct io *io, struct stream *stream)
{
    assert(stream->io == io);
    assert(!stream->busy[STREAM_SENDS]);
    assert(!stream->busy[STREAM_RECEIVES]);
    backend_of(io)->detach(stream);
    stream->io = NULL;
}

enum err stream_attach(struct io *io, struct stream *stream)
{
    assert(stream->io == NULL);
    stream->io = io;
    return backend_of(io)->attach(stream);
}

/* --- the end --- */

const char *stream_peer(const struct stream *stream)
{
    return stream->peer;
}

struct stream_loss stream_get_loss(struct stream *stream)
{
    return backend_of(stream->io)->get_loss(stream);
}

void stream_end(struct io *io, struct stream *stream)
{
    assert(stream->io == io);
    if (stream->ended)
        return;
    stream->ended = true;
    backend_of(io)->end(stream);
}

void stream_free(struct stream *stream)
{
    if (stream == NULL)
        return;
    assert(!stream->busy[STREAM_SENDS]);
    assert(!stream->busy[STREAM_RECEIVES]);
    stream_end(stream->io, stream);
    backend_of(stream->io)->free(stream);
}
