/* Connections between hosts: ordered bytes both ways, as TCP gives them.
 *
 * An address is "HOST:PORT", with "[::1]:9100" for IPv6. The host is resolved anew at each connect
 * and tried at each address it has, so a host may change its address. A stream belongs to the
 * reactor that accepted or connected it; there one fiber may send while another receives. No call
 * keeps the caller's memory after it returned, however it ended.
 *
 * After an error, a deadline or a cancel in the middle of a send or receive it is not known how
 * many bytes moved: end the stream.
 *
 * In the simulator a machine has the names that sim_machine_set_names gave it, and connections are
 * delayed, held up, reset and cut one way or both (runtime/sim.h). */
#pragma once
#include "base/err.h"
#include "base/own.h"
#include "base/slice.h"
#include "runtime/io.h"

struct stream;
struct stream_listener;

enum {
    STREAM_ADDRESS_BYTES_MAX = 300, /* with its NUL */
    STREAM_PARTS_MAX = 16,
};

/* Port 0: the system chooses one; no host (":9100"): all addresses of this machine. ERR_EXISTS: the
 * port is in use. ERR_NOT_FOUND: no such host. ERR_INVALID: malformed, or no address of this
 * machine. ERR_BUSY: descriptors are short. */
enum err stream_listen(struct io *io, const char *address, struct stream_listener **out_listener);
/* "ADDRESS:PORT" as bound. */
const char *stream_listener_address(const struct stream_listener *listener);
/* The next connection, for this reactor; several reactors may wait at one listener. Waits until the
 * fiber's deadline (ERR_TIMEOUT), or until the listener is closed (ERR_CLOSED). What passes by
 * itself (descriptors short, a client that left) is waited out. */
enum err stream_accept(struct io *io, struct stream_listener *listener, struct stream **out_stream);
/* Ends waits in stream_accept on all reactors; who comes later gets ERR_CLOSED too. The port is
 * free when the last one returned. From the reactor that opened it. */
void stream_listener_close(struct io *io, struct stream_listener *listener);

/* ERR_NOT_FOUND: no such host. ERR_CLOSED: refused, reset or unreachable. ERR_TIMEOUT.
 * ERR_INVALID: malformed. */
enum err stream_connect(struct io *io, const char *address, struct stream **out_stream);
/* All bytes of the parts, in order, are with the kernel, or an error: ERR_CLOSED, ERR_TIMEOUT,
 * ERR_CANCELED. `part_count` 1..STREAM_PARTS_MAX. */
enum err stream_send(struct io *io, struct stream *stream, const struct slice *parts,
                     unsigned part_count);
/* Between 1 and `bytes_max` bytes, as soon as there are some; ERR_CLOSED: the peer ended the stream
 * or is gone. */
enum err stream_receive(struct io *io, struct stream *stream, void *out, size_t bytes_max,
                        size_t *out_bytes);
/* Exactly `bytes`. */
enum err stream_receive_all(struct io *io, struct stream *stream, void *out, size_t bytes);
/* Address of the other end, for logs. */
const char *stream_peer(const struct stream *stream);
/* Whether the host of `address` has this IP address, written as by stream_peer but without a port.
 * False if it cannot be resolved. */
bool stream_resolves_to(struct io *io, const char *address, const char *ip_address);
/* Ends both directions; waits of other fibers on it return ERR_CLOSED. The stream stays valid until
 * stream_free. */
void stream_end(struct io *io, struct stream *stream);
/* No fiber uses it any more. Never waits. */
void stream_free(struct stream *stream);
DEFINE_AUTO(stream, stream_free)
