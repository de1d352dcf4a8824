/* Calls between hosts: a request goes to a handler of the other host, its answer comes back.
 *
 * A host has one `struct rpc`, which listens, and a `struct rpc_peer` for each host that it calls.
 * Requests go over connections of the caller's own, opened when first used: for each reactor, one
 * for consensus and three for bulk calls (peer.h). The first thing on a connection are the hellos:
 * each side shows the other its hello and the public key that it proved, and each side's judge lets
 * the other in or refuses it.
 *
 * An answer that did not come (ERR_CLOSED, ERR_TIMEOUT, ERR_CANCELED) says nothing about the
 * request: it may have been carried out, or may still be. A handler runs once at most for a
 * request.
 *
 * Reactors: everything works from each of them. A handler runs on the reactor that serves the
 * connection, and requests of one connection begin in their order. */
#pragma once
#include "base/buf.h"
#include "base/bytes.h"
#include "base/err.h"
#include "base/slice.h"
#include "runtime/io.h"
#include <stdbool.h>
#include <stdint.h>

struct rpc;
struct rpc_peer;

enum rpc_class {
    /* Raft messages and calls of the metadata. Always read: beyond the bounds a call is answered
     * ERR_BUSY and what is one-way is dropped, so nothing waits behind a handler that waits. */
    RPC_CONSENSUS,
    /* Shards. Beyond the bounds the connection is not read, and the caller waits. */
    RPC_BULK,
};

enum {
    RPC_CLASS_COUNT = 2,
    RPC_HEAD_BYTES_MAX = 64 << 10,
    RPC_BODY_BYTES_MAX = 16 << 20,
    RPC_CHUNK_BYTES = 64 << 10, /* see rpc_arrival.chunk_crcs */
    RPC_HELLO_BYTES_MAX = 16 << 10,
    RPC_REASON_BYTES_MAX = 200,
    RPC_KEY_BYTES = 32,
    /* Kinds of requests, 1..1023. 0x0xx: membership, 0x1xx: metadata, 0x2xx: storage. */
    RPC_KIND_COUNT = 1024,
    /* The highest frame version of a release plus this is its format version. */
    RPC_FORMAT_VERSION_OFFSET = 3,
};

/* --- who is at the other end --- */

struct rpc_identity {
    struct slice hello;
    uint8_t key[RPC_KEY_BYTES];    /* Ed25519 public key; zeros without TLS */
    uint8_t version_max;           /* of frames; see RPC_FORMAT_VERSION_OFFSET */
    const char *address;           /* of the connection, for logs */
    const struct rpc_peer *called; /* whom we called; NULL: the other side called us */
    uint64_t id;                   /* the judge's, for handlers: who this is */
};

/* OK lets the other side in and may set peer->id. Any error refuses it; `out_reason`, at most
 * RPC_REASON_BYTES_MAX, goes to the logs of both hosts, once for each reason and not for each try.
 * May wait, for at most the seconds that a connection has for its beginning. On any reactor. */
typedef enum err rpc_judge_fn(struct io *io, void *context, struct rpc_identity *peer,
                              struct bytes *out_reason);

/* --- requests and answers --- */

struct rpc_request {
    uint16_t kind;
    enum rpc_class class;
    struct slice head;   /* copied */
    struct io_part body; /* bytes 0: none. Sent from the buffer, of which a reference is kept until
                            then: after an error do not write into it again */
    /* Where the answer's body goes, `bytes` at most; buf NULL: a buffer of the pool. After an error
     * do not use it for anything else: bytes may still arrive. */
    struct io_part into;
};

/* For the caller of rpc_call, and in a handler what it answers. Zero-initialised, released with
 * rpc_answer_deinit or AUTO_VALUE(rpc_answer). */
struct rpc_answer {
    struct bytes head;   /* `max` is set already */
    struct io_part body; /* owns a reference; buf NULL: none */
    bool handled;        /* the error of rpc_call is that of the handler, which ended */
    /* A handler that knows the CRC32C of the body sets both. The frame's checksum is then derived
     * from it, which saves a pass and also catches a change since the handler's own check. */
    bool has_body_crc;
    uint32_t body_crc;
};
void rpc_answer_deinit(struct rpc_answer *answer);

/* What a handler gets; valid until it returns. Who keeps the body takes a reference of it. */
struct rpc_arrival {
    const struct rpc_identity *peer;
    struct slice head;
    struct io_part body; /* buf NULL: none */
    /* The CRC32C of each RPC_CHUNK_BYTES of the body, with which the frame was verified. NULL if
     * the body is shorter than one chunk. */
    const uint32_t *chunk_crcs;
    uint64_t receive_ns; /* how long the head and the body took to arrive */
};

/* Runs on a fiber of its own that has what is left of the caller's deadline. Its error goes to the
 * caller together with the answer; both are dropped when the request was one-way. */
typedef enum err rpc_handler_fn(struct io *io, void *context, const struct rpc_arrival *arrival,
                                struct rpc_answer *answer);

/* --- a host --- */

struct rpc_options {
    const char *listen; /* "ADDRESS:PORT", port 0: any; NULL: calls only */
    const uint8_t
        *private_key;   /* Ed25519, RPC_KEY_BYTES: TLS 1.3, both sides prove their keys. NULL: no
                                   TLS, for closed networks */
    struct slice hello; /* copied */
    /* Copied. If it is not empty, a host with a key prefers connections without TLS and shows this
     * hello on them. It uses TLS with the hosts that require it (I147). */
    struct slice plain_hello;
    rpc_judge_fn *judge;
    void *judge_context;
    /* For bodies of RPC_BULK that come; outlives the rpc. Not the one from which callers have what
     * they send: two hosts whose pools are used up would wait for each other. */
    struct buf_pool *pool;
};

/* Listens on OK, and rejects the kinds that have no handler yet. Errors as stream_listen. */
enum err rpc_new(struct io *io, const struct rpc_options *options, struct rpc **out_rpc);
/* As bound; NULL when it does not listen. */
const char *rpc_address(const struct rpc *rpc);
/* What connections show from now on. `plain_hello` is empty if and only if it was in rpc_new. */
void rpc_set_hello(struct rpc *rpc, struct slice hello, struct slice plain_hello);
/* Once for each kind. */
void rpc_handle(struct rpc *rpc, uint16_t kind, rpc_handler_fn *handler, void *context);
/* Accept no connection and no request any more, and wait until the handlers ended and their answers
 * left. Calls to others go on. */
void rpc_stop(struct io *io, struct rpc *rpc);
/* Waits; stops first when rpc_stop was not called. All peers were freed before. */
void rpc_free(struct io *io, struct rpc *rpc);
/* The public key to a private one; any 32 random bytes are a private key. */
void rpc_public_key(const uint8_t *private_key, uint8_t *out_public_key);

/* --- another host --- */

/* `address`: "HOST:PORT", at most STREAM_ADDRESS_BYTES_MAX, resolved at each connect. Opens
 * nothing. */
struct rpc_peer *rpc_peer_new(struct io *io, struct rpc *rpc, const char *address);
/* Ends its connections; calls under way return ERR_CLOSED. Waits until they did. */
void rpc_peer_free(struct io *io, struct rpc_peer *peer);
/* For connections made from now on. */
void rpc_peer_set_address(struct rpc_peer *peer, const char *address);
/* Begin to connect if this reactor has no such connection, and it may be tried again: so that the
 * first request need not, and the state below is true. Does not wait. */
void rpc_peer_connect(struct io *io, struct rpc_peer *peer, enum rpc_class class);

/* Call and wait for the answer, until the fiber's deadline. `out_answer` may be NULL.
 * Returns the handler's error, or with out_answer->handled false:
 * ERR_CLOSED       not reached, refused, or the connection was lost
 * ERR_TIMEOUT, ERR_CANCELED
 * ERR_BUSY         too many calls at the peer or to it: not carried out. Or no memory for the
 *                  answer's body, which `into` avoids
 * ERR_STARTING     the peer has no handler for the kind yet: not carried out. A new kind is sent
 *                  only at its feature level, so the peer knows it
 * ERR_LIMIT        the answer's body is longer than `into` */
enum err rpc_call(struct io *io, struct rpc_peer *peer, const struct rpc_request *request,
                  struct rpc_answer *out_answer);
/* Send without an answer. Never waits. May be lost; it is dropped when the peer is not reached or
 * too much waits for it already. */
void rpc_send(struct io *io, struct rpc_peer *peer, const struct rpc_request *request);

struct rpc_peer_state {
    unsigned connections;
    uint64_t latency_ns; /* of a round trip without work, the last one measured; 0: not known */
    uint64_t heard_ns;   /* io_now_ns when something came last; 0: never */
    uint64_t failures;   /* connections that were not made, refused or lost */
    uint64_t dropped;    /* one-way messages */
    char
        trouble[RPC_REASON_BYTES_MAX + 1]; /* why the last connect failed; empty after a good one */
};
/* From any thread. */
void rpc_peer_get_state(struct rpc_peer *peer, struct rpc_peer_state *out_state);
