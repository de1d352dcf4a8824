/* TLS 1.3 between hosts, without a network: bytes of the wire go in and come out.
 *
 * Both sides prove an Ed25519 key. The certificates around the keys say nothing; who a host is, is
 * its public key, which the judge of a connection knows or not (rpc/rpc.h). The only file that
 * knows OpenSSL's TLS is tls.c. */
#pragma once
#include "base/bytes.h"
#include "base/err.h"
#include "base/own.h"
#include "base/slice.h"
#include "rpc/rpc.h"
#include <stdbool.h>

/* Key and certificate of this host; for all its connections, on all threads. */
struct tls_identity;
/* One connection. */
struct tls;

enum {
    TLS_FEED_BYTES_MAX = 32 << 10,
    TLS_HANDSHAKE_BYTES_MAX = 16 << 10, /* that one side may send for it */
};

struct tls_identity *tls_identity_new(const uint8_t private_key[RPC_KEY_BYTES]);
void tls_identity_free(struct tls_identity *identity);

/* `calls`: this side connected. */
struct tls *tls_new(struct tls_identity *identity, bool calls);
void tls_free(struct tls *tls);
DEFINE_AUTO(tls, tls_free)

/* Where bytes of the wire go, up to TLS_FEED_BYTES_MAX of them: when tls_handshake or tls_read said
 * ERR_WOULD_BLOCK, and never before. */
uint8_t *tls_room(struct tls *tls);
void tls_feed(struct tls *tls, size_t bytes);
/* The same for any number of bytes in the caller's memory, which is borrowed until the next
 * ERR_WOULD_BLOCK. After the handshake only. */
void tls_feed_borrowed(struct tls *tls, struct slice wire);
/* Append to `out` what the protocol itself has for the wire. */
void tls_take(struct tls *tls, struct bytes *out);

/* Go on with the handshake. OK: done. ERR_WOULD_BLOCK: send what came up, then feed. Both may leave
 * something to send. */
enum err tls_handshake(struct tls *tls);
/* Of the other side, once the handshake is done. */
const uint8_t *tls_peer_key(const struct tls *tls);
/* The most that tls_write accepts when `out` has room for `room_bytes`; may be 0. */
size_t tls_write_bytes_max(const struct tls *tls, size_t room_bytes);
/* Append the encrypted bytes to `out`, after those of tls_take. */
enum err tls_write(struct tls *tls, struct slice plain, struct bytes *out);
/* ERR_WOULD_BLOCK: feed. ERR_CLOSED: the other side ended. */
enum err tls_read(struct tls *tls, void *out, size_t bytes_max, size_t *out_bytes);
/* New keys for what this side sends; ciphers wear out (RFC 8446 §5.5). */
enum err tls_renew_keys(struct tls *tls);
