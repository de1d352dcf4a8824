/* Shards on drives of other hosts, as target.h has them. */
#pragma once
#include "storage.h"

enum err peer_find(struct io *io, struct target *target, const struct shard_wanted *wanted,
                   bool checks, struct shard_state *out_state);
enum err peer_identify(struct io *io, struct target *target, const struct shard_wanted *wanted,
                       struct shard_origin *out_origin);
enum err peer_read(struct io *io, struct target *target, const struct shard_wanted *wanted,
                   uint32_t offset, uint32_t bytes, struct buf_pool *pool,
                   struct shard_piece *out_piece);

struct peer_writer;
struct peer_writer *peer_writer_new(struct io *io, struct target *target,
                                    const struct shard_options *options);
enum err peer_writer_append(struct io *io, struct peer_writer *writer, struct buf *buf,
                            size_t offset, size_t bytes);
/* As shard_writer_keep_open. */
enum err peer_writer_flush(struct io *io, struct peer_writer *writer);
enum err peer_writer_keep_open(struct io *io, struct peer_writer *writer);
/* Durable when it returns. */
enum err peer_writer_finish(struct io *io, struct peer_writer *writer, uint32_t block_bytes);
struct hash128 peer_writer_hash(const struct peer_writer *writer);
void peer_writer_free(struct peer_writer *writer);

/* Whether the link to a host (0: this one) is full, so that its drives are not to blame for a
 * delay. See rpc/congestion.h. */
bool peer_is_congested(struct io *io, const struct storage *storage, uint64_t host);

/* Delete what the drive has of these shards. */
enum err peer_punch(struct io *io, struct target *target, const struct shard_key *keys,
                    uint32_t count);
/* Ask a host; until the fiber's deadline. ERR_FENCED: it is not reached, or is starting. */
enum err peer_ask(struct io *io, const struct storage *storage, uint64_t host,
                  const struct rpc_request *request, struct rpc_answer *answer);
