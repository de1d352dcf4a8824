/* One attempt to write a block: plain bytes to the shards of one volume, under one block id.
 *
 * k = 1: every slot takes the plain bytes as they come, without a copy where they are aligned.
 * k > 1: bytes are collected to a stripe, encoded, and each slot takes its unit of it.
 *
 * Each slot has a queue and, while there is something in it, a fiber, so that a drive that is slow
 * or hangs holds up no other. Which slots must be durable (I13): all k + m of them, but
 * with m >= 2 the block may go on without those that fail or lag, as long as k + 1 are left.
 * An attempt that needs a stalled drive fails early, if other drives can take the block (stalls.h).
 * block_writer.c decides what follows a failed attempt. */
#pragma once
#include "placement.h"
#include "stripe_buffer.h"

enum {
    KEPT_PARTS_MAX = 64,
    KEPT_BYTES_MAX = 1 << 20, /* of a block that can be written again */
    WRITE_AGAIN_MAX = 2,
};

struct block_writer {
    struct storage *storage;
    struct placed placed;
    struct block_stripes *stripes;
    struct block_hint hint;
    uint8_t *hint_memory;
    bool is_fine; /* storaged/fine_stripes.h */
    uint32_t bytes_expected;
    uint32_t bytes;
    struct stripe_buffer stripe; /* k > 1 */
    struct hasher *hasher;       /* k > 1; else the shard's hash is the block's */
    struct io_part kept[KEPT_PARTS_MAX];
    unsigned kept_count;
    uint32_t kept_bytes;
    unsigned retry_count;
    bool has_met_stall; /* an attempt was given up because of one */
    bool finished;
    enum err err;
};

/* Choose a volume, and open its shards. */
enum err attempt_begin(struct io *io, struct block_writer *writer);
/* After an error, writer->bytes says how much was taken. */
enum err attempt_append(struct io *io, struct block_writer *writer, struct buf *buf, size_t offset,
                        size_t bytes);
/* Of a frugal writer: wait until it holds nothing but an incomplete or last stripe. */
enum err attempt_drain(struct io *io, struct block_writer *writer);
/* Wait until enough shards are durable. */
enum err attempt_finish(struct io *io, struct block_writer *writer);
bool attempt_is_durable(const struct block_writer *writer);
/* The bytes that were handed to the slots; the rest is in writer->stripe. */
uint32_t attempt_pushed_bytes(const struct block_writer *writer);
/* Of the bytes that were pushed. At least one slot is durable. */
void attempt_describe(const struct block_writer *writer, struct block_ref *out_ref);
void attempt_record_timings(struct io *io, const struct block_stripes *stripes);
/* Release the attempt, if there is one. Never waits. */
void attempt_end(struct block_writer *writer);

/* --- after a failure --- */

/* Whether another volume could avoid `err`. */
bool attempt_failed_by_drives(const struct block_writer *writer, enum err err);
/* Drives also refuse shards whose lease a repair has closed, which a retry must not use again. */
void attempt_distrust_lease(const struct block_writer *writer);
/* Make the pushed bytes durable on the drives that are left. */
enum err attempt_make_salvage(struct io *io, struct block_writer *writer,
                              struct block_ref *out_ref);
/* What a client can try later; the drives' own errors say more to the operator, who has them in
 * the log. */
enum err attempt_client_error(const struct block_writer *writer, enum err err);
