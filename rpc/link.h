/* The bytes of a connection: a stream, and TLS above it where the host has a key.
 *
 * One fiber may send while another receives. After an error it is not known what moved: end it. */
#pragma once
#include "base/own.h"
#include "rpc/rpc.h"
#include "runtime/stream_loss.h"
#include "tls.h"

struct link;

/* Takes the stream. */
struct link *link_new(struct stream *stream);
/* Begin TLS, until the fiber's deadline; `calls`: this side connected. ERR_MISMATCH: the other side
 * speaks without, and so does the link from now on. After another error it is over. Long transfers
 * borrow a buffer from `pool`, and take more system calls while it has none. `received` is the
 * start of the handshake if the caller has read it already, at most TLS_FEED_BYTES_MAX. */
enum err link_secure(struct io *io, struct link *link, struct tls_identity *identity,
                     struct buf_pool *pool, bool calls, struct slice received);
/* Whether link_secure has succeeded. */
bool link_is_secure(const struct link *link);
/* Complete, or an error: ERR_CLOSED, ERR_TIMEOUT, ERR_CANCELED. */
enum err link_send(struct io *io, struct link *link, const struct slice *parts,
                   unsigned part_count);
/* Between 1 and `bytes_max` bytes. */
enum err link_receive(struct io *io, struct link *link, void *out, size_t bytes_max,
                      size_t *out_bytes);
/* The public key that the other side proved; zeros without TLS. */
const uint8_t *link_peer_key(const struct link *link);
struct stream_loss link_get_loss(const struct link *link);
/* For logs. */
const char *link_peer_address(const struct link *link);
/* Waits of other fibers on it return ERR_CLOSED. */
void link_end(struct io *io, struct link *link);
/* No fiber uses it any more. */
void link_free(struct link *link);
DEFINE_AUTO(link, link_free)
