/* MD5 and SHA-256 of the bodies that a host receives, hashed side by side.
 *
 * A body hands a piece over and goes on: receives the next one, writes this one. A fiber hashes
 * what has been handed over, a little of every body at a time, between the other work of the
 * reactor. The more a reactor has to do, the more bodies wait together, and the less each costs.
 * Once bodies outnumber the reactors, their MD5 also fills the spare lanes of neighbouring pools.
 * A body that has the host nearly to itself gets its SHA-256 from another reactor meanwhile. */
#pragma once
#include "base/md5.h"
#include "base/sha256.h"
#include "runtime/sync.h"

struct hash_pool;
/* One for each reactor of the host. */
void hash_pools_new(struct io *io, struct hash_pool **out_pools);
/* The streams of all pools are gone; a fiber that still runs frees it. From any reactor. */
void hash_pool_unref(struct hash_pool *pool);

/* The hashes of one body. */
struct hash_stream {
    struct md5 md5;
    struct sha256 sha256;
    bool wants_sha256;
    struct hash_pool *pool;
    struct list_node node;        /* in the pool while a piece is being hashed */
    struct buf *buf;              /* the piece, with a reference */
    struct slice rest;            /* what is left of it */
    bool pools_md5, pools_sha256; /* of that piece */
    struct distant_hash *distant; /* one hash of a piece is under way on another reactor */
    struct fiber_group *fibers;
    struct signal hashed;
};

/* The MD5 is always computed. `fibers` counts those that work for the stream: they may hold a piece
 * for a moment after it is gone. */
void hash_stream_init(struct hash_stream *stream, struct hash_pool *pool,
                      struct fiber_group *fibers, bool wants_sha256);
/* At any time, also of a stream that is all zeros; never waits. */
void hash_stream_deinit(struct hash_stream *stream);
/* Take the next piece, whose bytes do not change any more; waits until the one before it is
 * hashed. `idle`: another reactor that has nothing to do, or NULL. ERR_TIMEOUT, ERR_CANCELED. */
enum err hash_stream_update(struct io *io, struct hash_stream *stream, struct buf *buf,
                            size_t offset, size_t bytes, struct io *idle);
/* The hashes of all pieces, `out_sha256` only if it was wanted; waits for the last piece.
 * ERR_TIMEOUT, ERR_CANCELED. */
enum err hash_stream_value(struct io *io, struct hash_stream *stream, uint8_t out_md5[MD5_BYTES],
                           uint8_t out_sha256[SHA256_BYTES]);
