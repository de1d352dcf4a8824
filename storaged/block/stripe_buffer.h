/* The bytes of the stripe that a writer is collecting.
 *
 * Long pieces stay in the caller's buffers, so the units of a large upload reach the drives and the
 * network without a copy. Short ones are copied, so that they do not hold on to larger buffers. */
#pragma once
#include "base/buf.h"
#include "erasure/geometry.h"
#include "runtime/io.h"

struct stripe_buffer {
    uint32_t bytes;
    unsigned part_count;
    struct io_part parts[CODEC_DATA_SHARDS_MAX + 1]; /* each owns a reference */
    bool is_copying; /* the last part is our own buffer, which has room for the rest */
};

void stripe_buffer_deinit(struct stripe_buffer *stripe);
/* Append `piece` to a stripe that will have at most `bytes_max`, which is at most k units of
 * `unit_bytes`. A copy is made in a buffer of `pool`. ERR_BUSY: nothing was appended. */
enum err stripe_buffer_append(struct stripe_buffer *stripe, struct io_part piece,
                              uint32_t unit_bytes, uint32_t bytes_max, struct buf_pool *pool);
/* Bytes [offset, offset + bytes) in one part, which owns a reference. They are copied to a buffer
 * of `pool` if they span several. ERR_BUSY. */
enum err stripe_buffer_cut(const struct stripe_buffer *stripe, uint32_t offset, uint32_t bytes,
                           struct buf_pool *pool, struct io_part *out_part);
