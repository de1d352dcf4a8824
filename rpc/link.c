/* Bytes of a connection, as they are or through TLS. */
#include "link.h"
#include "base/mem.h"
#include "frame.h"
#include <assert.h>

/* Far below the 2^24 records after which AES-GCM wants new keys (RFC 8446 §5.5). */
#define KEY_BYTES_MAX (UINT64_C(64) << 30)

/* A long transfer moves a whole unit of a shard in one system call.
 * Its buffer is borrowed, since a host may have thousands of connections. */
enum {
    OWN_WIRE_BYTES_MAX = 64 << 10,
    LONG_BYTES_MIN = 64 << 10,
    BORROWED_BYTES = 320 << 10,
};
static_assert((int)TLS_HANDSHAKE_BYTES_MAX <= OWN_WIRE_BYTES_MAX / 2);

struct link {
    struct stream *stream;
    struct tls *tls; /* NULL: without */
    struct buf_pool *pool;
    struct bytes wire;    /* encrypted bytes of a short send */
    struct buf *received; /* encrypted bytes of a long receive, until TLS has read them */
    uint64_t key_bytes;   /* sent with the present keys */
    uint8_t peer_key[RPC_KEY_BYTES];
};

struct link *link_new(struct stream *stream)
{
    struct link *link = mem_new(struct link);
    link->stream = stream;
    link->wire.max = OWN_WIRE_BYTES_MAX;
    return link;
}

void link_free(struct link *link)
{
    stream_free(link->stream);
    if (link->tls != NULL)
        tls_free(link->tls);
    bytes_deinit(&link->wire);
    buf_unref(link->received);
    mem_free(link);
}

void link_end(struct io *io, struct link *link)
{
    stream_end(io, link->stream);
}

struct stream_loss link_get_loss(const struct link *link)
{
    return stream_get_loss(link->stream);
}

/* --- TLS --- */

/* Send and empty `wire`. */
static enum err send_wire(struct io *io, struct link *link, struct bytes *wire)
{
    struct slice all = bytes_slice(wire);
    bytes_clear(wire);
    return all.bytes == 0 ? OK : stream_send(io, link->stream, &all, 1);
}

/* NULL: the transfer is short, or the pool is empty. */
static struct buf *borrow(struct link *link, size_t transfer_bytes)
{
    struct buf *buf = NULL;
    if (transfer_bytes >= LONG_BYTES_MIN)
        (void)buf_pool_get(link->pool, BORROWED_BYTES, &buf); /* the link's own memory will do */
    return buf;
}

static enum err receive_wire(struct io *io, struct link *link, size_t bytes_min, size_t *out_bytes)
{
    uint8_t *room = tls_room(link->tls);
    size_t bytes = 0, got = 0;
    for (; bytes < bytes_min; bytes += got)
        TRY(stream_receive(io, link->stream, room + bytes, TLS_FEED_BYTES_MAX - bytes, &got));
    *out_bytes = bytes;
    return OK;
}

static enum err shake_hands(struct io *io, struct link *link, struct slice received)
{
    if (received.bytes > 0) {
        assert(received.bytes <= TLS_FEED_BYTES_MAX);
        memcpy(tls_room(link->tls), received.data, received.bytes);
        tls_feed(link->tls, received.bytes);
    }
    for (bool is_first = received.bytes == 0;; is_first = false) {
        enum err result = tls_handshake(link->tls);
        tls_take(link->tls, &link->wire);
        enum err sent = send_wire(io, link, &link->wire); /* also why it failed */
        if (result != ERR_WOULD_BLOCK)
            return result;
        TRY(sent);
        size_t got = 0;
        TRY(receive_wire(io, link, is_first ? FRAME_MAGIC_BYTES : 1, &got));
        if (is_first && frame_begins(slice_of(tls_room(link->tls), got)))
            return ERR_MISMATCH;
        tls_feed(link->tls, got);
    }
}

enum err link_secure(struct io *io, struct link *link, struct tls_identity *identity,
                     struct buf_pool *pool, bool calls, struct slice received)
{
    link->pool = pool;
    link->tls = tls_new(identity, calls);
    enum err result = shake_hands(io, link, received);
    if (result == OK)
        memcpy(link->peer_key, tls_peer_key(link->tls), RPC_KEY_BYTES);
    if (result == ERR_MISMATCH)
        tls_free(TAKE(link->tls));
    return result;
}

bool link_is_secure(const struct link *link)
{
    return link->tls != NULL;
}

static enum err encrypt_part(struct io *io, struct link *link, struct slice part,
                             struct bytes *wire)
{
    while (part.bytes > 0) {
        struct slice piece =
            slice_first(part, tls_write_bytes_max(link->tls, wire->max - wire->bytes));
        assert(piece.bytes > 0 || wire->bytes > 0);
        TRY(piece.bytes > 0 ? tls_write(link->tls, piece, wire) : send_wire(io, link, wire));
        part = slice_skip(part, piece.bytes);
    }
    return OK;
}

static enum err send_secured(struct io *io, struct link *link, const struct slice *parts,
                             unsigned part_count)
{
    size_t bytes = 0;
    for (unsigned i = 0; i < part_count; i++)
        bytes += parts[i].bytes;
    AUTO(buf) buf = borrow(link, bytes);
    /* It is at its maximum already, so it never reallocates. */
    struct bytes borrowed = {
        .data = buf == NULL ? NULL : buf->data, .capacity = BORROWED_BYTES, .max = BORROWED_BYTES};
    struct bytes *wire = buf == NULL ? &link->wire : &borrowed;
    for (unsigned i = 0; i < part_count; i++)
        TRY(encrypt_part(io, link, parts[i], wire));
    link->key_bytes += bytes;
    if (link->key_bytes >= KEY_BYTES_MAX) {
        link->key_bytes = 0;
        TRY(tls_renew_keys(link->tls));
    }
    return send_wire(io, link, wire);
}

/* TLS has read all that it was fed, and its reader expects `expected_bytes` more. */
static enum err feed(struct io *io, struct link *link, size_t expected_bytes)
{
    size_t got = 0;
    buf_unref(link->received);
    link->received = borrow(link, expected_bytes);
    if (link->received == NULL) {
        TRY(receive_wire(io, link, 1, &got));
        tls_feed(link->tls, got);
        return OK;
    }
    TRY(stream_receive(io, link->stream, link->received->data, BORROWED_BYTES, &got));
    tls_feed_borrowed(link->tls, buf_slice(link->received, 0, got));
    return OK;
}

static enum err receive_secured(struct io *io, struct link *link, void *out, size_t bytes_max,
                                size_t *out_bytes)
{
    enum err result = OK;
    while ((result = tls_read(link->tls, out, bytes_max, out_bytes)) == ERR_WOULD_BLOCK)
        TRY(feed(io, link, bytes_max));
    return result;
}

/* --- either way --- */

enum err link_send(struct io *io, struct link *link, const struct slice *parts, unsigned part_count)
{
    if (link->tls != NULL)
        return send_secured(io, link, parts, part_count);
    return stream_send(io, link->stream, parts, part_count);
}

enum err link_receive(struct io *io, struct link *link, void *out, size_t bytes_max,
                      size_t *out_bytes)
{
    if (link->tls != NULL)
        return receive_secured(io, link, out, bytes_max, out_bytes);
    return stream_receive(io, link->stream, out, bytes_max, out_bytes);
}

const uint8_t *link_peer_key(const struct link *link)
{
    return link->peer_key;
}

const char *link_peer_address(const struct link *link)
{
    return stream_peer(link->stream);
}
