/* The seam below streams: stream.c has the loops, the checks and the life of a listener; a back end
 * moves bytes.
 *
 * send and receive try once, never wait, and say ERR_WOULD_BLOCK; then stream.c calls `wait`. No
 * back end keeps memory of a caller beyond a call. */
#pragma once
#include "inet.h"
#include "runtime/stream.h"
#include "runtime/stream_loss.h"
#include <stdatomic.h>

/* A peer that neither answers nor reads for so long is gone: the stream is closed. Longer than any
 * pause of a host that is merely busy. */
enum { STREAM_SILENCE_MS_MAX = 30000 };

enum stream_side { STREAM_RECEIVES, STREAM_SENDS };

/* The shared part; back ends embed it. Belongs to the reactor `io`. */
struct stream {
    struct io *io;
    bool ended;
    bool busy[2];        /* a fiber is in a call of this enum stream_side */
    size_t streak_bytes; /* moved since a fiber of it last let others run */
    char peer[INET_TEXT_BYTES_MAX];
};

struct stream_listener {
    struct io *io;                /* that opened it */
    struct stream_listener *next; /* in closed_listeners of `io` */
    _Atomic bool closed;
    _Atomic bool released;
    _Atomic unsigned references; /* the holder's and one per stream_accept */
    char address[INET_TEXT_BYTES_MAX];
};

struct stream_backend {
    /* ERR_EXISTS, ERR_INVALID, ERR_BUSY. Sets the address with the port that was chosen. */
    enum err (*listen)(struct io *io, const union inet_address *address,
                       struct stream_listener **out_listener);
    /* Waits for the next connection until the fiber's deadline, or until `closed` is set. */
    enum err (*accept)(struct io *io, struct stream_listener *listener, struct stream **out_stream);
    /* `closed` was set: let all that wait in accept see it. */
    void (*listener_end)(struct stream_listener *listener);
    /* Nobody is in accept any more, and who comes now sees `closed`: give the port back. On any
     * reactor. */
    void (*listener_release)(struct stream_listener *listener);
    void (*listener_free)(struct stream_listener *listener);
    /* Waits until the absolute `deadline_ns`. ERR_CLOSED: refused or unreachable. */
    enum err (*connect)(struct io *io, const union inet_address *address, uint64_t deadline_ns,
                        struct stream **out_stream);
    /* At least one byte, or an error. */
    enum err (*send)(struct stream *stream, const struct slice *parts, unsigned part_count,
                     size_t *out_bytes);
    enum err (*receive)(struct stream *stream, void *out, size_t bytes_max, size_t *out_bytes);
    /* Until another try may go on, `end` was called (OK as well), or the fiber's deadline. */
    enum err (*wait)(struct io *io, struct stream *stream, enum stream_side side);
    /* Release and acquire what the stream has on the reactor stream->io. */
    void (*detach)(struct stream *stream);
    enum err (*attach)(struct stream *stream);
    struct stream_loss (*get_loss)(struct stream *stream);
    void (*end)(struct stream *stream);
    /* Ended already. */
    void (*free)(struct stream *stream);
};
